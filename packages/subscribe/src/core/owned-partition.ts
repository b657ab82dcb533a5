/**
 * The state of one partition that the client owns: its positions, and the records waiting to be pushed.
 *
 * Invariants:
 *   OPN1  acknowledged <= pushedUntil <= position, whenever they are known
 *   OPN2  only data fetched under the current generation is retained
 */
import { PartitionProgress } from '@barnabas/client/member';
import { Unacknowledged } from './unacknowledged.js';
import { keyOf } from './types.js';
import type { FetchedRecords, IdentifiedPartition, Parcel, Position } from './types.js';
import type { BarnabasError } from '@barnabas/protocol';

/**
 *   resumed    the client says that it owns it; the coordinator has not said so yet
 *   locating   where to begin is being looked up
 *   reading    it is fetched, unless it is paused
 *   ended      the fetch is over; what came of it is still to be pushed
 *   stopped    nothing is fetched until the client seeks, or until `retryAtMs`
 */
export type ReadingState = 'resumed' | 'locating' | 'reading' | 'ended' | 'stopped';

/** A parcel that waits for its commit, with delivery at most once. */
export interface HeldParcel {
  readonly parcel: Parcel;
  isCommitted: boolean;
}

/** On the way to being another's. */
export interface Revocation {
  readonly deadlineMs: number;
  /** The client is done with it, or its time is over. */
  isDue: boolean;
  /** The last commit of it failed: another try would only keep the next owner waiting. */
  hasFailed: boolean;
}

export class OwnedPartition implements IdentifiedPartition {
  readonly topic: string;
  topicId: string;
  readonly partition: number;
  readonly key: string;
  /** The client has heard of it. */
  isTold = false;
  /** Names the fetch or look-up that counts; 0: none. */
  generation = 0;
  reading: ReadingState = 'locating';
  isPaused = false;
  /** What its group knows of it. */
  readonly progress = new PartitionProgress();
  /** Offset and epoch of what is pushed next; with delivery at most once also of what is held. */
  position = -1;
  positionEpoch = -1;
  pushedUntil = -1;
  acknowledged: Position | undefined;
  fetched: FetchedRecords[] = [];
  held: HeldParcel[] = [];
  /** Something of it was held, and dropped: what is committed, or being committed, may be ahead of what was pushed. */
  isAhead = false;
  readonly unacknowledged = new Unacknowledged();
  /** Why the fetch is over. */
  end: BarnabasError | undefined;
  retryAtMs = Infinity;
  /** No node can read it now, and the client has heard so. */
  isOut = false;
  revocation: Revocation | undefined;
  /** Stands in the line of those that have something to push. */
  isInLine = false;

  constructor({ topic, topicId, partition }: IdentifiedPartition) {
    this.topic = topic;
    this.topicId = topicId;
    this.partition = partition;
    this.key = keyOf({ topic, partition });
  }

  /** Acknowledged, and not committed. */
  get isDirty(): boolean {
    return this.acknowledged !== undefined && this.progress.isNews(this.acknowledged);
  }

  /** Goes on from there; whatever came before is void. */
  moveTo(position: Position): void {
    this.position = position.offset;
    this.positionEpoch = position.leaderEpoch;
    this.pushedUntil = position.offset;
    this.acknowledged = position;
  }

  get heldBytes(): number {
    let bytes = 0;
    for (const { parcel } of this.held) bytes += parcel.bytes;
    return bytes;
  }
}
