/**
 * The server-side state machine of one Subscribe stream. Its inputs are client requests, membership changes and fetched
 * data, and its outputs are effects. It does no I/O and reads no clock.
 *
 * After each input, the driver executes the effects from `takeEffects` in order, writes the chunks from `nextPush` for
 * as long as the stream accepts them, and calls `tick` at `deadlineMs`. Each step may produce new effects, which must
 * be executed before the next push.
 *
 * Invariants, in addition to those of its parts:
 *   SU1  with BY_ACK, the credit consumed and not yet returned equals the records pushed and not yet acknowledged
 *   SU2  after `leave`, nothing is pushed, committed or released
 * Protocol: docs/protocols/groups.md, section 8.
 */
import type { SettledPosition } from '@barnabas/client/member';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { Assignment } from './assignment.js';
import { Commits, illegalOffset } from './commits.js';
import { assignedMessage, joinedMessage, missingTopicMessage, partitionErrorMessage } from './messages.js';
import type { OwnedPartition } from './owned-partition.js';
import { Reading } from './reading.js';
import { SessionState } from './session-state.js';
import type {
  Assigned,
  CommitOutcomes,
  Effect,
  FetchedRecords,
  IdentifiedPartition,
  Located,
  MemberIdentity,
  NamedPartition,
  Position,
  Push,
  SubscriptionSettings,
  TopicPartition,
} from './types.js';

/** The timeout for the final commit of a leaving client. */
const LAST_COMMIT_MS = 5_000;
/** The maximum length of the commit metadata for each partition. */
const MAX_METADATA_LENGTH = 32_768;

export class Subscription {
  readonly #state: SessionState;
  readonly #reading: Reading;
  readonly #commits: Commits;
  readonly #assignment: Assignment;
  #leaveAtMs = Infinity;
  #hasLeft = false;

  constructor(settings: SubscriptionSettings, nowMs: number) {
    this.#state = new SessionState(settings);
    this.#state.lastSignMs = nowMs;
    this.#reading = new Reading(this.#state);
    this.#commits = new Commits(this.#state, nowMs, (settled, atMs) => this.#onSettled(settled, atMs));
    this.#assignment = new Assignment(this.#state, this.#reading, this.#commits);
  }

  takeEffects(): readonly Effect[] {
    return this.#state.takeEffects();
  }

  /** Whether effects are pending. `nextPush` can also produce them. */
  get hasEffects(): boolean {
    return this.#state.hasEffects;
  }

  /** The next chunk to write, if there is one and credit for it. */
  nextPush(nowMs: number): Push | undefined {
    if (this.#state.isClosing) return undefined;
    const push = this.#reading.next(nowMs);
    if (this.#state.isAtMostOnce) this.#commitAhead(nowMs);
    return push;
  }

  /** Whether reading from the client must pause because it has too many pending requests. */
  get isBusy(): boolean {
    return this.#commits.isBusy;
  }

  get unacknowledgedRecords(): number {
    return this.#state.unacknowledgedRecords;
  }

  get partitions(): readonly TopicPartition[] {
    return [...this.#state.partitions];
  }

  /** Whether the results of a fetch or lookup with this generation are still needed. */
  isCurrent(generation: number): boolean {
    return this.#state.byGeneration.has(generation);
  }

  /** For checks. */
  get state(): SessionState {
    return this.#state;
  }

  /** When to call `tick` at the latest. */
  get deadlineMs(): number {
    if (this.#hasLeft) return Infinity;
    return Math.min(this.#leaveAtMs, this.#pollDeadlineMs, this.#commits.deadlineMs, this.#assignment.deadlineMs);
  }

  joined(identity: MemberIdentity, isFiltered = false): void {
    this.#state.memberEpoch = identity.memberEpoch;
    this.#state.send(joinedMessage(identity, isFiltered));
  }

  /** Another member still holds the client's instance id. Tells the client why it is waiting. */
  waiting({ errorName, message, facts }: BarnabasError): void {
    const { maxPollIntervalMs } = this.#state.settings;
    const what = `This stream keeps trying to join the group for at least ${maxPollIntervalMs} ms (max_poll_interval_ms): ${message}`;
    this.#state.send(partitionErrorMessage(undefined, new BarnabasError(errorName, what, facts)));
  }

  /** A subscription change was rejected. The group keeps the client's previous subscription. */
  changeRejected({ errorName, message, facts }: BarnabasError): void {
    const what = `The change was rejected, and the subscription is unchanged: ${message}`;
    this.#state.send(partitionErrorMessage(undefined, new BarnabasError(errorName, what, facts)));
  }

  /** A subscribed topic does not exist. */
  topicMissing(topic: string): void {
    const text = `Topic ${topic} does not exist. Create it or correct its name; this stream waits for it.`;
    const error = new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', text, { topic });
    if (!this.#hasLeft) this.#state.send(missingTopicMessage(topic, error));
  }

  /** Only the member epoch has changed. */
  epochMoved(memberEpoch: number): void {
    if (memberEpoch === this.#state.memberEpoch) return;
    this.#state.memberEpoch = memberEpoch;
    this.#state.send(assignedMessage(memberEpoch, []));
  }

  assigned(partitions: readonly Assigned[], memberEpoch: number): void {
    this.#state.memberEpoch = memberEpoch;
    if (this.#hasLeft) return;
    this.#assignment.assigned(partitions);
  }

  revoked(partitions: readonly IdentifiedPartition[], graceMs: number, nowMs: number): void {
    this.#assignment.revoked(partitions, graceMs, nowMs);
    this.#proceed(nowMs);
  }

  lost(error: BarnabasError, nowMs: number): void {
    this.#assignment.lost(error);
    this.#proceed(nowMs);
  }

  /** Notifies the client of unavailable partitions, after a leader change or a new assignment. */
  reportOutages(outageOf: (partition: TopicPartition) => BarnabasError | undefined): void {
    if (!this.#hasLeft) this.#reading.reportOutages(outageOf);
  }

  fetched(generation: number, records: FetchedRecords): void {
    this.#reading.fetched(generation, records);
  }

  /** Some fetched records are no longer `isDecompressing`. */
  decompressed(): void {
    this.#reading.decompressed();
  }

  fetchEnded(generation: number, error: BarnabasError, nowMs: number): void {
    this.#reading.fetchEnded(generation, error, nowMs);
    this.#proceed(nowMs);
  }

  located(found: readonly Located[], nowMs: number): void {
    this.#commits.begin(this.#reading.located(found));
    this.#proceed(nowMs);
  }

  committed(commitId: number, outcomes: CommitOutcomes | BarnabasError, nowMs: number): void {
    // The client may have sent messages that have not been read yet.
    if (this.isBusy) this.#state.lastSignMs = nowMs;
    this.#commits.settled(commitId, outcomes, nowMs);
    this.#proceed(nowMs);
  }

  /** Throws INVALID_REQUEST if the stream must end. */
  request({ request }: v1.SubscribeRequest, nowMs: number): void {
    if (this.#state.isClosing) return;
    this.#state.lastSignMs = nowMs;
    this.#act(request);
    this.#proceed(nowMs);
  }

  /** The client has closed the stream cleanly. It leaves once its acknowledged offsets are committed. */
  clientClosed(nowMs: number): void {
    this.#close();
    this.#leaveAtMs = Math.min(this.#leaveAtMs, nowMs + LAST_COMMIT_MS);
    if (this.#state.autoCommits) for (const owned of this.#state.partitions) this.#commits.finish(owned);
    this.#proceed(nowMs);
  }

  tick(nowMs: number): void {
    if (this.#hasLeft) return;
    if (nowMs >= this.#pollDeadlineMs) {
      this.#leave(
        new BarnabasError(
          'UNKNOWN_MEMBER_ID',
          `The member left its group because the client held records and sent no message for ${this.#state.settings.maxPollIntervalMs} ms. Acknowledge records or send alive more often, or raise max_poll_interval_ms.`,
        ),
      );
      return;
    }
    this.#reading.tick(nowMs);
    this.#assignment.tick(nowMs);
    this.#proceed(nowMs);
  }

  get #pollDeadlineMs(): number {
    // A client does not count as silent while reading from it is paused.
    if (this.#state.unacknowledgedRecords === 0 || this.#state.isClosing || this.isBusy) return Infinity;
    return this.#state.lastSignMs + this.#state.settings.maxPollIntervalMs;
  }

  #act(request: v1.SubscribeRequest['request']): void {
    switch (request?.$case) {
      case 'credit':
        this.#state.credits.grant(request.credit);
        return;
      case 'ack':
        for (const position of request.ack.positions) this.#acknowledge(position);
        return;
      case 'commit':
        this.#commit(request.commit);
        return;
      case 'seek':
        this.#reading.seek(request.seek);
        return;
      case 'pause':
        for (const owned of this.#owned(request.pause.paused)) this.#reading.pause(owned);
        for (const owned of this.#owned(request.pause.resumed)) this.#reading.resume(owned);
        return;
      case 'released':
        this.#assignment.released(request.released.partitions);
        return;
      case 'change':
        this.#state.emit({ kind: 'change', ...request.change });
        return;
      case 'rebalance':
        this.#state.emit({ kind: 'rebalance' });
        return;
      case 'alive':
        return;
      case 'start':
        throw new BarnabasError(
          'INVALID_REQUEST',
          'start may be sent only once, as the first message. Use one stream for each member.',
        );
      case undefined:
        throw new BarnabasError('INVALID_REQUEST', 'The Subscribe message is empty. Set exactly one request field.');
    }
  }

  #acknowledge(given: v1.SubscribePosition): void {
    const owned = this.#state.partitions.find(given);
    if (owned?.isAnnounced !== true || this.#reading.isSeeking(owned)) return;
    const position = positionOf(given);
    const problem = this.#problemOf(owned, position);
    if (problem === undefined) this.#advance(owned, position);
    else this.#state.send(partitionErrorMessage(owned, problem));
  }

  #commit({ correlationId, positions }: v1.SubscribeCommit): void {
    const requested = positions.map((given) => {
      const { topic, topicId, partition } = given;
      const position = positionOf(given);
      const owned = this.#state.partitions.find(given);
      // A commit also acknowledges the records, as far as they were pushed.
      const isPushed = position.offset >= 0 && position.offset <= (owned?.pushedUntil ?? -1);
      if (owned?.isAnnounced === true && !this.#reading.isSeeking(owned) && isPushed) this.#advance(owned, position);
      return { topic, topicId, partition, position };
    });
    this.#commits.request(correlationId, requested);
  }

  #advance(owned: OwnedPartition, position: Position): void {
    const { acknowledged } = owned;
    if (acknowledged !== undefined && position.offset < acknowledged.offset) return;
    owned.acknowledged = position;
    this.#state.acknowledge(owned, position.offset);
    this.#assignment.acknowledged(owned);
  }

  #problemOf(owned: OwnedPartition, { offset, metadata }: Position): BarnabasError | undefined {
    const { topic, partition, pushedUntil } = owned;
    if (offset < 0) return illegalOffset(owned, offset);
    if (offset > pushedUntil) {
      return new BarnabasError(
        'INVALID_REQUEST',
        `Cannot acknowledge position ${offset} of ${topic}-${partition}: only records below offset ${pushedUntil} have been pushed. Use the position of a message, or a record's offset plus 1. Do not acknowledge earlier records between a seek and its sought response.`,
        { topic, partition, offset, pushedUntil },
      );
    }
    if (metadata.length <= MAX_METADATA_LENGTH) return undefined;
    return new BarnabasError(
      'OFFSET_METADATA_TOO_LARGE',
      `The metadata of a position must not exceed ${MAX_METADATA_LENGTH} characters or the cluster's offset.metadata.max.bytes`,
      { topic, partition, length: metadata.length },
    );
  }

  #owned(partitions: readonly NamedPartition[]): OwnedPartition[] {
    return partitions.flatMap((partition) => {
      const owned = this.#state.partitions.find(partition);
      return owned?.isAnnounced === true && owned.revocation === undefined ? [owned] : [];
    });
  }

  #onSettled({ partition: owned, position, isCurrent, error }: SettledPosition<OwnedPartition>, nowMs: number): void {
    const upTo = error === undefined && isCurrent ? position.offset : -1;
    for (const held of owned.held) held.isCommitted ||= held.chunk.nextOffset <= upTo;
    this.#assignment.settled(owned, error);
    if (error === undefined || owned.held.length === 0) return;
    // If the outcome is unknown, commit again. If the commit was rejected, the held records will not be pushed, so
    // reading rewinds to the end of the pushed records to avoid skipping them.
    if (error.action !== 'fix-request' && error.errorName !== 'STALE_MEMBER_EPOCH') return;
    this.#reading.refetchHeld(owned, error, nowMs);
  }

  /** With at-most-once delivery: commits the position of the next records before they are pushed. */
  #commitAhead(nowMs: number): void {
    this.#reading.hold();
    for (const owned of this.#state.partitions) {
      const last = owned.held.at(-1);
      if (last === undefined || last.isCommitted || this.#commits.isCommitting(owned)) continue;
      const { nextOffset: offset, leaderEpoch } = last.chunk;
      this.#commits.commitAhead(owned, { offset, leaderEpoch, metadata: '' });
    }
    this.#commits.flow(nowMs);
  }

  #proceed(nowMs: number): void {
    if (this.#hasLeft) return;
    if (this.#state.isAtMostOnce && !this.#state.isClosing) this.#commitAhead(nowMs);
    this.#commits.flow(nowMs);
    if (this.#state.isClosing && (this.#commits.isIdle || nowMs >= this.#leaveAtMs)) this.#leave(undefined);
  }

  #close(): void {
    this.#state.isClosing = true;
    for (const owned of this.#state.partitions) {
      this.#reading.halt(owned);
      this.#commits.returnHeld(owned);
    }
  }

  #leave(error: BarnabasError | undefined): void {
    this.#close();
    this.#commits.abandon(error ?? notWaitedFor());
    this.#hasLeft = true;
    this.#state.emit({ kind: 'leave', error });
  }
}

function positionOf({ offset, leaderEpoch, metadata }: v1.SubscribePosition): Position {
  return { offset, leaderEpoch: leaderEpoch ?? -1, metadata };
}

function notWaitedFor(): BarnabasError {
  return new BarnabasError(
    'REQUEST_TIMED_OUT',
    `The coordinator did not respond within ${LAST_COMMIT_MS} ms while the member was leaving, so the outcome of the commit is unknown. Uncommitted records will be redelivered.`,
  );
}
