/**
 * Finds delayed queue records in segments that retention would otherwise delete. Only a segment whose largest timestamp
 * is in the future can contain any. Each such segment is scanned once, and the result is cached.
 *
 * keptUntilMs in @barnabas/protocol defines how long a delayed record is retained. `pruneSegments` in
 * compaction/log-compaction.ts removes the expired records around it.
 */
import { BarnabasError, DELIVER_AT_HEADER, keptUntilMs, readBatchHeader } from '@barnabas/protocol';
import type { StoredRecord } from '@barnabas/protocol';
import { tryScanBatch } from '../format/sliced-decoding.js';
import { expiryTime } from '../api/cleanup-time.js';
import type { CleanupTime } from '../api/cleanup-time.js';
import type { LogConfig } from '../api/log-config.js';
import type { LogState } from '../state/log-state.js';
import { holdsRecords, isEmptied, retainedFrom } from './retention.js';
import type { SegmentContent } from './retention.js';
import type { ReadRequest, ReadResult, RetentionInput } from '../api/partition-log.js';
import type { SegmentSummary } from '../state/segments.js';
import type { Slicing } from '../format/sliced-decoding.js';

export interface DelayedRecordsParts {
  readonly timers: Slicing;
  readonly state: () => LogState;
  readonly config: () => LogConfig;
  readonly read: (request: ReadRequest) => Promise<ReadResult>;
}

const READ_BYTES = 1024 * 1024;

export class DelayedRecords {
  /** A segment gets a new summary whenever its content changes. */
  readonly #known = new WeakMap<SegmentSummary, SegmentContent>();
  /** The end offsets of the segments that have been pruned. */
  readonly #prunedEndOffsets = new Set<number>();

  constructor(private readonly parts: DelayedRecordsParts) {}

  /** Returns undefined if the segment has not been scanned. */
  in(segment: SegmentSummary): SegmentContent | undefined {
    return this.#known.get(segment);
  }

  /** Scans the segments that the next retention run needs information about. */
  async scan(input: RetentionInput): Promise<void> {
    const { segments } = this.parts.state();
    const ends = new Set(segments.closed.map(({ endOffset }) => endOffset));
    for (const endOffset of this.#prunedEndOffsets) if (!ends.has(endOffset)) this.#prunedEndOffsets.delete(endOffset);
    for (;;) {
      const { unknown } = retainedFrom(this.parts.state().view, this.parts.config(), input, (one) => this.in(one));
      const content = unknown === undefined ? undefined : await this.#read(unknown, expiryTime(input, Infinity));
      if (unknown === undefined || content === undefined) return;
      this.#known.set(unknown, content);
    }
  }

  /** Counts the delayed records below `end` that are not yet due. */
  async countBelow(end: number, now: number): Promise<number> {
    let count = 0;
    for (const segment of this.parts.state().segments.all()) {
      if (segment.baseOffset >= end) break;
      if (segment.maxTimestamp <= now) continue;
      await this.#forEach({ ...segment, endOffset: Math.min(end, segment.endOffset) }, async (batch) => {
        const { isControl, maxTimestamp } = readBatchHeader(batch);
        if (isControl || maxTimestamp <= now) return;
        let waiting = 0;
        const isValid = await tryScanBatch(this.parts.timers, batch, (record) => {
          if (record.offset < end && isWaiting(record, now)) waiting += 1;
        });
        if (isValid) count += waiting;
      });
    }
    return count;
  }

  /** Whether the segment has nothing to remove, because it is empty or has only delayed records. */
  isPruned(segment: SegmentSummary, time: CleanupTime): boolean {
    if (segment.recordCount === 0 || isEmptied(segment)) return true;
    const content = this.in(segment);
    return this.#prunedEndOffsets.has(segment.endOffset) && (content === undefined || holdsRecords(content, time));
  }

  markPruned(segments: readonly SegmentSummary[]): void {
    for (const { endOffset } of segments) this.#prunedEndOffsets.add(endOffset);
  }

  /** Returns undefined if the log was truncated in the meantime. */
  async #read(segment: SegmentSummary, now: number): Promise<SegmentContent | undefined> {
    const content = { latestMs: -1, keptUntilMs: -1, keptForMs: 0 };
    return (await this.#forEach(segment, (batch) => add(this.parts.timers, content, batch, now))) ? content : undefined;
  }

  /** Returns false if the log was truncated in the meantime. */
  async #forEach({ baseOffset, endOffset }: SegmentSummary, visit: (batch: Buffer) => Promise<void>): Promise<boolean> {
    let offset = Math.max(baseOffset, this.parts.state().logStartOffset);
    try {
      while (offset < endOffset) {
        // The last batch may extend past the end offset. The visitor must skip the excess records.
        const request = { offset, maxBytes: READ_BYTES, maxOffset: this.parts.state().logEndOffset, minOneBatch: true };
        const { batches, nextOffset } = await this.parts.read(request);
        for (const batch of batches) if (readBatchHeader(batch).baseOffset < endOffset) await visit(batch);
        if (nextOffset === offset) return false;
        offset = nextOffset;
      }
      return true;
    } catch (error) {
      if (error instanceof BarnabasError && error.errorName === 'OFFSET_OUT_OF_RANGE') return false;
      throw error;
    }
  }
}

function isWaiting(record: StoredRecord, now: number): boolean {
  const header = record.headers.find(({ key }) => key === DELIVER_AT_HEADER);
  return header !== undefined && header.value !== null && Number(Buffer.from(header.value).toString()) > now;
}

async function add(
  timers: Slicing,
  content: { latestMs: number; keptUntilMs: number; keptForMs: number },
  batch: Buffer,
  now: number,
): Promise<void> {
  const { isControl, maxTimestamp, timestampType, recordCount } = readBatchHeader(batch);
  if (isControl || recordCount === 0) return;
  if (timestampType === 'LogAppendTime' || maxTimestamp <= now) {
    content.latestMs = Math.max(content.latestMs, maxTimestamp);
    return;
  }
  const found = { ...content };
  const isValid = await tryScanBatch(timers, batch, (record) => {
    found.latestMs = Math.max(found.latestMs, record.timestamp);
    const untilMs = keptUntilMs(record);
    found.keptUntilMs = Math.max(found.keptUntilMs, untilMs);
    if (untilMs !== -1) found.keptForMs = Math.max(found.keptForMs, untilMs - record.timestamp);
  });
  if (isValid) Object.assign(content, found);
}
