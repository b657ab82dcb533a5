/**
 * Runs one share group shard: its runtime, the reads from the groups' partitions, and the consumers.
 *
 * Work happens in turns. A turn offers fetched records to the shard, releases expired locks and dispatches ready
 * records. It runs after each event and at each time that the shard requests. A record is sent once all state that its
 * delivery depends on is committed: the log as it was loaded, the completion of the previous record with its key, and
 * its own failed deliveries. Most records depend on nothing new and wait for no disk write.
 * Locks and consumers last for as long as this broker leads, even while the log rejects writes (retrying-writes.ts).
 *
 * Owns: when the shard is called, and what is read. Does not own: assigning records to consumers (share/core).
 * Protocol: docs/protocols/share-groups.md.
 */
import type { ClusterRouter } from '@barnabas/client/internals';
import { atEndOfTurn } from '@barnabas/common';
import type { Logger, ReadAheadMemory, Timer } from '@barnabas/common';
import { isMirror } from '@barnabas/metadata';
import type { ImageChanges, TopicImage } from '@barnabas/metadata';
import { BarnabasError, SHARE_GROUP_STATE_TOPIC, v1 } from '@barnabas/protocol';
import type { ServerEnvironment } from '@barnabas/rpc';
import type { CoordinatorLog } from '../coordinator/coordinator-log.js';
import { CoordinatorRuntime } from '../coordinator/coordinator-runtime.js';
import type { ShardEnvironment } from '../coordinator/coordinator-runtime.js';
import type { Runner } from '../coordinator/coordinator.js';
import type { Now, RecordCodec } from '../coordinator/core/coordinator-shard.js';
import { nowOf } from '../coordinator/shard-loader.js';
import {
  decodeShareRecord,
  encodeShareRecord,
  combined,
  abandonedRecordsOf,
  needsLetter,
  needsReply,
  independentRuns,
  TurnAgenda,
} from './core/index.js';
import type {
  Acknowledgement,
  Delivery,
  JoinRequest,
  DeliveryState,
  RetentionOf,
  ShareGroup,
  ShareMember,
  SharePartition,
  ShareRecord,
  ShareShard,
} from './core/index.js';
import { DeadLetters } from './dead-letters.js';
import type { SendRecord } from './dead-letters.js';
import { AbandonedWrites } from './abandoned-writes.js';
import { Deliveries } from './deliveries.js';
import type { ShareConsumer } from './deliveries.js';
import { DueRecords, PREPARE_MS } from './due-records.js';
import { ExpiringRedrives } from './expiring-redrives.js';
import { FailureReplies } from './failure-replies.js';
import { OpenLetters } from './open-letters.js';
import { PartitionOffsets } from './partition-offsets.js';
import { QueuedRecords } from './queued-records.js';
import { reportAbandoned } from './abandoned-records.js';
import { KeyHandovers } from './key-handovers.js';
import { GroupFetch } from './partition-fetch.js';
import { PartitionReadAhead } from './partition-read-ahead.js';
import { RecordLookup } from './record-lookup.js';
import type { ShareMetrics } from './share-metrics.js';
import { RetryingWrites } from './retrying-writes.js';
import type { Decide } from './retrying-writes.js';
import type { RereadMemory } from './reread-memory.js';

export const SHARE_RECORDS: RecordCodec<ShareRecord> = {
  topic: SHARE_GROUP_STATE_TOPIC,
  encode: encodeShareRecord,
  decode: decodeShareRecord,
};

export interface ShareRunnerOptions extends ShardEnvironment {
  readonly shard: ShareShard;
  readonly log: CoordinatorLog;
  readonly retentionOf: RetentionOf;
  readonly router: ClusterRouter<ServerEnvironment>;
  readonly readAheadMemory: ReadAheadMemory;
  readonly rereadMemory: Readonly<Record<'deliveries' | 'deadLetters', RereadMemory>>;
  readonly sendDeadLetter: SendRecord;
  readonly sendReply: SendRecord;
  readonly logger: Logger;
  readonly metrics: ShareMetrics;
}

const MAX_PAUSE_MS = 60_000;
const RETRY_MS = 500;
const DISPATCH_INTERVAL_MS = 5;
/** Consumers count as busy when they hold more than this many records each, on average. */
const BUSY_RECORDS_PER_CONSUMER = 10;
const MAX_SMALL_GROUP_PARTITIONS = 100;

export class ShareRunner implements Runner {
  readonly openLetters: OpenLetters;
  readonly #runtime: CoordinatorRuntime<ShareShard, ShareRecord>;
  readonly #consumers = new Map<ShareMember, ShareConsumer>();
  readonly #readings = new Map<SharePartition, PartitionReadAhead>();
  /** Partitions with no subscribed consumer that still have locks whose release has not been persisted. */
  readonly #abandoned = new Set<SharePartition>();
  readonly #agenda = new TurnAgenda();
  readonly #groupIds = new WeakMap<ShareMember, string>();
  readonly #groupFetches = new WeakMap<ShareGroup, GroupFetch>();
  readonly #starting = new Set<string>();
  /** Large groups whose consumers have changed in this turn of the event loop. */
  readonly #unfollowed = new Set<string>();
  readonly #writes: RetryingWrites;
  readonly #records: QueuedRecords;
  readonly #offsets: PartitionOffsets;
  readonly #deliveries: Deliveries;
  readonly #dueRecords: DueRecords;
  readonly #deadLetters: AbandonedWrites;
  readonly #failureReplies: AbandonedWrites;
  readonly #expiringRedrives: ExpiringRedrives;
  readonly #handovers: KeyHandovers;
  /** The log end offset when this coordinator finished loading. */
  #loadedEndOffset = 0;
  #isDispatchDue = false;
  #dispatchedAtMs = -Infinity;
  #nextDispatch: Timer | undefined;
  #isBusy = false;
  #timer: Timer | undefined;

  constructor(private readonly options: ShareRunnerOptions) {
    const { log, router, rereadMemory, timers, image } = options;
    this.#runtime = new CoordinatorRuntime<ShareShard, ShareRecord>({
      ...options,
      codec: SHARE_RECORDS,
      maxPauseMs: MAX_PAUSE_MS,
      hooks: { written: (records) => this.#onWritten(records) },
    });
    this.#writes = new RetryingWrites({
      runtime: this.#runtime,
      log,
      timers,
      onRetried: () => this.#scheduleDispatch(),
      onAbandoned: (abandoned) => {
        reportAbandoned(abandoned, options);
        for (const { sharePartition, offsets } of abandoned)
          this.#count(sharePartition.groupId, 'abandoned', offsets.length);
      },
    });
    this.#records = new QueuedRecords(new RecordLookup(router), image, options.logger);
    this.#offsets = new PartitionOffsets(options);
    this.#handovers = new KeyHandovers({
      ...options,
      endsOf: (partitions, isolationLevel) => this.#offsets.find(partitions, 'latest', isolationLevel),
      onProgress: (groupId) => this.#scheduleDispatch(groupId),
      isStopped: () => this.#runtime.stopped !== undefined,
    });
    const request = <T>(decide: Decide<T>): Promise<T> => this.request(decide);
    const shared = { ...options, request, records: this.#records, writes: this.#writes };
    this.#deadLetters = new AbandonedWrites(
      new DeadLetters({ ...shared, memory: rereadMemory.deadLetters, send: options.sendDeadLetter }),
      options,
    );
    this.#failureReplies = new AbandonedWrites(new FailureReplies({ ...shared, send: options.sendReply }), options);
    this.#dueRecords = new DueRecords({ ...shared, onRead: () => this.#scheduleDispatch() });
    this.#deliveries = new Deliveries({
      ...shared,
      consumers: this.#consumers,
      readings: this.#readings,
      memory: rereadMemory.deliveries,
      committed: (endOffset) =>
        this.#runtime.committed(
          { kind: 'response', response: undefined, endOffset, wrote: false },
          { isPatient: true, acceptsLease: true },
        ),
      acknowledge: (...acknowledgement) => this.acknowledge(...acknowledgement),
      onCapacity: (groupId) => this.#scheduleDispatch(groupId, true),
    });
    this.#expiringRedrives = new ExpiringRedrives({ ...shared, offsets: this.#offsets });
    this.openLetters = new OpenLetters({ ...shared, lookup: this.#records.lookup, offsets: this.#offsets });
  }

  get shard(): ShareShard {
    return this.options.shard;
  }

  get size(): number {
    return this.shard.size;
  }

  get consumers(): number {
    return this.#consumers.size;
  }

  start(removed: ReadonlyMap<string, TopicImage>): void {
    this.#loadedEndOffset = this.options.log.logEndOffset;
    this.#runtime.start(removed);
    this.#expiringRedrives.watchAll();
    this.#pollAllWrites();
  }

  metadataChanged(changes: ImageChanges): void {
    this.#runtime.metadataChanged(changes);
    // Dead letters of mirrored groups wait until their topics are promoted.
    const isPromoted = changes.changedTopics.some(
      ({ topic, previous }) => previous !== undefined && isMirror(previous) && !isMirror(topic),
    );
    if (isPromoted) this.#pollAllWrites();
    for (const [{ topicIds }, consumer] of changes.removedTopics.size > 0 ? [...this.#consumers] : []) {
      if (topicIds.some((id) => changes.removedTopics.has(id))) consumer.end(topicDeleted());
    }
    const grown = changes.changedTopics.filter(
      ({ topic, previous }) => topic.partitions.length !== previous?.partitions.length,
    );
    this.#followTopics([...grown.map(({ topic }) => topic.id), ...changes.removedTopics.keys()]);
    for (const topicId of changes.removedTopics.keys()) for (const group of this.shard.groups()) group.forget(topicId);
  }

  advance(): void {
    this.#runtime.advance();
  }

  stop(error: BarnabasError): void {
    if (this.#runtime.stopped !== undefined) return;
    this.#runtime.stop(error);
    this.#writes.stop();
    this.#timer?.cancel();
    this.#nextDispatch?.cancel();
    this.#deadLetters.stop();
    this.#failureReplies.stop();
    this.#expiringRedrives.stop();
    this.#records.lookup.close(error);
    for (const readAhead of this.#readings.values()) readAhead.close();
    this.#readings.clear();
    for (const consumer of [...this.#consumers.values()]) consumer.end(error);
    this.#consumers.clear();
  }

  /** Rejects with the shard's error, or with those described in coordinator-runtime.ts. */
  request<T>(decide: Decide<T>): Promise<T> {
    return this.#runtime.committed(this.#runtime.decide(decide));
  }

  // --- consumers ---

  async join(request: JoinRequest, consumer: ShareConsumer): Promise<ShareMember> {
    await this.request((shard, _now, image) => shard.join(request, image));
    if (this.#runtime.stopped !== undefined) throw this.#runtime.stopped;
    const member = this.shard.admit(request, this.options.image());
    this.#consumers.set(member, consumer);
    this.#groupIds.set(member, request.groupId);
    this.#followConsumers(request.groupId);
    return member;
  }

  /** Ends the stream of a consumer that has reconnected, which releases its records. */
  evict(groupId: string, memberId: string): void {
    const member = this.shard.group(groupId)?.members.get(memberId);
    if (member === undefined) return;
    const text = `Consumer ${memberId} was replaced by a newer stream`;
    this.#consumers.get(member)?.end(new BarnabasError('FENCED_MEMBER_EPOCH', text));
  }

  leave(groupId: string, member: ShareMember, isBroken: boolean): void {
    if (!this.#consumers.delete(member)) return;
    // Write the consumer's pending acknowledgements before releasing its other records.
    if (this.#writes.isPaused) this.#writes.retry();
    // If this write fails, the consumer's locks simply expire.
    this.#writes.decide((shard, now) => shard.leave(groupId, member.memberId, isBroken, now));
    this.#followConsumers(groupId);
  }

  /** Returns the rejected offsets of each request. */
  async acknowledge(groupId: string, member: ShareMember, requests: readonly Acknowledgement[]): Promise<number[][]> {
    const writes = independentRuns(requests).map((run) =>
      this.#writes.request((shard, now) =>
        combined(run.map((request) => shard.acknowledge(groupId, member.memberId, request, now))),
      ),
    );
    this.#scheduleDispatch(groupId, member.held.size === 0);
    const rejected = (await Promise.all(writes)).flat();
    for (const [index, { type, offsets }] of requests.entries()) {
      const records = offsets.length - (rejected[index]?.length ?? 0);
      this.options.metrics.acknowledged(type, records);
      if (type === v1.AcknowledgeType.ACCEPT) this.#count(groupId, 'accepted', records);
      else if (type === v1.AcknowledgeType.RELEASE) this.#count(groupId, 'released', records);
    }
    return rejected;
  }

  #count(groupId: string, outcome: keyof ShareGroup['outcomes'], records: number): void {
    const group = this.shard.group(groupId);
    if (group !== undefined) group.outcomes[outcome] += records;
  }

  /** Sets the number of records that the consumer is requesting. */
  demand(member: ShareMember, records: number): void {
    member.demand = records;
    if (records > 0) this.#scheduleDispatch(this.#groupIds.get(member), true);
  }

  /** Called when the consumer's stream accepts records again. */
  unblocked(member: ShareMember): void {
    member.isBlocked = false;
    this.#scheduleDispatch(this.#groupIds.get(member));
  }

  // --- reading ---

  #followTopics(topicIds: readonly string[]): void {
    if (topicIds.length === 0) return;
    const groups = [...this.shard.groups()].filter((group) => topicIds.some((id) => group.isSubscribedTo(id)));
    for (const { groupId } of groups) this.#follow(groupId);
  }

  /** `#follow` visits every partition, so a large group runs it once for all that join or leave together. */
  #followConsumers(groupId: string): void {
    const partitions = this.shard.group(groupId)?.partitions().length ?? 0;
    if (partitions <= MAX_SMALL_GROUP_PARTITIONS) return this.#follow(groupId);
    if (this.#unfollowed.has(groupId)) return;
    this.#unfollowed.add(groupId);
    atEndOfTurn(this.options.timers, () => {
      this.#unfollowed.delete(groupId);
      if (this.#runtime.stopped === undefined) this.#runtime.guarded(() => this.#follow(groupId));
    });
  }

  /** Starts and stops readers to match the subscriptions of the group's consumers. */
  #follow(groupId: string): void {
    const group = this.shard.group(groupId);
    const wanted = group?.wanted() ?? new Set();
    for (const [partition, reading] of this.#readings) {
      if (partition.sharePartition.groupId !== groupId) continue;
      const isWanted = wanted.has(partition);
      if (isWanted && reading.readsUncommitted === group?.settings.readsUncommitted) continue;
      this.#readings.delete(partition);
      reading.close();
      // If only the isolation level has changed, reading resumes from the same position.
      if (!isWanted) this.#abandoned.add(partition);
    }
    if (group !== undefined) this.#handovers.follow(group, wanted);
    for (const partition of wanted) if (!this.#readings.has(partition)) this.#read(partition);
    this.#forgetAbandoned();
    if (group !== undefined) this.#startPartitions(group);
    this.#scheduleDispatch(groupId);
  }

  /**
   * Drops abandoned partitions once they have no locks. Dropping a lock before its release is persisted would make the
   * next delivery look like the first.
   */
  #forgetAbandoned(): void {
    for (const partition of this.#abandoned) {
      if (partition.acquired > 0) continue;
      this.#abandoned.delete(partition);
      partition.stop();
    }
  }

  /** Whether any of the group's readers uses a different isolation level than the group's current one. */
  #hasIsolationMismatch(groupId: string): boolean {
    const wanted = this.shard.group(groupId)?.settings.readsUncommitted;
    return [...this.#readings.values()].some(
      ({ partition, readsUncommitted }) => partition.sharePartition.groupId === groupId && readsUncommitted !== wanted,
    );
  }

  #read(partition: SharePartition): void {
    const topic = this.options.image().topics.withId(partition.sharePartition.topicId);
    const group = this.shard.group(partition.sharePartition.groupId);
    if (topic === undefined || group === undefined) return;
    const groupFetch = this.#groupFetches.get(group) ?? new GroupFetch(this.options.router);
    this.#groupFetches.set(group, groupFetch);
    const readAhead = new PartitionReadAhead(topic.name, partition, {
      router: this.options.router,
      memory: this.options.readAheadMemory,
      groupFetch,
      readsUncommitted: group.settings.readsUncommitted,
      mirroredTopic: topic.mirror?.topic,
      onData: () => this.#scheduleDispatch(partition.sharePartition.groupId),
      onError: (error) => this.#readingFailed(readAhead, error),
    });
    this.#readings.set(partition, readAhead);
    this.#abandoned.delete(partition);
  }

  /** Skips records that retention has deleted, and treats other errors as transient. Consumers keep their locks. */
  #readingFailed(reading: PartitionReadAhead, error: BarnabasError): void {
    const { partition } = reading;
    if (this.#readings.get(partition) !== reading) return;
    this.#readings.delete(partition);
    reading.close();
    const repair = async (): Promise<void> => {
      if (error.errorName !== 'OFFSET_OUT_OF_RANGE') return;
      const [[start = 0], [end = 0]] = await Promise.all([
        this.#offsets.find([partition], 'earliest'),
        this.#offsets.find([partition], 'latest'),
      ]);
      const { startOffset, sharePartition } = partition;
      await this.request((shard) => shard.clampToLog(sharePartition, start, end));
      if (start <= startOffset) return;
      this.options.logger.warn('Share group skipped records that were deleted before it consumed them', {
        groupId: sharePartition.groupId,
        topic: this.#records.topicOf(partition),
        partition: sharePartition.partition,
        fromOffset: startOffset,
        toOffset: start,
        action: "add consumers, or raise the topic's retention",
      });
    };
    const scheduleRetry = (): void => {
      this.options.timers.after(RETRY_MS, () => {
        if (this.#runtime.stopped === undefined) this.#follow(partition.sharePartition.groupId);
      });
    };
    repair().then(scheduleRetry, scheduleRetry);
  }

  /** Determines the group's start offsets in partitions that it has not consumed yet. */
  #startPartitions(group: ShareGroup): void {
    const { groupId } = group;
    const unstarted = group.unstarted(this.options.image());
    if (unstarted.length === 0 || this.#starting.has(groupId)) return;
    this.#starting.add(groupId);
    const begin = async (): Promise<void> => {
      // A partition that is added to a topic holds only records that the group has not seen.
      const { start } = group.settings;
      const knownTopicStart =
        typeof start === 'object' ? { timestamp: Math.max(0, this.options.clock.now() - start.maxAgeMs) } : start;
      const starts = await Promise.all(
        [true, false].map(async (areNew) => {
          const partitions = unstarted.filter(({ isNew }) => isNew === areNew).map(({ partition }) => partition);
          const offsets = await this.#offsets.findOrEnd(partitions, areNew ? 'earliest' : knownTopicStart);
          return partitions.map(({ sharePartition }, position) => ({
            ...sharePartition,
            startOffset: offsets[position] ?? 0,
          }));
        }),
      );
      await this.request((shard) => shard.start(starts.flat()));
    };
    begin().then(
      () => {
        this.#starting.delete(groupId);
        if (this.#runtime.stopped === undefined) this.#follow(groupId);
      },
      () => {
        this.#starting.delete(groupId);
        this.options.timers.after(RETRY_MS, () => {
          if (this.#runtime.stopped === undefined) this.#follow(groupId);
        });
      },
    );
  }

  // --- turns ---

  /**
   * Schedules a turn for one group or all. It runs immediately unless consumers are busy. In that case events within a
   * few milliseconds share a turn, so that each consumer gets more records per message.
   */
  #scheduleDispatch(groupId?: string, isUrgent = false): void {
    this.#agenda.add(groupId);
    if (this.#isDispatchDue) return;
    const { clock, timers } = this.options;
    if (isUrgent || !this.#isBusy || clock.monotonic() - this.#dispatchedAtMs >= DISPATCH_INTERVAL_MS) {
      this.#isDispatchDue = true;
      queueMicrotask(() => {
        this.#isDispatchDue = false;
        this.#dispatchNow();
      });
    } else this.#nextDispatch ??= timers.after(DISPATCH_INTERVAL_MS, () => this.#dispatchNow());
  }

  #dispatchNow(): void {
    this.#nextDispatch?.cancel();
    this.#nextDispatch = undefined;
    this.#dispatchedAtMs = this.options.clock.monotonic();
    if (this.#runtime.stopped === undefined) this.#runtime.guarded(() => this.#turn());
  }

  #turn(): void {
    const now = nowOf(this.options.clock);
    const groupIds = this.#agenda.beginTurn(now.monotonicMs);
    const groups =
      groupIds === undefined
        ? [...this.shard.groups()].filter(({ members }) => members.size > 0)
        : [...groupIds].flatMap((id) => this.shard.group(id) ?? []);
    if (this.#dueAt(now, groups) <= now.monotonicMs) {
      if (!this.#writes.isPaused) this.#writes.decide((shard) => shard.expire(now));
      this.#forgetAbandoned();
      for (const readAhead of this.#readingsOf(groups)) {
        this.#dueRecords.prepare(readAhead, now.wallMs);
        this.#dueRecords.read(readAhead, now.wallMs);
      }
    }
    const readings = this.#readingsOf(groups);
    let acquired = 0;
    for (const readAhead of readings) {
      const { partition } = readAhead;
      const settings = this.shard.group(partition.sharePartition.groupId)?.settings;
      if (settings !== undefined && readAhead.feed(now.wallMs, settings))
        this.#writes.decide((shard) => shard.advanceStart(partition));
      acquired += partition.acquired;
    }
    for (const group of groups) this.#handovers.advance(group, now.wallMs);
    this.#isBusy = acquired > groups.reduce((sum, { members }) => sum + members.size, 0) * BUSY_RECORDS_PER_CONSUMER;
    for (const groupId of new Set(readings.map(({ partition }) => partition.sharePartition.groupId)))
      this.#dispatch(groupId);
    // Consumers may have taken all that was read ahead, and have capacity for more.
    for (const { canFeed, partition } of readings)
      if (canFeed) this.#scheduleDispatch(partition.sharePartition.groupId);
    this.#arm(groups);
  }

  #readingsOf(groups: readonly ShareGroup[]): PartitionReadAhead[] {
    const readings: PartitionReadAhead[] = [];
    for (const group of groups) {
      for (const partition of group.partitions()) {
        const reading = this.#readings.get(partition);
        if (reading !== undefined) readings.push(reading);
      }
    }
    return readings;
  }

  #dispatch(groupId: string): void {
    let deliveries: readonly Delivery[] = [];
    const { highWatermark, logEndOffset } = this.options.log;
    const group = this.shard.group(groupId);
    for (const partition of group?.partitions() ?? []) partition.settle(highWatermark, logEndOffset);
    if (group?.ready === 0) return;
    this.#writes.decide((shard, now) => {
      const decision = shard.dispatch(groupId, now);
      deliveries = decision.response;
      return decision;
    });
    for (const { member, partition, entries } of deliveries) {
      const unsettled = entries.filter((entry) => partition.isUnsettled(entry));
      const settled = unsettled.length === 0 ? entries : entries.filter((entry) => !unsettled.includes(entry));
      this.#deliveries.sendAfter(this.#loadedEndOffset, { member, partition, entries: settled });
      this.#deliveries.sendAfter(this.options.log.logEndOffset, { member, partition, entries: unsettled });
    }
  }

  #arm(visited: readonly ShareGroup[]): void {
    const now = nowOf(this.options.clock);
    this.#agenda.endTurn(this.#dueAt(now, visited));
    const position = this.#agenda.dueAtMs;
    this.#timer?.cancel();
    // A turn will follow when the paused writes are retried.
    const isPaused = position <= now.monotonicMs && this.#writes.isPaused;
    this.#timer =
      position === Infinity || isPaused
        ? undefined
        : this.options.timers.after(Math.max(1, position - now.monotonicMs), () => this.#scheduleDispatch());
  }

  #dueAt(now: Now, groups: readonly ShareGroup[]): number {
    let position = this.shard.dueAt(now, PREPARE_MS, groups);
    for (const { firstLockEndMs } of this.#abandoned) position = Math.min(position, firstLockEndMs);
    return position;
  }

  #onWritten(records: readonly ShareRecord[]): void {
    // Later records with the same keys may now be ready.
    for (const { groupId } of records) this.#scheduleDispatch(groupId);
    for (const { type, groupId } of records)
      if (type === 'group' && this.#hasIsolationMismatch(groupId)) this.#follow(groupId);
    for (const record of records) {
      if (record.type === 'redriven' && record.value !== undefined)
        this.#expiringRedrives.watch(record.value.letterTopicId);
      const tries =
        record.type === 'page' ? record.value?.tries : record.type === 'redriven' ? [record.value?.tried] : [];
      for (const tried of tries ?? []) if (tried !== undefined) this.#pollWrites(record.groupId, tried);
    }
  }

  #pollWrites(groupId: string, tried: DeliveryState): void {
    if (tried.deadReason === '') return;
    if (needsLetter(tried)) this.#deadLetters.poll(groupId);
    if (needsReply(tried)) this.#failureReplies.poll(groupId);
  }

  #pollAllWrites(): void {
    for (const letter of abandonedRecordsOf([...this.shard.groups()], () => true, Infinity))
      this.#pollWrites(letter.sharePartition.groupId, letter);
  }
}

function topicDeleted(): BarnabasError {
  return new BarnabasError('UNKNOWN_TOPIC_ID', 'A subscribed topic was deleted. Reopen the stream.');
}
