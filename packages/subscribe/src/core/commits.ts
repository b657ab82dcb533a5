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

/** A SubscribeCommit, and what has become of its positions so far. */
interface Asked {
  readonly correlationId: number;
  readonly partitions: readonly IdentifiedPartition[];
  readonly errors: (BarnabasError | undefined)[];
  open: number;
  /** Why a commit failed as a whole. */
  failure: BarnabasError | undefined;
}

/** A client with more than this unanswered is not read from. */
const MAX_UNANSWERED = 100;

export class Commits {
  readonly #state: SessionState;
  readonly #member: MemberCommits<OwnedPartition>;
  #unanswered = 0;
  #nextAutoMs: number;

  /** `onSettled`: a position of the partition was committed, or could not be. */
  constructor(
    state: SessionState,
    nowMs: number,
    onSettled: (settled: SettledPosition<OwnedPartition>, nowMs: number) => void,
  ) {
    this.#state = state;
    this.#member = new MemberCommits((settled, atMs) => {
      this.#tellRefusal(settled);
      onSettled(settled, atMs);
    });
    this.#nextAutoMs = nowMs + (state.settings.autoCommitIntervalMs ?? Infinity);
  }

  /** Too much of what the client asked for is open: it is to wait. */
  get isBusy(): boolean {
    return this.#unanswered >= MAX_UNANSWERED;
  }

  /** Nothing is to be committed, or on its way. */
  get isIdle(): boolean {
    return this.#member.isIdle;
  }

  /** When something falls due by itself. */
  get deadlineMs(): number {
    return this.#member.isIdle && this.#anyDirty() ? this.#nextAutoMs : this.#member.dueMs;
  }

  isCommitting(owned: OwnedPartition): boolean {
    return this.#member.isCommitting(owned);
  }

  /** The client asks: for these positions, or for all that is acknowledged. */
  ask(correlationId: number, positions: readonly (IdentifiedPartition & { readonly position: Position })[]): void {
    const partitions = positions.length > 0 ? positions : this.#acknowledged();
    const asked: Asked = {
      correlationId,
      partitions,
      errors: partitions.map(() => undefined),
      open: partitions.length,
      failure: undefined,
    };
    this.#unanswered += 1;
    // A position that is given below the last one is no late one: the client goes back. With delivery at most once
    // it is always below, since the node commits ahead of it.
    const mayGoBack = positions.length > 0 && !this.#state.isAtMostOnce;
    partitions.forEach((each, index) => {
      const owned = this.#state.partitions.find(each);
      const { offset } = each.position;
      const answer = this.#answerer(asked, index);
      if (owned?.isTold !== true || offset < 0) {
        answer(offset < 0 ? illegalOffset(each, offset) : notYours(each), false);
        return;
      }
      if (mayGoBack && offset < owned.progress.committedUntil) owned.progress.stepBack();
      this.#member.ask(owned, each.position, answer);
    });
    if (partitions.length === 0) this.#finish(asked);
  }

  /**
   * Reading begins there. Where the group has committed nothing this is its first position, which could not be found
   * again: at LATEST, the next owner would skip what is produced or pushed until the first commit.
   */
  begin(partitions: readonly OwnedPartition[]): void {
    if (!this.#state.autoCommits) return;
    for (const owned of partitions) if (owned.progress.committed === undefined) this.finish(owned);
  }

  /** What is acknowledged of it, before it goes. */
  finish(owned: OwnedPartition): void {
    if (owned.acknowledged !== undefined && owned.isDirty) this.#member.want(owned, owned.acknowledged);
  }

  /** With delivery at most once: the position behind what is held. */
  ahead(owned: OwnedPartition, position: Position): void {
    this.#member.want(owned, position);
  }

  /**
   * With delivery at most once: what is held and will not be pushed is dropped. Its position may be committed
   * already; the next owner is to get it, so the commit goes back to where what was pushed ends.
   */
  takeBack(owned: OwnedPartition): void {
    this.#state.dropHeld(owned, () => true);
    if (!owned.isAhead) return;
    owned.isAhead = false;
    owned.progress.stepBack();
    this.#member.want(owned, { offset: owned.pushedUntil, leaderEpoch: -1, metadata: '' });
  }

  /** Sends what is due, unless something is on its way. */
  flow(nowMs: number): void {
    if (this.#member.isOnItsWay) return;
    if (this.#state.autoCommits && nowMs >= this.#nextAutoMs) {
      for (const owned of this.#state.partitions) if (owned.isTold) this.finish(owned);
      if (!this.#member.isIdle) this.#nextAutoMs = nowMs + (this.#state.settings.autoCommitIntervalMs ?? Infinity);
    }
    const planned = this.#member.next(nowMs);
    if (planned === undefined) return;
    const offsets = planned.items.map(({ partition: { topic, topicId, partition }, position, rewinds }) => {
      return { topic, topicId, partition, ...position, rewinds };
    });
    this.#state.emit({ kind: 'commit', commitId: planned.commitId, offsets });
  }

  /** What became of a commit: of each position, or of all of it. */
  settled(commitId: number, outcomes: CommitOutcomes | BarnabasError, nowMs: number): void {
    this.#member.settled(commitId, outcomes, nowMs);
  }

  /** The partition is lost: nothing of it can be committed any more. */
  forget(owned: OwnedPartition, error: BarnabasError): void {
    this.#member.forget(owned, error);
  }

  /** The membership is lost: an answer that comes late is of another one. */
  forgetOnItsWay(error: BarnabasError): void {
    this.#member.forgetOnItsWay(error);
  }

  /** The member leaves and waits no longer: who has asked hears that it is not known. */
  abandon(error: BarnabasError): void {
    this.#member.abandon(error);
  }

  #tellRefusal({ partition: owned, position, error }: SettledPosition<OwnedPartition>): void {
    const { acknowledged } = owned;
    if (error?.action !== 'fix-request' || acknowledged?.offset !== position.offset) return;
    owned.progress.refuse(acknowledged);
    this.#state.send(partitionErrorMessage(owned, error));
  }

  #answerer(asked: Asked, index: number): CommitAsker {
    return (error, isOfAll) => {
      if (isOfAll) asked.failure ??= error;
      asked.errors[index] = error;
      asked.open -= 1;
      if (asked.open === 0) this.#finish(asked);
    };
  }

  #finish({ correlationId, partitions, errors, failure }: Asked): void {
    this.#unanswered -= 1;
    const results = partitions.map((partition, index): v1.CommittedOffsetResult => {
      const error = errors[index];
      return { partition: partitionMessage(partition), error: error && errorToProto(error) };
    });
    this.#state.send(committedMessage(correlationId, results, failure));
  }

  #acknowledged(): (IdentifiedPartition & { readonly position: Position })[] {
    const found = [];
    for (const owned of this.#state.partitions) {
      const { topic, topicId, partition, acknowledged, isTold } = owned;
      if (isTold && acknowledged !== undefined && owned.isDirty)
        found.push({ topic, topicId, partition, position: acknowledged });
    }
    return found;
  }

  #anyDirty(): boolean {
    if (!this.#state.autoCommits) return false;
    for (const owned of this.#state.partitions) if (owned.isTold && owned.isDirty) return true;
    return false;
  }
}

/** Also -1, with which a partition is assigned that is read from nowhere yet. */
export function illegalOffset({ topic, partition }: TopicPartition, offset: number): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', `${offset} is no position of ${topic}-${partition}: it is 0 or more`, {
    topic,
    partition,
    offset,
  });
}

function notYours({ topic, partition }: TopicPartition): BarnabasError {
  return new BarnabasError(
    'STALE_MEMBER_EPOCH',
    `${topic}-${partition} is not this member's: only who owns a partition commits it`,
    { topic, partition },
  );
}
