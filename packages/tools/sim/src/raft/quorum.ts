/** A simulated quorum: its nodes, the network between them, and their externally observed state. */
import type { PeerMessage, RaftStatus } from '@barnabas/raft';
import { Simulation } from '../kernel/simulation.js';
import { registersProblem } from '../linearizability/registers.js';
import { Violation } from '../kernel/violation.js';
import { ElectionChecks } from './checks/elections.js';
import { NodeStatusChecks } from './checks/node-status.js';
import { LogChecks } from './checks/logs.js';
import { History } from './history.js';
import type { StateMachineListener } from './register-state-machine.js';
import { Network } from './network.js';
import { planQuorum } from './plan.js';
import type { QuorumPlan } from './plan.js';
import type { QuorumBug } from './injected-bugs/injected-bug.js';
import { QuorumNode } from './quorum-node.js';

/**
 * Whether the node was removed while it was away and does not know it. Such a node keeps starting elections without
 * success. As in any Raft implementation, it is never notified, because nodes do not send to a non-voter that does not
 * announce itself.
 */
function isRemovedUnaware({ directoryId, voters }: RaftStatus, leader: RaftStatus): boolean {
  const votes = (all: RaftStatus['voters']): boolean => all.some((item) => item.directoryId === directoryId);
  return votes(voters) && !votes(leader.voters);
}

export class Quorum extends Simulation {
  readonly plan: QuorumPlan;
  readonly elections = new ElectionChecks((nodeId) => this.#majorityOf(nodeId));
  readonly logs = new LogChecks();
  readonly history = new History();
  readonly network: Network;
  readonly nodes: readonly QuorumNode[];
  readonly #statusChecks = new NodeStatusChecks();

  constructor(seed: number, bug: QuorumBug) {
    super(seed);
    const planned = planQuorum(this.rng, bug.needs ?? []);
    const plan = bug.tune?.(planned) ?? planned;
    this.plan = plan;
    const statusOf = (id: number) => this.nodes[id - 1]?.process?.raft?.status;
    this.network = new Network(this, plan, (message) => this.#onSent(message), bug, statusOf);
    const { network } = this;
    this.nodes = Array.from({ length: plan.nodes }, (_, index) => {
      const id = index + 1;
      return new QuorumNode({ id, sim: this, plan, network, bug, listener: this.#listener(id) });
    });
    for (const node of this.nodes) node.start();
  }

  /** Whether every node is up and has applied every entry that any node has. */
  get isCaughtUp(): boolean {
    const leader = this.nodes.find(({ process }) => process?.raft?.status.role === 'leader')?.process?.raft?.status;
    return this.nodes.every(({ process, applied }) => {
      if (process?.raft === undefined || leader === undefined) return false;
      return applied === this.logs.length || isRemovedUnaware(process.raft.status, leader);
    });
  }

  /** After every event. */
  runChecks(): void {
    const leaders: RaftStatus[] = [];
    for (const { process } of this.nodes) {
      if (process?.raft === undefined) continue;
      const { status } = process.raft;
      this.#statusChecks.observe(process, status);
      this.logs.committed(status.term, status.commitIndex);
      if (status.role === 'leader') leaders.push(status);
    }
    for (const { nodeId, term, lastIndex } of leaders) {
      this.elections.leads(nodeId, term);
      this.logs.leads(nodeId, term, lastIndex);
    }
  }

  /** Checks linearizability at the end of the run, once all clients have their responses. */
  checkHistory(): void {
    const { operations } = this.history;
    this.counters.count('operations checked', operations.length);
    const problem = registersProblem(operations);
    if (problem !== undefined) throw new Violation('linearizable', problem);
  }

  describe(): string {
    return this.nodes
      .map(({ id, process, applied }) => {
        if (process?.raft === undefined) return `node ${id} ${process === undefined ? 'is down' : 'starts'}`;
        const { role, term, commitIndex, lastIndex, voters } = process.raft.status;
        const voterIds = voters.map((voter) => voter.id).join();
        return `node ${id}: ${role} of term ${term}, commit ${commitIndex} of ${lastIndex}, applied ${applied}, voters ${voterIds}`;
      })
      .join('; ');
  }

  #onSent(message: PeerMessage): void {
    this.elections.sent(message);
    if (message.type === 'append') this.logs.sent(message);
  }

  #majorityOf(nodeId: number): number {
    const voters = this.nodes[nodeId - 1]?.process?.raft?.status.voters.length ?? this.plan.nodes;
    return Math.floor(voters / 2) + 1;
  }

  #listener(id: number): StateMachineListener {
    const { logs, elections, counters, trace } = this;
    return {
      onEntry: (index, line) => this.runCheck(() => logs.applied(id, index, line)),
      onLeadership: (term, applied) => {
        trace.note(`  node ${id} ${term === undefined ? 'is no longer the leader' : `leads term ${term}`}`);
        if (term === undefined) return;
        counters.count('leaderships');
        this.runCheck(() => {
          elections.leads(id, term);
          logs.announced(id, term, applied);
        });
      },
      onRestored: (index, before) => {
        counters.count('snapshots restored');
        this.runCheck(() => logs.restored(id, index, before));
      },
    };
  }
}
