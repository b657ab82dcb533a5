/** Broker-wide size and time limits, and their defaults. */
import { MiB } from '@barnabas/common';

export interface LogLimits {
  /** Databases open at once (barnabas.log.max.open.partitions); those in use are never closed. */
  readonly maxOpenDatabases: number;
  /** While fewer databases are open, any flush opens its own, so that a small broker's first reads need not wait. */
  readonly eagerDatabases: number;
  /** A database unused for this long is closed. */
  readonly idleCloseMs: number;
  /** Recent batches kept in memory, over all logs. */
  readonly tailCacheBytes: number;
  /** One database's write buffer. */
  readonly writeBufferBytes: number;
  /** The total size of all write buffers. Databases opened after it is used up get smaller buffers. */
  readonly totalWriteBufferBytes: number;
  /** The maximum number of bytes coalesced into one write. */
  readonly maxWriteBytes: number;
  /** Smaller writes are stored entirely in LevelDB. The batches of larger writes go to a value file. */
  readonly minValueFileBytes: number;
  /** The size of a directory's journal for 512 logs (barnabas.log.journal.bytes). With 0, each log syncs separately. */
  readonly journalBytes: number;
  /** The maximum segment size. Defaults to a fortieth of the disk. */
  readonly maxSegmentBytes?: number;
  /** Synced writes up to this size always go to the journal. */
  readonly maxJournaledBytes: number;
  /** Larger writes go to the journal while at least this many logs receive such writes. */
  readonly minJournaledWrites: number;
  /** A log with more unstable bytes than this is saturated. */
  readonly maxUnstableBytes: number;
  /** Kafka's producer.id.expiration.ms. */
  readonly producerIdExpirationMs: number;
  /** Kafka's replica.high.watermark.checkpoint.interval.ms. */
  readonly checkpointIntervalMs: number;
}

/**
 * Write buffers are 4 MiB because LevelDB flushes a full buffer in one go, and the syncs of all other logs wait for it.
 * Next to a partition that receives 6 MiB/s, the p99 latency of small records is 14 ms with 4 MiB and 20 ms with 8 MiB.
 * A partition's throughput for large batches is a fifth lower with 2 MiB, and up to a tenth lower with 4 MiB. Memory
 * use (up to twice the size per database) and reopen time (LevelDB rewrites the buffer's contents) also grow with the
 * size.
 *
 * Journal: with up to four partitions receiving large writes, a sync for each is faster than a second write.
 */
export const DEFAULT_LOG_LIMITS: LogLimits = Object.freeze({
  maxOpenDatabases: 1000,
  eagerDatabases: 32,
  idleCloseMs: 10 * 60_000,
  tailCacheBytes: 32 * MiB,
  writeBufferBytes: 4 * MiB,
  totalWriteBufferBytes: 128 * MiB,
  maxWriteBytes: 2 * MiB,
  minValueFileBytes: 8 * 1024 + 1,
  journalBytes: 128 * MiB,
  maxJournaledBytes: 8 * 1024,
  minJournaledWrites: 5,
  maxUnstableBytes: 8 * MiB,
  producerIdExpirationMs: 24 * 3_600_000,
  checkpointIntervalMs: 5000,
});
