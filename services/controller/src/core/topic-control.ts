/**
 * Creates and deletes topics and adds partitions. Each topic in a request succeeds or fails independently.
 *
 * Internal topics are created when a broker needs them (createInternalTopic). Clients cannot create or delete them.
 * They cannot add partitions either, because the partition count determines where each key is stored.
 *
 * Errors per topic: INVALID_TOPIC_EXCEPTION (the name is illegal, collides with another topic's, or is internal),
 * INVALID_REQUEST (duplicate name; both counts and assignments given), TOPIC_ALREADY_EXISTS, INVALID_PARTITIONS,
 * POLICY_VIOLATION (too many new partitions in one request, a custom policy, or a tenant limit),
 * INVALID_REPLICATION_FACTOR, INVALID_REPLICA_ASSIGNMENT, INVALID_CONFIG, UNKNOWN_TOPIC_OR_PARTITION,
 * TOPIC_DELETION_DISABLED.
 */
import type { Random } from '@barnabas/common';
import {
  collisionKey,
  isInternalTopic,
  isSystemTopic,
  randomUuid,
  requireSupport,
  topicNameProblem,
} from '@barnabas/metadata';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { initialTopicConfig } from './config-control.js';
import { Plan, reply, rejection } from './decision.js';
import type { Decision } from './decision.js';
import { planGrowth, planInheritedGrowth } from './growth-control.js';
import { MAX_NEW_PARTITIONS_PER_REQUEST, MAX_PARTITIONS_PER_TOPIC } from './limits.js';
import { checkLinkOf, checkNotOnStandby } from './mirror-control.js';
import { targetOf } from './partition-change.js';
import { assignReplicas, maxReplicas, partitionRecords } from './replica-assignment.js';
import type { ControllerSettings } from './settings.js';
import { checkGrowth } from './tenant-control.js';

export class TopicControl {
  constructor(
    private readonly settings: ControllerSettings,
    private readonly random: Random,
    private readonly withFailedDisks: ReadonlySet<number> = new Set(),
  ) {}

  /** See `checkNotOnStandby` for `sources`. */
  createTopics(
    image: MetadataImage,
    request: v1.CreateTopicsRequest,
    sources?: ReadonlyMap<string, string>,
  ): Decision<v1.CreateTopicsResult[]> {
    const plan = new Plan(image);
    const budget = new PartitionBudget();
    const repeated = duplicateNames(request.topics);
    const results = request.topics.map((topic): v1.CreateTopicsResult => {
      try {
        rejectDuplicates(topic.name, repeated);
        rejectInternal(topic.name);
        return this.#create(plan, topic, budget, true, sources);
      } catch (error) {
        const failure = rejection(error);
        return { name: topic.name, topicId: '', partitions: 0, replicationFactor: 0, error: failure };
      }
    });
    if (!request.validateOnly) return plan.decide(results);
    return reply(results.map((result) => ({ ...result, topicId: '' })));
  }

  /** Auto-creates topics that a client requested, with the cluster's defaults. An existing topic is not an error. */
  autoCreateTopics(image: MetadataImage, names: readonly string[]): Decision<v1.CreateTopicsResult[]> {
    const plan = new Plan(image);
    const budget = new PartitionBudget();
    const results = [...new Set(names)].map((name): v1.CreateTopicsResult => {
      try {
        const existing = plan.image.topics.named(name);
        if (existing !== undefined) return createdResult(existing);
        rejectInternal(name);
        this.#rejectAutoCreation(name);
        return this.#create(plan, { name, assignments: [], configs: {} }, budget, true);
      } catch (error) {
        return { name, topicId: '', partitions: 0, replicationFactor: 0, error: rejection(error) };
      }
    });
    return plan.decide(results);
  }

  /**
   * Creates an internal topic that a broker needs. The requested replication factor is capped at the number of serving
   * brokers, so that a group does not wait for a third broker in a cluster of two. The cap is never below
   * default.replication.factor; otherwise a cluster that is still starting would create the topic with one replica.
   */
  createInternalTopic(
    image: MetadataImage,
    { name, partitions, replicationFactor, configs }: internal.CreateInternalTopicRequest,
    sources?: ReadonlyMap<string, string>,
  ): Decision<InternalTopicResult> {
    const plan = new Plan(image);
    try {
      if (!isSystemTopic(name)) throw notInternal(name);
      const existing = image.topics.named(name);
      if (existing !== undefined) return reply({ result: createdResult(existing), created: false });
      const max = Math.max(this.settings.defaultReplicationFactor, maxReplicas(image));
      const replicas = Math.min(replicationFactor, max);
      const topic = { name, partitions, replicationFactor: replicas, assignments: [], configs: { ...configs } };
      const minInSync = Number(configs['min.insync.replicas'] ?? 0);
      // Tolerate the failure of one replica.
      if (minInSync >= replicas) topic.configs['min.insync.replicas'] = String(Math.max(1, replicas - 1));
      const result = this.#create(plan, topic, new PartitionBudget(), false, sources);
      return plan.decide({ result, created: true });
    } catch (error) {
      const result = { name, topicId: '', partitions: 0, replicationFactor: 0, error: rejection(error) };
      return reply({ result, created: false });
    }
  }

  deleteTopics(
    image: MetadataImage,
    names: readonly string[],
    expected?: v1.ExpectedTopicIds,
  ): Decision<v1.DeleteTopicsResult[]> {
    if (!this.settings.deleteTopics) {
      throw new BarnabasError('TOPIC_DELETION_DISABLED', 'Cannot delete topics because delete.topic.enable is false');
    }
    const plan = new Plan(image);
    const repeated = duplicateNames(names.map((name) => ({ name })));
    const expectedIds = new Map(Object.entries(expected?.byName ?? {}));
    const results = names.map((name): v1.DeleteTopicsResult => {
      try {
        rejectDuplicates(name, repeated);
        rejectInternal(name);
        const expectedId = expectedIds.get(name);
        if (expectedId !== undefined && plan.image.topics.named(name)?.id !== expectedId) {
          throw new BarnabasError('UNKNOWN_TOPIC_ID', `Topic ${name} with the requested id was already deleted`);
        }
        const { id: topicId } = existingTopic(plan.image, name);
        plan.add([{ record: { $case: 'removeTopic', removeTopic: { topicId } } }]);
        return { name, topicId, error: undefined };
      } catch (error) {
        return { name, topicId: '', error: rejection(error) };
      }
    });
    return plan.decide(results);
  }

  /** `nowMs` is the wall-clock time. */
  createPartitions(
    image: MetadataImage,
    request: v1.CreatePartitionsRequest,
    nowMs = 0,
    emptyTopicIds?: ReadonlySet<string>,
  ): Decision<v1.CreatePartitionsResult[]> {
    const plan = new Plan(image);
    const budget = new PartitionBudget();
    const repeated = duplicateNames(request.topics);
    const results = request.topics.map((topic): v1.CreatePartitionsResult => {
      try {
        rejectDuplicates(topic.name, repeated);
        rejectInternal(topic.name);
        this.#addPartitions(plan, topic, budget, nowMs, emptyTopicIds);
        return { name: topic.name, error: undefined };
      } catch (error) {
        return { name: topic.name, error: rejection(error) };
      }
    });
    return request.validateOnly ? reply(results) : plan.decide(results);
  }

  #create(
    plan: Plan,
    topic: v1.NewTopic,
    budget: PartitionBudget,
    isRequested: boolean,
    sources?: ReadonlyMap<string, string>,
  ): v1.CreateTopicsResult {
    const { name } = topic;
    checkNewName(plan.image, name);
    const mirror = topic.mirror === undefined ? undefined : checkedMirror(plan.image, topic.mirror);
    if (mirror === undefined) checkNotOnStandby(plan.image, name, sources);
    const count = this.#partitionCount(topic);
    budget.check(count);
    checkGrowth(plan.image, name, { topics: 1, partitions: count });
    const assignments = assignReplicas({
      image: plan.image,
      partitions: count,
      replicationFactor: topic.replicationFactor ?? this.settings.defaultReplicationFactor,
      manual: topic.assignments,
      existing: [],
      random: this.random,
      withFailedDisks: this.withFailedDisks,
    });
    const replicationFactor = assignments[0]?.length ?? 0;
    if (isRequested) {
      const { configs } = topic;
      this.settings.policies?.createTopic({ topic: name, numPartitions: count, replicationFactor, configs });
    }
    const topicId = randomUuid(this.random);
    plan.add([
      { record: { $case: 'topic', topic: { name, topicId } } },
      ...(mirror === undefined ? [] : [mirrorRecord(topicId, mirror)]),
      ...initialTopicConfig(name, topic.configs),
      ...partitionRecords(plan.image, topicId, assignments, 0),
      ...planInheritedGrowth(plan.image, topic, topicId, count),
    ]);
    budget.take(count);
    return { name, topicId, partitions: count, replicationFactor, error: undefined };
  }

  #partitionCount(topic: v1.NewTopic): number {
    if (topic.assignments.length === 0) return checkedCount(topic.partitions ?? this.settings.numPartitions);
    if (topic.partitions !== undefined || topic.replicationFactor !== undefined) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        'A replica assignment determines the partition count and the replication factor. Omit both.',
      );
    }
    return checkedCount(topic.assignments.length);
  }

  #addPartitions(
    plan: Plan,
    { name, totalCount, assignments }: v1.NewPartitions,
    budget: PartitionBudget,
    nowMs: number,
    emptyTopicIds: ReadonlySet<string> | undefined,
  ): void {
    const topic = existingTopic(plan.image, name);
    const currentCount = topic.partitions.length;
    if (totalCount <= currentCount) {
      throw new BarnabasError(
        'INVALID_PARTITIONS',
        `The new partition count of topic ${name} must be greater than the current count of ${currentCount}, not ${totalCount}`,
      );
    }
    checkedCount(totalCount);
    const growth = planGrowth(plan.image, topic, this.settings.defaults, nowMs, emptyTopicIds);
    const added = totalCount - currentCount;
    budget.check(added);
    checkGrowth(plan.image, name, { topics: 0, partitions: added });
    if (assignments.length !== 0 && assignments.length !== added) {
      throw new BarnabasError(
        'INVALID_REPLICA_ASSIGNMENT',
        `The number of replica assignments (${assignments.length}) differs from the number of partitions added to topic ${name} (${added})`,
      );
    }
    // Use the targets of ongoing reassignments, so that replicas being removed do not count.
    const existing = topic.partitions.map(targetOf);
    const replicationFactor = existing[0]?.length ?? this.settings.defaultReplicationFactor;
    const { image } = plan;
    const lists = assignReplicas({
      image,
      partitions: added,
      replicationFactor,
      manual: assignments,
      existing,
      random: this.random,
      withFailedDisks: this.withFailedDisks,
    });
    plan.add([...growth, ...partitionRecords(image, topic.id, lists, currentCount)]);
    budget.take(added);
  }

  #rejectAutoCreation(name: string): void {
    if (this.settings.autoCreateTopics) return;
    throw new BarnabasError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `Topic ${JSON.stringify(name)} does not exist, and auto.create.topics.enable is false. Create the topic.`,
    );
  }
}

export interface InternalTopicResult {
  readonly result: v1.CreateTopicsResult;
  /** True if this request created the topic, false if it already existed. */
  readonly created: boolean;
}

/** Limits the number of partitions that one request creates. */
class PartitionBudget {
  #remainingPartitions = MAX_NEW_PARTITIONS_PER_REQUEST;

  check(count: number): void {
    if (count <= this.#remainingPartitions) return;
    throw new BarnabasError(
      'POLICY_VIOLATION',
      `A request may create at most ${MAX_NEW_PARTITIONS_PER_REQUEST} partitions. Split it into several requests.`,
    );
  }

  take(count: number): void {
    this.#remainingPartitions -= count;
  }
}

/** Throws UNSUPPORTED_VERSION and RESOURCE_NOT_FOUND. */
function checkedMirror(image: MetadataImage, source: v1.MirrorSource): v1.MirrorSource {
  requireSupport(image, 'mirrors');
  checkLinkOf(image, source.link);
  return source;
}

function mirrorRecord(topicId: string, source: v1.MirrorSource): internal.MetadataRecord {
  return { record: { $case: 'mirrorTopic', mirrorTopic: { topicId, source, state: v1.MirrorState.MIRRORING } } };
}

function checkedCount(count: number): number {
  if (Number.isInteger(count) && count >= 1 && count <= MAX_PARTITIONS_PER_TOPIC) return count;
  throw new BarnabasError(
    'INVALID_PARTITIONS',
    `A topic must have from 1 to ${MAX_PARTITIONS_PER_TOPIC} partitions, not ${count}`,
  );
}

function checkNewName(image: MetadataImage, name: string): void {
  const problem = topicNameProblem(name);
  if (problem !== undefined) throw new BarnabasError('INVALID_TOPIC_EXCEPTION', problem);
  if (image.topics.named(name) !== undefined) {
    throw new BarnabasError('TOPIC_ALREADY_EXISTS', `Topic ${name} already exists`, { topic: name });
  }
  const key = collisionKey(name);
  const other = key === undefined ? undefined : image.topics.namesByCollisionKey.get(key);
  if (other !== undefined) {
    throw new BarnabasError(
      'INVALID_TOPIC_EXCEPTION',
      `Topic ${name} collides with topic ${other}, because '.' and '_' are equivalent in metric names`,
    );
  }
}

function rejectInternal(name: string): void {
  if (!isInternalTopic(name)) return;
  throw new BarnabasError(
    'INVALID_TOPIC_EXCEPTION',
    `Topic ${name} is internal. Brokers create it when needed, and clients cannot change it.`,
    { topic: name },
  );
}

function notInternal(name: string): BarnabasError {
  return new BarnabasError('INVALID_TOPIC_EXCEPTION', `Topic ${JSON.stringify(name)} is not an internal topic`);
}

function existingTopic(image: MetadataImage, name: string): TopicImage {
  const topic = image.topics.named(name);
  if (topic !== undefined) return topic;
  throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${JSON.stringify(name)} does not exist`);
}

function createdResult({ name, id: topicId, partitions }: TopicImage): v1.CreateTopicsResult {
  const [first] = partitions;
  const replicationFactor = first === undefined ? 0 : targetOf(first).length;
  return { name, topicId, partitions: partitions.length, replicationFactor, error: undefined };
}

function duplicateNames(topics: readonly { readonly name: string }[]): ReadonlySet<string> {
  const seen = new Set<string>();
  return new Set(topics.filter(({ name }) => seen.has(name) || !seen.add(name)).map(({ name }) => name));
}

function rejectDuplicates(name: string, repeated: ReadonlySet<string>): void {
  if (!repeated.has(name)) return;
  throw new BarnabasError('INVALID_REQUEST', `The request names topic ${JSON.stringify(name)} more than once`);
}
