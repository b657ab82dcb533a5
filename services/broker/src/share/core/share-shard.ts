/**
 * The coordinator for the share groups in one partition of __share_group_state, on the broker that leads it. A pure
 * state machine that runs under rules SH1 to SH5 in coordinator/core/coordinator-shard.ts. Its runner
 * (share/share-runner.ts) reads the groups' partitions, passes in the records, and asks which consumers get them.
 *
 * Finished records, failed deliveries and settings are persisted before the response is sent. Consumers and locks are
 * not persisted, so a new coordinator redelivers all unacknowledged records.
 * Protocol: docs/protocols/share-groups.md.
 */
import { InvariantError } from '@barnabas/common';
import { isMirror, requireSupport } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage } from '@barnabas/metadata';
import { BarnabasError, fitsIdLimit, MAX_ID_LENGTH, v1 } from '@barnabas/protocol';
import type { Now } from '../../coordinator/core/coordinator-shard.js';
import { Backlog } from './backlog.js';
import type { SharePartitionId, ShareRecord } from './record.js';
import { checkControls, checkLimits, checkSettings, replacedConfig, withConfig } from './settings.js';
import type { ShareDefaults } from './settings.js';
import { ShareGroup } from './share-group.js';
import type { Delivery, AbandonedRecords, RetentionOf, ShareMember } from './share-group.js';
import type { Entry, SharePartition } from './share-partition.js';
import { originalOffset, redrivenRecord, SUBSTITUTE_OFFSETS } from './progress.js';
import { abandonedRecordsOf, needsLetter } from './abandoned-work.js';
import type { DeadLetter } from './abandoned-work.js';
import { DISCARD_POSITION, partitionState, recordsOf } from './share-state.js';
import type { GroupState } from './share-state.js';

export interface ShareDecision<T> {
  readonly records: readonly ShareRecord[];
  readonly response: T;
  /** To be reported once `records` are written. */
  readonly abandoned?: readonly AbandonedRecords[];
}

export interface JoinRequest {
  readonly groupId: string;
  readonly memberId: string;
  readonly clientId: string;
  readonly topics: readonly string[];
  readonly maxRecords: number;
  /** The consumer receives records only when it requests them. */
  readonly onDemand?: boolean | undefined;
  readonly settings: v1.ShareGroupSettings | undefined;
}

export interface Acknowledgement {
  readonly topicId: string;
  readonly partition: number;
  readonly offsets: readonly number[];
  readonly type: v1.AcknowledgeType;
  readonly reason: string;
  readonly retryDelayMs?: number | undefined;
  readonly unattempted?: boolean | undefined;
  readonly failureCode?: string | undefined;
}

const DEFAULT_MAX_RECORDS = 100;
const MAX_RECORDS = 10_000;
const MAX_REASON_LENGTH = 1_000;
const MAX_CODE_LENGTH = 100;

export class ShareShard {
  readonly #groups = new Map<string, ShareGroup>();

  /** `allGroups` returns the number of groups across all of this broker's shards. */
  constructor(
    readonly defaults: ShareDefaults,
    private readonly allGroups: () => number = () => this.size,
    private readonly retentionOf?: RetentionOf,
  ) {}

  get size(): number {
    return this.#groups.size;
  }

  group(groupId: string): ShareGroup | undefined {
    return this.#groups.get(groupId);
  }

  groups(): IterableIterator<ShareGroup> {
    return this.#groups.values();
  }

  // --- log replay ---

  replay(record: ShareRecord, now: Now): void {
    const { groupId } = record;
    if (record.type === 'group') {
      if (record.value === undefined) this.#groups.delete(groupId);
      else this.#ensure(groupId).replaySettings(record.value);
      return;
    }
    const { topicId, partition } = record;
    // A tombstone may belong to a group that no longer exists.
    if (record.value === undefined && this.#groups.get(groupId)?.partition(topicId, partition) === undefined) return;
    this.#ensure(groupId).ensure(topicId, partition).replay(record, now.wallMs);
  }

  #ensure(groupId: string): ShareGroup {
    let group = this.#groups.get(groupId);
    if (group === undefined)
      this.#groups.set(groupId, (group = new ShareGroup(groupId, this.defaults, this.retentionOf)));
    return group;
  }

  loaded(): void {}

  check(records: readonly ShareRecord[]): void {
    for (const record of records) {
      if (record.type !== 'partition' || record.value === undefined) continue;
      const { groupId, topicId, partition } = record;
      const found = this.#groups.get(groupId)?.partition(topicId, partition);
      if (found === undefined) continue;
      const isValid = found.startOffset >= 0 && (found.readOffset < 0 || found.startOffset <= found.readOffset);
      if (!isValid)
        throw new InvariantError('S1: an unread record is never marked as finished', { groupId, topicId, partition });
    }
  }

  /** The runner keeps its own timer, because acquiring a lock writes no state record. */
  get wakeAt(): number {
    return Infinity;
  }

  tick(): readonly ShareDecision<void>[] {
    return [];
  }

  metadataChanged(_image: MetadataImage, changes?: ImageChanges): ShareDecision<void> {
    const records: ShareRecord[] = [];
    for (const topicId of changes?.removedTopics.keys() ?? []) {
      for (const group of this.#groups.values()) {
        for (const partition of group.partitions()) {
          if (partition.sharePartition.topicId === topicId)
            records.push(...partition.progress.tombstones(partition.sharePartition));
        }
      }
    }
    return { records, response: undefined };
  }

  // --- consumer requests; all may throw a BarnabasError ---

  /** Validates the request, and persists the group if it is new or its settings have changed. Call `admit` next. */
  join({ groupId, topics, settings, maxRecords }: JoinRequest, image: MetadataImage): ShareDecision<void> {
    checkGroupId(groupId);
    if (settings !== undefined) checkSettings(settings);
    if (settings !== undefined) checkControls(settings, 'consumer', image);
    if (topics.length === 0)
      throw new BarnabasError('INVALID_REQUEST', 'A share consumer must subscribe to at least one topic');
    for (const topic of topics) topicIdOf(topic, image);
    if (maxRecords < 0 || maxRecords > MAX_RECORDS) {
      throw new BarnabasError('INVALID_REQUEST', `max_records must be from 0 to ${MAX_RECORDS}, not ${maxRecords}`);
    }
    const group = this.#groups.get(groupId);
    const { deadLetterTopic = '' } = withConfig(settings, group?.config) ?? {};
    if (topics.includes(deadLetterTopic)) throw consumesItsDeadLetters();
    if ((group?.members.size ?? 0) >= this.defaults.maxSize) {
      throw new BarnabasError(
        'GROUP_MAX_SIZE_REACHED',
        `Share group ${groupId} has reached its maximum size of ${this.defaults.maxSize}`,
      );
    }
    if (group === undefined) this.#checkGroupLimit();
    const hasSettings = settings === undefined || sameSettings(settings, group?.requestedSettings);
    const isKnown = group !== undefined && !group.isMirrored && hasSettings;
    if (isKnown) return { records: [], response: undefined };
    return {
      records: [
        { type: 'group', groupId, value: { settings: settings ?? group?.requestedSettings, config: group?.config } },
      ],
      response: undefined,
    };
  }

  /** Adds the consumer. Call after the records from `join` have been written. */
  admit({ groupId, memberId, clientId, topics, maxRecords, onDemand }: JoinRequest, image: MetadataImage): ShareMember {
    const member: ShareMember = {
      memberId,
      clientId,
      topicIds: [...new Set(topics.map((topic) => topicIdOf(topic, image)))],
      maxRecords: maxRecords || DEFAULT_MAX_RECORDS,
      demand: onDemand === true ? 0 : Infinity,
      isBlocked: false,
      unsentBytes: 0,
      holdMs: Infinity,
      held: new Set(),
      backlog: new Backlog(),
    };
    this.#requireGroup(groupId).addMember(member);
    return member;
  }

  /**
   * Removes a consumer and immediately releases its unacknowledged records. If its stream broke, the records that it
   * had started count as failed deliveries, since one of them may have crashed its process.
   */
  leave(groupId: string, memberId: string, isBroken: boolean, now: Now): ShareDecision<void> {
    const group = this.#groups.get(groupId);
    const member = group?.members.get(memberId);
    if (group === undefined || member === undefined) return { records: [], response: undefined };
    // The consumer gets no more records even if this write fails. In that case its locks are held until they expire.
    member.isBlocked = true;
    group.removeMember(memberId);
    if (!isBroken) {
      for (const entry of [...member.held]) entry.partition.putBack(entry, now.wallMs);
      return { records: [], response: undefined };
    }
    return { ...group.abandon([...member.held], 'its consumer has broken off', now), response: undefined };
  }

  /** Sets the start offsets of partitions that have none. */
  start(starts: readonly (SharePartitionId & { readonly startOffset: number })[]): ShareDecision<void> {
    const records = starts.flatMap(({ startOffset, ...sharePartition }): ShareRecord[] => {
      const known =
        this.#groups.get(sharePartition.groupId)?.partition(sharePartition.topicId, sharePartition.partition)
          ?.startOffset ?? -1;
      return known >= 0 ? [] : [{ type: 'partition', ...sharePartition, value: { startOffset } }];
    });
    return { records, response: undefined };
  }

  /**
   * Fits the group's position to the log's offset range. Records before the log start count as finished. If the log
   * ends before the read offset, it has lost records and their offsets will be reused.
   */
  clampToLog(sharePartition: SharePartitionId, logStartOffset: number, logEndOffset: number): ShareDecision<void> {
    const { groupId, topicId, partition } = sharePartition;
    const known = this.#groups.get(groupId)?.partition(topicId, partition);
    if (known === undefined) return { records: [], response: undefined };
    const startOffset = Math.min(logEndOffset, Math.max(logStartOffset, known.startOffset));
    const start: ShareRecord = { type: 'partition', ...known.sharePartition, value: { startOffset } };
    if (logEndOffset < known.readOffset) {
      const redriven = [...known.progress.redriven].map(([offset, value]) =>
        redrivenRecord(
          sharePartition,
          offset < startOffset ? offset : SUBSTITUTE_OFFSETS + originalOffset(offset),
          value,
        ),
      );
      return { records: [...known.progress.tombstones(known.sharePartition), start, ...redriven], response: undefined };
    }
    return { records: startOffset === known.startOffset ? [] : [start], response: undefined };
  }

  /** Persists the start offset of a partition in which records that are not for this group have been skipped. */
  advanceStart({ progress, sharePartition }: SharePartition): ShareDecision<void> {
    return { records: progress.startOffset < 0 ? [] : progress.edit(sharePartition).records(), response: undefined };
  }

  dispatch(groupId: string, now: Now): ShareDecision<readonly Delivery[]> {
    const group = this.#groups.get(groupId);
    if (group === undefined) return { records: [], response: [] };
    const { deliveries, records, abandoned } = group.dispatch(now);
    return { records, abandoned, response: deliveries };
  }

  /** Responds with the offsets that this consumer no longer holds. */
  acknowledge(groupId: string, memberId: string, request: Acknowledgement, now: Now): ShareDecision<number[]> {
    const { topicId, partition: number, offsets, type, reason } = request;
    const group = this.#requireGroup(groupId);
    const member = group.members.get(memberId);
    const partition = group.partition(topicId, number);
    const rejected: number[] = [];
    const entries = new Set<Entry>();
    for (const offset of offsets) {
      if (partition !== undefined) member?.backlog.acknowledged(partition, offset, type !== v1.AcknowledgeType.RENEW);
      const entry = partition?.find(offset);
      if (entry !== undefined && mayAcknowledge(entry, member, type, group)) entries.add(entry);
      else rejected.push(offset);
    }
    const decisionOf = (records: ShareRecord[]): ShareDecision<number[]> => ({ records, response: rejected });
    switch (type) {
      case v1.AcknowledgeType.ACCEPT: {
        const [first] = entries;
        if (first !== undefined && member !== undefined) group.recordHoldTime(member, first, now);
        return decisionOf(group.edited(entries, (edit, { offset }) => edit.finish(offset)));
      }
      case v1.AcknowledgeType.RENEW: {
        const lockedUntilMs = now.monotonicMs + group.settings.recordLockDurationMs;
        for (const entry of entries) entry.partition.renew(entry, lockedUntilMs);
        return decisionOf([]);
      }
      case v1.AcknowledgeType.RELEASE:
      case v1.AcknowledgeType.REJECT: {
        const final = type === v1.AcknowledgeType.REJECT ? 'rejected' : undefined;
        const text = reason.slice(0, MAX_REASON_LENGTH) || (final ?? 'released');
        const { retryDelayMs } = request;
        const isUnattempted = final === undefined && request.unattempted === true;
        if (isUnattempted && !retryDelayMs) {
          for (const entry of entries) entry.partition.putBack(entry, now.wallMs);
          return decisionOf([]);
        }
        for (const entry of entries) entry.isSuspect = false;
        const failureCode = request.failureCode?.slice(0, MAX_CODE_LENGTH);
        const failure = { final, pauses: true, reason: text, retryDelayMs, isUnattempted, failureCode } as const;
        return { ...group.fail(entries, failure, now), response: rejected };
      }
      default:
        throw new BarnabasError('INVALID_REQUEST', `Unknown acknowledgement type ${type}`);
    }
  }

  // --- timers ---

  /** When `expire`, `takeDue` or `prepare` (`prepareMs` in advance) is next due, in monotonic milliseconds. */
  dueAt(now: Now, prepareMs: number, groups: Iterable<ShareGroup> = this.groups()): number {
    let earliest = Infinity;
    for (const group of groups) {
      if (group.members.size === 0) continue;
      earliest = Math.min(earliest, group.throttledUntilMs);
      for (const partition of group.partitions()) {
        const { firstLockEndMs, firstDueMs, firstUnpreparedMs } = partition;
        const dueMs = Math.min(firstDueMs, firstUnpreparedMs - prepareMs);
        earliest = Math.min(earliest, firstLockEndMs, dueMs - now.wallMs + now.monotonicMs);
      }
    }
    return earliest;
  }

  /**
   * Releases expired locks. A record that has not been sent yet keeps its lock. Otherwise:
   *   1. A redelivery waits until the failure of the previous delivery is committed.
   *   2. Replication is slow, and the lock expires before the record is sent. That is recorded as another failure.
   *   3. The next delivery waits for that commit, and so on, until the record is given up undelivered.
   */
  expire(now: Now): ShareDecision<void> {
    const records: ShareRecord[] = [];
    const abandoned: AbandonedRecords[] = [];
    for (const group of this.#groups.values()) {
      const expiredLocks = [...group.partitions()].flatMap((partition) => [...partition.endedLocks(now.monotonicMs)]);
      if (expiredLocks.length === 0) continue;
      const { recordLockDurationMs } = group.settings;
      const ended = expiredLocks.filter(({ isAwaitingSend: isInFlight }) => !isInFlight);
      for (const entry of expiredLocks) {
        if (entry.isAwaitingSend) entry.partition.extendLock(entry, now.monotonicMs + recordLockDurationMs);
      }
      const failed = group.abandon(ended, `not acknowledged within ${recordLockDurationMs} ms`, now);
      records.push(...failed.records);
      abandoned.push(...failed.abandoned);
    }
    return { records, abandoned, response: undefined };
  }

  // --- dead letters ---

  /** Returns up to `max` records, of one group or all, that have yet to be written to a dead letter topic. */
  deadLetters(max = Infinity, image?: MetadataImage, groupId?: string): readonly DeadLetter[] {
    const groups = groupId === undefined ? [...this.#groups.values()] : [this.#groups.get(groupId) ?? []].flat();
    return abandonedRecordsOf(groups, needsLetter, max, image);
  }

  /** Finishes records that have been written to the dead letter topic, or are gone, unless a failure reply is due. */
  markDeadLettered({ groupId, topicId, partition }: SharePartitionId, offsets: readonly number[]): ShareDecision<void> {
    const found = this.#groups.get(groupId)?.partition(topicId, partition);
    if (found === undefined) return { records: [], response: undefined };
    const edit = found.progress.edit(found.sharePartition);
    for (const offset of offsets) {
      if (found.progress.isFinished(offset)) continue;
      const tried = found.progress.tried(offset);
      if (tried?.failureCode === undefined) edit.finish(offset);
      else edit.try(offset, { ...tried, replyOnly: true });
    }
    return { records: edit.records(), response: undefined };
  }

  /** Finishes requests whose failure replies have been written or given up, unless their dead letters are still due. */
  markReplied({ groupId, topicId, partition }: SharePartitionId, offsets: readonly number[]): ShareDecision<void> {
    const found = this.#groups.get(groupId)?.partition(topicId, partition);
    if (found === undefined) return { records: [], response: undefined };
    const edit = found.progress.edit(found.sharePartition);
    for (const offset of offsets) {
      const tried = found.progress.tried(offset);
      if (tried?.replyOnly === true) edit.finish(offset);
      else if (tried !== undefined) edit.try(offset, { ...tried, failureCode: undefined });
    }
    return { records: edit.records(), response: undefined };
  }

  // --- admin requests ---

  /** Throws GROUP_ID_NOT_FOUND. */
  describe(groupId: string): ShareDecision<ShareGroup> {
    return { records: [], response: this.#requireGroup(groupId) };
  }

  alterOffsets(
    groupId: string,
    starts: readonly { readonly topicId: string; readonly partition: number; readonly startOffset: number }[],
  ): ShareDecision<void> {
    checkGroupId(groupId);
    const group = this.#groups.get(groupId);
    if (group === undefined) this.#checkGroupLimit();
    else checkEmpty(group);
    const records: ShareRecord[] =
      group === undefined ? [{ type: 'group', groupId, value: { settings: undefined, config: undefined } }] : [];
    for (const { topicId, partition, startOffset } of lastPerPartition(starts)) {
      const sharePartition = { groupId, topicId, partition };
      const known = group?.partition(topicId, partition);
      if (known !== undefined) records.push(...known.progress.tombstones(sharePartition));
      if (startOffset !== DISCARD_POSITION)
        records.push({ type: 'partition', ...sharePartition, value: { startOffset } });
    }
    return { records, response: undefined };
  }

  /** Throws GROUP_ID_NOT_FOUND. */
  readState(groupId: string): ShareDecision<GroupState> {
    const group = this.#requireGroup(groupId);
    const { requestedSettings: settings, config, isMirrored } = group;
    const started = [...group.partitions()].filter(({ startOffset }) => startOffset >= 0);
    return {
      records: [],
      response: { groupId, settings, config, isMirrored, partitions: started.map(partitionState) },
    };
  }

  /** Partitions that are not in the given state are left unchanged. */
  writeState(
    { groupId, settings, config, isMirrored, partitions }: GroupState,
    image: MetadataImage,
  ): ShareDecision<void> {
    checkGroupId(groupId);
    if (settings !== undefined) checkSettings(settings);
    if (config !== undefined) checkSettings(config);
    if (settings !== undefined) checkControls(settings, 'consumer', image);
    if (config !== undefined) checkControls(config, 'operator', image);
    if (partitions.some(({ deadLetters, redriven }) => deadLetters === true || (redriven?.size ?? 0) > 0))
      requireSupport(image, 'durableCalls');
    const group = this.#groups.get(groupId);
    if (group === undefined) this.#checkGroupLimit();
    else checkEmpty(group);
    for (const { topicId } of isMirrored ? partitions : []) {
      const topic = image.topics.withId(topicId);
      if (topic !== undefined && !isMirror(topic)) throw noMirror(topic.name);
    }
    const isKnown =
      group?.isMirrored === isMirrored &&
      sameSettings(settings, group.requestedSettings) &&
      sameSettings(config, group.config);
    const groupRecord: ShareRecord = {
      type: 'group',
      groupId,
      value: { settings, config, mirrored: isMirrored || undefined },
    };
    const moved = lastPerPartition(partitions).flatMap((partition) =>
      recordsOf(partition, group?.partition(partition.topicId, partition.partition)),
    );
    return { records: isKnown ? moved : [groupRecord, ...moved], response: undefined };
  }

  /** Replaces the operator's settings. They also apply to consumers that are already connected. */
  alterConfig(groupId: string, given: v1.ShareGroupSettings, image: MetadataImage): ShareDecision<void> {
    checkGroupId(groupId);
    checkSettings(given);
    checkLimits(given, this.defaults);
    checkControls(given, 'operator', image);
    const group = this.#groups.get(groupId);
    const config = replacedConfig(group?.config, given);
    if (group === undefined) this.#checkGroupLimit();
    const deadLetterTopicId = image.topics.named(config.deadLetterTopic)?.id;
    for (const { topicIds } of group?.members.values() ?? []) {
      if (deadLetterTopicId !== undefined && topicIds.includes(deadLetterTopicId)) throw consumesItsDeadLetters();
    }
    return {
      records: [{ type: 'group', groupId, value: { settings: group?.requestedSettings, config } }],
      response: undefined,
    };
  }

  /** Throws GROUP_ID_NOT_FOUND. */
  pause(groupId: string, paused: boolean, image: MetadataImage): ShareDecision<void> {
    const { requestedSettings: settings, config: current, isMirrored } = this.#requireGroup(groupId);
    if (paused === (current?.paused ?? false)) return { records: [], response: undefined };
    requireSupport(image, 'durableCalls');
    const config = replacedConfig(current, v1.ShareGroupSettings.create({ ...current, paused }));
    const value = { settings, config, mirrored: isMirrored || undefined };
    return { records: [{ type: 'group', groupId, value }], response: undefined };
  }

  delete(groupId: string): ShareDecision<void> {
    const group = this.#requireGroup(groupId);
    checkEmpty(group);
    const records = [...group.partitions()].flatMap(({ progress, sharePartition }) =>
      progress.tombstones(sharePartition),
    );
    return { records: [...records, { type: 'group', groupId, value: undefined }], response: undefined };
  }

  /** Throws if the broker cannot coordinate another group. */
  #checkGroupLimit(): void {
    if (this.allGroups() < this.defaults.maxGroups) return;
    throw new BarnabasError(
      'GROUP_MAX_SIZE_REACHED',
      `The coordinator has reached its limit of ${this.defaults.maxGroups} share groups (group.share.max.groups). Delete a share group first.`,
    );
  }

  #requireGroup(groupId: string): ShareGroup {
    const group = this.#groups.get(groupId);
    if (group !== undefined) return group;
    throw new BarnabasError('GROUP_ID_NOT_FOUND', `The share group ${JSON.stringify(groupId)} does not exist`, {
      groupId,
    });
  }
}

export type { SharePartition };

/** The records for each entry are derived from the state before the request, so only one may apply to a partition. */
function lastPerPartition<Entry extends { readonly topicId: string; readonly partition: number }>(
  entries: readonly Entry[],
): Entry[] {
  return [...new Map(entries.map((entry) => [`${entry.topicId}/${entry.partition}`, entry])).values()];
}

/**
 * A record's holder may send any type of acknowledgement. A record without a current holder (its lock has expired, its
 * consumer has left, or the coordinator has changed) may still be accepted, because the work is done and redelivery
 * would be pointless.
 */
function mayAcknowledge(
  { state, holder }: Entry,
  member: ShareMember | undefined,
  type: v1.AcknowledgeType,
  group: ShareGroup,
): boolean {
  if (state === 'acquired' && member !== undefined && holder === member) return true;
  const isFree = state === 'ready' || state === 'waiting' || (state === 'acquired' && !group.hasConsumer(holder));
  return type === v1.AcknowledgeType.ACCEPT && isFree;
}

function checkGroupId(groupId: string): void {
  if (groupId !== '' && fitsIdLimit(groupId)) return;
  throw new BarnabasError('INVALID_GROUP_ID', `A group id must have 1 to ${MAX_ID_LENGTH} bytes`);
}

function consumesItsDeadLetters(): BarnabasError {
  return new BarnabasError('INVALID_CONFIG', 'A share group cannot consume its own dead letter topic');
}

function checkEmpty({ groupId, members }: ShareGroup): void {
  if (members.size === 0) return;
  throw new BarnabasError(
    'NON_EMPTY_GROUP',
    `Share group ${groupId} has active consumers (${members.size}). Stop them first.`,
    { groupId },
  );
}

export function topicIdOf(topic: string, image: MetadataImage): string {
  const topicImage = image.topics.named(topic);
  if (topicImage !== undefined) return topicImage.id;
  throw new BarnabasError(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `Topic ${JSON.stringify(topic)} does not exist. Check the name, or create the topic.`,
    { topic },
  );
}

function noMirror(topic: string): BarnabasError {
  return new BarnabasError(
    'POLICY_VIOLATION',
    `Topic ${topic} is not currently a mirror, so it does not accept share group state from another cluster`,
    { topic },
  );
}

function sameSettings(one: v1.ShareGroupSettings | undefined, other: v1.ShareGroupSettings | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  const bytes = (settings: v1.ShareGroupSettings): Buffer =>
    Buffer.from(v1.ShareGroupSettings.encode(settings).finish());
  return bytes(one).equals(bytes(other));
}
