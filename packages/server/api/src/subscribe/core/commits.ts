/**
 * Decides which offsets the client's member commits, and when: acknowledged positions periodically, explicit commits
 * immediately, a partition's final position before its release, and, with at-most-once delivery, the position after the
 * records about to be pushed.
 *
 * Owns the commit responses to the client. The ordering, retries and lifetime of commits are common to all members, and
 * belong to MemberCommits.
 *
 * Invariant: each SubscribeCommit gets exactly one response.
 */
import { MemberCommits } from '@barnabas/client/member';
import type { CommitAsker, SettledPosition } from '@barnabas/client/member';
import { BarnabasError, errorToProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { committedMessage, partitionErrorMessage, partitionMessage } from './messages.js';
import type { OwnedPartition } from './owned-partition.js';
import type { SessionState } from './session-state.js';
import type { CommitOutcomes, IdentifiedPartition, Position, TopicPartition } from './types.js';

/** A SubscribeCommit, and the results for its positions so far. */
interface CommitRequest {
  readonly correlationId: number;
  readonly partitions: readonly IdentifiedPartition[];
  readonly errors: (BarnabasError | undefined)[];
  open: number;
  /** Why a commit failed as a whole. */
  failure: BarnabasError | undefined;
}

/** Reading from a client pauses while it has more pending commits than this. */
const MAX_PENDING_COMMITS = 100;

export class Commits {
  readonly #state: SessionState;
  readonly #member: MemberCommits<OwnedPartition>;
  #pendingCount = 0;
  #nextAutoMs: number;

  /** `onSettled` is called when a commit for the partition has succeeded or failed. */
  constructor(
    state: SessionState,
    nowMs: number,
    onSettled: (settled: SettledPosition<OwnedPartition>, nowMs: number) => void,
  ) {
    this.#state = state;
    this.#member = new MemberCommits((settled, atMs) => {
      this.#reportRejection(settled);
      onSettled(settled, atMs);
    });
    this.#nextAutoMs = nowMs + (state.settings.autoCommitIntervalMs ?? Infinity);
  }

  /** Whether the client has too many pending commits and must wait. */
  get isBusy(): boolean {
    return this.#pendingCount >= MAX_PENDING_COMMITS;
  }

  /** Whether no commit is pending or in flight. */
  get isIdle(): boolean {
    return this.#member.isIdle;
  }

  /** The time at which the next commit becomes due. */
  get deadlineMs(): number {
    return this.#member.isIdle && this.#anyDirty() ? this.#nextAutoMs : this.#member.dueMs;
  }

  isCommitting(owned: OwnedPartition): boolean {
    return this.#member.isCommitting(owned);
  }

  /** Handles an explicit commit of these positions, or of all acknowledged positions. */
  request(correlationId: number, positions: readonly (IdentifiedPartition & { readonly position: Position })[]): void {
    const partitions = positions.length > 0 ? positions : this.#acknowledged();
    const requested: CommitRequest = {
      correlationId,
      partitions,
      errors: partitions.map(() => undefined),
      open: partitions.length,
      failure: undefined,
    };
    this.#pendingCount += 1;
    // An explicit position below the previous one is a rewind, not a late commit. With at-most-once delivery it is
    // always lower, because the node commits ahead of the client.
    const mayRewind = positions.length > 0 && !this.#state.isAtMostOnce;
    partitions.forEach((partition, index) => {
      const owned = this.#state.partitions.find(partition);
      const { offset } = partition.position;
      const respond = this.#responder(requested, index);
      if (owned?.isAnnounced !== true || offset < 0) {
        respond(offset < 0 ? illegalOffset(partition, offset) : notOwnedError(partition), false);
        return;
      }
      if (mayRewind && offset < owned.progress.committedUntil) owned.progress.stepBack();
      this.#member.ask(owned, partition.position, respond);
    });
    if (partitions.length === 0) this.#finish(requested);
  }

  /**
   * Called when reading begins. If the group has no committed offset, the start position is committed, because it could
   * not be found again: with LATEST, the next owner would skip everything produced or pushed before the first commit.
   */
  begin(partitions: readonly OwnedPartition[]): void {
    if (!this.#state.autoCommits) return;
    for (const owned of partitions) if (owned.progress.committed === undefined) this.finish(owned);
  }

  /** Commits the partition's acknowledged position before it is released. */
  finish(owned: OwnedPartition): void {
    if (owned.acknowledged !== undefined && owned.isDirty) this.#member.want(owned, owned.acknowledged);
  }

  /** With at-most-once delivery: commits the position after the held records. */
  commitAhead(owned: OwnedPartition, position: Position): void {
    this.#member.want(owned, position);
  }

  /**
   * With at-most-once delivery: drops held records that will not be pushed. Their position may already be committed, so
   * the commit is rewound to the end of the pushed records, and the next owner receives them.
   */
  returnHeld(owned: OwnedPartition): void {
    this.#state.dropHeld(owned, () => true);
    if (!owned.isCommittingAhead) return;
    owned.isCommittingAhead = false;
    owned.progress.stepBack();
    this.#member.want(owned, { offset: owned.pushedUntil, leaderEpoch: -1, metadata: '' });
  }

  /** Sends the commits that are due, unless one is in flight. */
  flow(nowMs: number): void {
    if (this.#member.isOnItsWay) return;
    if (this.#state.autoCommits && nowMs >= this.#nextAutoMs) {
      for (const owned of this.#state.partitions) if (owned.isAnnounced) this.finish(owned);
      if (!this.#member.isIdle) this.#nextAutoMs = nowMs + (this.#state.settings.autoCommitIntervalMs ?? Infinity);
    }
    const planned = this.#member.next(nowMs);
    if (planned === undefined) return;
    const offsets = planned.items.map(({ partition: { topic, topicId, partition }, position, rewinds }) => {
      return { topic, topicId, partition, ...position, rewinds };
    });
    this.#state.emit({ kind: 'commit', commitId: planned.commitId, offsets });
  }

  /** Handles a commit's result: one outcome per position, or an error for the whole commit. */
  settled(commitId: number, outcomes: CommitOutcomes | BarnabasError, nowMs: number): void {
    this.#member.settled(commitId, outcomes, nowMs);
  }

  /** The partition is lost, so its offsets can no longer be committed. */
  forget(owned: OwnedPartition, error: BarnabasError): void {
    this.#member.forget(owned, error);
  }

  /** The membership is lost, so a late response belongs to the previous membership. */
  abandonInFlight(error: BarnabasError): void {
    this.#member.forgetOnItsWay(error);
  }

  /** The member leaves without waiting. Pending commit requests are told that their outcome is unknown. */
  abandon(error: BarnabasError): void {
    this.#member.abandon(error);
  }

  #reportRejection({ partition: owned, position, error }: SettledPosition<OwnedPartition>): void {
    const { acknowledged } = owned;
    if (error?.action !== 'fix-request' || acknowledged?.offset !== position.offset) return;
    owned.progress.refuse(acknowledged);
    this.#state.send(partitionErrorMessage(owned, error));
  }

  #responder(requested: CommitRequest, index: number): CommitAsker {
    return (error, isWholeCommit) => {
      if (isWholeCommit) requested.failure ??= error;
      requested.errors[index] = error;
      requested.open -= 1;
      if (requested.open === 0) this.#finish(requested);
    };
  }

  #finish({ correlationId, partitions, errors, failure }: CommitRequest): void {
    this.#pendingCount -= 1;
    const results = partitions.map((partition, index): v1.CommittedOffsetResult => {
      const error = errors[index];
      return { partition: partitionMessage(partition), error: error && errorToProto(error) };
    });
    this.#state.send(committedMessage(correlationId, results, failure));
  }

  #acknowledged(): (IdentifiedPartition & { readonly position: Position })[] {
    const found = [];
    for (const owned of this.#state.partitions) {
      const { topic, topicId, partition, acknowledged, isAnnounced } = owned;
      if (isAnnounced && acknowledged !== undefined && owned.isDirty)
        found.push({ topic, topicId, partition, position: acknowledged });
    }
    return found;
  }

  #anyDirty(): boolean {
    if (!this.#state.autoCommits) return false;
    for (const owned of this.#state.partitions) if (owned.isAnnounced && owned.isDirty) return true;
    return false;
  }
}

/** This includes -1, the offset of an assigned partition that has no position yet. */
export function illegalOffset({ topic, partition }: TopicPartition, offset: number): BarnabasError {
  return new BarnabasError(
    'INVALID_REQUEST',
    `Invalid offset ${offset} for ${topic}-${partition}: an offset must not be negative`,
    {
      topic,
      partition,
      offset,
    },
  );
}

function notOwnedError({ topic, partition }: TopicPartition): BarnabasError {
  return new BarnabasError(
    'STALE_MEMBER_EPOCH',
    `Cannot commit ${topic}-${partition}: the partition is not assigned to this member`,
    { topic, partition },
  );
}
