/**
 * Datagrams between a quorum's nodes. They can be delayed, reordered, late, lost, duplicated, or blocked in either
 * direction.
 */
import type { PeerMessage, RaftStatus, RaftTransport } from '@barnabas/raft';
import type { Scope } from '../kernel/scheduler.js';
import type { Simulation } from '../kernel/simulation.js';
import type { QuorumPlan } from './plan.js';
import type { QuorumBug } from './injected-bugs/injected-bug.js';

const VERY_LATE_MS = 3000;

interface Receiver {
  readonly scope: Scope;
  readonly receive: (message: PeerMessage) => void;
}

export class Network {
  /** Selects messages that are lost. */
  drops: (message: PeerMessage) => boolean = () => false;
  readonly #receivers = new Map<number, Receiver>();
  /** `from>to` */
  readonly #cut = new Set<string>();

  constructor(
    private readonly sim: Simulation,
    private readonly plan: QuorumPlan,
    private readonly observe: (message: PeerMessage) => void,
    private readonly bug: Pick<QuorumBug, 'onSend' | 'onReceive' | 'forge'>,
    /** Returns a node's status, or undefined while it is down. */
    private readonly statusOf: (nodeId: number) => RaftStatus | undefined,
  ) {}

  /** The transport for one process of a node. */
  transport(nodeId: number, scope: Scope): RaftTransport {
    return {
      start: (_self, receive) => this.#receivers.set(nodeId, { scope, receive }),
      connect: () => undefined,
      send: (message) => {
        if (!scope.isOver) this.#sendFrom(nodeId, message);
      },
      stop: () => {
        if (this.#receivers.get(nodeId)?.scope === scope) this.#receivers.delete(nodeId);
      },
    };
  }

  cut(from: number, to: number): void {
    this.#cut.add(`${from}>${to}`);
  }

  join(): void {
    this.#cut.clear();
  }

  #sendFrom(from: number, original: PeerMessage): void {
    const { bug, sim } = this;
    const message = bug.onSend?.(original, sim, this.statusOf(from)) ?? original;
    sim.runCheck(() => this.observe(message));
    this.#send(from, message);
    for (const forge of bug.forge?.(message, sim) ?? []) this.#send(forge.from, forge);
  }

  #send(from: number, message: PeerMessage): void {
    const { rng } = this.sim;
    const to = message.type === 'announce' ? idAt(message.toEndpoint) : message.to;
    if (this.#cut.has(`${from}>${to}`) || this.drops(message)) return;
    const isReliable = this.sim.isWindingDown;
    if (!isReliable && rng.chance(this.plan.loss)) return;
    this.#deliver(message, to);
    if (!isReliable && rng.chance(this.plan.duplication)) this.#deliver(message, to);
  }

  #deliver(message: PeerMessage, to: number): void {
    const { scheduler, rng } = this.sim;
    const isLate = !this.sim.isWindingDown && rng.chance(this.plan.lateness);
    const delayMs = rng.between(0, isLate ? VERY_LATE_MS : this.plan.maxNetworkMs);
    const description = `${message.from} -> ${to} ${message.type} of term ${message.term}`;
    scheduler.after(delayMs, description, () => {
      const receiver = this.#receivers.get(to);
      const arrived = this.bug.onReceive?.(message, this.sim, this.statusOf(to)) ?? message;
      // A suspended node receives the message when it resumes.
      receiver?.scope.whenRunning(() => receiver.receive(arrived));
    });
  }
}

/** Nodes are reached at `node-<id>:7800`. */
const idAt = (endpoint: string): number => Number(/^node-(\d+):/.exec(endpoint)?.[1]);
