/**
 * A consumer: reads partitions that it is told to read (`assign`), or shares those of topics with the other
 * members of its group (`subscribe`), and hands records out by async iteration or to handlers.
 *
 * The face of it: positions are Reading's, membership is GroupConsumer's, commits are Commits', loops and handlers
 * are ApplicationLoop's business. A position is the offset after the last record that the application got.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { sleep } from '../cluster/backoff.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import type { PartitionMetadata } from '../cluster/cluster-view.js';
import { GroupCalls } from '../group/group-calls.js';
import type { OffsetAndMetadata, OffsetToCommit } from '../group/group-types.js';
import { MemberOffsets, NOBODYS_MEMBER } from '../group/member-offsets.js';
import { resolveConsumerOptions } from '../options/consumer-options.js';
import type { ConsumerOptions, ResolvedConsumerOptions } from '../options/consumer-options.js';
import { partitionName } from '../records.js';
import type { Assignment, ConsumerRecord, TopicPartition } from '../records.js';
import type { TransactionPart } from '../transactions/transactions.js';
import { ApplicationLoop } from './application-loop.js';
import { AssignedPartition, UNKNOWN_POSITION } from './assigned-partition.js';
import type { Committer } from './commit-line.js';
import { Commits } from './commits.js';
import type { OffsetCommitCallback } from './commits.js';
import type { ConsumerBatch } from './consumer-batch.js';
import { GroupConsumer, forApplication } from './group-consumer.js';
import { listOffsets } from './list-offsets.js';
import type { FoundOffset, OffsetQuestion } from './list-offsets.js';
import { Reading } from './reading.js';
import { resolveRunOptions } from './run-options.js';
import type { RunOptions } from './run-options.js';
import { findStarts } from './start-positions.js';
import type { Start } from './start-positions.js';
import { toSubscription } from './subscription.js';
import type { RebalanceListener, SubscribedTopics } from './subscription.js';

/** Who this consumer is in its group. */
export interface ConsumerGroupMetadata {
  readonly groupId: string;
  /** Empty while it is not a member. */
  readonly memberId: string;
  /** Kafka's generation id; -1 while it is not a member. */
  readonly memberEpoch: number;
  readonly groupInstanceId: string;
  /** Which of the member's lives it is. */
  readonly incarnation?: number;
}

/** Names are those of Kafka's metrics. */
export interface ConsumerMetrics {
  /** Of the batches that were handed out, as they were fetched. */
  readonly bytesConsumedTotal: number;
  readonly assignedPartitions: number;
  /** The highest `currentLag` of what is assigned; undefined before any is known. */
  readonly recordsLagMax: number | undefined;
}

export interface ConsumerParts {
  readonly clientId?: string;
  readonly onClosed?: () => void;
}

/** Kafka's default for close. */
const CLOSE_TIMEOUT_MS = 30_000;

export class Consumer implements AsyncIterable<ConsumerRecord> {
  readonly #router: ClusterRouter;
  readonly #options: ResolvedConsumerOptions;
  readonly #reading: Reading;
  readonly #commits: Commits;
  readonly #group: GroupConsumer;
  /** Commits without a member id: for partitions that the application assigns itself. */
  readonly #withoutMember: Committer;
  readonly #onClosed: () => void;
  readonly #loop: ApplicationLoop;
  #assignments = 0;
  /** Until then listeners may still commit, though nothing more is read. */
  #hasLeft = false;
  #closing: Promise<void> | undefined;

  /** Made by BarnabasClient.consumer. */
  constructor(router: ClusterRouter, given: ConsumerOptions = {}, { clientId = '', onClosed }: ConsumerParts = {}) {
    const options = resolveConsumerOptions(given);
    this.#router = router;
    this.#options = options;
    this.#onClosed = onClosed ?? (() => undefined);
    this.#reading = new Reading(router, options);
    const reading = this.#reading;
    this.#commits = new Commits(router, options, {
      committer: () => this.#committer(),
      reader: () => this.#offsetReader(),
      find: (partition) => reading.find(partition),
      partitions: () => reading.partitions,
      inHand: () => reading.handOut.inHand,
      position: (assigned) =>
        this.#loop.hasHandlers ? assigned.done : { offset: assigned.position, leaderEpoch: assigned.positionEpoch },
    });
    const activity = () => this.#loop.activity;
    this.#group = new GroupConsumer({ router, options, clientId, reading, commits: this.#commits, activity });
    this.#loop = new ApplicationLoop({
      environment: router.environment,
      reading,
      onBegin: () => {
        this.#group.onPoll();
        this.#commits.start();
        reading.start();
      },
      onPoll: () => this.#group.onPoll(),
      onNothing: () => this.#checkSource(),
    });
    const offsets = new MemberOffsets(router, new GroupCalls(router, options.groupId), NOBODYS_MEMBER);
    this.#withoutMember = {
      commit: (list, how) => offsets.commit(list, how),
      fetchOffsets: (partitions, timeoutMs) => offsets.fetch(partitions, timeoutMs),
    };
  }

  // --- what is read ---

  /**
   * Shares the partitions of these topics with the other members of the group, from when records are first
   * asked for. Replaces the subscription before; where the group refuses it (INVALID_REGULAR_EXPRESSION), the loop or
   * run that reads ends with the error, and the next one goes on with the subscription before. Needs a group id; not
   * together with `assign`.
   */
  subscribe(topics: SubscribedTopics, listener: RebalanceListener = {}): void {
    this.#checkOpen();
    this.#checkGroup();
    const isAssigned = !this.#group.isSubscribed && this.#reading.partitions.length > 0;
    if (isAssigned) throw new BarnabasError('INVALID_REQUEST', 'partitions are assigned: assign([]) before subscribe');
    this.#group.subscribe(toSubscription(topics, listener));
  }

  /** What is subscribed to: names, or a pattern. */
  subscription(): { readonly topics: readonly string[]; readonly pattern: string } {
    const { topics, pattern } = this.#group.subscription;
    return { topics, pattern };
  }

  /** Commits what is done with if that is to happen by itself, leaves the group, and reads nothing any more. */
  async unsubscribe(): Promise<void> {
    this.#checkOpen();
    if (this.#group.isSubscribed) await this.#group.leave(this.#options.defaultApiTimeoutMs);
    this.#reading.replace([]);
  }

  /**
   * Reads these partitions and no others. Resolves when their positions are known; until then what was
   * assigned before goes on. One whose leader does not answer within a few seconds is begun when it does. Without a position a partition goes on where the group has committed, if there
   * is a group. Rejects, and changes nothing, if one of them does not exist.
   */
  async assign(assignments: readonly Assignment[]): Promise<void> {
    this.#checkOpen();
    if (this.#group.isSubscribed) {
      throw new BarnabasError('INVALID_REQUEST', 'topics are subscribed to: unsubscribe before assign');
    }
    const names = new Set(assignments.map(({ topic, partition }) => partitionName(topic, partition)));
    if (names.size < assignments.length) throw new BarnabasError('INVALID_REQUEST', 'a partition is assigned twice');
    const version = ++this.#assignments;
    const committed = await this.#committedOf(assignments);
    const wanted = assignments.map((assignment, index) => {
      const offset = committed[index]?.offset;
      return offset === undefined ? assignment : { ...assignment, position: { offset } };
    });
    const starts = await findStarts(this.#reading.lookup, wanted);
    // A later call has the last word.
    if (version !== this.#assignments || this.#loop.isClosed) return;
    this.#reading.replace(
      assignments.map((assignment, index) => {
        const begun = committed[index];
        const start = starts[index];
        const assigned = new AssignedPartition(
          assignment,
          isKnown(start) ? start : UNKNOWN_POSITION,
          begun?.leaderEpoch,
        );
        if (!isKnown(start)) assigned.beginning = start;
        assigned.progress.begin(begun);
        return assigned;
      }),
    );
  }

  /** What is assigned. */
  assignment(): readonly TopicPartition[] {
    return this.#reading.partitions.map(({ topic, partition }) => ({ topic, partition }));
  }

  /** Who this consumer is in its group. */
  groupMetadata(): ConsumerGroupMetadata {
    this.#checkGroup();
    const { groupId, groupInstanceId } = this.#options;
    const { membership } = this.#group;
    if (membership?.isMember !== true) return { groupId, memberId: '', memberEpoch: -1, groupInstanceId };
    const { memberId, memberEpoch, incarnation } = membership.identity;
    return { groupId, memberId, memberEpoch, groupInstanceId, incarnation };
  }

  /** Has the coordinator look at the group's assignment again. */
  enforceRebalance(): void {
    this.#checkGroup();
    this.#group.membership?.enforceRebalance();
  }

  /**
   * For members that need state for their partitions. Names all partitions that this one can work on now, its own and
   * others: a partition that its owner has named stays there until the member that is to get it has named it too, with
   * all others of the same number that come with it. All others come at once. Call it before records are first asked for,
   * and again when there are more.
   */
  takeOver(ready: readonly TopicPartition[]): void {
    this.#checkGroup();
    this.#group.takeOver(ready);
  }

  // --- positions ---

  /** The next record of the partition to be handed out is the first at or after `offset`. */
  seek(partition: TopicPartition, offset: number): void {
    if (!Number.isSafeInteger(offset) || offset < 0) {
      throw new BarnabasError('INVALID_REQUEST', `an offset is a whole number from 0, not ${offset}`);
    }
    this.#find(partition).seek(offset);
    this.#reading.changed();
  }

  /** To the first record there is; all assigned partitions if none are named. */
  seekToBeginning(partitions: readonly TopicPartition[] = this.assignment()): Promise<void> {
    return this.#seekTo(partitions, 'earliest');
  }

  /** Behind the last record there is; all assigned partitions if none are named. */
  seekToEnd(partitions: readonly TopicPartition[] = this.assignment()): Promise<void> {
    return this.#seekTo(partitions, 'latest');
  }

  /** Offset of the next record that will be handed out. OFFSET_NOT_AVAILABLE while it is being looked up. */
  position(partition: TopicPartition): number {
    const { position } = this.#find(partition);
    if (position >= 0) return position;
    throw new BarnabasError(
      'OFFSET_NOT_AVAILABLE',
      `the position of ${partitionName(partition.topic, partition.partition)} is being looked up: ask again soon`,
    );
  }

  /** Hands out and fetches nothing more of these partitions, until they are resumed or taken away. */
  pause(partitions: readonly TopicPartition[]): void {
    for (const assigned of partitions.map((partition) => this.#find(partition))) assigned.pause();
    this.#reading.changed();
  }

  resume(partitions: readonly TopicPartition[]): void {
    for (const assigned of partitions.map((partition) => this.#find(partition))) assigned.resume();
    this.#reading.changed();
    this.#reading.signal();
  }

  /** What is paused. */
  paused(): readonly TopicPartition[] {
    return this.assignment().filter((partition) => this.#find(partition).isPaused);
  }

  /** How many offsets the position is behind the end of the partition as last heard; undefined before anything was. */
  currentLag(partition: TopicPartition): number | undefined {
    const { endOffset, position } = this.#find(partition);
    return endOffset === undefined || position < 0 ? undefined : Math.max(0, endOffset - position);
  }

  /** What this consumer has done so far, and how far behind it is. */
  metrics(): ConsumerMetrics {
    const lags = this.assignment().map((partition) => this.currentLag(partition));
    const known = lags.filter((lag) => lag !== undefined);
    return {
      bytesConsumedTotal: this.#reading.takenBytes,
      assignedPartitions: lags.length,
      recordsLagMax: known.length === 0 ? undefined : Math.max(...known),
    };
  }

  /** The partitions of a topic and their leaders. */
  async partitionsFor(topic: string): Promise<readonly PartitionMetadata[]> {
    const options = { timeoutMs: this.#options.defaultApiTimeoutMs, allowAutoTopicCreation: false };
    return (await this.#router.view.ensureTopic(topic, options)).partitions;
  }

  /** The first offset that each partition has; they need not be assigned. */
  beginningOffsets(partitions: readonly TopicPartition[]): Promise<readonly FoundOffset[]> {
    return this.#listOffsets(partitions.map(({ topic, partition }) => ({ topic, partition, spec: 'earliest' })));
  }

  /** The offset after the last record that may be read of each partition; they need not be assigned. */
  endOffsets(partitions: readonly TopicPartition[]): Promise<readonly FoundOffset[]> {
    return this.#listOffsets(partitions.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' })));
  }

  /** The first record at or after each time; undefined where there is none. */
  async offsetsForTimes(
    times: readonly (TopicPartition & { readonly timestamp: number })[],
  ): Promise<readonly (FoundOffset | undefined)[]> {
    const questions = times.map(({ topic, partition, timestamp }) => ({ topic, partition, spec: { timestamp } }));
    return (await this.#listOffsets(questions)).map((found) => (found.offset < 0 ? undefined : found));
  }

  // --- commits ---

  /**
   * Commits these offsets, each the next one to read; without them the positions of everything assigned
   * (Kafka's commitSync), or, while `run` is under way, what its handlers have finished. Tried again until it
   * succeeds, fails for good or default.api.timeout.ms is over. UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH and
   * STALE_MEMBER_EPOCH: the partitions are another's, who reads on from the last commit.
   */
  async commit(offsets?: readonly OffsetToCommit[]): Promise<void> {
    this.#checkNotLeft();
    this.#checkGroup();
    await this.#commits.commit(offsets);
  }

  /** Commits with a producer's transaction; for Transaction.sendOffsets, which is to say how that ends. */
  commitWith(transaction: v1.OffsetTransaction, offsets?: readonly OffsetToCommit[]): TransactionPart {
    this.#checkNotLeft();
    this.#checkGroup();
    const { partitions, sent } = this.#commits.commitWith(transaction, offsets);
    const tell = (ended: (assigned: AssignedPartition) => void) => (): void => {
      for (const assigned of partitions) if (!assigned.isGone) ended(assigned);
      this.#reading.changed();
    };
    return {
      sent,
      committed: tell((assigned) => assigned.keepPromise()),
      aborted: tell((assigned) => assigned.breakPromise()),
      doubted: tell((assigned) => assigned.doubtPromise()),
    };
  }

  /** The same without waiting. Commits are made in the order in which they are asked for. */
  commitAsync(offsets?: readonly OffsetToCommit[], callback?: OffsetCommitCallback): void {
    this.#checkNotLeft();
    this.#checkGroup();
    this.#commits.commitAsync(offsets, callback);
  }

  /** What the group has committed of each partition; undefined where it has nothing. */
  async committed(partitions: readonly TopicPartition[]): Promise<readonly (OffsetAndMetadata | undefined)[]> {
    this.#checkNotLeft();
    return this.#commits.committed(partitions);
  }

  // --- reading ---

  /**
   * Records as they come, for ever: ordered within each partition. A record is done, and may be committed by
   * itself, when the loop comes back for the next. Leaving the loop keeps the place; a new loop goes on there.
   * Ends when the consumer is closed; fails with what cannot be mended here (a batch that fails its CRC,
   * OFFSET_OUT_OF_RANGE with auto.offset.reset none, which also tells that records that were read are gone; a
   * membership that the coordinator refuses, which ends the subscription), and can be started again after a seek.
   * Fails as well where nothing is subscribed to or assigned. One loop or run at a time.
   */
  [Symbol.asyncIterator](): AsyncIterableIterator<ConsumerRecord> {
    return this.#loop.iterate(() => this.#reading.handOut.takeRecord());
  }

  /** The same by record batches, whose records are decoded when they are asked for: the fastest way. */
  batches(): AsyncIterableIterator<ConsumerBatch> {
    return this.#loop.iterate(() => this.#reading.handOut.takeBatch());
  }

  /**
   * Kafka's poll, for programs that have a loop of their own: up to max.poll.records that are there, or come within
   * the time; none if nothing does, or `wakeup` is called. They are done when `poll` is called again. Fails as loops do.
   */
  poll(timeoutMs: number): Promise<readonly ConsumerRecord[]> {
    return this.#loop.poll(timeoutMs, this.#options.maxPollRecords);
  }

  /**
   * Hands records or batches to a handler, several at a time if told so, in order within each partition or
   * key. A record is done when its handler has resolved; commits cover what is done without a gap. Resolves
   * when the consumer is closed or `signal` ends it; rejects with what a handler throws first, after the
   * others have ended: a new run or loop goes on with the first record that was not done.
   */
  async run(given: RunOptions): Promise<void> {
    await this.#loop.run(resolveRunOptions(given));
  }

  /**
   * Ends the loop or run that is under way, or else the next one, when it next asks for records: at once if it
   * waits for them. What it was at is done then, and committed by `close`. Kafka's wakeup, without an exception:
   * for signals of the system.
   */
  wakeup(): void {
    this.#loop.wake();
  }

  /**
   * Ends loops and runs, waits for handlers, commits what is done with if that is to happen by itself, and
   * leaves the group; all within `timeoutMs`. Handlers that take longer are not waited for, and what they are at
   * is not done. Not to be awaited by a handler of `run`, which it waits for.
   */
  close(timeoutMs: number = CLOSE_TIMEOUT_MS): Promise<void> {
    this.#closing ??= this.#close(timeoutMs);
    return this.#closing;
  }

  async #close(timeoutMs: number): Promise<void> {
    const { clock, timers } = this.#router.environment;
    const deadlineMs = clock.monotonic() + timeoutMs;
    const leftMs = (): number => Math.max(1, deadlineMs - clock.monotonic());
    await this.#loop.close(forApplication(timeoutMs));
    this.#commits.stop();
    if (this.#options.groupId !== '') {
      if (!this.#group.isSubscribed) await this.#commits.commitDone(this.#reading.partitions, leftMs());
      await Promise.race([this.#commits.settled(), sleep(timers, leftMs())]);
      await this.#group.leave(leftMs());
    }
    this.#hasLeft = true;
    this.#loop.abandon();
    this.#reading.close();
    this.#onClosed();
  }

  /** Who waited for records of nothing would wait for ever. */
  #checkSource(): void {
    if (this.#group.isSubscribed || this.#reading.partitions.length > 0) return;
    throw new BarnabasError(
      'INVALID_REQUEST',
      'there is nothing to read: subscribe to topics, or assign partitions and await it, first',
    );
  }

  async #seekTo(partitions: readonly TopicPartition[], position: 'earliest' | 'latest'): Promise<void> {
    const targets = partitions.map((partition) => this.#find(partition));
    const seeks = targets.map((assigned) => assigned.beginSeek());
    const assignments = targets.map(({ topic, partition }) => ({ topic, partition, position }));
    const starts = await findStarts(this.#reading.lookup, assignments);
    targets.forEach((assigned, index) => {
      // A later seek has the last word.
      if (seeks[index]?.() !== true) return;
      const start = starts[index];
      if (isKnown(start)) assigned.seek(start);
      else assigned.seekTo(position);
    });
    this.#reading.changed();
  }

  #listOffsets(questions: readonly OffsetQuestion[]): Promise<FoundOffset[]> {
    const { isolationLevel } = this.#reading.lookup;
    return listOffsets(this.#router, questions, { isolationLevel, timeoutMs: this.#options.defaultApiTimeoutMs });
  }

  /** Where the group stands in those that have no position. */
  async #committedOf(assignments: readonly Assignment[]): Promise<readonly (OffsetAndMetadata | undefined)[]> {
    const asked = assignments.filter(({ position }) => position === undefined);
    if (this.#options.groupId === '' || asked.length === 0) return [];
    const found = await this.#commits.committed(asked);
    const byAssignment = new Map(asked.map((assignment, index) => [assignment, found[index]]));
    return assignments.map((assignment) => byAssignment.get(assignment));
  }

  #committer(): Committer {
    this.#checkGroup();
    if (!this.#group.isSubscribed && this.#group.membership === undefined) return this.#withoutMember;
    const { membership } = this.#group;
    if (membership !== undefined) return membership;
    throw new BarnabasError(
      'UNKNOWN_MEMBER_ID',
      `this consumer is not a member of group ${this.#options.groupId} now: it joins when records are asked for`,
    );
  }

  #offsetReader(): Committer {
    this.#checkGroup();
    const { membership } = this.#group;
    return membership?.isMember === true ? membership : this.#withoutMember;
  }

  #find(partition: TopicPartition): AssignedPartition {
    const assigned = this.#reading.find(partition);
    if (assigned !== undefined) return assigned;
    const name = partitionName(partition.topic, partition.partition);
    const advice = this.#group.isSubscribed
      ? 'the group gives it to this consumer, or to another, once records are asked for; onAssigned tells'
      : 'assign it first';
    throw new BarnabasError('INVALID_REQUEST', `${name} is not assigned: ${advice}`);
  }

  #checkGroup(): void {
    if (this.#options.groupId !== '') return;
    throw new BarnabasError('INVALID_GROUP_ID', 'this consumer has no group: give it the option groupId');
  }

  #checkOpen(): void {
    if (this.#loop.isClosed) throw new BarnabasError('INVALID_REQUEST', 'the consumer is closed');
  }

  #checkNotLeft(): void {
    if (this.#hasLeft) throw new BarnabasError('INVALID_REQUEST', 'the consumer is closed');
  }
}

function isKnown(start: Start | undefined): start is number {
  return typeof start === 'number';
}
