/**
 * The leader's state for one partition on a follower's stream, identified by the handle that the follower chose.
 *
 *   opening   the log is being opened, or the core has not responded yet -> waiting
 *   waiting   no data to send                                            -> ready
 *   ready     queued for a read                                          -> reading
 *   reading   a read is in flight or awaiting sending                    -> waiting, ready
 *   ended     final
 */
import type { BarnabasError } from '@barnabas/protocol';
import type { ReadableLog } from '@barnabas/log';
import type { Follow, FollowPosition, FollowSink, LeaderMark } from '../core/index.js';
import type { ReplicaPartition } from '../replicas/replica-driver.js';

type ServedPartitionState = 'opening' | 'waiting' | 'ready' | 'reading' | 'ended';

/** Callbacks to the session that serves the partition. */
export interface ServedPartitionEvents {
  positioned(served: ServedPartition, position: FollowPosition): void;
  ended(served: ServedPartition, error: BarnabasError): void;
  moved(served: ServedPartition): void;
  /** The log could not be opened or read. */
  failed(served: ServedPartition, caught: unknown): void;
  /** Resolves with whether the follower still follows the partition on this stream, as of a moment after this call. */
  confirm(served: ServedPartition): Promise<boolean>;
}

export class ServedPartition implements FollowSink {
  state: ServedPartitionState = 'opening';
  log: ReadableLog | undefined;
  /** Offset of the next batch to send. */
  position: number;
  /** An update of the leader's offsets is waiting to be sent. */
  isMarked = false;
  /** The log start offset at the last change of the leader's offsets. */
  markedLogStartOffset: number;

  constructor(
    readonly handle: number,
    readonly partition: ReplicaPartition,
    readonly follow: Follow,
    public throttled: boolean,
    private readonly session: ServedPartitionEvents,
  ) {
    this.position = follow.logEndOffset;
    this.markedLogStartOffset = partition.logStartOffset;
  }

  get mark(): LeaderMark {
    return this.partition;
  }

  positioned(position: FollowPosition): void {
    this.session.positioned(this, position);
  }

  ended(error: BarnabasError): void {
    this.session.ended(this, error);
  }

  confirm(): Promise<boolean> {
    return this.session.confirm(this);
  }

  moved(): void {
    this.session.moved(this);
  }

  failed(caught: unknown): void {
    this.session.failed(this, caught);
  }
}
