/**
 * The state of one partition that the client owns: its positions, and the records waiting to be pushed.
 *
 * Invariants:
 *   OPN1  acknowledged <= pushedUntil <= position, whenever they are known
 *   OPN2  only data fetched under the current generation is retained
 */
import { PartitionProgress } from '@barnabas/client/member';
import { Unacknowledged } from './unacknowledged-records.js';
import { keyOf } from './types.js';
import type { FetchedRecords, IdentifiedPartition, RecordChunk, Position } from './types.js';
import type { BarnabasError } from '@barnabas/protocol';

/**
 * The read state of a partition:
 *   resumed    the client claims to own it, but the coordinator has not confirmed that yet
 *   locating   the start offset is being looked up
 *   reading    it is being fetched, unless it is paused
 *   ended      the fetch has ended, and its remaining data is still to be pushed
 *   stopped    nothing is fetched until the client seeks, or until `retryAtMs`
 */
export type ReadingState = 'resumed' | 'locating' | 'reading' | 'ended' | 'stopped';

/** With at-most-once delivery, a chunk that is waiting for its commit. */
export interface HeldChunk {
  readonly chunk: RecordChunk;
  isCommitted: boolean;
}

/** A revocation in progress. */
export interface Revocation {
  readonly deadlineMs: number;
  /** The client has confirmed the revocation, or it has timed out. */
  isDue: boolean;
  /** The final commit failed. A retry would only delay the next owner. */
  hasFailed: boolean;
}

export class OwnedPartition implements IdentifiedPartition {
  readonly topic: string;
  topicId: string;
  readonly partition: number;
  readonly key: string;
  /** The client has been notified of the assignment. */
  isAnnounced = false;
  /** Identifies the current fetch or lookup; 0 if there is none. */
  generation = 0;
  reading: ReadingState = 'locating';
  isPaused = false;
  /** The group's commit progress for this partition. */
  readonly progress = new PartitionProgress();
  /** The offset and epoch of the next record to push or, with at-most-once delivery, to hold. */
  position = -1;
  positionEpoch = -1;
  pushedUntil = -1;
  acknowledged: Position | undefined;
  fetched: FetchedRecords[] = [];
  held: HeldChunk[] = [];
  /** Held records were dropped, so the committed or in-flight offset may be ahead of the pushed records. */
  isCommittingAhead = false;
  readonly unacknowledged = new Unacknowledged();
  /** Why the fetch ended. */
  end: BarnabasError | undefined;
  retryAtMs = Infinity;
  /** The partition is unavailable, and the client has been notified. */
  isUnavailable = false;
  revocation: Revocation | undefined;
  /** The partition is in the queue of those that have records to push. */
  isInLine = false;

  constructor({ topic, topicId, partition }: IdentifiedPartition) {
    this.topic = topic;
    this.topicId = topicId;
    this.partition = partition;
    this.key = keyOf({ topic, partition });
  }

  /** Whether there are acknowledged offsets that are not committed. */
  get isDirty(): boolean {
    return this.acknowledged !== undefined && this.progress.isNews(this.acknowledged);
  }

  /** Continues from this position, and invalidates all earlier progress. */
  moveTo(position: Position): void {
    this.position = position.offset;
    this.positionEpoch = position.leaderEpoch;
    this.pushedUntil = position.offset;
    this.acknowledged = position;
  }

  get heldBytes(): number {
    let bytes = 0;
    for (const { chunk } of this.held) bytes += chunk.bytes;
    return bytes;
  }
}
