/**
 * A node's shared fetches. Starts one when two readers with the same fetch parameters are at the end of a partition,
 * and adds the readers that catch up with it. All shared fetches use one stream per leader, as the node's principal.
 * Protocol: docs/protocols/fetch.md, section 9.
 */
import { FetchSession } from '@barnabas/client/internals';
import type { ClusterRouter, FetchedData, FetchLimits } from '@barnabas/client/internals';
import type { InvariantError, MemoryBudget, MemoryHolder } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { ServerEnvironment } from '@barnabas/rpc';
import { DeliveryRounds } from './delivery-rounds.js';
import { SharedTail } from './shared-tail.js';

/** The limit on data that has been fetched from one leader and not delivered. */
const WINDOW_BYTES = 4 * 1024 * 1024;
/** After a shared fetch has failed, no new one starts for the topic for this long. */
const RETRY_MS = 30_000;

export interface SharedPartition {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
}

/** A reader that may move from its own fetch to a shared one. */
export interface Candidate {
  /** Whether it is on its own fetch, is at the end of the partition, and has a client that keeps up. */
  readonly isCaughtUp: boolean;
  readonly offset: number;
  /** The epoch of the leader that last responded to it. */
  readonly leaderEpoch: number;
  join(tail: SharedTail): void;
}

export interface Registration {
  /** Call when the reader has caught up. It may join a tail during this call, or later. */
  offer(): void;
  close(): void;
}

/** The readers that can share a fetch. */
interface Group {
  readonly partition: SharedPartition;
  readonly limits: FetchLimits;
  size: number;
  /** A reader that has caught up alone. */
  first: Candidate | undefined;
  tail: SharedTail | undefined;
}

interface Topic {
  readonly groups: Map<string, Group>;
  readonly rounds: DeliveryRounds;
  retryAtMs: number;
}

export class FanOut {
  readonly #topics = new Map<string, Topic>();
  readonly #memory: MemoryHolder;
  readonly #session: FetchSession;

  constructor(
    private readonly router: ClusterRouter<ServerEnvironment>,
    private readonly budget: MemoryBudget,
    readonly onFault: (fault: InvariantError) => void,
  ) {
    this.#memory = budget.holder('responses');
    this.#session = new FetchSession(router, {
      windowBytes: WINDOW_BYTES,
      isWindowPerNode: true,
      maxBytes: 0,
      minBytes: 0,
      maxWaitMs: 0,
      isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED,
    });
  }

  /** Returns undefined if the leader must serve this reader individually. */
  register(reader: Candidate, partition: SharedPartition, limits: FetchLimits): Registration | undefined {
    const { maxBytes, minBytes, isolationLevel, rack = '', filter } = limits;
    if (filter !== undefined || minBytes > 1) return undefined;
    const topic: Topic = this.#topics.get(partition.topicId) ?? {
      groups: new Map(),
      rounds: new DeliveryRounds(this.router.environment.timers),
      retryAtMs: -Infinity,
    };
    const key = `${partition.partition} ${isolationLevel === v1.IsolationLevel.READ_COMMITTED} ${maxBytes} ${rack}`;
    const group: Group = topic.groups.get(key) ?? {
      partition,
      limits: { maxBytes, minBytes: 0, maxWaitMs: 0, isolationLevel, rack },
      size: 0,
      first: undefined,
      tail: undefined,
    };
    this.#topics.set(partition.topicId, topic);
    topic.groups.set(key, group);
    group.size += 1;
    return {
      offer: () => this.#offer(topic, group, reader),
      close: () => {
        if (group.first === reader) group.first = undefined;
        if (--group.size === 0) topic.groups.delete(key);
        if (topic.groups.size > 0) return;
        topic.rounds.close();
        this.#topics.delete(partition.topicId);
      },
    };
  }

  close(): void {
    this.#session.close();
    this.#memory.close();
  }

  #offer(topic: Topic, group: Group, reader: Candidate): void {
    const { first, tail } = group;
    if (tail !== undefined && tail.readers.size > 0) {
      if (tail.accepts(reader.offset, reader.leaderEpoch)) reader.join(tail);
      return;
    }
    group.first = reader;
    if (first === undefined || first === reader || !first.isCaughtUp || first.leaderEpoch !== reader.leaderEpoch)
      return;
    if (this.#isMemoryShort || this.router.environment.clock.monotonic() < topic.retryAtMs) return;
    const offset = reader.offset;
    const started = new SharedTail(offset, reader.leaderEpoch, group.limits.maxBytes, this.#memory);
    reader.join(started);
    if (started.accepts(first.offset, first.leaderEpoch)) first.join(started);
    if (started.readers.size === 0) return;
    group.tail = started;
    started.source = this.#session.subscribe(
      group.partition,
      { offset },
      {
        onData: (data) => this.#onData(topic, started, data),
        onError: (error) => this.#onError(topic, group, error),
      },
      group.limits,
    );
  }

  /** Readers then use their own fetches, which wait for memory in a fair order. */
  get #isMemoryShort(): boolean {
    return this.budget.isOverdrawn(0);
  }

  #onData(topic: Topic, tail: SharedTail, data: FetchedData): void {
    if (data.leaderEpoch !== tail.leaderEpoch || this.#isMemoryShort) {
      data.release();
      tail.dissolve();
    } else if (tail.add(data)) topic.rounds.add(tail, data.batches.length);
    else data.release();
  }

  #onError(topic: Topic, { partition, tail }: Group, error: BarnabasError): void {
    const { clock, logger } = this.router.environment;
    if (clock.monotonic() >= topic.retryAtMs) {
      logger.info('Shared fetch failed; its readers continue on their own fetches', { ...partition, error });
    }
    topic.retryAtMs = clock.monotonic() + RETRY_MS;
    tail?.dissolve();
  }
}
