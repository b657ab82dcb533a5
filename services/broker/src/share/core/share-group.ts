/**
 * A share group: its consumers, its partitions, and the distribution of records to consumers.
 *
 * Records are distributed round-robin. Each consumer with spare capacity gets an equal share of the ready records, from
 * the first of its topics that has any. A consumer that finishes records within milliseconds gets several at a time. A
 * consumer holds at most `maxRecords` unacknowledged records.
 *
 * A record whose deliveries repeatedly end without an acknowledgement is delivered alone to an otherwise idle consumer,
 * so that a record that crashes its consumers does not use up the attempts of its neighbours.
 */
import { TokenBucket } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import { REQUEST_FAILURES, waitsUntilMs } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import type { Now } from '../../coordinator/core/coordinator-shard.js';
import type { SharePartitionId, ShareRecord } from './record.js';
import { retryPauseMs, settingsOf, withConfig } from './settings.js';
import type { ShareDefaults, ShareSettings, TopicRetention } from './settings.js';
import type { Entry, Holder } from './share-partition.js';
import { SharePartition } from './share-partition.js';
import type { DeliveryState, ProgressEdit } from './progress.js';

/** A consumer. */
export interface ShareMember extends Holder {
  readonly memberId: string;
  readonly clientId: string;
  /** In priority order, highest first. */
  readonly topicIds: readonly string[];
  readonly maxRecords: number;
  /** Restricts the consumer to these partitions, by topic id. Undefined means all partitions. */
  partitions?: ReadonlyMap<string, ReadonlySet<number>> | undefined;
  /** How many more records the consumer has requested, or Infinity if it takes as many as it has capacity for. */
  demand: number;
  /** The consumer's stream is applying backpressure. */
  isBlocked: boolean;
  /** The size of the deliveries that have not been sent yet. */
  unsentBytes: number;
  /** Moving average of the time from delivery to acceptance, in milliseconds. Initially Infinity. */
  holdMs: number;
}

/** Records from one partition for one consumer, in order. */
export interface Delivery {
  readonly member: ShareMember;
  readonly partition: SharePartition;
  readonly entries: Entry[];
}

/** A fast consumer gets this many records at once, even if others get none, to avoid a message per record. */
const FAST_CONSUMER_BATCH = 10;
const FAST_CONSUMER_MS = 50;
/** Weight of the latest sample in `holdMs`. */
const EWMA_WEIGHT = 0.2;

/**
 * A consumer gets up to this many consecutive records from one partition. Acknowledgements are sent and stored by
 * partition, so alternating after every record would cost a message and a write for each.
 */
const RUN_RECORDS = 32;
/**
 * A delivery is read into memory and sent at once, so dispatch pauses at these sizes of unsent records. A consumer's
 * limit is higher, so that one unreadable partition does not block it.
 */
const MAX_UNSENT_BYTES = { partition: 4 * 1024 * 1024, member: 8 * 1024 * 1024 };

/** The partition from which a consumer takes records, and how many it has taken from it. */
interface Cursor {
  partition: number;
  taken: number;
}

/** Describes a failed delivery. */
export interface Failure {
  /** Why the record must not be redelivered. If undefined, it is redelivered up to the delivery count limit. */
  readonly final?: 'rejected' | 'expired' | undefined;
  /** Whether the next delivery waits for the retry backoff. */
  readonly pauses: boolean;
  readonly reason: string;
  /** Replaces the retry backoff. */
  readonly retryDelayMs?: number | undefined;
  /** The delivery does not count as an attempt. */
  readonly isUnattempted?: boolean | undefined;
  /** The worker's code for the failure reply. */
  readonly failureCode?: string | undefined;
}

/** Records of one partition that will never be accepted. */
export interface AbandonedRecords {
  readonly sharePartition: SharePartitionId;
  readonly offsets: number[];
  readonly cause: 'delivery_limit' | 'rejected' | 'expired';
  /** How the last delivery ended. */
  readonly reason: string;
  /** If empty, the records are dropped. */
  readonly deadLetterTopic: string;
}

/** The result of failed deliveries. */
export interface Failed {
  readonly records: ShareRecord[];
  readonly abandoned: AbandonedRecords[];
}

/** From this attempt on, or from the last one if that comes earlier, a suspect record is delivered alone. */
const ISOLATED_ATTEMPT = 3;

export type RetentionOf = (topicId: string) => TopicRetention;

/** The longest backoff that a record waits out in place if its topic may lose records at any time. */
const SHORT_PAUSE_MS = 600_000;

/** A rate limit allows a burst of this many seconds' records, and one more. */
const BURST_SECONDS = 0.1;

const FAILURE_CODES: Readonly<Record<AbandonedRecords['cause'], string>> = {
  delivery_limit: REQUEST_FAILURES.deliveryLimit,
  rejected: REQUEST_FAILURES.rejected,
  expired: REQUEST_FAILURES.expired,
};

const limitReached = (deliveries: number): string => `delivered ${deliveries} times, and at last: `;

/** How an abandoned record's last delivery ended. */
export function lastReasonOf({ deliveries, deadReason }: DeliveryState): string {
  const prefix = limitReached(deliveries);
  return deadReason.startsWith(prefix) ? deadReason.slice(prefix.length) : deadReason;
}

export class ShareGroup {
  settings: ShareSettings;
  #consumerSettings: v1.ShareGroupSettings | undefined;
  #config: v1.ShareGroupSettings | undefined;
  #isMirrored = false;
  /** Running totals of records since this coordinator loaded the group, for the broker's history. Not stored. */
  readonly outcomes = { accepted: 0, released: 0, abandoned: 0 };
  readonly #members = new Map<string, ShareMember>();
  /** The members in join order. */
  readonly #rotation: ShareMember[] = [];
  /** The number of subscribed members, by topic id. */
  readonly #subscribers = new Map<string, number>();
  readonly #partitions = new Map<string, SharePartition[]>();
  #allPartitions: readonly SharePartition[] | undefined;
  /** Index of the member that is served first. Rotates with each dispatch. */
  #turn = 0;
  /** By consumer and topic id. */
  readonly #cursors = new WeakMap<ShareMember, Map<string, Cursor>>();
  /** Each new cursor starts one partition further, so that short-lived consumers also reach every partition. */
  #cursorsCreated = 0;
  #rateLimit: TokenBucket | undefined;
  #throttledUntilMs = Infinity;

  constructor(
    readonly groupId: string,
    private readonly defaults: ShareDefaults,
    private readonly retentionOf: RetentionOf = () => ({ retentionMs: Infinity, isUncertain: false }),
  ) {
    this.settings = settingsOf(undefined, defaults);
  }

  get members(): ReadonlyMap<string, ShareMember> {
    return this.#members;
  }

  addMember(member: ShareMember): void {
    this.removeMember(member.memberId);
    this.#members.set(member.memberId, member);
    this.#rotation.push(member);
    for (const topicId of member.topicIds) this.#subscribers.set(topicId, (this.#subscribers.get(topicId) ?? 0) + 1);
  }

  removeMember(memberId: string): void {
    const member = this.#members.get(memberId);
    if (member === undefined) return;
    this.#members.delete(memberId);
    this.#rotation.splice(this.#rotation.indexOf(member), 1);
    for (const topicId of member.topicIds) {
      const others = (this.#subscribers.get(topicId) ?? 0) - 1;
      if (others > 0) this.#subscribers.set(topicId, others);
      else this.#subscribers.delete(topicId);
    }
  }

  isSubscribedTo(topicId: string): boolean {
    return this.#subscribers.has(topicId);
  }

  get requestedSettings(): v1.ShareGroupSettings | undefined {
    return this.#consumerSettings;
  }

  /** The operator's settings. */
  get config(): v1.ShareGroupSettings | undefined {
    return this.#config;
  }

  /** The group was copied from the source cluster of its mirrored topics, and has had no local consumers since. */
  get isMirrored(): boolean {
    return this.#isMirrored;
  }

  replaySettings({ settings, config, mirrored = false }: internal.ShareGroupValue): void {
    this.#consumerSettings = settings;
    this.#config = config;
    this.#isMirrored = mirrored;
    this.settings = settingsOf(withConfig(settings, config), this.defaults);
  }

  /** A departed consumer remains the holder of its records until its departure can be written to the log. */
  hasConsumer(holder: Holder | undefined): boolean {
    return holder !== undefined && this.#members.get((holder as ShareMember).memberId) === holder;
  }

  partitions(): readonly SharePartition[] {
    // `flat` skips the holes of partitions that do not exist yet.
    return (this.#allPartitions ??= [...this.#partitions.values()].flat());
  }

  partition(topicId: string, partition: number): SharePartition | undefined {
    return this.#partitions.get(topicId)?.[partition];
  }

  /** Returns the partition, creating it if needed. */
  ensure(topicId: string, partition: number): SharePartition {
    let topicPartitions = this.#partitions.get(topicId);
    if (topicPartitions === undefined) this.#partitions.set(topicId, (topicPartitions = []));
    if (topicPartitions[partition] === undefined) this.#allPartitions = undefined;
    return (topicPartitions[partition] ??= new SharePartition({ groupId: this.groupId, topicId, partition }));
  }

  /** Releases the partitions of a deleted topic, unless they still have stored state or locks. */
  forget(topicId: string): void {
    if (this.#partitions.get(topicId)?.every(({ startOffset, acquired }) => startOffset < 0 && acquired === 0) !== true)
      return;
    this.#partitions.delete(topicId);
    this.#allPartitions = undefined;
  }

  /** Subscribed partitions that have no start offset yet. `isNew` marks one added to a topic already being consumed. */
  unstarted(image: MetadataImage): { readonly partition: SharePartition; readonly isNew: boolean }[] {
    return [...this.#subscribers.keys()].flatMap((topicId) => {
      const count = image.topics.withId(topicId)?.partitions.length ?? 0;
      const all = Array.from({ length: count }, (_, number) => this.ensure(topicId, number));
      const isNew = all.some(({ startOffset }) => startOffset >= 0);
      return all.filter(({ startOffset }) => startOffset < 0).map((partition) => ({ partition, isNew }));
    });
  }

  /** The partitions that must be read for the group's consumers. */
  wanted(): Set<SharePartition> {
    const all = [...this.#subscribers.keys()].flatMap((topicId) => this.#partitions.get(topicId) ?? []);
    return new Set(all.filter((partition) => partition !== undefined && partition.startOffset >= 0));
  }

  /** Updates the consumer's `holdMs` when it accepts a record. */
  recordHoldTime(member: ShareMember, { lockedUntilMs }: Entry, now: Now): void {
    const holdMs = Math.max(0, now.monotonicMs - (lockedUntilMs - this.settings.recordLockDurationMs));
    const before = member.holdMs === Infinity ? holdMs : member.holdMs;
    member.holdMs = before + (holdMs - before) * EWMA_WEIGHT;
  }

  /** Assigns ready records to consumers, and gives up on expired ones. */
  dispatch(now: Now): Failed & { readonly deliveries: Delivery[] } {
    const deliveries = new Deliveries();
    const expired: Entry[] = [];
    const members = this.#rotation;
    const lockedUntilMs = now.monotonicMs + this.settings.recordLockDurationMs;
    this.#turn = members.length === 0 ? 0 : (this.#turn + 1) % members.length;
    const memberAt = (step: number): ShareMember => members[(this.#turn + step) % members.length] as ShareMember;
    const isolatedAttempt = Math.min(ISOLATED_ATTEMPT, this.settings.deliveryCountLimit);
    const hasCapacity = (member: ShareMember): boolean => acceptsMore(member, isolatedAttempt);
    // Both inner loops end early, so a few records cost the same with any number of idle consumers.
    const allowance = this.#allowance(now);
    let allowed = allowance;
    let delivered = 0;
    for (let ready = Math.min(this.ready, allowed); ready > 0; ready = Math.min(this.ready, allowed)) {
      let withCapacity = 0;
      for (let step = 0; step < members.length && withCapacity < ready; step++)
        if (hasCapacity(memberAt(step))) withCapacity += 1;
      if (withCapacity === 0) break;
      const share = Math.floor(ready / withCapacity);
      let taken = 0;
      for (let step = 0; step < members.length && taken < ready; step++) {
        const member = memberAt(step);
        const batchSize = member.holdMs > FAST_CONSUMER_MS ? share : Math.max(share, FAST_CONSUMER_BATCH);
        for (let remaining = batchSize; remaining > 0 && allowed > 0 && hasCapacity(member); remaining--) {
          const entry = this.#next(member, this.settings.maxRecordLocks, lockedUntilMs);
          if (entry === undefined) break;
          taken += 1;
          if (entry.expiresAtMs <= now.wallMs) {
            expired.push(entry);
            continue;
          }
          member.demand -= 1;
          allowed = allowance - ++delivered;
          deliveries.add(member, entry);
        }
      }
      if (taken === 0) break;
    }
    this.#rateLimit?.take(delivered, now.monotonicMs);
    const waitMs = this.#rateLimit?.waitMs(now.monotonicMs) ?? 0;
    this.#throttledUntilMs = waitMs > 0 ? now.monotonicMs + waitMs : Infinity;
    // Expired records reach no consumer, so this is not a delivery. If the write fails, the next dispatch retries.
    for (const entry of expired) entry.partition.putBack(entry, now.wallMs);
    const failed = this.fail(expired, { final: 'expired', pauses: false, reason: 'the record has expired' }, now);
    return { deliveries: deliveries.all, ...failed };
  }

  /** Returns the demand and the rate that dispatched records have used, if they are not sent after all. */
  refund(member: ShareMember, records: number, monotonicMs: number): void {
    member.demand += records;
    this.#rateLimit?.take(-records, monotonicMs);
  }

  /** How many records may be delivered now. */
  #allowance({ monotonicMs }: Now): number {
    const { isPaused, maxRecordsPerSecond: rate } = this.settings;
    this.#rateLimit =
      rate === Infinity ? undefined : (this.#rateLimit ?? new TokenBucket(rate, BURST_SECONDS, monotonicMs));
    this.#rateLimit?.setRate(rate, monotonicMs);
    return isPaused ? 0 : Math.max(0, Math.floor(this.#rateLimit?.balance(monotonicMs) ?? Infinity) + 1);
  }

  /** When the rate limit next allows a ready record, in monotonic time. Infinity if it holds none back. */
  get throttledUntilMs(): number {
    return this.#throttledUntilMs < Infinity && this.ready > 0 ? this.#throttledUntilMs : Infinity;
  }

  /** The number of records that wait for a consumer. */
  get ready(): number {
    let ready = 0;
    for (const partition of this.partitions()) ready += partition.ready;
    return ready;
  }

  #next(member: ShareMember, maxLocks: number, lockedUntilMs: number): Entry | undefined {
    for (const topicId of member.topicIds) {
      const partitions = this.#partitions.get(topicId) ?? [];
      const requested = member.partitions?.get(topicId);
      if (member.partitions !== undefined && requested === undefined) continue;
      const cursor = this.#cursorOf(member, topicId);
      const first = cursor.taken < RUN_RECORDS ? cursor.partition : cursor.partition + 1;
      for (let step = 0; step < partitions.length; step++) {
        const index = (first + step) % partitions.length;
        const partition = partitions[index];
        if (partition === undefined || partition.ready === 0 || partition.acquired >= maxLocks) continue;
        if (partition.unsentBytes >= MAX_UNSENT_BYTES.partition) continue;
        if (requested?.has(partition.sharePartition.partition) === false) continue;
        const entry = partition.take(member, lockedUntilMs);
        if (entry === undefined) continue;
        cursor.taken = index === cursor.partition && cursor.taken < RUN_RECORDS ? cursor.taken + 1 : 1;
        cursor.partition = index;
        return entry;
      }
    }
    return undefined;
  }

  #cursorOf(member: ShareMember, topicId: string): Cursor {
    let cursors = this.#cursors.get(member);
    if (cursors === undefined) this.#cursors.set(member, (cursors = new Map<string, Cursor>()));
    let cursor = cursors.get(topicId);
    if (cursor === undefined) cursors.set(topicId, (cursor = { partition: this.#cursorsCreated++, taken: 0 }));
    return cursor;
  }

  /**
   * Ends deliveries that were not acknowledged in time or never will be. Records that the consumer has not started do
   * not count as attempts.
   */
  abandon(entries: readonly Entry[], reason: string, now: Now): Failed {
    const started: Entry[] = [];
    for (const entry of entries) {
      // An on-demand consumer is assumed to process all that it requested, as a Kafka consumer does with each poll.
      const { demand, backlog } = entry.holder as ShareMember;
      if (entry.isAwaitingSend || (demand === Infinity && !backlog.hasStarted(entry))) {
        entry.partition.putBack(entry, now.wallMs);
        continue;
      }
      entry.isSuspect = true;
      started.push(entry);
    }
    return this.fail(started, { pauses: false, reason }, now);
  }

  /** Ends deliveries that have failed: the records are retried, moved to the dead letter topic, or dropped. */
  fail(entries: Iterable<Entry>, failure: Failure, now: Now): Failed {
    const { final, pauses, reason, retryDelayMs, isUnattempted = false } = failure;
    const { settings } = this;
    const { deliveryCountLimit, deadLetterTopic } = settings;
    const abandoned = new Map<SharePartition, AbandonedRecords>();
    const records = this.edited(entries, (edit, entry) => {
      const { offset, partition } = entry;
      const deliveries = entry.deliveries - (isUnattempted ? 1 : 0);
      if (final === undefined && (isUnattempted || deliveries < deliveryCountLimit)) {
        const dueMs = pauses ? now.wallMs + (retryDelayMs ?? retryPauseMs(settings, deliveries)) : 0;
        // A reason together with a due time means: rewrite the record at the end of its topic, to wait there.
        edit.try(offset, {
          deliveries,
          dueMs,
          deadReason: pauses && this.#mayExpireBeforeDelivery(entry, dueMs, now) ? reason : '',
        });
        return;
      }
      const cause = final ?? 'delivery_limit';
      const existing = abandoned.get(partition) ?? {
        sharePartition: partition.sharePartition,
        offsets: [],
        cause,
        reason,
        deadLetterTopic,
      };
      existing.offsets.push(offset);
      abandoned.set(partition, existing);
      const deadReason = final === undefined ? limitReached(deliveries) + reason : reason;
      const failureCode = entry.wantsFailureReply === true ? failure.failureCode || FAILURE_CODES[cause] : undefined;
      if (deadLetterTopic !== '') edit.try(offset, { deliveries, dueMs: 0, deadReason, failureCode });
      else if (failureCode === undefined) edit.finish(offset);
      else edit.try(offset, { deliveries, dueMs: 0, deadReason, failureCode, replyOnly: true });
    });
    return { records, abandoned: [...abandoned.values()] };
  }

  /** Whether retention may delete the record before its next delivery has ended. */
  #mayExpireBeforeDelivery(entry: Entry, dueMs: number, now: Now): boolean {
    const { partition, deliverAtMs, letterTimestampMs: timestampMs = entry.timestampMs } = entry;
    const topicId = partition.progress.redriven.get(entry.offset)?.letterTopicId ?? partition.sharePartition.topicId;
    const { retentionMs, isUncertain } = this.retentionOf(topicId);
    if (isUncertain && dueMs - now.wallMs > SHORT_PAUSE_MS) return true;
    if (timestampMs < 0) return false;
    const waitedUntilMs = deliverAtMs > timestampMs ? waitsUntilMs(deliverAtMs, timestampMs) : 0;
    return dueMs + this.settings.recordLockDurationMs > Math.max(timestampMs + retentionMs, waitedUntilMs);
  }

  /** Applies `change` to each entry, and returns the resulting records for the log. */
  edited(entries: Iterable<Entry>, change: (edit: ProgressEdit, entry: Entry) => void): ShareRecord[] {
    const edits = new Map<SharePartition, ProgressEdit>();
    for (const entry of entries) {
      const { partition } = entry;
      let edit = edits.get(partition);
      if (edit === undefined) edits.set(partition, (edit = partition.progress.edit(partition.sharePartition)));
      change(edit, entry);
    }
    const records: ShareRecord[] = [];
    for (const edit of edits.values()) for (const record of edit.records()) records.push(record);
    return records;
  }
}

function acceptsMore(
  { held, maxRecords, demand, isBlocked, unsentBytes }: ShareMember,
  isolatedAttempt: number,
): boolean {
  if (isBlocked || demand <= 0 || held.size >= maxRecords || unsentBytes >= MAX_UNSENT_BYTES.member) return false;
  // An on-demand consumer is charged for all the records that it holds, and chooses its own batch size.
  if (held.size !== 1 || demand !== Infinity) return true;
  const [only] = held;
  return !(only?.isSuspect === true && only.deliveries >= isolatedAttempt);
}

/** Call it when a delivery has been sent or has failed. Returns whether dispatch may have been waiting for that. */
export function endDelivery({ member, partition, entries }: Delivery): boolean {
  const wasFull = member.unsentBytes >= MAX_UNSENT_BYTES.member || partition.unsentBytes >= MAX_UNSENT_BYTES.partition;
  for (const { bytes } of entries) {
    member.unsentBytes -= bytes;
    partition.unsentBytes -= bytes;
  }
  return wasFull;
}

/** The deliveries of one dispatch, one for each consumer and partition. */
class Deliveries {
  readonly all: Delivery[] = [];
  readonly #byMember = new Map<ShareMember, Map<SharePartition, Delivery>>();

  add(member: ShareMember, entry: Entry): void {
    const { partition, bytes } = entry;
    member.unsentBytes += bytes;
    partition.unsentBytes += bytes;
    let byPartition = this.#byMember.get(member);
    if (byPartition === undefined) this.#byMember.set(member, (byPartition = new Map<SharePartition, Delivery>()));
    let delivery = byPartition.get(partition);
    if (delivery === undefined) {
      byPartition.set(partition, (delivery = { member, partition, entries: [] }));
      this.all.push(delivery);
    }
    delivery.entries.push(entry);
  }
}
