/** Injects faults into a quorum, and restarts nodes as an operator would. */
import { unreachable } from '@barnabas/common';
import type { Fault } from './plan.js';
import type { Quorum } from './quorum.js';
import type { QuorumNode } from './quorum-node.js';

export class QuorumNemesis {
  constructor(private readonly quorum: Quorum) {
    this.#scheduleNextAction();
    this.#operate();
  }

  heal(): void {
    this.quorum.network.join();
    for (const node of this.quorum.nodes) node.disk.heal();
  }

  #scheduleNextAction(): void {
    const { scheduler, rng, plan } = this.quorum;
    if (plan.faults.length === 0) return;
    scheduler.after(rng.between(1, 2 * plan.faultEveryMs), 'nemesis', () => {
      if (this.quorum.isWindingDown) return;
      if (plan.hasFoundingFaults || this.quorum.logs.length > 0) this.#inject(rng.pick(plan.faults));
      this.#scheduleNextAction();
    });
  }

  #inject(fault: Fault): void {
    const { rng, nodes, trace, counters } = this.quorum;
    const node = rng.chance(0.5) ? rng.pick(nodes) : this.#leader();
    trace.note(`  ${fault} of node ${node.id}`);
    counters.count(fault);
    switch (fault) {
      case 'powerLoss':
        return node.losePower(rng.chance(0.5));
      case 'kill':
        return node.kill();
      case 'freeze':
        return node.freeze(rng.between(10, 2000));
      case 'stall':
        return node.disk.stall(rng.between(10, 1000));
      case 'slowDisk':
        return node.disk.slow(rng.between(2, 20), rng.between(100, 3000));
      case 'failedWrite':
        return node.disk.failNextWrite(rng.pick(['refused', 'unsynced']));
      case 'failedSync':
        return node.disk.failNextSync();
      case 'failedRead':
        return node.disk.failNextReads(1);
      case 'isolation':
        return this.#cutOff([node]);
      case 'deposeLeader':
        return this.#depose();
      case 'oneWay':
        return this.#oneWay(node, rng.pick(nodes));
      case 'split':
        return this.#cutOff(nodes.filter(() => rng.chance(0.5)));
      default:
        unreachable(fault);
    }
  }

  /** Picks the node with the highest term among those that believe that they are the leader. */
  #leader(): QuorumNode {
    const { rng, nodes } = this.quorum;
    const termOf = ({ process }: QuorumNode): number => process?.raft?.status.term ?? 0;
    const leaders = nodes.filter(({ process }) => process?.raft?.status.role === 'leader');
    return leaders.sort((a, b) => termOf(b) - termOf(a))[0] ?? rng.pick(nodes);
  }

  /**
   * Heals earlier partitions and isolates the leader, so that leaders change in quick succession with little progress.
   */
  #depose(): void {
    this.quorum.network.join();
    this.#cutOff([this.#leader()]);
  }

  #oneWay(from: QuorumNode, to: QuorumNode): void {
    this.quorum.network.cut(from.id, to.id);
    this.#joinLater();
  }

  /** Cuts the network between the nodes of `side` and all others, both ways. */
  #cutOff(side: readonly QuorumNode[]): void {
    const { nodes, network } = this.quorum;
    for (const here of side) {
      for (const target of nodes.filter((node) => !side.includes(node))) {
        network.cut(here.id, target.id);
        network.cut(target.id, here.id);
      }
    }
    this.#joinLater();
  }

  #joinLater(): void {
    const { scheduler, rng, network } = this.quorum;
    scheduler.after(rng.between(50, 2000), 'the network is restored', () => network.join());
  }

  #operate(): void {
    const { scheduler, rng, nodes } = this.quorum;
    scheduler.after(rng.between(20, 400), 'operator', () => {
      for (const node of nodes) if (node.isDown) node.start();
      this.#operate();
    });
  }
}
