/** Counts records from batch headers, within a budget of bytes. A scan resumes where an earlier one from its offset stopped. */
import { firstNotBefore } from '@barnabas/common';
import { RecordReader, isGap, readBatchHeader } from '@barnabas/protocol';
import type { BatchHeader } from '@barnabas/protocol';
import { abortedBatches } from '../append/log-transactions.js';
import type { AbortedTransaction } from '../append/log-transactions.js';
import { skipAbortedRun } from './aborted-runs.js';
import type { ReadStored } from './aborted-runs.js';
import { isDecodeError } from './safe-decoding.js';

/** With `aborted`, only the offsets that aborted transactions span are read, so only their count is valid. */
export type ScanKind = 'all' | 'aborted';

export interface Scan {
  readonly kind: ScanKind;
  readonly from: number;
  /** Exclusive. */
  to: number;
  /** Includes aborted records, but no markers. */
  records: number;
  aborted: number;
  /** The offsets in the gap that ends at `to`, and in the longest gap. */
  lastGap: number;
  longestGap: number;
}

/** Describes the segment that is scanned. */
export interface ScanContext {
  readonly read: ReadStored;
  readonly endOffset: number;
  readonly aborted: readonly AbortedTransaction[];
  /** Transactions from this offset on may still be aborted. */
  readonly stableOffset: number;
  /** The bytes that may still be read. */
  readonly budget: Record<ScanKind, number>;
}

const MIN_READ_BYTES = 16 * 1024;
const MAX_READ_BYTES = 256 * 1024;
const MAX_CACHED_SCANS = 32;

export class RecordScans {
  /** Least recently used first. */
  readonly #cached = new Set<Scan>();

  /** The result ends before `to` if the budget is exhausted. */
  async scan(kind: ScanKind, from: number, to: number, context: ScanContext): Promise<Scan> {
    let known: Scan = { kind, from, to: from, records: 0, aborted: 0, lastGap: 0, longestGap: 0 };
    for (const one of this.#cached) {
      if (one.kind === kind && one.from === from && one.to <= to && one.to > known.to) known = one;
    }
    const scan = { ...known };
    // Unlike the rest, the stable part can be cached.
    await extend(scan, Math.min(to, context.stableOffset), context);
    this.#cached.delete(known);
    if (scan.to > from) this.#cached.add({ ...scan });
    const [oldest] = this.#cached;
    if (this.#cached.size > MAX_CACHED_SCANS && oldest !== undefined) this.#cached.delete(oldest);
    await extend(scan, to, context);
    return scan;
  }
}

async function extend(scan: Scan, to: number, { read, endOffset, aborted, budget }: ScanContext): Promise<void> {
  if (scan.to >= to) return;
  const isAborted = abortedBatches(aborted);
  const nextWanted = scan.kind === 'aborted' ? nextInTransaction(aborted) : (offset: number): number => offset;
  for (let maxBytes = MIN_READ_BYTES; ; maxBytes = Math.min(2 * maxBytes, MAX_READ_BYTES)) {
    const offset = Math.min(to, nextWanted(scan.to));
    if (offset > scan.to) maxBytes = MIN_READ_BYTES;
    scan.to = offset;
    if (offset === to || budget[scan.kind] <= 0) return;
    const { batches } = await read({ offset, maxOffset: endOffset, maxBytes, minOneBatch: true });
    if (batches.length === 0) return;
    for (const batch of batches) {
      budget[scan.kind] -= batch.length;
      if (scan.to < to) add(scan, batch, to, isAborted);
    }
    const runEnd = await skipAbortedRun(read, batches, aborted, to);
    if (runEnd === undefined) continue;
    const skipped = readBatchHeader(runEnd).lastOffset + 1 - scan.to;
    scan.records += skipped;
    scan.aborted += skipped;
    scan.to += skipped;
  }
}

/** Returns a function that finds the first offset, from a given one on, that one of the transactions spans. */
function nextInTransaction(transactions: readonly AbortedTransaction[]): (offset: number) => number {
  let to = 0;
  const ranges = transactions
    .toSorted((one, other) => one.firstOffset - other.firstOffset)
    .map(({ firstOffset, lastOffset }) => ({ from: firstOffset, to: (to = Math.max(to, lastOffset)) }));
  return (offset) => Math.max(offset, ranges[firstNotBefore(ranges, (range) => range.to <= offset)]?.from ?? Infinity);
}

function add(scan: Scan, batch: Buffer, limit: number, isAborted: (header: BatchHeader) => boolean): void {
  const header = readBatchHeader(batch);
  const to = Math.min(limit, header.lastOffset + 1);
  const records = recordsInBatch(batch, header, scan.to, to);
  scan.records += records;
  if (isAborted(header)) scan.aborted += records;
  scan.lastGap = isGap(header) ? scan.lastGap + to - scan.to : 0;
  scan.longestGap = Math.max(scan.longestGap, scan.lastGap);
  scan.to = to;
}

/** Only a part of a compacted batch has to be decoded. */
function recordsInBatch(batch: Buffer, header: BatchHeader, from: number, to: number): number {
  if (header.isControl || isGap(header)) return 0;
  const offsets = header.lastOffsetDelta + 1;
  const atMost = Math.min(header.recordCount, to - from);
  if (header.recordCount === offsets || to - from === offsets) return atMost;
  try {
    let records = 0;
    for (const reader = new RecordReader(batch, 0, { headerNames: [] }); reader.remaining > 0; ) {
      const { offset } = reader.read();
      if (offset >= from && offset < to) records++;
    }
    return records;
  } catch (error) {
    if (!isDecodeError(error)) throw error;
    // The consumer that reaches this batch reports it.
    return atMost;
  }
}
