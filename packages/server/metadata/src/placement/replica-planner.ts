/**
 * Plans replica placement for `barnabas reassign generate` and for declared replication factors. Replicas are balanced
 * across the allowed brokers and spread across machines and racks, with as few moves as possible. Pure: the same
 * cluster always produces the same plan.
 *
 * Invariants:
 *   RP1  a partition has the requested number of replicas, each on a different allowed broker
 *   RP2  no machine holds more replicas of a partition than necessary and, subject to that, neither does any rack:
 *        counts differ by at most one, as far as their sizes allow
 *   RP3  no replica can move to a serving broker with two fewer replicas without violating RP1 or RP2; with one rack or
 *        none, and one broker per machine, replica counts therefore differ by at most one between serving brokers
 *   RP4  the same holds for preferred leaders, chosen among each partition's replicas
 *   RP5  planning is idempotent, and does not change an assignment that already satisfies RP2 to RP4
 *   RP6  a broker that is not serving gets a new replica only if RP1 or RP2 requires it
 *
 * Within these rules, new replicas go near the partition's other replicas on the ring (broker-ring.ts).
 * Balance is measured only over the partitions being planned. Other partitions are ignored.
 */
import type { BrokerPlace } from '@barnabas/common';
import { BrokerRing } from './broker-ring.js';
import { failureDomains, keepsSpread, ledBy, pickBest, replaceReplica, serves, spreadRank } from './rules.js';
import type { BrokerLiveness, Domains } from './rules.js';

export type PlannedBroker = BrokerPlace & BrokerLiveness;

export interface PartitionReplicas {
  readonly topic: string;
  readonly partition: number;
  /** Broker ids, the preferred leader first. */
  readonly replicas: readonly number[];
  /** The log directory of each replica, if the plan specifies them. */
  readonly logDirs?: readonly string[];
}

export interface PlanOptions {
  /** The brokers that may hold replicas. There must be at least as many as the replication factor. */
  readonly brokers: readonly PlannedBroker[];
  /** If undefined, each partition keeps its replication factor. */
  readonly replicationFactor?: number | undefined;
}

/** Returns the full plan in partition order, including unchanged partitions. */
export function planReassignment(
  partitions: readonly PartitionReplicas[],
  options: PlanOptions,
): readonly PartitionReplicas[] {
  const planner = new Planner(options.brokers);
  const drafts = partitions.map(({ topic, partition, replicas }) => {
    return planner.add(topic, partition, replicas, options.replicationFactor ?? replicas.length);
  });
  planner.fill(drafts);
  planner.balance(drafts);
  balanceLeaders(drafts, partitions);
  return drafts.map(({ topic, partition, replicas }) => ({ topic, partition, replicas: [...replicas] }));
}

interface Draft {
  readonly topic: string;
  readonly partition: number;
  readonly wanted: number;
  /** The replicas before the plan. Any other replica must be copied anyway, so moving it again is free. */
  readonly original: readonly number[];
  replicas: number[];
}

class Planner {
  readonly #domains: readonly Domains[];
  readonly #ring: BrokerRing;
  readonly #serving: ReadonlySet<number>;
  /** The replica count of each broker, ordered by broker id. */
  readonly #loads: Map<number, number>;

  constructor(brokers: readonly PlannedBroker[]) {
    const sorted = [...brokers].sort((one, other) => one.id - other.id);
    this.#domains = failureDomains(sorted);
    this.#ring = new BrokerRing(sorted);
    this.#serving = new Set(sorted.filter(serves).map(({ id }) => id));
    this.#loads = new Map(sorted.map(({ id }) => [id, 0]));
  }

  /** Keeps as many existing replicas as RP1 and RP2 allow, preferring those that come first in the list. */
  add(topic: string, partition: number, replicas: readonly number[], wanted: number): Draft {
    const spread = this.#complete([], wanted, (id) => [replicas.includes(id) ? 0 : 1, replicas.indexOf(id)]);
    const kept = [...new Set(replicas)].filter((id) => spread.includes(id));
    for (const id of kept) this.#count(id, 1);
    return { topic, partition, wanted, original: replicas, replicas: kept };
  }

  /** Adds each partition's missing replicas, on the brokers that follow its first replica on the ring. */
  fill(drafts: readonly Draft[]): void {
    for (const draft of drafts) {
      const { replicas, wanted } = draft;
      draft.replicas = this.#complete(replicas, wanted, (id) => [
        this.#serving.has(id) ? 0 : 1,
        replicas[0] === undefined ? this.#loadOf(id) : this.#ring.stepsBetween(replicas[0], id),
      ]);
      for (const id of draft.replicas.slice(replicas.length)) this.#count(id, 1);
    }
  }

  /** Extends a list to `wanted` replicas. `preference` ranks the brokers that spread them equally well. */
  #complete(replicas: readonly number[], wanted: number, preference: (id: number) => readonly number[]): number[] {
    const chosen = [...replicas];
    while (chosen.length < wanted) {
      const free = [...this.#loads.keys()].filter((id) => !chosen.includes(id));
      const best = pickBest(free, (id) => [...spreadRank(this.#domains, chosen, id), ...preference(id)]);
      if (best === undefined) throw new Error(`Not enough brokers for ${wanted} replicas`);
      chosen.push(best);
    }
    return chosen;
  }

  /** Moves single replicas to less loaded brokers as long as that improves the balance. */
  balance(drafts: readonly Draft[]): void {
    for (let level = 0; level <= this.#ring.maxLevel; level++) while (this.#shiftNewReplicas(drafts, level));
    const byBroker = new Map<number, Set<Draft>>([...this.#loads.keys()].map((id) => [id, new Set()]));
    for (const draft of drafts) for (const id of draft.replicas) byBroker.get(id)?.add(draft);
    while (this.#moveOne(byBroker));
  }

  /** Moves each new replica to the emptiest broker of the neighborhood, if that improves the balance. */
  #shiftNewReplicas(drafts: readonly Draft[], level: number): boolean {
    let hasMoved = false;
    for (const draft of drafts) {
      for (const from of draft.replicas.filter((id) => !draft.original.includes(id))) {
        const staying = draft.replicas.filter((id) => id !== from);
        const improves = (to: number): boolean =>
          this.#loadOf(from) - this.#loadOf(to) >= 2 &&
          this.#serving.has(to) &&
          keepsSpread(this.#domains, draft.replicas, from, to);
        const to = pickBest(this.#ring.neighborhood(staying, level).filter(improves), (id) => [this.#loadOf(id)]);
        if (to === undefined) continue;
        this.#move(draft, from, to);
        hasMoved = true;
      }
    }
    return hasMoved;
  }

  #moveOne(byBroker: ReadonlyMap<number, Set<Draft>>): boolean {
    const byLoad = [...this.#loads].sort(([, one], [, other]) => other - one);
    for (const [from, fromLoad] of byLoad) {
      for (const [to, toLoad] of byLoad.toReversed()) {
        if (fromLoad - toLoad < 2) break;
        if (!this.#serving.has(to)) continue;
        const held = byBroker.get(from);
        const draft = this.#movable(held ?? new Set(), from, to);
        if (draft === undefined) continue;
        this.#move(draft, from, to);
        held?.delete(draft);
        byBroker.get(to)?.add(draft);
        return true;
      }
    }
    return false;
  }

  /** Prefers a partition near the destination, and then a follower, because moving one does not affect clients. */
  #movable(held: ReadonlySet<Draft>, from: number, to: number): Draft | undefined {
    return pickBest(
      [...held].filter(({ replicas }) => !replicas.includes(to) && keepsSpread(this.#domains, replicas, from, to)),
      ({ replicas, original }) => [
        Number(original.includes(from)),
        this.#ring.levelOf(to, replicas, from),
        Number(replicas[0] === from),
      ],
    );
  }

  #move(draft: Draft, from: number, to: number): void {
    draft.replicas = replaceReplica(draft.replicas, from, to);
    this.#count(from, -1);
    this.#count(to, 1);
  }

  #count(id: number, change: number): void {
    this.#loads.set(id, this.#loadOf(id) + change);
  }

  #loadOf(id: number): number {
    return this.#loads.get(id) ?? 0;
  }
}

/** RP4: changes the order of replicas only, which moves no data. */
function balanceLeaders(drafts: readonly Draft[], before: readonly PartitionReplicas[]): void {
  // The previous leader remains the leader if it still has a replica.
  drafts.forEach((draft, index) => {
    const leader = before[index]?.replicas[0];
    if (leader !== undefined && draft.replicas.includes(leader)) draft.replicas = ledBy(draft.replicas, leader);
  });
  const leaderCounts = new Map<number, number>();
  const leadsOf = (id: number | undefined) => (id === undefined ? 0 : (leaderCounts.get(id) ?? 0));
  for (const { replicas } of drafts)
    if (replicas[0] !== undefined) leaderCounts.set(replicas[0], leadsOf(replicas[0]) + 1);
  for (let changed = true; changed; ) {
    changed = false;
    for (const draft of drafts) {
      const [leader, ...others] = draft.replicas;
      const [best] = others.sort((one, other) => leadsOf(one) - leadsOf(other) || one - other);
      if (leader === undefined || best === undefined || leadsOf(leader) - leadsOf(best) < 2) continue;
      leaderCounts.set(leader, leadsOf(leader) - 1).set(best, leadsOf(best) + 1);
      draft.replicas = ledBy(draft.replicas, best);
      changed = true;
    }
  }
}

/** Counts the replicas that a plan places on brokers that did not hold the partition before. */
export function movedReplicas(before: readonly PartitionReplicas[], after: readonly PartitionReplicas[]): number {
  const old = new Map(before.map((item) => [`${item.partition}/${item.topic}`, item.replicas]));
  let moved = 0;
  for (const { topic, partition, replicas } of after) {
    const had = old.get(`${partition}/${topic}`) ?? [];
    moved += replicas.filter((id) => !had.includes(id)).length;
  }
  return moved;
}
