/**
 * Log divergence detection: where a follower's log diverges from its leader's, and how the follower truncates. These
 * pure functions are used by both leader and follower, in production and in test models.
 *
 * Protocol: docs/protocols/replication.md, section 3, "Divergence".
 */
import type { AcceptedLoss, CopySource, EpochEndOffset } from '@barnabas/log';
import type { BarnabasError } from '@barnabas/protocol';

/** A follower's request to replicate from its log end offset. */
export interface Follow {
  readonly brokerId: number;
  /** The broker epoch given in the stream's hello message. */
  readonly brokerEpoch: number;
  /** The epoch in which the follower believes the recipient to be the leader. */
  readonly leaderEpoch: number;
  /** The latest partition epoch known to the follower. */
  readonly partitionEpoch: number;
  /** Leader epoch of the follower's last batch, or -1 if it has never had one. */
  readonly lastEpoch: number;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  /** The value in the follower's log. Older releases do not send it. */
  readonly tombstonesExpiredTo?: number | undefined;
  /** The first offset of each transaction that is open at the follower's log end. */
  readonly openTransactionOffsets?: readonly number[] | undefined;
  /** The follower can read the partition from tiered storage. */
  readonly hasRemoteStorage?: boolean | undefined;
  /** The unclean elections that the follower's log reflects. Older releases do not send them. */
  readonly losses?: readonly AcceptedLoss[] | undefined;
}

/** Only one of the two logs reflects some unclean election, so the follower may have committed records to give up. */
export interface LossDifference {
  /** The leader's list. */
  readonly losses: readonly AcceptedLoss[];
  /** The logs may differ from here on, even if their epochs agree. */
  readonly offset: number;
}

/** The leader's response to a Follow request. */
export type FollowPosition =
  /** The follower's entire log matches the leader's. */
  | { readonly kind: 'agreed' }
  /** The largest epoch in the leader's log that does not exceed the follower's last epoch, and its end offset. */
  | { readonly kind: 'diverging'; readonly epoch: number; readonly endOffset: number; readonly loss?: LossDifference }
  /** The epochs agree, but the follower must truncate to the loss and adopt the leader's list. */
  | { readonly kind: 'afterLoss'; readonly loss: LossDifference }
  /** The follower's log cannot be continued. The follower must empty it and restart at this offset. */
  | {
      readonly kind: 'restart';
      readonly offset: number;
      readonly source?: CopySource;
      readonly loss?: LossDifference;
      /** The follower's records are not known to be a prefix of the leader's. */
      readonly isDiverging?: boolean;
    };

/** A follower's knowledge of the leader's log, when it has to change its own. */
export interface LeaderLog {
  readonly position: Exclude<FollowPosition, { kind: 'agreed' }>;
  readonly mark: LeaderMark;
}

/** The leader's current offsets. */
export interface LeaderMark {
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
}

/** The leader's side of one follower's subscription to a partition. The core only passes it through. */
export interface FollowSink {
  positioned(position: FollowPosition): void;
  /** The subscription was rejected or has ended. No further calls follow. */
  ended(error: BarnabasError): void;
  /** The leader's log end, high watermark or log start has moved. */
  moved(): void;
}

/** The change that a follower makes to its log before it sends the next Follow request. */
export type LogAdjustment =
  | { readonly kind: 'truncate'; readonly to: number }
  | { readonly kind: 'restart'; readonly at: number; readonly source?: CopySource };

interface LogBounds {
  readonly logStartOffset: number;
  readonly logEndOffset: number;
}

/** `found` is the leader's entry for the largest epoch that does not exceed the follower's last epoch. */
export function positionOf(leader: LogBounds, follow: Follow, found: EpochEndOffset | undefined): FollowPosition {
  const restart: FollowPosition = { kind: 'restart', offset: leader.logStartOffset };
  if (follow.logEndOffset < leader.logStartOffset) return restart;
  if (follow.lastEpoch < 0) return follow.logEndOffset <= leader.logEndOffset ? { kind: 'agreed' } : restart;
  if (found === undefined) return restart;
  if (found.leaderEpoch === follow.lastEpoch && follow.logEndOffset <= found.endOffset) return { kind: 'agreed' };
  return { kind: 'diverging', epoch: found.leaderEpoch, endOffset: found.endOffset };
}

/**
 * R10. Epochs cannot show an accepted loss, because a repair replaces batches within their epochs. `isElectable` means
 * that the follower is in the ISR or is an eligible leader replica.
 */
export function lossDifference(
  losses: readonly AcceptedLoss[],
  follow: Follow,
  isElectable: boolean,
): LossDifference | undefined {
  if (follow.losses === undefined) return undefined;
  const unshared = unsharedLosses(losses, follow.losses);
  if (unshared.length === 0) return undefined;
  // An electable follower with later records has caught up since the loss. Only a list is missing, as after an upgrade,
  // and a truncation would let the follower be elected without committed records.
  const pending = unshared.filter(({ leaderEpoch }) => !isElectable || follow.lastEpoch < leaderEpoch);
  return { losses, offset: Math.min(follow.logEndOffset, ...pending.map(({ offset }) => offset)) };
}

function unsharedLosses(one: readonly AcceptedLoss[], other: readonly AcceptedLoss[]): AcceptedLoss[] {
  const has = (list: readonly AcceptedLoss[], { leaderEpoch, offset }: AcceptedLoss): boolean =>
    list.some((loss) => loss.leaderEpoch === leaderEpoch && loss.offset === offset);
  return [...one, ...other].filter((loss) => !has(one, loss) || !has(other, loss));
}

/**
 * Decides how to truncate the follower's log. `found` is the follower's entry for the largest epoch that does not
 * exceed the one in the leader's response. The log is always shortened or emptied, or adopts the leader's losses, so
 * the exchange terminates.
 */
export function adjustmentFor(
  local: LogBounds,
  position: Exclude<FollowPosition, { kind: 'agreed' }>,
  found: EpochEndOffset | undefined,
  leaderLogStart: number,
): LogAdjustment {
  if (position.kind === 'afterLoss') return { kind: 'truncate', to: position.loss.offset };
  if (position.kind === 'restart') {
    const { offset, source } = position;
    return { kind: 'restart', at: offset, ...(source && { source }) };
  }
  // Every local batch belongs to an epoch that the leader's log lacks. Records below the local log start were
  // committed, so the leader either has them or has deleted them too. Empty the log but keep its start offset.
  // Otherwise, if a DeleteRecords request reached this replica but not the current leader:
  //   1. F is eligible and holds offsets 8 to 17 of epoch 2. It deleted everything below 8, the high watermark.
  //   2. L leads with offsets 0 to 7 of epochs 0 and 1, which is all that was committed.
  //   3. F restarts at 0. L dies, F is elected, and F assigns offsets below 8 a second time.
  if (found === undefined) {
    const isEmpty = local.logEndOffset === local.logStartOffset;
    return isEmpty ? { kind: 'restart', at: leaderLogStart } : { kind: 'truncate', to: local.logStartOffset };
  }
  // If only the leader has that epoch, the result is not final: the next request names the local epoch before it.
  const to = found.leaderEpoch === position.epoch ? Math.min(found.endOffset, position.endOffset) : found.endOffset;
  return to < local.logEndOffset ? { kind: 'truncate', to } : { kind: 'restart', at: leaderLogStart };
}
