/**
 * Reads one partition ahead for a share group, in its own window, so that a partition whose records no consumer takes
 * does not hold up the others. Records are offered to the shard while it has room, and kept until they are sent.
 */
import { FetchSession } from '@barnabas/client/internals';
import type { ClusterRouter, FetchedData } from '@barnabas/client/internals';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { SharePartition } from './core/index.js';
import { decodeBatches, isFor, toReadRecord } from './shared-records.js';

export interface ReadingPorts {
  readonly router: ClusterRouter;
  /** Records of transactions that are open or were aborted, too. */
  readonly readsUncommitted: boolean;
  readonly onData: () => void;
  /** The partition cannot be read from here on. */
  readonly onError: (error: BarnabasError) => void;
}

const WINDOW_BYTES = 1024 * 1024;
const MESSAGE_BYTES = 256 * 1024;
/** Records kept beyond that are read again when they are sent. */
const MAX_KEPT = 10_000;

export const SHARE_FETCH_LIMITS = {
  maxBytes: MESSAGE_BYTES,
  minBytes: 0,
  maxWaitMs: 0,
};

export class PartitionReading {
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
    const { topicId, partition: number } = partition.place;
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

  /** Offers what was read, while there is room. */
  feed(nowMs: number, ordersByKey: boolean): void {
    if (this.#kept.size >= MAX_KEPT) {
      // Some were accepted late, and never sent again.
      for (const offset of this.#kept.keys()) {
        if (this.partition.progress.isFinished(offset)) this.#kept.delete(offset);
      }
    }
    while (this.#fetched.length > 0 && this.partition.hasRoom) {
      const data = this.#fetched.shift() as FetchedData;
      const { topic } = this;
      const { place, readOffset } = this.partition;
      const all = decodeBatches({ topic, partition: place.partition, from: readOffset }, data.batches);
      const records = all.filter((record) => isFor(place.groupId, record));
      this.partition.offer(
        records.map((record) => toReadRecord(record, ordersByKey)),
        data.nextOffset,
        nowMs,
      );
      for (const record of records) {
        if (this.#kept.size < MAX_KEPT && this.partition.find(record.offset) !== undefined) {
          this.#kept.set(record.offset, record);
        }
      }
      data.release();
    }
  }

  /** The record, if it is kept: once, since it is read again when it is delivered again. */
  take(offset: number): v1.ConsumedRecord | undefined {
    const record = this.#kept.get(offset);
    if (record !== undefined) this.#kept.delete(offset);
    return record;
  }

  /** Until it is sent, or its time has come. */
  keep(record: v1.ConsumedRecord): void {
    this.#kept.set(record.offset, record);
  }

  /** The partition stays as it is: another reading may go on with it. */
  close(): void {
    this.#session.close();
  }
}
