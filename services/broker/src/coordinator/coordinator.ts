/**
 * The coordinators of one kind on this broker: a shard for each partition of an internal topic that it leads.
 *
 * A shard lives as long as this broker leads its partition in one leader epoch:
 *   loading   its log is being read                        COORDINATOR_LOAD_IN_PROGRESS
 *   active    it decides
 *   failed    its log could not be read; tried again       COORDINATOR_NOT_AVAILABLE
 * When the lead or the leader epoch moves it is dropped with all that waits (NOT_COORDINATOR, with the new
 * leader where the metadata names one), and loaded again if this broker leads again (SH4 of coordinator-shard.ts).
 *
 * Owns: which shards there are. Does not own: what they decide, how they are run (coordinator-runtime.ts).
 */
import { InvariantError, growingPauseMs } from '@barnabas/common';
import type { Clock, Logger, Timer, Timers } from '@barnabas/common';
import { NO_LEADER } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError, coordinatorPartition, toBarnabasError } from '@barnabas/protocol';
import type { CoordinatorLog } from './coordinator-log.js';
import type { InternalTopic } from './internal-topic.js';

export interface CoordinatorOptions {
  readonly nodeId: number;
  readonly topic: InternalTopic;
  /** The log of a partition that this broker leads; rejects when it does not, or the log has failed. */
  readonly openLog: (partition: number) => Promise<CoordinatorLog>;
  readonly image: () => MetadataImage;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly onFault: (fault: Error) => void;
}

/** A shard that is loaded. */
export interface Runner {
  /** What it coordinates, counted for the log. */
  readonly size: number;
  start(removed: ReadonlyMap<string, TopicImage>): void;
  metadataChanged(changes: ImageChanges): void;
  /** Called from inside of the log's turns. */
  advance(): void;
  stop(error: BarnabasError): void;
}

/** Where a shard is being made. */
export interface ShardPlace {
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly isOver: () => boolean;
}

/** A shard, or why it cannot be asked now. */
export type RunningShard<S> =
  | { readonly kind: 'active'; readonly runner: S }
  | { readonly kind: 'none'; readonly error: BarnabasError };

/** Logs that are read at once: more would only wait for the same disk. */
const LOADS_AT_ONCE = 4;
/** Before a log that could not be read is read again. */
const PAUSE = { minMs: 500, maxMs: 30_000 };

interface Shard<S> {
  readonly topicId: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  /** Since when this broker leads, in monotonic milliseconds. */
  readonly since: number;
  /** Undefined while it is loading, or has failed. */
  runner: S | undefined;
  failure: BarnabasError | undefined;
  attempt: number;
  retry: Timer | undefined;
  unlisten: () => void;
  isOver: boolean;
  /** Topics whose end was seen while it was loading. */
  readonly removed: Map<string, TopicImage>;
}

export abstract class Coordinator<S extends Runner> {
  readonly #shards = new Map<number, Shard<S>>();
  /** Those that a request has asked for come first. */
  readonly #toLoad: Shard<S>[] = [];
  /** For the log. */
  readonly #loaded: { readonly size: number; readonly ms: number }[] = [];
  #loads = 0;
  #isServing = false;
  /** Shards whose log has failed are looked for again. */
  #again: Timer | undefined;
  #stopped: BarnabasError | undefined;

  constructor(
    private readonly base: CoordinatorOptions,
    /** In the log: "groups", "transactions". */
    private readonly what: string,
  ) {}

  /** Reads the log into a shard; undefined once the place is over. */
  protected abstract load(log: CoordinatorLog, place: ShardPlace): Promise<S | undefined>;

  /** From the lead of a partition to its first answer. */
  protected abstract tookToLoad(ms: number): void;

  get nodeId(): number {
    return this.base.nodeId;
  }

  get image(): MetadataImage {
    return this.base.image();
  }

  // --- which shards there are ---

  /** The broker serves: shards are loaded from now on. */
  begin(): void {
    if (this.#stopped !== undefined) return;
    this.#isServing = true;
    this.#follow();
  }

  /** After the replicas have heard of it. */
  metadataChanged(changes: ImageChanges): void {
    if (!this.#isServing) return;
    const isConcerned =
      changes.changedTopics.some(({ topic }) => topic.name === this.base.topic.name) ||
      [...changes.removedTopics.values()].some(({ name }) => name === this.base.topic.name);
    if (isConcerned) this.#follow();
    for (const { runner, removed } of this.#shards.values()) {
      if (runner !== undefined) runner.metadataChanged(changes);
      else for (const [id, topic] of changes.removedTopics) removed.set(id, topic);
    }
  }

  /** Refuses everything from now on, and answers what waits. */
  stop(error: BarnabasError): void {
    this.#stopped ??= error;
    this.#isServing = false;
    this.#again?.cancel();
    for (const shard of [...this.#shards.values()]) this.#drop(shard, error);
  }

  // --- whom to ask ---

  /** The shard of a group or transactional id, once there is a topic for it. Rejects with NOT_COORDINATOR and those of the header. */
  async runnerFor(id: string): Promise<S> {
    const topic = this.base.topic.image ?? (await this.base.topic.ensure());
    return this.#runner(topic, coordinatorPartition(id, topic.partitions.length));
  }

  /** Every shard here. */
  runners(): RunningShard<S>[] {
    if (this.#stopped !== undefined) throw this.#stopped;
    return [...this.#shards.values()].map(({ runner, failure }) =>
      runner === undefined ? { kind: 'none', error: failure ?? loading() } : { kind: 'active', runner },
    );
  }

  /** Where the state is kept; made where it is missing. */
  topic(): Promise<TopicImage> {
    return this.base.topic.ensure();
  }

  #runner(topic: TopicImage, partition: number): S {
    if (this.#stopped !== undefined) throw this.#stopped;
    const shard = this.#shards.get(partition);
    if (shard?.runner !== undefined) return shard.runner;
    if (shard !== undefined) {
      this.#hurry(shard);
      throw shard.failure ?? loading();
    }
    throw this.#elsewhere(topic, partition);
  }

  #hurry(shard: Shard<S>): void {
    const at = this.#toLoad.indexOf(shard);
    if (at <= 0) return;
    this.#toLoad.splice(at, 1);
    this.#toLoad.unshift(shard);
  }

  #elsewhere(topic: TopicImage, partition: number): BarnabasError {
    const { leader = NO_LEADER, leaderEpoch = -1 } = topic.partitions[partition] ?? {};
    if (leader === NO_LEADER) {
      return new BarnabasError(
        'COORDINATOR_NOT_AVAILABLE',
        `partition ${partition} of ${this.base.topic.name} has no leader now: wait and retry`,
        { partition },
      );
    }
    // The metadata names this broker, which has not taken it up yet, or has just failed to.
    if (leader === this.base.nodeId) return loading();
    return new BarnabasError(
      'NOT_COORDINATOR',
      `broker ${leader} is the coordinator (it leads partition ${partition} in epoch ${leaderEpoch}): ask it`,
      { partition, leader, leaderEpoch },
    );
  }

  // --- the lives of shards ---

  /** Brings the shards in step with the newest metadata. */
  #follow(): void {
    const topic = this.base.topic.image;
    const { nodeId, clock } = this.base;
    for (const shard of [...this.#shards.values()]) {
      const now = topic?.id === shard.topicId ? topic.partitions[shard.partition] : undefined;
      if (now?.leader === nodeId && now.leaderEpoch === shard.leaderEpoch) continue;
      this.#drop(shard, this.#moved(topic, shard.partition));
    }
    for (const [partition, { leader, leaderEpoch }] of (topic?.partitions ?? []).entries()) {
      if (leader !== nodeId || this.#shards.has(partition) || topic === undefined) continue;
      const shard: Shard<S> = {
        topicId: topic.id,
        partition,
        leaderEpoch,
        since: clock.monotonic(),
        removed: new Map(),
        runner: undefined,
        failure: undefined,
        attempt: 0,
        retry: undefined,
        isOver: false,
        unlisten: () => {},
      };
      this.#shards.set(partition, shard);
      this.#toLoad.push(shard);
    }
    this.#loadMore();
  }

  #moved(topic: TopicImage | undefined, partition: number): BarnabasError {
    const { leader = NO_LEADER, leaderEpoch = -1 } = topic?.partitions[partition] ?? {};
    return new BarnabasError(
      'NOT_COORDINATOR',
      leader === NO_LEADER
        ? 'this broker is not the coordinator any more, and there is no other yet: retry'
        : `broker ${leader} is the coordinator from epoch ${leaderEpoch} on: ask it`,
      { partition, leader, leaderEpoch },
    );
  }

  #drop(shard: Shard<S>, error: BarnabasError): void {
    if (this.#shards.get(shard.partition) === shard) this.#shards.delete(shard.partition);
    shard.isOver = true;
    shard.retry?.cancel();
    shard.unlisten();
    shard.runner?.stop(error);
  }

  #loadMore(): void {
    while (this.#loads < LOADS_AT_ONCE) {
      const shard = this.#toLoad.shift();
      if (shard === undefined) return;
      if (shard.isOver) continue;
      this.#loads += 1;
      this.#load(shard)
        .catch((error: unknown) => this.#failed(shard, error))
        .finally(() => {
          this.#loads -= 1;
          this.#loadMore();
          if (this.#loads === 0) this.#saySo();
        });
    }
  }

  async #load(shard: Shard<S>): Promise<void> {
    const { openLog, clock, logger } = this.base;
    const { partition, leaderEpoch } = shard;
    const log = await openLog(partition);
    if (shard.isOver) return;
    shard.unlisten();
    shard.unlisten = log.listen({
      onHighWatermark: () => shard.runner?.advance(),
      onUnavailable: (error) => this.#unavailable(shard, error),
    });
    const runner = await this.load(log, { partition, leaderEpoch, isOver: () => shard.isOver });
    if (runner === undefined || shard.isOver) return;
    shard.runner = runner;
    shard.failure = undefined;
    runner.start(shard.removed);
    const ms = clock.monotonic() - shard.since;
    this.tookToLoad(ms);
    const { size } = runner;
    logger.debug(`Has loaded ${this.what}`, { partition, leaderEpoch, size, end: log.logEndOffset, ms });
    this.#loaded.push({ size, ms });
  }

  /** One line for all that a broker takes over at once. */
  #saySo(): void {
    const loaded = this.#loaded.splice(0);
    if (loaded.length === 0) return;
    const size = loaded.reduce((sum, one) => sum + one.size, 0);
    const longestMs = Math.round(Math.max(...loaded.map(({ ms }) => ms)));
    this.base.logger.info(`Coordinates ${this.what}`, { partitions: loaded.length, [this.what]: size, longestMs });
  }

  /** The log says so before the metadata comes to this broker's shards; called from inside of the log's turn. */
  #unavailable(shard: Shard<S>, cause: BarnabasError): void {
    const { partition } = shard;
    const { leader, leaderEpoch } = cause.facts ?? {};
    this.#drop(shard, new BarnabasError('NOT_COORDINATOR', cause.message, { partition, leader, leaderEpoch }));
    if (cause.errorName !== 'KAFKA_STORAGE_ERROR' || !this.#isServing) return;
    // The only replica of the partition: metadata do not change when its disk has room again.
    this.#again ??= this.base.timers.after(PAUSE.minMs, () => {
      this.#again = undefined;
      if (this.#isServing) this.#follow();
    });
  }

  #failed(shard: Shard<S>, error: unknown): void {
    if (error instanceof InvariantError) {
      this.base.onFault(error);
      return;
    }
    if (shard.isOver) return;
    shard.attempt += 1;
    const pauseMs = growingPauseMs(PAUSE, shard.attempt);
    const cause = toBarnabasError(error);
    shard.failure = new BarnabasError(
      'COORDINATOR_NOT_AVAILABLE',
      `the coordinator could not read its log: ${cause.message}`,
      { partition: shard.partition },
      { cause },
    );
    this.base.logger.warn(`The log of a coordinator of ${this.what} could not be read`, {
      action: 'look at what it says; it is tried again',
      partition: shard.partition,
      leaderEpoch: shard.leaderEpoch,
      attempt: shard.attempt,
      pauseMs,
      error: cause,
    });
    shard.retry = this.base.timers.after(pauseMs, () => {
      this.#toLoad.push(shard);
      this.#loadMore();
    });
  }

  // --- for metrics ---

  protected get loadingCount(): number {
    return [...this.#shards.values()].filter(({ runner }) => runner === undefined).length;
  }

  protected sum(of: (runner: S) => number): number {
    let sum = 0;
    for (const { runner } of this.#shards.values()) if (runner !== undefined) sum += of(runner);
    return sum;
  }
}

function loading(): BarnabasError {
  return new BarnabasError('COORDINATOR_LOAD_IN_PROGRESS', 'the coordinator is reading its log: wait and retry');
}
