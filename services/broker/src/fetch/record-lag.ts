/**
 * Counts the records between a consumer's offset and the end of a log. Transaction markers and aborted records have
 * offsets, but are not lag: a consumer that has read everything may stay before them forever.
 *
 * The count needs batch headers, so the reading is bounded. It stops after the first read if that finds no transaction,
 * and otherwise after MAX_SCAN_BYTES; the rest is assumed to have the same share of markers.
 */
import type { PartitionLog } from '@barnabas/log';
import { readBatchHeader } from '@barnabas/protocol';

type Log = Pick<PartitionLog, 'read' | 'logStartOffset' | 'latestEpoch' | 'tier'>;

const FIRST_READ_BYTES = 16 * 1024;
const MAX_SCAN_BYTES = 1024 * 1024;
const MAX_CACHED_SCANS = 32;

interface Scan {
  /** Exclusive. */
  to: number;
  /** Offsets of markers and aborted records. */
  skipped: number;
  bytes: number;
  hasTransactions: boolean;
}

/** Lag is sampled periodically, mostly for offsets that have not moved. Those cost no further reads. */
const scans = new WeakMap<Log, Map<string, Scan>>();

/** `stableOffset` is the last stable offset: transactions after it may still be aborted. */
export async function recordLag(log: Log, offset: number, endOffset: number, stableOffset: number): Promise<number> {
  const from = Math.max(offset, log.logStartOffset);
  if (from >= endOffset) return 0;
  if (from < (log.tier?.localStartOffset ?? 0)) return endOffset - from;
  const cache = scans.get(log) ?? new Map<string, Scan>();
  scans.set(log, cache);
  const key = `${log.latestEpoch} ${from}`;
  const cached = cache.get(key);
  const scan = {
    to: from,
    skipped: 0,
    bytes: 0,
    hasTransactions: false,
    ...(cached !== undefined && cached.to <= endOffset && cached),
  };
  while (scan.to < endOffset && scan.bytes < (scan.hasTransactions ? MAX_SCAN_BYTES : FIRST_READ_BYTES)) {
    if (!(await continueReading(log, scan, endOffset))) break;
  }
  cache.delete(key);
  if (scan.to <= stableOffset) cache.set(key, scan);
  const [oldest] = cache.keys();
  if (cache.size > MAX_CACHED_SCANS && oldest !== undefined) cache.delete(oldest);
  const counted = scan.to - from - scan.skipped;
  if (scan.to >= endOffset) return counted;
  // A scan that found only aborted records gives no estimate for the rest.
  const share = counted === 0 ? 1 : counted / (scan.to - from);
  return counted + Math.ceil((endOffset - scan.to) * share);
}

/** Returns false if there was nothing to read. */
async function continueReading(log: Log, scan: Scan, maxOffset: number): Promise<boolean> {
  const maxBytes = scan.hasTransactions ? MAX_SCAN_BYTES / 4 : FIRST_READ_BYTES;
  const offset = scan.to;
  const { batches, nextOffset } = await log.read({
    offset,
    maxOffset,
    maxBytes,
    minOneBatch: true,
    committedOnly: true,
  });
  let bytes = 0;
  for (const batch of batches) {
    const { isControl, isTransactional, recordCount, baseOffset, lastOffset } = readBatchHeader(batch);
    if (isControl || recordCount === 0) scan.skipped += lastOffset + 1 - Math.max(baseOffset, offset);
    scan.hasTransactions ||= isControl || isTransactional;
    bytes += batch.length;
  }
  // Aborted batches arrive without their records, so a read that did not reach the end counts in full.
  scan.bytes += nextOffset < maxOffset ? Math.max(bytes, maxBytes) : bytes;
  scan.to = nextOffset;
  return nextOffset > offset;
}
