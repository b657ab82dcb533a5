/**
 * Places each new partition on one of the broker sets (broker-sets.ts): the next broker with the fewest replicas of the
 * topic gets the partition, together with the least loaded of its sets. If all sets are consecutive brokers, the
 * brokers take turns in ring order, so that the sets lie end to end, from where the cluster is emptiest. Otherwise
 * the brokers with the fewest replicas of all topics go first.
 *
 * Resulting properties (replica-placement.test.ts, broker-sets.test.ts):
 *   RPL1  replicas of a partition are on different brokers, and on different machines and racks if there are enough
 *   RPL2  if machines and racks are equal in size, or not set, a topic's replica counts differ by at most one
 *   RPL3  the preferred leader is serving, and brokers that are not serving are used only if too few are
 *   RPL4  if machines and racks are equal in size, or not set, a broker has at most 2 × (replication factor − 1) peers
 *   RPL5  replicas and preferred leaders are balanced across topics
 *   RPL6  the followers of a leader take turns as its successor
 * Brokers without a rack count as one rack. A broker that reports no machine counts as its own machine.
 */
import type { Random } from '@barnabas/common';
import { BrokerSets } from './broker-sets.js';
import type { PlacementBroker, SetTable } from './broker-sets.js';
import { ReplicaMover } from './replica-mover.js';

export type { PlacementBroker } from './broker-sets.js';

/** The replicas and preferred leaderships of a broker, across all topics. */
export interface BrokerCounts {
  readonly replicas: number;
  readonly leaders: number;
}

export interface PlacerOptions {
  /** The brokers that may take replicas. */
  readonly brokers: readonly PlacementBroker[] | BrokerSets;
  /** Chooses where the topic starts if `countsOf` is not given. */
  readonly random: Random;
  /** Replica lists of the topic's existing partitions. */
  readonly existing?: readonly (readonly number[])[];
  /** The number of partitions that will be placed. Default: 1. */
  readonly partitions?: number;
  /** Includes `existing`. */
  readonly countsOf?: (id: number) => BrokerCounts | undefined;
}

export interface PlacementRequest extends PlacerOptions {
  readonly partitions: number;
  /** At most the number of brokers, of which at least one must be serving. */
  readonly replicationFactor: number;
}

/** One replica list for each partition, the preferred leader first. */
export function placeReplicas(request: PlacementRequest): number[][] {
  const placer = new ReplicaPlacer(request);
  return Array.from({ length: request.partitions }, () => placer.place(request.replicationFactor));
}

type Members = readonly number[];

/** Where the sets overlap unevenly, the cluster's balance can outweigh this many replicas of the topic's balance. */
const MAX_CLUSTER_BIAS = 2.5;

/** Chooses brokers for the partitions of one topic. Each choice counts toward later ones. */
export class ReplicaPlacer {
  readonly #sets: BrokerSets;
  readonly #partitions: number;
  readonly #topicReplicas: Int32Array;
  readonly #topicLeaders: Int32Array;
  /** The topic's partitions on each set, by its first member. */
  readonly #setUses: Int32Array;
  readonly #clusterLeaders: Int32Array;
  readonly #clusterReplicas: Int32Array;
  /** Before this placer's choices. */
  readonly #clusterPartitions: number;
  readonly #firstSet: number;
  /** The brokers, ordered by their replicas in the cluster. */
  #emptiestFirst: Members | undefined;
  /** The position of the last turn, on the ring or in `#emptiestFirst`. */
  #cursor = -1;
  /** No broker has fewer replicas of the topic. */
  #fewest = 0;
  #placed = 0;

  constructor({ brokers, existing = [], random, partitions = 1, countsOf }: PlacerOptions) {
    this.#sets = brokers instanceof BrokerSets ? brokers : new BrokerSets(brokers);
    this.#partitions = partitions;
    const { ids, indexes } = this.#sets;
    this.#topicReplicas = new Int32Array(ids.length);
    this.#topicLeaders = new Int32Array(ids.length);
    this.#clusterReplicas = new Int32Array(ids.length);
    this.#clusterLeaders = new Int32Array(ids.length);
    for (const replicas of existing) {
      for (const id of replicas) add(this.#topicReplicas, indexes.get(id), 1);
      add(this.#topicLeaders, indexes.get(replicas[0] ?? -1), 1);
    }
    this.#setUses = this.#topicLeaders.slice();
    ids.forEach((id, index) => {
      const counts = countsOf?.(id);
      this.#clusterReplicas[index] = counts?.replicas ?? 0;
      this.#clusterLeaders[index] = counts?.leaders ?? 0;
    });
    this.#clusterPartitions = this.#clusterLeaders.reduce((total, count) => total + count, 0);
    this.#firstSet = countsOf === undefined ? random.below(Math.max(1, ids.length)) : 0;
  }

  /** Returns the replica list of a new partition. */
  place(replicationFactor: number): number[] {
    const table = this.#sets.ofSize(replicationFactor);
    if (table.sets.length === 0) return [];
    const { cycle } = table;
    const set =
      cycle !== undefined && this.#placed % cycle === 0 ? this.#startCycle(table, cycle) : this.#nextSet(table);
    if (cycle !== undefined) this.#cursor = set.at(-1) ?? 0;
    const leader = this.#leaderOf(set, cycle !== undefined);
    const followers = set.filter((member) => member !== leader);
    const turn = at(this.#clusterLeaders, leader) % Math.max(1, followers.length);
    for (const member of set) add(this.#topicReplicas, member, 1);
    for (const member of set) add(this.#clusterReplicas, member, 1);
    this.#placed++;
    add(this.#setUses, set[0], 1);
    add(this.#topicLeaders, leader, 1);
    add(this.#clusterLeaders, leader, 1);
    return [leader, ...followers.slice(turn), ...followers.slice(0, turn)].map((member) => this.#sets.ids[member] ?? 0);
  }

  /** Returns the list with each leaving broker replaced by a serving one, or undefined if there are too few. */
  move(replicas: readonly number[], leaving: readonly number[]): readonly number[] | undefined {
    const { serving, indexes } = this.#sets;
    const countOf = (id: number): number => at(this.#topicReplicas, indexes.get(id));
    const moved = new ReplicaMover(serving, countOf).move(replicas, leaving, countOf);
    if (moved === undefined) return undefined;
    for (const id of replicas) add(this.#topicReplicas, indexes.get(id), -1);
    for (const id of moved) add(this.#topicReplicas, indexes.get(id), 1);
    return moved;
  }

  /** Continues where the topic's existing partitions end. An incomplete cycle covers the emptiest brokers. */
  #startCycle({ sets }: SetTable, cycle: number): Members {
    const remaining = this.#partitions - this.#placed;
    const length = remaining < cycle ? (remaining * (sets[0]?.length ?? 0)) % sets.length : 0;
    const covered = arcSums(this.#clusterReplicas.subarray(0, sets.length), Math.max(0, length));
    const start = lowest(
      sets.map((_, index) => (index + this.#firstSet) % sets.length),
      (index) => sum(this.#topicReplicas, sets[index] ?? []),
      (index) => at(this.#topicReplicas, index),
      (index) => -at(this.#topicReplicas, (index + sets.length - 1) % sets.length),
      (index) => at(covered, index),
      (index) => at(this.#setUses, index),
      (index) => at(this.#clusterLeaders, index),
    );
    return sets[start] ?? [];
  }

  #nextSet({ byBroker, cycle }: SetTable): Members {
    const order = cycle === undefined ? (this.#emptiestFirst ??= this.#sortByLoad()) : undefined;
    const brokers = order?.length ?? this.#sets.serving.ids.length;
    for (let step = 1; ; step++) {
      const position = (this.#cursor + step) % brokers;
      const broker = order?.[position] ?? position;
      const sets = byBroker[broker] ?? [];
      if (sets.length > 0 && at(this.#topicReplicas, broker) <= this.#fewest) {
        this.#cursor = position;
        return this.#leastLoaded(sets, cycle === undefined ? MAX_CLUSTER_BIAS : 0);
      }
      if (step % brokers === 0) this.#fewest++;
    }
  }

  #sortByLoad(): Members {
    const { ids } = this.#sets;
    return ids
      .map((_, index) => (index + this.#firstSet) % ids.length)
      .sort((one, other) => at(this.#clusterReplicas, one) - at(this.#clusterReplicas, other));
  }

  #leastLoaded(sets: readonly Members[], maxBias: number): Members {
    const excess = (counts: Int32Array, set: Members, best: Members): number => sum(counts, set) - sum(counts, best);
    return sets.reduce((best, set) => {
      const bias = Math.max(-maxBias, Math.min(maxBias, excess(this.#clusterReplicas, set, best)));
      return excess(this.#topicReplicas, set, best) + bias < 0 ? set : best;
    });
  }

  /**
   * In a full round on consecutive sets, every broker gets one leadership, so other topics do not matter. Each broker
   * then leads the set that starts at it, and sends to as few followers as possible. Pairs swap roles in every other
   * round, because a leader would otherwise have only one successor.
   */
  #leaderOf(set: Members, isRegular: boolean): number {
    const brokers = this.#sets.serving.ids.length;
    const round = Math.floor(this.#placed / brokers);
    const isFullRound = isRegular && (round + 1) * brokers <= this.#partitions;
    const isSwapped = set.length === 2 && (Math.floor(this.#clusterPartitions / brokers) + round) % 2 === 1;
    return lowest(
      (isSwapped ? set.toReversed() : set).filter((member) => member < brokers),
      (member) => at(this.#topicLeaders, member),
      (member) => (isFullRound ? 0 : at(this.#clusterLeaders, member)),
    );
  }
}

/** For each index of a ring of counts, the sum of `length` counts from it on. */
function arcSums(counts: Int32Array, length: number): Int32Array {
  let total = counts.subarray(0, length).reduce((before, count) => before + count, 0);
  return counts.map((count, index) => {
    const fromHere = total;
    total += at(counts, (index + length) % counts.length) - count;
    return fromHere;
  });
}

/** Returns the first of the items that are lowest by each criterion in turn. Unlike `pickBest`, it builds no ranks. */
function lowest<T>(items: readonly T[], ...criteria: readonly ((item: T) => number)[]): T {
  return items.reduce((best, item) => {
    for (const criterion of criteria) {
      const difference = criterion(item) - criterion(best);
      if (difference !== 0) return difference < 0 ? item : best;
    }
    return best;
  });
}

const at = (counts: Int32Array, index: number | undefined): number => (index === undefined ? 0 : (counts[index] ?? 0));

function add(counts: Int32Array, index: number | undefined, amount: number): void {
  if (index !== undefined) counts[index] = at(counts, index) + amount;
}

function sum(counts: Int32Array, members: Members): number {
  let total = 0;
  for (const member of members) total += at(counts, member);
  return total;
}
