/** Rereads delayed and redriven records when they are due, because only their offsets are kept while they wait. */
import type { Clock, Logger } from '@barnabas/common';
import type { ReadRecord, SharePartition, ShareShard } from './core/index.js';
import { warnOfLostLetters } from './deliveries.js';
import type { PartitionReadAhead } from './partition-read-ahead.js';
import type { QueuedRecords } from './queued-records.js';
import { toReadRecord } from './record-conversion.js';
import type { QueuedRecord } from './record-conversion.js';
import type { RetryingWrites } from './retrying-writes.js';

/** Maximum number of due records to read at a time. */
const MAX_DUE_PER_READ = 1_000;
/** Delayed records are reread this long before they are due, along with all others due within `PREPARE_FOR_MS`. */
export const PREPARE_MS = 1_000;
const PREPARE_FOR_MS = 3_000;
const RETRY_MS = 500;

export interface DueRecordsOptions {
  readonly shard: ShareShard;
  readonly records: QueuedRecords;
  readonly writes: RetryingWrites;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called after each read. */
  readonly onRead: () => void;
}

export class DueRecords {
  /** Reads are offered in the order in which they began, so that the records of a key keep their order. */
  readonly #lastReads = new WeakMap<SharePartition, Promise<void>>();

  constructor(private readonly options: DueRecordsOptions) {}

  /** Prefetches delayed records. Any that cannot be read now are read when they are due. */
  prepare(reading: PartitionReadAhead, nowMs: number): void {
    const { partition } = reading;
    if (partition.firstUnpreparedMs - PREPARE_MS > nowMs) return;
    const offsets = partition.prepare(nowMs + PREPARE_FOR_MS);
    if (offsets.length === 0) return;
    this.options.records.visit(partition, offsets, (record) => reading.keep(record)).catch(() => undefined);
  }

  /** Makes due records ready. */
  read(reading: PartitionReadAhead, nowMs: number): void {
    const { partition } = reading;
    const offsets = partition.takeDue(nowMs, MAX_DUE_PER_READ);
    // The cache may still hold the original of a redriven record.
    const kept = offsets
      .flatMap((offset) => reading.take(offset) ?? [])
      .filter(({ offset }) => !partition.progress.redriven.has(offset));
    if (kept.length > 0) {
      partition.offerDue(
        kept.map((record) => this.#keep(reading, record)),
        kept.map(({ offset }) => offset),
        nowMs,
      );
    }
    if (kept.length === offsets.length) return;
    const isKept = new Set(kept.map(({ offset }) => offset));
    const missing = offsets.filter((offset) => !isKept.has(offset));
    this.#lastReads.set(partition, this.#reread(reading, missing).finally(this.options.onRead));
  }

  async #reread(reading: PartitionReadAhead, offsets: readonly number[]): Promise<void> {
    const { records, writes, clock } = this.options;
    const { partition } = reading;
    const { readOffset } = partition;
    const found = new Map<number, ReadRecord>();
    const [read] = await Promise.allSettled([
      records.visit(partition, offsets, (record) => found.set(record.offset, this.#keep(reading, record))),
      this.#lastReads.get(partition),
    ]);
    // The partition may have been closed and restarted from its start offset in the meantime.
    if (partition.readOffset < readOffset) return;
    if (read.status === 'rejected') return partition.postpone(offsets, clock.now() + RETRY_MS);
    partition.offerDue(
      offsets.flatMap((offset) => found.get(offset) ?? []),
      offsets,
      clock.now(),
    );
    const missing = offsets.filter((offset) => !found.has(offset));
    const lost = warnOfLostLetters(this.options, partition, missing);
    // If the coordinator moves first, its successor finds them missing too.
    if (lost.length > 0)
      writes.request((shard) => shard.markDeadLettered(partition.sharePartition, lost)).catch(() => undefined);
  }

  #keep(reading: PartitionReadAhead, record: QueuedRecord): ReadRecord {
    reading.keep(record);
    const group = this.options.shard.group(reading.partition.sharePartition.groupId);
    return toReadRecord(record, group?.settings.ordersByKey ?? true);
  }
}
