/**
 * A share group: its consumers, its partitions, and who gets which record.
 *
 * Records go round: each consumer that has room gets its share of what is ready, from the first of its topics that has
 * any; one that is done with records within milliseconds gets some at once. A consumer has at most `maxRecords` that it
 * has not acknowledged.
 *
 * A record that repeatedly ends without an acknowledgement is delivered alone to a consumer that has nothing else, so that
 * a record that crashes its consumers does not use up the attempts of its neighbours.
 */
import type { MetadataImage } from '@barnabas/metadata';
import { waitsUntilMs } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import type { Now } from '../../coordinator/core/coordinator-shard.js';
import type { SharePlace, ShareRecord } from './record.js';
import { retryPauseMs, settingsOf, withConfig } from './settings.js';
import type { ShareDefaults, ShareSettings, TopicLife } from './settings.js';
import type { Entry, Holder } from './share-partition.js';
import { SharePartition } from './share-partition.js';
import type { ProgressEdit } from './progress.js';

/** A consumer. */
export interface ShareMember extends Holder {
  readonly memberId: string;
  readonly clientId: string;
  /** The most important first. */
  readonly topicIds: readonly string[];
  readonly maxRecords: number;
  /** By topic id: it is given records of these partitions alone. Undefined: of all. */
  partitions?: ReadonlyMap<string, ReadonlySet<number>> | undefined;
  /** Records that it may still be given; Infinity for one that takes whatever it has room for. */
  demand: number;
  /** Its stream takes nothing now. */
  isBlocked: boolean;
  /** How long it has lately had records until it accepted them, in milliseconds; Infinity at first. */
  holdMs: number;
}

/** Records for one consumer, of one partition and in order. */
export interface Delivery {
  readonly member: ShareMember;
  readonly partition: SharePartition;
  readonly entries: Entry[];
}

/** So many records go to a quick consumer at once, though others have none: a message for each record costs more. */
const QUICK_PORTION = 10;
const QUICK_MS = 50;
/** How much the last records count for `holdMs`. */
const LATEST_SHARE = 0.2;

/** How a delivery has ended, if not well. */
export interface Failure {
  /** Why it is never to be delivered again; undefined: it is, up to the delivery count limit. */
  readonly final?: 'rejected' | 'expired' | undefined;
  /** The next delivery waits. */
  readonly pauses: boolean;
  readonly reason: string;
}

/** Records of one partition that will never be accepted. */
export interface GivenUp {
  readonly place: SharePlace;
  readonly offsets: number[];
  readonly cause: 'delivery_limit' | 'rejected' | 'expired';
  /** How the last delivery ended. */
  readonly reason: string;
  /** Empty: they are dropped. */
  readonly deadLetterTopic: string;
}

/** The result of failed deliveries. */
export interface Failed {
  readonly records: ShareRecord[];
  readonly givenUp: GivenUp[];
}

/** From this attempt on, or from the last one if that comes earlier, a suspect record is delivered alone. */
const ISOLATED_ATTEMPT = 3;

export type LifeOf = (topicId: string) => TopicLife;

/** A pause that a record spends in its place, though its topic may lose records at any time. */
const SHORT_PAUSE_MS = 600_000;

export class ShareGroup {
  settings: ShareSettings;
  #given: v1.ShareGroupSettings | undefined;
  #config: v1.ShareGroupSettings | undefined;
  #isMirrored = false;
  readonly members = new Map<string, ShareMember>();
  readonly #partitions = new Map<string, SharePartition[]>();
  /** Who is served first: each in turn. */
  #turn = 0;

  constructor(
    readonly groupId: string,
    private readonly defaults: ShareDefaults,
    private readonly lifeOf: LifeOf = () => ({ retentionMs: Infinity, isUncertain: false }),
  ) {
    this.settings = settingsOf(undefined, defaults);
  }

  get given(): v1.ShareGroupSettings | undefined {
    return this.#given;
  }

  /** What the operator has set. */
  get config(): v1.ShareGroupSettings | undefined {
    return this.#config;
  }

  /** It is a copy of a group in the cluster that its topics mirror, and has had no consumers here since. */
  get isMirrored(): boolean {
    return this.#isMirrored;
  }

  replaySettings({ settings, config, mirrored = false }: internal.ShareGroupValue): void {
    this.#given = settings;
    this.#config = config;
    this.#isMirrored = mirrored;
    this.settings = settingsOf(withConfig(settings, config), this.defaults);
  }

  /** Records keep a consumer that is gone as their holder while that cannot be written down. */
  hasConsumer(holder: Holder | undefined): boolean {
    for (const member of this.members.values()) if (member === holder) return true;
    return false;
  }

  *partitions(): Generator<SharePartition> {
    for (const partitions of this.#partitions.values()) for (const one of partitions) if (one !== undefined) yield one;
  }

  partition(topicId: string, partition: number): SharePartition | undefined {
    return this.#partitions.get(topicId)?.[partition];
  }

  /** Made where there is none. */
  ensure(topicId: string, partition: number): SharePartition {
    let ofTopic = this.#partitions.get(topicId);
    if (ofTopic === undefined) this.#partitions.set(topicId, (ofTopic = []));
    return (ofTopic[partition] ??= new SharePartition({ groupId: this.groupId, topicId, partition }));
  }

  forget(topicId: string): void {
    this.#partitions.delete(topicId);
  }

  /** Partitions that its consumers want and that have no start offset yet; `isNew`: their topic has been consumed. */
  unstarted(image: MetadataImage): { readonly partition: SharePartition; readonly isNew: boolean }[] {
    const topicIds = new Set([...this.members.values()].flatMap((member) => member.topicIds));
    return [...topicIds].flatMap((topicId) => {
      const count = image.topics.withId(topicId)?.partitions.length ?? 0;
      const all = Array.from({ length: count }, (_, number) => this.ensure(topicId, number));
      const isNew = all.some(({ startOffset }) => startOffset >= 0);
      return all.filter(({ startOffset }) => startOffset < 0).map((partition) => ({ partition, isNew }));
    });
  }

  /** Partitions that are to be read for its consumers. */
  wanted(): Set<SharePartition> {
    const topicIds = new Set([...this.members.values()].flatMap((member) => member.topicIds));
    const all = [...topicIds].flatMap((topicId) => this.#partitions.get(topicId) ?? []);
    return new Set(all.filter((partition) => partition !== undefined && partition.startOffset >= 0));
  }

  /** The consumer accepts a record. */
  noteHold(member: ShareMember, { lockedUntilMs }: Entry, now: Now): void {
    const holdMs = Math.max(0, now.monotonicMs - (lockedUntilMs - this.settings.recordLockDurationMs));
    const before = member.holdMs === Infinity ? holdMs : member.holdMs;
    member.holdMs = before + (holdMs - before) * LATEST_SHARE;
  }

  /** Gives out what is ready. Records that have expired are given up. */
  dispatch(now: Now): Failed & { readonly deliveries: Delivery[] } {
    const deliveries = new Map<string, Delivery>();
    const expired: Entry[] = [];
    const members = [...this.members.values()];
    const lockedUntilMs = now.monotonicMs + this.settings.recordLockDurationMs;
    this.#turn = members.length === 0 ? 0 : (this.#turn + 1) % members.length;
    const inTurn = [...members.slice(this.#turn), ...members.slice(0, this.#turn)];
    const isolatedAttempt = Math.min(ISOLATED_ATTEMPT, this.settings.deliveryCountLimit);
    const hasRoom = (member: ShareMember): boolean => takesMore(member, isolatedAttempt);
    for (let hungry = inTurn.filter(hasRoom); hungry.length > 0; hungry = hungry.filter(hasRoom)) {
      const share = Math.max(1, Math.floor(this.#ready() / hungry.length));
      let taken = 0;
      for (const member of hungry) {
        const portion = member.holdMs > QUICK_MS ? share : Math.max(share, QUICK_PORTION);
        for (let left = portion; left > 0 && hasRoom(member); left--) {
          const entry = this.#next(member, this.settings.maxRecordLocks, lockedUntilMs);
          if (entry === undefined) break;
          taken += 1;
          member.demand -= 1;
          if (entry.expiresAtMs > now.wallMs) add(deliveries, member, entry);
          else expired.push(entry);
        }
      }
      if (taken === 0) break;
    }
    // They go to no consumer, so this is no delivery. Where it cannot be written now, the next dispatch finds them again.
    for (const entry of expired) entry.partition.putBack(entry, now.wallMs);
    const failed = this.fail(expired, { final: 'expired', pauses: false, reason: 'the record has expired' }, now);
    return { deliveries: [...deliveries.values()], ...failed };
  }

  #ready(): number {
    let ready = 0;
    for (const partition of this.partitions()) ready += partition.ready;
    return ready;
  }

  #next(member: ShareMember, maxLocks: number, lockedUntilMs: number): Entry | undefined {
    for (const topicId of member.topicIds) {
      const partitions = this.#partitions.get(topicId) ?? [];
      const own = member.partitions?.get(topicId);
      if (member.partitions !== undefined && own === undefined) continue;
      for (let step = 0; step < partitions.length; step++) {
        // Another partition first for each record, so that none waits for the end of another.
        const partition = partitions[(member.held.size + this.#turn + step) % partitions.length];
        if (partition === undefined || partition.ready === 0 || partition.acquired >= maxLocks) continue;
        if (own?.has(partition.place.partition) === false) continue;
        const entry = partition.take(member, lockedUntilMs);
        if (entry !== undefined) return entry;
      }
    }
    return undefined;
  }

  /**
   * Ends deliveries that their consumers have not acknowledged in time, or never will. Those that a consumer has not
   * started do not count as attempts.
   */
  abandon(entries: readonly Entry[], reason: string, now: Now): Failed {
    const started: Entry[] = [];
    for (const entry of entries) {
      // A consumer that asks for records takes them in order to work on them, as Kafka's does with each poll.
      const { demand, backlog } = entry.holder as ShareMember;
      if (entry.isOnItsWay || (demand === Infinity && !backlog.hasStarted(entry))) {
        entry.partition.putBack(entry, now.wallMs);
        continue;
      }
      entry.isSuspect = true;
      started.push(entry);
    }
    return this.fail(started, { pauses: false, reason }, now);
  }

  /** Ends deliveries that have failed: the records are retried, moved to the dead letter topic, or dropped. */
  fail(entries: Iterable<Entry>, { final, pauses, reason }: Failure, now: Now): Failed {
    const { settings } = this;
    const { deliveryCountLimit, deadLetterTopic } = settings;
    const givenUp = new Map<SharePartition, GivenUp>();
    const records = this.edited(entries, (edit, entry) => {
      const { offset, deliveries, partition } = entry;
      if (final === undefined && deliveries < deliveryCountLimit) {
        const dueMs = pauses ? now.wallMs + retryPauseMs(settings, deliveries) : 0;
        // A reason and a time: it is to be written behind the others of its topic, and wait there.
        edit.try(offset, { deliveries, dueMs, deadReason: pauses && this.#isGoneBy(entry, dueMs, now) ? reason : '' });
        return;
      }
      const cause = final ?? 'delivery_limit';
      const known = givenUp.get(partition) ?? { place: partition.place, offsets: [], cause, reason, deadLetterTopic };
      known.offsets.push(offset);
      givenUp.set(partition, known);
      const deadReason = final === undefined ? `delivered ${deliveries} times, and at last: ${reason}` : reason;
      if (deadLetterTopic === '') edit.finish(offset);
      else edit.try(offset, { deliveries, dueMs: 0, deadReason });
    });
    return { records, givenUp: [...givenUp.values()] };
  }

  /** Whether retention may delete the record before its next delivery has ended. */
  #isGoneBy({ partition, timestampMs, deliverAtMs }: Entry, dueMs: number, now: Now): boolean {
    const { retentionMs, isUncertain } = this.lifeOf(partition.place.topicId);
    if (isUncertain && dueMs - now.wallMs > SHORT_PAUSE_MS) return true;
    if (timestampMs < 0) return false;
    const waitedUntilMs = deliverAtMs > timestampMs ? waitsUntilMs(deliverAtMs, timestampMs) : 0;
    return dueMs + this.settings.recordLockDurationMs > Math.max(timestampMs + retentionMs, waitedUntilMs);
  }

  /** Records for the log, after something is done about each entry. */
  edited(entries: Iterable<Entry>, change: (edit: ProgressEdit, entry: Entry) => void): ShareRecord[] {
    const edits = new Map<SharePartition, ProgressEdit>();
    for (const entry of entries) {
      const { partition } = entry;
      let edit = edits.get(partition);
      if (edit === undefined) edits.set(partition, (edit = partition.progress.edit(partition.place)));
      change(edit, entry);
    }
    return [...edits.values()].flatMap((edit) => edit.records());
  }
}

function takesMore({ held, maxRecords, demand, isBlocked }: ShareMember, isolatedAttempt: number): boolean {
  if (isBlocked || demand <= 0 || held.size >= maxRecords) return false;
  // A consumer on demand is charged for all that it holds, and chooses its own batch size.
  if (held.size !== 1 || demand !== Infinity) return true;
  const [only] = held;
  return !(only?.isSuspect === true && only.deliveries >= isolatedAttempt);
}

function add(deliveries: Map<string, Delivery>, member: ShareMember, entry: Entry): void {
  const { partition } = entry;
  const key = `${member.memberId}/${partition.place.topicId}/${partition.place.partition}`;
  const delivery = deliveries.get(key);
  if (delivery === undefined) deliveries.set(key, { member, partition, entries: [entry] });
  else delivery.entries.push(entry);
}
