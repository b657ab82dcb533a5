/**
 * Orders a member's commits, both those that a caller awaits and automatic ones. It does not decide which records are
 * processed, and makes no calls: its driver sends the result of `next` and reports the outcome.
 *
 * Invariants:
 *   MCO1  one commit is in flight at a time, so commits are never reordered
 *   MCO2  a position is committed under the life in which it was requested (PartitionProgress): one from before a
 *         rewind never undoes a later commit, and one from after a rewind is never mistaken for a stale one
 *   MCO3  each requester is notified exactly once, unless it withdraws
 */
import type { BarnabasError } from '@barnabas/protocol';
import type { PartitionProgress, Position } from './partition-progress.js';

/** The commit state of a partition. */
export interface Committable {
  readonly progress: PartitionProgress;
}

/** Receives the outcome for a position. `isWholeCommit` is true if the whole commit failed. */
export type CommitAsker = (error: BarnabasError | undefined, isWholeCommit: boolean) => void;

/** Positions to commit together. */
export interface PlannedCommit<P> {
  readonly commitId: number;
  readonly items: readonly {
    readonly partition: P;
    readonly position: Position;
    /** The group's rewind count for the partition, including a rewind by this commit; undefined leaves it unchanged. */
    readonly rewinds: number | undefined;
  }[];
  /** The time after which no caller waits for the commit. */
  readonly deadlineMs: number;
}

/** The outcome of committing a position. */
export interface SettledPosition<P> {
  readonly partition: P;
  readonly position: Position;
  /** True if the member has not rewound the partition since the commit was requested. */
  readonly isCurrent: boolean;
  readonly error: BarnabasError | undefined;
}

/** One entry per item of a commit, in order; undefined means success. */
export type CommitErrors = readonly (BarnabasError | undefined)[];

interface PendingCommit<P> {
  readonly partition: P;
  position: Position;
  life: number;
  deadlineMs: number;
  /** The position is committed even if no caller waits for it. */
  isAutomatic: boolean;
  readonly callbacks: Set<CommitAsker>;
}

/** The backoff after an automatic commit fails with a transient error. */
const RETRY_AFTER_MS = 1_000;

export class MemberCommits<P extends Committable> {
  readonly #onSettled: (settled: SettledPosition<P>, nowMs: number) => void;
  readonly #pendingCommits = new Map<P, PendingCommit<P>>();
  #inFlight: { readonly commitId: number; readonly wanted: readonly PendingCommit<P>[] } | undefined;
  #commits = 0;
  #notBeforeMs = -Infinity;

  /** `onSettled` is called when a position's commit succeeds or fails, before its requesters are notified. */
  constructor(onSettled: (settled: SettledPosition<P>, nowMs: number) => void = () => undefined) {
    this.#onSettled = onSettled;
  }

  /** No commit is pending or in flight. */
  get isIdle(): boolean {
    return this.#inFlight === undefined && this.#pendingCommits.size === 0;
  }

  get isOnItsWay(): boolean {
    return this.#inFlight !== undefined;
  }

  /** When `next` will return a commit; Infinity while none is pending or one is in flight. */
  get dueMs(): number {
    if (this.#inFlight !== undefined || this.#pendingCommits.size === 0) return Infinity;
    return this.#isRequested() ? -Infinity : this.#notBeforeMs;
  }

  isCommitting(partition: P): boolean {
    return (
      this.#pendingCommits.has(partition) ||
      this.#inFlight?.wanted.some((commit) => commit.partition === partition) === true
    );
  }

  /** Requests an automatic commit of the position, with no deadline. */
  want(partition: P, position: Position): void {
    this.#want(partition, position, Infinity).isAutomatic = true;
  }

  /** Requests a commit for a caller that waits until the deadline. */
  ask(partition: P, position: Position, requester: CommitAsker, deadlineMs = Infinity): void {
    this.#want(partition, position, deadlineMs).callbacks.add(requester);
  }

  /**
   * Removes a waiting requester. Returns true if its position had not been sent, and so is not committed on its behalf.
   */
  withdraw(partition: P, requester: CommitAsker): boolean {
    const pendingCommit = this.#pendingCommits.get(partition);
    const isUnsent = pendingCommit?.callbacks.delete(requester) === true;
    if (isUnsent && pendingCommit.callbacks.size === 0 && !pendingCommit.isAutomatic)
      this.#pendingCommits.delete(partition);
    for (const { callbacks } of this.#inFlight?.wanted ?? []) callbacks.delete(requester);
    return isUnsent;
  }

  /** Returns the commit to send now, unless one is in flight. */
  next(nowMs: number): PlannedCommit<P> | undefined {
    if (nowMs < this.dueMs) return undefined;
    const wanted = [...this.#pendingCommits.values()];
    this.#pendingCommits.clear();
    const commitId = ++this.#commits;
    this.#inFlight = { commitId, wanted };
    return {
      commitId,
      items: wanted.map(({ partition, position, life }) => {
        return { partition, position, rewinds: partition.progress.rewinds(life) };
      }),
      deadlineMs: Math.max(...wanted.map(({ deadlineMs }) => deadlineMs)),
    };
  }

  /** Reports a commit's outcome, per position or as one error for the whole commit. */
  settled(commitId: number, outcomes: CommitErrors | BarnabasError, nowMs: number): void {
    if (this.#inFlight?.commitId !== commitId) return;
    const { wanted } = this.#inFlight;
    this.#inFlight = undefined;
    const isWholeCommit = !isEach(outcomes);
    const isRetriable = isWholeCommit || outcomes.some((error) => error?.retriable === true);
    if (isRetriable) this.#notBeforeMs = nowMs + RETRY_AFTER_MS;
    wanted.forEach(({ partition, position, life, callbacks }, index) => {
      const error = isWholeCommit ? outcomes : outcomes[index];
      if (error === undefined) partition.progress.hasCommitted(position, life);
      this.#onSettled({ partition, position, isCurrent: life === partition.progress.life, error }, nowMs);
      for (const notify of callbacks) notify(error, isWholeCommit);
    });
  }

  /** Fails the pending commit of a partition that can no longer be committed. */
  forget(partition: P, error: BarnabasError): void {
    const pendingCommit = this.#pendingCommits.get(partition);
    this.#pendingCommits.delete(partition);
    for (const notify of pendingCommit?.callbacks ?? []) notify(error, false);
  }

  /** Fails the in-flight commit after the membership is lost. A late response belongs to the old membership. */
  forgetOnItsWay(error: BarnabasError): void {
    const inFlight = this.#inFlight;
    this.#inFlight = undefined;
    for (const { callbacks } of inFlight?.wanted ?? []) for (const notify of callbacks) notify(error, false);
  }

  /** Stops waiting because the member is leaving. Requesters are notified that the outcome is unknown. */
  abandon(error: BarnabasError): void {
    this.forgetOnItsWay(error);
    for (const partition of [...this.#pendingCommits.keys()]) this.forget(partition, error);
  }

  #want(partition: P, position: Position, deadlineMs: number): PendingCommit<P> {
    const { progress } = partition;
    progress.willCommit(position.offset);
    const existing = this.#pendingCommits.get(partition);
    if (existing === undefined) {
      const pendingCommit = {
        partition,
        position,
        life: progress.life,
        deadlineMs,
        isAutomatic: false,
        callbacks: new Set<CommitAsker>(),
      };
      this.#pendingCommits.set(partition, pendingCommit);
      return pendingCommit;
    }
    // Merge as if both were committed in order: the higher offset wins, unless the member rewound in between.
    if (existing.life !== progress.life || position.offset >= existing.position.offset) existing.position = position;
    existing.life = progress.life;
    existing.deadlineMs = Math.max(existing.deadlineMs, deadlineMs);
    return existing;
  }

  #isRequested(): boolean {
    for (const { callbacks } of this.#pendingCommits.values()) if (callbacks.size > 0) return true;
    return false;
  }
}

function isEach(outcomes: CommitErrors | BarnabasError): outcomes is CommitErrors {
  return Array.isArray(outcomes);
}
