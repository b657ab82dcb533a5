/**
 * Manages the client's assignment: partitions are assigned, revoked and released.
 *
 * A revoked partition is released when the client confirms the revocation, when all its pushed records are acknowledged
 * (except with manual commits, where the client may still want to commit), or when the revocation times out.
 * Acknowledged offsets are committed before the release.
 *
 * Invariants:
 *   AS1  after `revoked`, no records of the partition are pushed until it is assigned again
 *   AS2  a partition is released only after the commit of its acknowledged offsets has succeeded or failed
 *   AS3  the client receives `revoked` or `lost` for the partitions announced to it, and for no others
 */
import { BarnabasError } from '@barnabas/protocol';
import type { Commits } from './commits.js';
import { assignedMessage, lostMessage, revokedMessage } from './messages.js';
import { OwnedPartition } from './owned-partition.js';
import type { Reading } from './reading.js';
import type { SessionState } from './session-state.js';
import type { Assigned, IdentifiedPartition, NamedPartition } from './types.js';

/** The part of the coordinator's grace period that is reserved for the final commit and the confirmation. */
const MARGIN_MS = 2_000;
const MARGIN_SHARE = 0.25;

export class Assignment {
  readonly #state: SessionState;
  readonly #reading: Reading;
  readonly #commits: Commits;

  constructor(state: SessionState, reading: Reading, commits: Commits) {
    this.#state = state;
    this.#reading = reading;
    this.#commits = commits;
    for (const resumed of state.settings.resumed) {
      const owned = new OwnedPartition(resumed);
      const { offset, leaderEpoch, metadata } = resumed;
      owned.moveTo({ offset, leaderEpoch, metadata });
      owned.isAnnounced = true;
      owned.reading = 'resumed';
      state.partitions.add(owned);
    }
  }

  assigned(partitions: readonly Assigned[]): void {
    const started: OwnedPartition[] = [];
    for (const assigned of partitions) {
      const { topicId, committed, rewinds } = assigned;
      const known = this.#stillOwned(assigned);
      const owned = known ?? new OwnedPartition(assigned);
      if (known === undefined) this.#begin(owned, assigned, started);
      else if (known.reading === 'resumed') {
        this.#state.partitions.identify(known, topicId);
        if (!(committed instanceof BarnabasError)) known.progress.begin(committed);
        // The client had rewound, and its stream broke before the rewind was committed.
        if (known.position < known.progress.committedUntil) known.progress.stepBack();
        started.push(known);
      } else continue;
      owned.progress.rewindsBefore = rewinds;
    }
    // Sent even if there are no partitions, because the client needs the epoch to resume.
    this.#state.send(assignedMessage(this.#state.memberEpoch, started));
    this.#commits.begin(started);
    for (const owned of started) this.#reading.begin(owned);
  }

  revoked(partitions: readonly IdentifiedPartition[], graceMs: number, nowMs: number): void {
    const announced: OwnedPartition[] = [];
    const clientMs = Math.max(0, Math.floor(graceMs - Math.min(MARGIN_MS, graceMs * MARGIN_SHARE)));
    for (const partition of partitions) {
      const owned = this.#state.partitions.find(partition);
      if (owned?.isAnnounced !== true) {
        if (owned !== undefined) this.#forget(owned);
        this.#state.emit({ kind: 'release', partitions: [partition] });
        continue;
      }
      if (owned.revocation !== undefined) continue;
      this.#revoke(owned, nowMs + clientMs);
      announced.push(owned);
    }
    if (announced.length > 0) this.#state.send(revokedMessage(announced, clientMs));
    for (const owned of announced) this.#advance(owned);
  }

  /** The membership has ended, so other members may already own all its partitions. */
  lost(error: BarnabasError): void {
    this.#commits.abandonInFlight(error);
    this.#reading.forgetSeeks();
    const announced: OwnedPartition[] = [];
    for (const owned of [...this.#state.partitions]) {
      if (owned.isAnnounced) announced.push(owned);
      this.#commits.forget(owned, error);
      this.#forget(owned);
    }
    this.#state.send(lostMessage(announced, error));
  }

  /** The client has confirmed the revocation of these partitions. */
  released(partitions: readonly NamedPartition[]): void {
    for (const partition of partitions) {
      const owned = this.#state.partitions.find(partition);
      if (owned?.revocation === undefined) continue;
      owned.revocation.isDue = true;
      this.#advance(owned);
    }
  }

  /** Called when records of the partition have been acknowledged. */
  acknowledged(owned: OwnedPartition): void {
    this.#advance(owned);
  }

  /** Called when a commit for the partition has succeeded or failed. */
  settled(owned: OwnedPartition, error: BarnabasError | undefined): void {
    const { revocation } = owned;
    if (revocation === undefined || !this.#state.partitions.has(owned)) return;
    revocation.hasFailed = error !== undefined;
    this.#advance(owned);
  }

  tick(nowMs: number): void {
    for (const owned of [...this.#state.partitions]) {
      const { revocation } = owned;
      if (revocation === undefined || revocation.isDue || nowMs < revocation.deadlineMs) continue;
      revocation.isDue = true;
      this.#advance(owned);
    }
  }

  get deadlineMs(): number {
    let deadlineMs = Infinity;
    for (const { revocation, retryAtMs } of this.#state.partitions) {
      deadlineMs = Math.min(deadlineMs, retryAtMs);
      if (revocation !== undefined && !revocation.isDue) deadlineMs = Math.min(deadlineMs, revocation.deadlineMs);
    }
    return deadlineMs;
  }

  /**
   * The client's existing state for the partition, if any. A partition under revocation was released when the member's
   * grace period expired, even with its final commit in flight, so it is treated as newly assigned.
   */
  #stillOwned(assigned: Assigned): OwnedPartition | undefined {
    const known = this.#state.partitions.find(assigned);
    if (known?.revocation === undefined) return known;
    const { topic, partition } = known;
    const what = `${topic}-${partition} was revoked before this commit completed, and has been assigned again`;
    this.#commits.forget(known, new BarnabasError('STALE_MEMBER_EPOCH', what, { topic, partition }));
    this.#forget(known);
    return undefined;
  }

  #begin(owned: OwnedPartition, { committed, isRecreated }: Assigned, started: OwnedPartition[]): void {
    this.#state.partitions.add(owned);
    if (committed instanceof BarnabasError) {
      // The group's offset is unknown, and starting anywhere else would skip records or repeat them all.
      this.#reading.stop(owned, committed);
      return;
    }
    owned.progress.begin(committed);
    const { autoOffsetReset } = this.#state.settings;
    if (committed !== undefined) {
      owned.moveTo(committed);
      owned.isAnnounced = true;
      started.push(owned);
    } else if (autoOffsetReset === 'none') {
      this.#reading.stopWithoutPosition(owned);
    } else {
      // For the group, the records of a recreated topic are the next ones to read.
      const isFromStart = autoOffsetReset === 'earliest' || (autoOffsetReset === 'nearest' && isRecreated === true);
      this.#reading.locate(owned, isFromStart ? 'earliest' : 'latest');
    }
  }

  #revoke(owned: OwnedPartition, deadlineMs: number): void {
    this.#reading.halt(owned);
    this.#reading.leaveSeek(owned);
    owned.retryAtMs = Infinity;
    owned.isPaused = false;
    owned.revocation = { deadlineMs, isDue: false, hasFailed: false };
    this.#commits.returnHeld(owned);
  }

  /** Releases the partition if nothing prevents that any longer. */
  #advance(owned: OwnedPartition): void {
    const { revocation } = owned;
    if (revocation === undefined) return;
    revocation.isDue ||= this.#state.autoCommits && owned.unacknowledged.records === 0;
    if (!revocation.isDue) return;
    if (!revocation.hasFailed && this.#state.autoCommits) this.#commits.finish(owned);
    if (this.#commits.isCommitting(owned)) return;
    this.#forget(owned);
    this.#state.emit({ kind: 'release', partitions: [{ topic: owned.topic, partition: owned.partition }] });
  }

  #forget(owned: OwnedPartition): void {
    this.#reading.forget(owned);
    this.#state.partitions.delete(owned);
  }
}
