/**
 * The beginning of one log: raised by deletions of records and by retention, and what lies below it
 * removed. What retention allows is retention.ts.
 *
 * Invariants:
 *   what is deleted is said to be so, and leaves the database, only once the checkpoint has the log
 *   start: deletions are not synced, and what was gone must not come back;
 *   of segments that go the end of the last one stays, and is on the disk before anything goes.
 */
import { keyAt } from './keys.js';
import type { LogConfig } from './log-config.js';
import type { LogState } from './log-state.js';
import type { StoreHandle } from './open-stores.js';
import { retainedFrom } from './retention.js';
import type { RetentionInput, SegmentContent } from './retention.js';
import type { SegmentSummary } from './segments.js';
import type { RetentionResult } from './types.js';

export interface LogStartParts {
  readonly store: StoreHandle;
  readonly state: () => LogState;
  readonly config: () => LogConfig;
  /** Everything appended so far is on disk. */
  readonly flush: () => Promise<void>;
  /** Closes the active segment without waiting for it to fill. */
  readonly closeSegment: () => Promise<void>;
  /** Runs when nothing else changes the log's shape. */
  readonly inTurn: <T>(job: () => Promise<T>) => Promise<T>;
  /** Puts the log start offset on disk. */
  readonly persist: () => Promise<void>;
  readonly producerIdExpirationMs: number;
  /** What is known of records that wait for their time. */
  readonly contentOf: (segment: SegmentSummary) => SegmentContent | undefined;
}

/** The segments from `sieveFrom` to `sieveTo` have expired, except for their delayed records. */
export interface StartAfterRetention extends RetentionResult {
  readonly sieveFrom: number;
  readonly sieveTo: number;
}

export class LogStart {
  /** False until disk space below the log start has been reclaimed once: a crash may have interrupted a deletion. */
  #isReclaimed = false;

  constructor(
    private readonly parts: LogStartParts,
    /** What the checkpoint surely has. */
    private durable: number,
  ) {}

  /** Resolves once no crash can bring back what is below the offset. */
  async raiseTo(offset: number): Promise<void> {
    // Not compared with the log start itself: the call that moved it there may still be waiting for the disk.
    if (offset <= this.durable) return;
    this.parts.state().moveLogStart(offset);
    await this.parts.inTurn(async () => {
      await this.persist();
      const { segments, logStartOffset } = this.parts.state();
      // Only whole segments free room, and a full disk takes no records that would close this one.
      if (!segments.active.isEmpty && segments.active.endOffset <= logStartOffset) await this.parts.closeSegment();
      await this.#deleteSegmentsBelow();
    });
  }

  applyRetention(input: RetentionInput): Promise<StartAfterRetention> {
    const { inTurn, state, config, contentOf, producerIdExpirationMs } = this.parts;
    return inTurn(async () => {
      const log = state();
      log.producers.expire(input.now, producerIdExpirationMs, log.transactions);
      const { startOffset, sieveTo } = retainedFrom(log.view, config(), input, contentOf);
      if (input.isFollower !== true) log.moveLogStart(startOffset);
      // Not than it was: a deletion that waits for its turn behind this has moved it, and not yet written it down.
      if (log.logStartOffset > this.durable) await this.persist();
      const deleted = await this.#deleteSegmentsBelow();
      await this.#reclaimOnce();
      const deletedBytes = deleted.reduce((sum, segment) => sum + segment.sizeInBytes, 0);
      const sieve = { sieveFrom: startOffset, sieveTo };
      return { logStartOffset: log.logStartOffset, deletedSegments: deleted.length, deletedBytes, ...sieve };
    });
  }

  /** Also for a log start that has moved otherwise. */
  async persist(): Promise<void> {
    const { logStartOffset } = this.parts.state();
    await this.parts.persist();
    this.durable = logStartOffset;
  }

  async #reclaimOnce(): Promise<void> {
    if (this.#isReclaimed) return;
    const { closed, active } = this.parts.state().segments;
    const { baseOffset } = closed[0] ?? active;
    if (baseOffset > 0) await this.parts.store.use((store) => store.compactRange({ lt: keyAt(baseOffset) }));
    this.#isReclaimed = true;
  }

  /** Segments that end at or below the log start: their keys go, and then their disk space. */
  async #deleteSegmentsBelow(): Promise<SegmentSummary[]> {
    const { segments, logStartOffset } = this.parts.state();
    const dropped = segments.dropBelow(logStartOffset);
    const last = dropped.at(-1);
    if (last === undefined) return [];
    // The end of the last dropped segment stays: it may then be the only entry that says where the log goes on. It may
    // still be on its way to the disk: if the batches were deleted first, a crash would leave an empty log that
    // starts at a wrong offset.
    await this.parts.flush();
    const below = { lt: keyAt(last.endOffset) };
    await this.parts.store.use(async (store) => {
      await store.clear(below);
      await store.compactRange(below);
    });
    this.#isReclaimed = true;
    return dropped;
  }
}
