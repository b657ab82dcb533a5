/** Runs complete nodes on memory stores, a memory network and virtual time. */
import { present, SeededRandom, silentLogger, VirtualTime } from '@barnabas/common';
import type { Timer, Timers } from '@barnabas/common';
import { MemoryStoreFactory } from '@barnabas/store';
import type { MemoryStore } from '@barnabas/store';
import { startRaft } from '../start-raft.js';
import type { RaftConfig, RaftNode, RaftOptions } from '../types.js';
import { RecordingStateMachine } from './recording-state-machine.js';
import { MemoryNetwork } from './memory-network.js';

export interface QuorumNode {
  readonly id: number;
  readonly node: RaftNode;
  readonly stateMachine: RecordingStateMachine;
  readonly store: MemoryStore;
  readonly timers: FreezingTimers;
}

/** Timers that can be paused. Timers that expire during the pause fire on resuming. */
class FreezingTimers implements Timers {
  #frozen: (() => void)[] | undefined;

  constructor(readonly timers: Timers) {}

  after(delayMs: number, callback: () => void): Timer {
    return this.timers.after(delayMs, () => {
      if (this.#frozen === undefined) callback();
      else this.#frozen.push(callback);
    });
  }

  freeze(): () => void {
    this.#frozen = [];
    return () => {
      const due = this.#frozen ?? [];
      this.#frozen = undefined;
      for (const callback of due) callback();
    };
  }
}

/** Lets all pending work run without advancing time. */
export const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export class TestQuorum {
  readonly time = new VirtualTime();
  readonly random: SeededRandom;
  readonly disks = new MemoryStoreFactory();
  readonly network: MemoryNetwork;
  readonly nodes = new Map<number, QuorumNode>();

  constructor(
    readonly size: number,
    readonly config: Partial<RaftConfig> = {},
    seed = 1,
  ) {
    this.random = new SeededRandom(seed);
    this.network = new MemoryNetwork(this.time, this.random);
  }

  static async started(size: number, config: Partial<RaftConfig> = {}, seed = 1): Promise<TestQuorum> {
    const quorum = new TestQuorum(size, config, seed);
    for (const id of quorum.ids) await quorum.start(id);
    return quorum;
  }

  get ids(): number[] {
    return Array.from({ length: this.size }, (_, index) => index + 1);
  }

  /** Starts an initial voter, or restarts a node. */
  start(id: number): Promise<QuorumNode> {
    return this.#start(id, {
      initialVoters: this.ids.map((voter) => ({ id: voter, endpoint: `host-${voter}:7800` })),
    });
  }

  /** Starts a non-voter with the given nodes as bootstrap servers. */
  join(id: number, knows: readonly number[]): Promise<QuorumNode> {
    return this.#start(id, { bootstrapServers: knows.map((other) => `host-${other}:7800`) });
  }

  async #start(id: number, options: Pick<RaftOptions, 'initialVoters' | 'bootstrapServers'>): Promise<QuorumNode> {
    const store = await this.disks.open(`node-${id}`);
    const stateMachine = new RecordingStateMachine();
    const timers = new FreezingTimers(this.time);
    const node = await startRaft({
      nodeId: id,
      clusterId: 'test',
      endpoint: `host-${id}:7800`,
      store,
      transport: this.network.transport(id, `host-${id}:7800`),
      clock: this.time,
      timers,
      random: this.random,
      logger: silentLogger,
      stateMachine,
      config: this.config,
      ...options,
    });
    const started = { id, node, stateMachine, store, timers };
    this.nodes.set(id, started);
    return started;
  }

  /** Pauses a node's timers while time advances. Returns a function that resumes them. */
  freeze(id: number): () => void {
    return this.get(id).timers.freeze();
  }

  /** Simulates a crash of the node's machine. */
  async crash(id: number, options: { readonly loseAll?: boolean } = {}): Promise<void> {
    const { node, store } = this.get(id);
    this.nodes.delete(id);
    store.crash(options.loseAll === true ? undefined : this.random);
    await node.stop();
  }

  get(id: number): QuorumNode {
    return present(this.nodes.get(id), 'running node', { id });
  }

  get leader(): QuorumNode | undefined {
    return [...this.nodes.values()].find(({ stateMachine }) => stateMachine.leaderTerm !== undefined);
  }

  /** Advances time. */
  async run(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 5) {
      this.time.advance(5);
      await turn();
    }
  }

  /** Advances time until a condition holds. */
  async until<T>(what: string, read: () => T | undefined | false, limitMs = 30_000): Promise<T> {
    for (let passed = 0; passed < limitMs; passed += 5) {
      const value = read();
      if (value !== undefined && value !== false) return value;
      this.time.advance(5);
      await turn();
    }
    throw new Error(`not within ${limitMs} ms: ${what}`);
  }

  /** Advances time until a promise settles. */
  async settled<T>(promise: Promise<T>): Promise<T> {
    let isFinished = false;
    const watched = promise.finally(() => {
      isFinished = true;
    });
    watched.catch(() => undefined);
    await this.until('a promise is settled', () => isFinished);
    return watched;
  }

  untilLeader(): Promise<QuorumNode> {
    return this.until('a leader', () => this.leader);
  }

  async stop(): Promise<void> {
    for (const { node } of this.nodes.values()) await node.stop();
  }
}
