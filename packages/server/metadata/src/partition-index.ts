/**
 * Counts of an image's partitions by broker and by condition, and the topics that have partitions in each condition.
 * MetadataDelta updates it with every record, so reading it never scans the cluster. Like the image, it is immutable.
 */
import { PersistentMap } from './persistent-map.js';
import { replicaTableOf, searchReplicaTable } from './replica-table.js';
import { NO_LEADER } from './topic-image.js';
import type { PartitionImage, TopicImage } from './topic-image.js';

/** The conditions that are indexed. A healthy partition that its preferred leader leads is in none of them. */
const CONDITIONS = [
  /** It has no leader. */
  'leaderless',
  /** The ISR lacks a replica, even one that is being added. Includes every partition below min.insync.replicas. */
  'underReplicated',
  /** A broker cannot use its replica. Includes every partition whose leader has lost records and leads in name only. */
  'withOfflineReplicas',
  'reassigning',
  /** Its preferred leader does not lead it. */
  'notPreferred',
] as const;

export type PartitionCondition = (typeof CONDITIONS)[number];

/** One bit for each of CONDITIONS, in that order. */
function conditionsOf(partition: PartitionImage): number {
  const { leader, replicas, isr, offlineReplicas, addingReplicas, removingReplicas } = partition;
  return (
    (leader === NO_LEADER ? 1 : 0) |
    (isr.length < replicas.length ? 2 : 0) |
    (offlineReplicas.length > 0 ? 4 : 0) |
    (addingReplicas.length + removingReplicas.length > 0 ? 8 : 0) |
    (leader === replicas[0] ? 0 : 16)
  );
}

/** The partitions of one broker. */
export interface BrokerPartitions {
  readonly replicas: number;
  /** Of `replicas`, those that reassignments are removing. */
  readonly removing: number;
  /** Of `replicas`, those that are out of sync, but neither offline nor in a partition that is being reassigned. */
  readonly catchingUp: number;
  readonly leaders: number;
  /** The partitions whose preferred leader it is. */
  readonly preferred: number;
  /** Of `preferred`, those that it does not lead. */
  readonly displaced: number;
}

/** A partition with its topic and number. */
export interface PartitionAt {
  readonly topic: TopicImage;
  readonly number: number;
  readonly partition: PartitionImage;
}

type Tally = { -readonly [Key in keyof BrokerPartitions]: number };
/** A number for each of CONDITIONS. */
type Counts = readonly number[];

const NO_PARTITIONS: BrokerPartitions = {
  replicas: 0,
  removing: 0,
  catchingUp: 0,
  leaders: 0,
  preferred: 0,
  displaced: 0,
};
const NO_COUNTS: Counts = CONDITIONS.map(() => 0);

interface Contents {
  readonly partitions: number;
  readonly totals: Counts;
  /** Only the topics that have a partition in some condition. */
  readonly byTopic: PersistentMap<string, Counts>;
  readonly byBroker: PersistentMap<number, BrokerPartitions>;
  /** By topic id. */
  readonly replicaTables: PersistentMap<string, string>;
}

const NO_CONTENTS: Contents = {
  partitions: 0,
  totals: NO_COUNTS,
  byTopic: PersistentMap.empty(),
  byBroker: PersistentMap.empty(),
  replicaTables: PersistentMap.empty(),
};

export class PartitionIndex {
  /** Builds the index by a scan, for topics that no delta has produced. */
  static of(topics: PersistentMap<string, TopicImage>): PartitionIndex {
    const update = new PartitionIndexUpdate(NO_CONTENTS);
    for (const { id, partitions } of topics.values()) {
      for (const state of partitions) update.count(id, state, 1);
      update.reassigned(id, partitions);
    }
    return update.finish(topics);
  }

  constructor(
    private readonly topics: PersistentMap<string, TopicImage>,
    private readonly contents: Contents,
  ) {}

  /** The number of partitions in the cluster. */
  get size(): number {
    return this.contents.partitions;
  }

  /** The number of partitions in the condition, in the cluster or in one topic. */
  count(condition: PartitionCondition, topicId?: string): number {
    const { totals, byTopic } = this.contents;
    return (topicId === undefined ? totals : byTopic.get(topicId))?.[CONDITIONS.indexOf(condition)] ?? 0;
  }

  ofBroker(brokerId: number): BrokerPartitions {
    return this.contents.byBroker.get(brokerId) ?? NO_PARTITIONS;
  }

  /** The topics that have a partition in any of the conditions, in the order of `TopicsImage.values`. */
  *topicsWith(...conditions: readonly PartitionCondition[]): Generator<TopicImage, void, undefined> {
    if (conditions.every((condition) => this.count(condition) === 0)) return;
    const positions = conditions.map((condition) => CONDITIONS.indexOf(condition));
    for (const [id, counts] of this.contents.byTopic) {
      const topic = positions.some((position) => counts[position] !== 0) ? this.topics.get(id) : undefined;
      if (topic !== undefined) yield topic;
    }
  }

  /** The partitions in any of the conditions. It visits only the topics that have one. */
  *partitionsWith(...conditions: readonly PartitionCondition[]): Generator<PartitionAt, void, undefined> {
    for (const topic of this.topicsWith(...conditions)) {
      for (const number of this.numbersWith(topic, ...conditions))
        yield { topic, number, partition: topic.partitions[number] as PartitionImage };
    }
  }

  /** The numbers of the topic's partitions that are in any of the conditions. */
  numbersWith({ partitions }: TopicImage, ...conditions: readonly PartitionCondition[]): number[] {
    const mask = conditions.reduce((bits, condition) => bits | (1 << CONDITIONS.indexOf(condition)), 0);
    const numbers: number[] = [];
    partitions.forEach((partition, number) => {
      if ((conditionsOf(partition) & mask) !== 0) numbers.push(number);
    });
    return numbers;
  }

  /** The numbers of the topic's partitions that have a replica on the broker, in ascending order. */
  numbersOn({ id, partitions }: TopicImage, brokerId: number): number[] {
    return searchReplicaTable(this.contents.replicaTables.get(id) ?? '', partitions, brokerId);
  }

  /** The partitions with a replica on the broker. It visits every topic, but no other partition. */
  *partitionsOn(brokerId: number): Generator<PartitionAt, void, undefined> {
    let remaining = this.ofBroker(brokerId).replicas;
    for (const topic of this.topics.values()) {
      if (remaining === 0) return;
      for (const number of this.numbersOn(topic, brokerId)) {
        remaining--;
        yield { topic, number, partition: topic.partitions[number] as PartitionImage };
      }
    }
  }

  update(): PartitionIndexUpdate {
    return new PartitionIndexUpdate(this.contents);
  }
}

/** Collects the changes of one delta. */
export class PartitionIndexUpdate {
  #partitions: number;
  readonly #totals: number[];
  readonly #topics = new Map<string, number[]>();
  readonly #brokers = new Map<number, Tally>();
  readonly #reassigned = new Map<string, readonly PartitionImage[]>();
  #replicaTables: Contents['replicaTables'];

  constructor(private readonly base: Contents) {
    this.#partitions = base.partitions;
    this.#totals = [...base.totals];
    this.#replicaTables = base.replicaTables;
  }

  get size(): number {
    return this.#partitions;
  }

  /** Adds a partition's state with 1, and removes it with -1. */
  count(topicId: string, partition: PartitionImage, sign: 1 | -1): void {
    const { replicas, isr, leader, addingReplicas, removingReplicas, offlineReplicas } = partition;
    this.#partitions += sign;
    const conditions = conditionsOf(partition);
    if (conditions !== 0) this.#countConditions(topicId, conditions, sign);
    const mayCatchUp = isr.length < replicas.length && addingReplicas.length + removingReplicas.length === 0;
    for (const id of replicas) {
      const tally = this.#tallyOf(id);
      tally.replicas += sign;
      if (id === leader) tally.leaders += sign;
      if (removingReplicas.length > 0 && removingReplicas.includes(id)) tally.removing += sign;
      if (mayCatchUp && !isr.includes(id) && !offlineReplicas.includes(id)) tally.catchingUp += sign;
      if (id !== replicas[0]) continue;
      tally.preferred += sign;
      if (id !== leader) tally.displaced += sign;
    }
  }

  /** Notes that the topic's replicas change. `partitions` is read later, and is empty for a deleted topic. */
  reassigned(topicId: string, partitions: readonly PartitionImage[]): void {
    this.#reassigned.set(topicId, partitions);
  }

  /** Does the work that `reassigned` has left. Otherwise the end of a snapshot would have to do it for all topics. */
  catchUp(): void {
    for (const [id, partitions] of this.#reassigned) {
      const tables = this.#replicaTables;
      this.#replicaTables = partitions.length === 0 ? tables.delete(id) : tables.set(id, replicaTableOf(partitions));
    }
    this.#reassigned.clear();
  }

  finish(topics: PersistentMap<string, TopicImage>): PartitionIndex {
    this.catchUp();
    let { byTopic, byBroker } = this.base;
    for (const [id, counts] of this.#topics)
      byTopic = counts.some((count) => count !== 0) ? byTopic.set(id, counts) : byTopic.delete(id);
    for (const [id, tally] of this.#brokers)
      byBroker = tally.replicas === 0 ? byBroker.delete(id) : byBroker.set(id, tally);
    return new PartitionIndex(topics, {
      partitions: this.#partitions,
      totals: this.#totals,
      byTopic,
      byBroker,
      replicaTables: this.#replicaTables,
    });
  }

  #countConditions(topicId: string, conditions: number, sign: number): void {
    let counts = this.#topics.get(topicId);
    if (counts === undefined) {
      counts = (this.base.byTopic.get(topicId) ?? NO_COUNTS).slice();
      this.#topics.set(topicId, counts);
    }
    for (let position = 0; position < CONDITIONS.length; position++) {
      if ((conditions & (1 << position)) === 0) continue;
      counts[position] = (counts[position] ?? 0) + sign;
      this.#totals[position] = (this.#totals[position] ?? 0) + sign;
    }
  }

  #tallyOf(brokerId: number): Tally {
    let tally = this.#brokers.get(brokerId);
    if (tally === undefined) {
      tally = { ...(this.base.byBroker.get(brokerId) ?? NO_PARTITIONS) };
      this.#brokers.set(brokerId, tally);
    }
    return tally;
  }
}
