/**
 * Reads ahead in one partition for a share group. Each partition has its own fetch window, so one whose records are not
 * being consumed does not block the others. Records are offered to the shard while it has capacity, and cached until
 * they are sent.
 */
import { FetchSession } from '@barnabas/client/internals';
import type { ClusterRouter, FetchedData } from '@barnabas/client/internals';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { SharePartition } from './core/index.js';
import { decodeBatches, isAddressedTo, toReadRecord } from './record-conversion.js';

export interface ReadingPorts {
  readonly router: ClusterRouter;
  /** Also read records of open and aborted transactions. */
  readonly readsUncommitted: boolean;
  readonly onData: () => void;
  /** Called when the partition can no longer be read. */
  readonly onError: (error: BarnabasError) => void;
}

const WINDOW_BYTES = 1024 * 1024;
const MESSAGE_BYTES = 256 * 1024;
/** Cache size. Records beyond it are reread when they are sent. */
const MAX_CACHED_RECORDS = 10_000;

export const SHARE_FETCH_LIMITS = {
  maxBytes: MESSAGE_BYTES,
  minBytes: 0,
  maxWaitMs: 0,
};

export class PartitionReadAhead {
  readonly readsUncommitted: boolean;
  readonly #session: FetchSession;
  readonly #fetched: FetchedData[] = [];
  readonly #kept = new Map<number, v1.ConsumedRecord>();

  constructor(
    readonly topic: string,
    readonly partition: SharePartition,
    { router, readsUncommitted, onData, onError }: ReadingPorts,
  ) {
    this.readsUncommitted = readsUncommitted;
    const { READ_COMMITTED, READ_UNCOMMITTED } = v1.IsolationLevel;
    const isolationLevel = readsUncommitted ? READ_UNCOMMITTED : READ_COMMITTED;
    const { topicId, partition: number } = partition.sharePartition;
    this.#session = new FetchSession(router, { ...SHARE_FETCH_LIMITS, isolationLevel, windowBytes: WINDOW_BYTES });
    partition.begin();
    this.#session.subscribe(
      { topic, topicId, partition: number },
      { offset: partition.readOffset },
      {
        onData: (data) => {
          this.#fetched.push(data);
          onData();
        },
        onError,
      },
    );
  }

  /** Offers fetched records to the partition while it has capacity. */
  feed(nowMs: number, ordersByKey: boolean): void {
    if (this.#kept.size >= MAX_CACHED_RECORDS) {
      // Evict records that were accepted late and therefore never resent.
      for (const offset of this.#kept.keys()) {
        if (this.partition.progress.isFinished(offset)) this.#kept.delete(offset);
      }
    }
    while (this.#fetched.length > 0 && this.partition.canBufferMore) {
      const data = this.#fetched.shift() as FetchedData;
      const { topic } = this;
      const { sharePartition, readOffset } = this.partition;
      const all = decodeBatches({ topic, partition: sharePartition.partition, from: readOffset }, data.batches);
      const records = all.filter((record) => isAddressedTo(sharePartition.groupId, record));
      this.partition.offer(
        records.map((record) => toReadRecord(record, ordersByKey)),
        data.nextOffset,
        nowMs,
      );
      for (const record of records) {
        if (this.#kept.size < MAX_CACHED_RECORDS && this.partition.find(record.offset) !== undefined) {
          this.#kept.set(record.offset, record);
        }
      }
      data.release();
    }
  }

  /** Removes and returns a cached record. A redelivery reads it from the log again. */
  take(offset: number): v1.ConsumedRecord | undefined {
    const record = this.#kept.get(offset);
    if (record !== undefined) this.#kept.delete(offset);
    return record;
  }

  /** Caches a record until it is sent or becomes due. */
  keep(record: v1.ConsumedRecord): void {
    this.#kept.set(record.offset, record);
  }

  /** Leaves the partition's state intact, so that another reader can resume. */
  close(): void {
    this.#session.close();
  }
}
