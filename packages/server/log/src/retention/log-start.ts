/**
 * Advances a log's start offset for record deletion and retention, and removes the data below it. retention.ts decides
 * what retention may delete.
 *
 * Invariants:
 *   - A deletion is acknowledged, and its data removed, only after the log start offset is checkpointed. Removals
 *     are not synced, and deleted records must not reappear.
 *   - The segment end of the last deleted segment is kept, and is on disk before anything is removed.
 */
import type { LogConfig } from '../api/log-config.js';
import type { LogDestruction } from '../storage/log-destruction.js';
import type { LogState } from '../state/log-state.js';
import { retainedFrom } from './retention.js';
import type { SegmentContent } from './retention.js';
import type { RetentionInput, RetentionResult } from '../api/partition-log.js';
import type { SegmentSummary } from '../state/segments.js';
import type { LogStorage } from '../storage/log-storage.js';

export interface LogStartParts {
  readonly destruction: LogDestruction;
  readonly storage: LogStorage;
  readonly state: () => LogState;
  readonly config: () => LogConfig;
  /** Syncs everything appended so far. */
  readonly flush: () => Promise<void>;
  /** Closes the active segment without waiting for it to fill. */
  readonly closeSegment: () => Promise<void>;
  /** Runs a job serialized with the other structural changes to the log. */
  readonly runSerialized: <T>(job: () => Promise<T>) => Promise<T>;
  /** Persists the log start offset. */
  readonly persist: () => Promise<void>;
  readonly producerIdExpirationMs: number;
  /** Returns the known information about a segment's delayed records. */
  readonly contentOf: (segment: SegmentSummary) => SegmentContent | undefined;
}

/** The segments from `pruneFrom` to `pruneTo` have expired, except for their delayed records. */
export interface StartAfterRetention extends RetentionResult {
  readonly pruneFrom: number;
  readonly pruneTo: number;
}

export class LogStart {
  constructor(
    private readonly parts: LogStartParts,
    /** The log start offset that is known to be checkpointed. */
    private durable: number,
    /** False until disk space below the log start has been reclaimed once: a crash may have interrupted a deletion. */
    public isReclaimed: boolean,
  ) {}

  get checkpointed(): number {
    return Math.min(this.durable, this.parts.state().logStartOffset);
  }

  /** Resolves once the new log start is durable, so that no crash can restore the records below it. */
  async raiseTo(offset: number): Promise<void> {
    // Compare with the durable offset: the call that advanced the log start may still be waiting for the disk.
    if (offset <= this.durable) return;
    this.parts.state().moveLogStart(offset);
    await this.parts.runSerialized(async () => {
      await this.persist();
      const { segments, logStartOffset } = this.parts.state();
      // Only whole segments free space, and on a full disk no append would ever close this one.
      if (!segments.active.isEmpty && segments.active.endOffset <= logStartOffset) await this.parts.closeSegment();
      await this.#deleteSegmentsBelow();
    });
  }

  applyRetention(input: RetentionInput): Promise<StartAfterRetention> {
    const { runSerialized, state, config, contentOf, producerIdExpirationMs } = this.parts;
    return runSerialized(async () => {
      const log = state();
      log.producers.expire(input, producerIdExpirationMs, log.transactions);
      const { startOffset, pruneTo } = retainedFrom(log.view, config(), input, contentOf, this.parts.destruction);
      if (input.isFollower !== true) log.moveLogStart(startOffset);
      // Compare with the durable offset: a queued deletion may have advanced the log start without persisting it.
      if (log.logStartOffset > this.durable) await this.persist();
      const deleted = await this.#deleteSegmentsBelow();
      await this.#reclaimOnce();
      const deletedBytes = deleted.reduce((sum, segment) => sum + segment.sizeInBytes, 0);
      const pruneRange = { pruneFrom: startOffset, pruneTo };
      return { logStartOffset: log.logStartOffset, deletedSegments: deleted.length, deletedBytes, ...pruneRange };
    });
  }

  /** Persists the log start offset, also when other code has moved it. */
  async persist(): Promise<void> {
    const { logStartOffset } = this.parts.state();
    await this.parts.persist();
    this.durable = logStartOffset;
  }

  async #reclaimOnce(): Promise<void> {
    if (this.isReclaimed) return;
    const { closed, active } = this.parts.state().segments;
    const { baseOffset } = closed[0] ?? active;
    if (baseOffset > 0) await this.parts.storage.reclaim({ to: baseOffset });
    this.isReclaimed = true;
  }

  /** Deletes the keys of the segments that end at or below the log start, and then reclaims their disk space. */
  async #deleteSegmentsBelow(): Promise<SegmentSummary[]> {
    const { segments, logStartOffset } = this.parts.state();
    const endOffset = segments.closed.findLast((segment) => segment.endOffset <= logStartOffset)?.endOffset;
    if (endOffset === undefined) return [];
    const permit = this.parts.destruction.permitBelow(this.durable, { baseOffset: 0, endOffset });
    // Without a permit, another deletion has moved the start but not persisted it yet. Its own job is queued.
    if (permit === undefined) return [];
    const dropped = segments.dropBelow(logStartOffset);
    const last = dropped.at(-1);
    if (last === undefined) return [];
    // Keep the end of the last dropped segment, which may be the only entry that records the next offset. It may still
    // be in flight: if the batches were deleted first, a crash would leave an empty log at the wrong offset.
    await this.parts.flush();
    await this.parts.storage.delete({ to: last.endOffset }, permit);
    this.isReclaimed = true;
    return dropped;
  }
}
