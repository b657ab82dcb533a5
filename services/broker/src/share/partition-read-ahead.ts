/**
 * Reads ahead in one partition for a share group. Records are offered to the shard while it has capacity, and cached
 * until they are sent. Long runs of finished records are not read again.
 */
import { decompressUnlessClosed } from '@barnabas/protocol/large-batches';
import type { ClusterRouter, FetchedData } from '@barnabas/client/internals';
import { runSliced } from '@barnabas/common';
import type { ReadAheadMemory, Steps } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError, ConsumedChunk, Decompress } from '@barnabas/protocol';
import type { ServerEnvironment } from '@barnabas/rpc';
import type { SharePartition, ShareSettings } from './core/index.js';
import { withoutSpentState } from './delivery-headers.js';
import { PartitionFetch, WINDOW_BYTES } from './partition-fetch.js';
import type { GroupFetch } from './partition-fetch.js';
import { RecordCache } from './record-cache.js';
import { decodeBatches, isAddressedTo, mayDecodeSlowly, passesFilter, toReadRecord } from './record-conversion.js';

export interface ReadingPorts {
  readonly router: ClusterRouter<ServerEnvironment>;
  readonly groupFetch: GroupFetch;
  readonly memory: ReadAheadMemory;
  /** Also read records of open and aborted transactions. */
  readonly readsUncommitted: boolean;
  /** The source's name, if the topic is or was a mirror. */
  readonly mirroredTopic: string | undefined;
  readonly onData: () => void;
  /** Called when the partition can no longer be read. */
  readonly onError: (error: BarnabasError) => void;
}

type NextChunk = IteratorResult<ConsumedChunk, void>;

/** A full cache is searched for finished records at most this often. */
const EVICTION_INTERVAL_MS = 1_000;

export class PartitionReadAhead {
  readonly readsUncommitted: boolean;
  readonly #fetched: FetchedData[] = [];
  readonly #cache: RecordCache;
  #subscription: PartitionFetch;
  /** The rest of the first fetched message, if it has been decoded in part. */
  #chunks: Iterator<ConsumedChunk, void> | undefined;
  #isSliced = false;
  readonly #decompress: Decompress;
  /** The next chunk, if it had to wait for a later turn of the event loop. */
  #postponed: 'decoding' | PromiseSettledResult<NextChunk> | undefined;
  /** The offset at which the first fetched message begins. */
  #messageOffset = 0;
  #evictedAtMs = 0;
  /** The memory budget has reclaimed the data. Reading resumes when the partition has no record ready. */
  #isSuspended = false;
  #isClosed = false;
  /** The message that is being decoded has records that are not for this group. */
  #hasSkipped = false;

  constructor(
    readonly topic: string,
    readonly partition: SharePartition,
    private readonly ports: ReadingPorts,
  ) {
    const { readsUncommitted, memory } = ports;
    this.readsUncommitted = readsUncommitted;
    this.#decompress = decompressUnlessClosed(ports.router.environment.timers, () => this.#isClosed);
    this.#cache = new RecordCache(memory);
    memory.touch(this);
    partition.begin();
    this.#subscription = this.#subscribe();
  }

  /**
   * Whether `feed` would make progress. A full cache does not stop a partition that has no record ready, because the
   * cached records may belong to other groups, or wait for an earlier record with their key.
   */
  get canFeed(): boolean {
    if (this.#postponed !== undefined) return this.#postponed !== 'decoding';
    if (this.#isSuspended) return this.partition.canBufferMore && this.partition.ready === 0;
    return (
      this.#fetched.length > 0 && this.partition.canBufferMore && (this.partition.ready === 0 || !this.#cache.isFull)
    );
  }

  /** Offers fetched records to the partition while it has capacity. Returns whether any were not for this group. */
  feed(nowMs: number, settings: ShareSettings): boolean {
    let hasSkipped = false;
    if (this.#cache.isFull && Math.abs(nowMs - this.#evictedAtMs) >= EVICTION_INTERVAL_MS) {
      this.#evictedAtMs = nowMs;
      // Evict records that expired or were accepted late, and therefore were never sent.
      this.#cache.evict((offset) => this.partition.progress.isFinished(offset));
    }
    if (this.#isSuspended && this.canFeed) {
      this.#isSuspended = false;
      this.#subscription = this.#subscribe();
    }
    while (this.canFeed) {
      const data = this.#fetched[0] as FetchedData;
      const { topic } = this;
      const { sharePartition, readOffset } = this.partition;
      if (this.#chunks === undefined) this.#isSliced = mayDecodeSlowly(data.batches);
      this.#chunks ??= decodeBatches(
        { topic, partition: sharePartition.partition, from: readOffset },
        data.batches,
        this.#decompress,
      );
      const chunk = this.#isSliced ? this.#nextInTurn(this.#chunks) : this.#chunks.next();
      if (chunk === undefined) break;
      if (chunk.done !== true) {
        this.#offer(chunk.value, nowMs, settings);
        continue;
      }
      this.#finishMessage(data, nowMs);
      hasSkipped ||= this.#hasSkipped;
      this.#hasSkipped = false;
    }
    // The budget reclaims memory only after this turn, in which every partition may decompress a batch of 64 MiB.
    if (this.#cache.isOverdrawn) this.shrink();
    return hasSkipped;
  }

  /** Returns undefined if this turn of the event loop has no time left. `onData` then announces the chunk. */
  #nextInTurn(chunks: Iterator<ConsumedChunk, void>): NextChunk | undefined {
    const postponed = this.#postponed;
    this.#postponed = undefined;
    if (typeof postponed === 'object') {
      if (postponed.status === 'rejected') throw postponed.reason;
      return postponed.value;
    }
    const chunk = runSliced(this.ports.router.environment.timers, nextOf(chunks));
    if (!(chunk instanceof Promise)) return chunk;
    this.#postponed = 'decoding';
    void Promise.allSettled([chunk]).then(([outcome]) => {
      if (this.#isClosed || this.#chunks !== chunks) return;
      this.#postponed = outcome;
      this.ports.onData();
    });
    return undefined;
  }

  /** Removes and returns a cached record. A redelivery reads it from the log again. */
  take(offset: number): v1.ConsumedRecord | undefined {
    if (!this.#isClosed) this.ports.memory.touch(this);
    return this.#cache.take(offset);
  }

  /** Caches a record until it is sent or becomes due, if it fits. */
  keep(record: v1.ConsumedRecord): void {
    this.#cache.addCopy(record);
  }

  shrink(): void {
    // The partition is about to use its data. Without this exception, it might never make progress.
    if ((this.canFeed || this.#postponed !== undefined) && this.partition.ready === 0) return;
    this.#cache.evict(() => true);
    if (this.#fetched.length === 0) return;
    this.#unsubscribe();
    this.#isSuspended = true;
  }

  /** Leaves the partition's state intact, so that another reader can resume. */
  close(): void {
    this.#subscription.close();
    this.#cache.close();
    this.#isClosed = true;
    this.#postponed = undefined;
    for (const { batches } of this.#fetched.splice(0)) this.ports.memory.add(-batches.length);
    this.ports.memory.remove(this);
  }

  #unsubscribe(): void {
    this.#subscription.close();
    this.#postponed = undefined;
    this.#chunks = undefined;
    for (const data of this.#fetched.splice(0)) this.#release(data);
  }

  #release(data: FetchedData): void {
    this.ports.memory.add(-data.batches.length);
    this.#subscription.release(data);
  }

  #subscribe(): PartitionFetch {
    const { topicId, partition } = this.partition.sharePartition;
    this.#messageOffset = this.partition.readOffset;
    const { READ_COMMITTED, READ_UNCOMMITTED } = v1.IsolationLevel;
    return new PartitionFetch(this.ports.groupFetch, {
      target: { topic: this.topic, topicId, partition },
      offset: this.#messageOffset,
      isolationLevel: this.readsUncommitted ? READ_UNCOMMITTED : READ_COMMITTED,
      onData: (data) => {
        this.#fetched.push(data);
        this.ports.memory.add(data.batches.length);
        this.ports.onData();
      },
      onError: this.ports.onError,
    });
  }

  #offer(chunk: ConsumedChunk, nowMs: number, { ordersByKey, filter }: ShareSettings): void {
    const { partition } = this;
    const { groupId } = partition.sharePartition;
    const records = chunk.records
      .map((record) => withoutSpentState(record, this.ports.mirroredTopic))
      .filter((record) => isAddressedTo(groupId, record) && passesFilter(filter, record));
    this.#hasSkipped ||= records.length < chunk.records.length;
    partition.offer(
      records.map((record) => toReadRecord(record, ordersByKey)),
      partition.readOffset,
      nowMs,
    );
    for (const record of records) {
      const entry = partition.find(record.offset);
      if (entry !== undefined && entry.letterTimestampMs === undefined) this.#cache.add(record);
    }
  }

  #finishMessage(data: FetchedData, nowMs: number): void {
    const { partition } = this;
    const bytesPerOffset = data.batches.length / Math.max(1, data.nextOffset - this.#messageOffset);
    this.#messageOffset = data.nextOffset;
    this.#chunks = undefined;
    this.#fetched.shift();
    partition.offer([], data.nextOffset, nowMs);
    this.#release(data);
    partition.skipFinished(this.readsUncommitted ? data.highWatermark : data.lastStableOffset);
    // A new subscription discards up to a window of data that is in flight, so a shorter run is cheaper to read.
    if ((partition.readOffset - this.#subscription.nextOffset) * bytesPerOffset <= WINDOW_BYTES) return;
    this.#unsubscribe();
    this.#subscription = this.#subscribe();
  }
}

function* nextOf(chunks: Iterator<ConsumedChunk, void>): Steps<NextChunk> {
  yield;
  for (;;) {
    const next = chunks.next();
    if (next.done === true || next.value.ready === undefined) return next;
    yield next.value.ready;
  }
}
