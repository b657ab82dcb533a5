/**
 * The partitions that remain to be re-evaluated after brokers were fenced, were unfenced or began to shut down. The
 * broker's record is committed first, and the partitions follow in slices, between which other requests are decided.
 * Protocol: docs/protocols/metadata.md, section 4.
 *
 * Invariants:
 *   PE1  each slice decides from the latest image, so a later event of the same broker supersedes an earlier one
 *   PE2  until its slice, a partition keeps its leader, ISR and ELR, whose members have all committed records
 *   PE3  nothing here is replicated: a new active controller re-evaluates every partition
 */
import type { PartitionImage, TopicImage } from '@barnabas/metadata';
import type { BrokerStates } from './broker-states.js';
import type { Unit } from './decision.js';
import type { PartitionElections } from './leader-election.js';
import { isReassigning } from './partition-change.js';

/** Skipping this many partitions takes about as long as changing one. */
const SKIPS_PER_CHANGE = 25;

export class PendingElections {
  /** By topic id, in the order of their turns: the first partition that remains. */
  readonly #topics = new Map<string, number>();
  #brokers: Set<number> | 'all' = new Set();

  get isEmpty(): boolean {
    return this.#topics.size === 0;
  }

  /** Adds the partitions of these topics that have a replica on one of the brokers. */
  add(topics: Iterable<TopicImage>, brokers: readonly number[] | 'all'): void {
    if (this.isEmpty) this.#brokers = new Set();
    if (brokers === 'all') this.#brokers = brokers;
    else if (this.#brokers !== 'all') for (const id of brokers) this.#brokers.add(id);
    for (const { id } of topics) this.#topics.set(id, 0);
  }

  /** Re-evaluates at most `size` partitions, and returns their changes. */
  takeSlice(elections: PartitionElections, size: number): Unit[] {
    const units: Unit[] = [];
    const { topics } = elections.image;
    const [soleBroker] = this.#brokers !== 'all' && this.#brokers.size === 1 ? this.#brokers : [];
    let budget = size * SKIPS_PER_CHANGE;
    for (const [topicId, first] of this.#topics) {
      const topic = topics.withId(topicId);
      if (topic === undefined) {
        this.#topics.delete(topicId);
        continue;
      }
      // One broker has few of the partitions, and the index finds them. Several have many.
      const numbers = soleBroker === undefined ? undefined : topics.index.numbersOn(topic, soleBroker);
      for (let at = numbers === undefined ? first : 0; at < (numbers ?? topic.partitions).length; at++) {
        const number = numbers?.[at] ?? at;
        if (number < first) continue;
        if (budget <= 0) {
          this.#topics.set(topicId, number);
          return units;
        }
        const partition = topic.partitions[number];
        const isAffected = partition !== undefined && this.#isAffected(partition, elections.brokerStates);
        budget -= isAffected ? SKIPS_PER_CHANGE : 1;
        const record = isAffected ? elections.change({ topic, number, partition }, {}) : undefined;
        if (record !== undefined) units.push([record]);
      }
      this.#topics.delete(topicId);
    }
    return units;
  }

  #isAffected(partition: PartitionImage, states: BrokerStates): boolean {
    const brokers = this.#brokers;
    if (brokers === 'all') return hasAbsentMember(partition, states) || isInTransition(partition);
    for (const id of partition.replicas) if (brokers.has(id)) return hasAbsentMember(partition, states);
    return false;
  }
}

function hasAbsentMember({ leader, isr }: PartitionImage, states: BrokerStates): boolean {
  for (const id of isr) if (!states.serves(id)) return true;
  return !states.serves(leader);
}

/** Such a partition also depends on the configuration, whose defaults a new controller may have changed. */
function isInTransition(partition: PartitionImage): boolean {
  const { eligibleLeaderReplicas, lastKnownElr, offlineReplicas, lostReplicas } = partition;
  const listed = eligibleLeaderReplicas.length + lastKnownElr.length + offlineReplicas.length;
  return listed > 0 || lostReplicas !== undefined || isReassigning(partition);
}
