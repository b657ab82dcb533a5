/**
 * Plans replica placement for `barnabas reassign generate` and for declared replication factors. Replicas are balanced
 * across the allowed brokers and spread across machines and racks, with as few moves as possible. Pure: the same
 * cluster always produces the same plan.
 *
 * Invariants:
 *   RP1  a partition has the requested number of replicas, each on a different allowed broker
 *   RP2  no machine holds more replicas of a partition than necessary and, subject to that, neither does any rack:
 *        counts differ by at most one, as far as their sizes allow
 *   RP3  no replica can move to a broker with two fewer replicas without violating RP1 or RP2; with one rack or none,
 *        and one broker per machine, replica counts therefore differ by at most one between brokers
 *   RP4  the same holds for preferred leaders, chosen among each partition's replicas
 *   RP5  planning is idempotent, and does not change an assignment that already satisfies RP2 to RP4
 *
 * Balance is measured only over the partitions being planned. Other partitions are ignored.
 */
import { machineOf } from '@barnabas/common';
import type { BrokerPlace } from '@barnabas/common';

/** Brokers without a rack are treated as sharing one rack. */
export type PlannedBroker = BrokerPlace;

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

/** The maximum number of a partition's replicas per machine and per rack. */
interface Limits {
  readonly machines: ReadonlyMap<string, number>;
  readonly racks: ReadonlyMap<string, number>;
}

interface Draft {
  readonly topic: string;
  readonly partition: number;
  readonly wanted: number;
  readonly limits: Limits;
  replicas: number[];
}

class Planner {
  readonly #racks: ReadonlyMap<number, string>;
  readonly #machines: ReadonlyMap<number, string>;
  /** The replica count of each broker, ordered by broker id. */
  readonly #loads: Map<number, number>;
  readonly #limits = new Map<number, Limits>();

  constructor(brokers: readonly PlannedBroker[]) {
    const sorted = [...brokers].sort((one, other) => one.id - other.id);
    this.#racks = new Map(sorted.map(({ id, rack }) => [id, rack]));
    this.#machines = new Map(sorted.map((broker) => [broker.id, machineOf(broker)]));
    this.#loads = new Map(sorted.map(({ id }) => [id, 0]));
  }

  /** Keeps up to `wanted` existing replicas that are on eligible brokers and within the machine and rack limits. */
  add(topic: string, partition: number, replicas: readonly number[], wanted: number): Draft {
    const draft: Draft = { topic, partition, wanted, limits: this.#limitsFor(wanted), replicas: [] };
    for (const id of new Set(replicas)) {
      if (draft.replicas.length < wanted && this.#mayAdd(draft, id)) this.#placeReplica(draft, id);
    }
    return draft;
  }

  /** Adds each partition's missing replicas, always on the least loaded broker. */
  fill(drafts: readonly Draft[]): void {
    for (const draft of drafts) {
      while (draft.replicas.length < draft.wanted) {
        const next = this.#leastLoaded((id) => this.#mayAdd(draft, id));
        // RP2: any placement within the limits leaves capacity for the remaining replicas.
        if (next === undefined) throw new Error(`Not enough brokers for ${draft.wanted} replicas`);
        this.#placeReplica(draft, next);
      }
    }
  }

  /** Moves single replicas to less loaded brokers as long as that improves the balance. */
  balance(drafts: readonly Draft[]): void {
    const byBroker = new Map<number, Set<Draft>>([...this.#loads.keys()].map((id) => [id, new Set()]));
    for (const draft of drafts) for (const id of draft.replicas) byBroker.get(id)?.add(draft);
    while (this.#moveOne(byBroker));
  }

  #moveOne(byBroker: ReadonlyMap<number, Set<Draft>>): boolean {
    const byLoad = [...this.#loads].sort(([, one], [, other]) => other - one);
    for (const [from, fromLoad] of byLoad) {
      for (const [to, toLoad] of byLoad.toReversed()) {
        if (fromLoad - toLoad < 2) break;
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

  /** Prefers moving a follower to moving a preferred leader, because that does not affect clients. */
  #movable(held: ReadonlySet<Draft>, from: number, to: number): Draft | undefined {
    let leader: Draft | undefined;
    for (const draft of held) {
      if (!this.#mayMove(draft, from, to)) continue;
      if (draft.replicas[0] !== from) return draft;
      leader ??= draft;
    }
    return leader;
  }

  #mayMove(draft: Draft, from: number, to: number): boolean {
    const left = { ...draft, replicas: draft.replicas.filter((id) => id !== from) };
    return !draft.replicas.includes(to) && this.#hasCapacity(left, to);
  }

  #move(draft: Draft, from: number, to: number): void {
    draft.replicas = draft.replicas.map((id) => (id === from ? to : id));
    this.#count(from, -1);
    this.#count(to, 1);
  }

  #mayAdd(draft: Draft, id: number): boolean {
    return this.#racks.has(id) && !draft.replicas.includes(id) && this.#hasCapacity(draft, id);
  }

  #hasCapacity({ replicas, limits }: Draft, id: number): boolean {
    const isWithin = (domains: ReadonlyMap<number, string>, max: ReadonlyMap<string, number>): boolean => {
      const domain = domains.get(id) ?? '';
      return replicas.filter((other) => domains.get(other) === domain).length < (max.get(domain) ?? 0);
    };
    return isWithin(this.#machines, limits.machines) && isWithin(this.#racks, limits.racks);
  }

  #placeReplica(draft: Draft, id: number): void {
    draft.replicas.push(id);
    this.#count(id, 1);
  }

  #count(id: number, change: number): void {
    this.#loads.set(id, (this.#loads.get(id) ?? 0) + change);
  }

  #leastLoaded(allowed: (id: number) => boolean): number | undefined {
    let best: number | undefined;
    for (const [id, load] of this.#loads) {
      if (allowed(id) && (best === undefined || load < (this.#loads.get(best) ?? 0))) best = id;
    }
    return best;
  }

  /** RP2: computes the machine limits first, then the rack limits from the capacity of their machines. */
  #limitsFor(wanted: number): Limits {
    const existing = this.#limits.get(wanted);
    if (existing !== undefined) return existing;
    const machines = levelled(sumsOf([...this.#machines.values()].map((machine) => [machine, 1])), wanted);
    const racks = new Map([...this.#machines].map(([id, machine]) => [machine, this.#racks.get(id) ?? '']));
    const capacity = sumsOf([...machines].map(([machine, max]) => [racks.get(machine) ?? '', max]));
    const limits = { machines, racks: levelled(capacity, wanted) };
    this.#limits.set(wanted, limits);
    return limits;
  }
}

function sumsOf(amounts: readonly (readonly [key: string, amount: number])[]): ReadonlyMap<string, number> {
  const sums = new Map<string, number>();
  for (const [key, amount] of amounts) sums.set(key, (sums.get(key) ?? 0) + amount);
  return sums;
}

/** Caps the sizes at the lowest level at which their sum still reaches `wanted`. */
function levelled(sizes: ReadonlyMap<string, number>, wanted: number): ReadonlyMap<string, number> {
  const capacity = (level: number) => [...sizes.values()].reduce((sum, size) => sum + Math.min(size, level), 0);
  const highest = Math.max(0, ...sizes.values());
  let level = 0;
  while (capacity(level) < wanted && level < highest) level++;
  return new Map([...sizes].map(([key, size]) => [key, Math.min(size, level)]));
}

/** RP4: changes the order of replicas only, which moves no data. */
function balanceLeaders(drafts: readonly Draft[], before: readonly PartitionReplicas[]): void {
  // The previous leader remains the leader if it still has a replica.
  drafts.forEach((draft, index) => {
    const leader = before[index]?.replicas[0];
    if (leader !== undefined && draft.replicas.includes(leader)) putFirst(draft, leader);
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
      putFirst(draft, best);
      changed = true;
    }
  }
}

function putFirst(draft: Draft, leader: number): void {
  if (draft.replicas[0] !== leader) draft.replicas = [leader, ...draft.replicas.filter((id) => id !== leader)];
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
