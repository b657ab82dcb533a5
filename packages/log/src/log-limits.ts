/** Broker-wide sizes and times, where the configuration says nothing else. */
import type { LogLimits } from './types.js';

const MIB = 1024 * 1024;

/**
 * Write buffers of 4 MiB: LevelDB writes a full buffer to disk at once, and syncs of all other logs wait for it. Beside a
 * partition that takes 6 MiB/s, p99 of small records is 14 ms with 4 MiB and 20 ms with 8. With 2 MiB a partition takes
 * a fifth less of large batches, with 4 MiB up to a tenth. Memory (up to twice the size for each database) and the time to
 * open again (LevelDB rewrites what was in the buffer) grow with the size too.
 *
 * The journal: up to four partitions that receive large writes are faster with a sync each than with a second write.
 */
export const DEFAULT_LOG_LIMITS: LogLimits = Object.freeze({
  maxOpenDatabases: 1000,
  idleCloseMs: 10 * 60_000,
  tailCacheBytes: 32 * MIB,
  writeBufferBytes: 4 * MIB,
  totalWriteBufferBytes: 128 * MIB,
  maxWriteBytes: 2 * MIB,
  minFiledBytes: 8 * 1024 + 1,
  journalBytes: 128 * MIB,
  maxJournaledBytes: 8 * 1024,
  minJournaledWrites: 5,
  maxUnstableBytes: 8 * MIB,
  producerIdExpirationMs: 24 * 3_600_000,
  checkpointIntervalMs: 5000,
});
