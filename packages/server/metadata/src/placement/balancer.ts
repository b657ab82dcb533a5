/**
 * Selects the replica and leadership moves that balance broker load, for `barnabas rebalance` and self-healing. Pure:
 * the same loads always produce the same moves.
 *
 * Broker load has five dimensions: the fraction of the disk used by logs, bytes per second written for all replicas,
 * bytes per second received as a leader, the replica count and the leader count. A cluster is balanced when every
 * broker is within the tolerance of the mean in every dimension.
 *
 * Invariants:
 *   BA1  a partition keeps its replica count, and its replicas are all on different brokers
 *   BA2  its replicas are spread across machines and racks at least as well as before
 *   BA3  every move improves the balance; if no move would, none is made
 *   BA4  no disk is filled beyond MAX_DISK
 *   BA5  the number of bytes copied stays within the limit
 *
 * A replica moves to a broker near the partition's other replicas on the ring (broker-ring.ts), so that brokers keep few
 * peers. It moves further only when no near move helps. Among moves with similar gains, those that spread a topic across more brokers are preferred.
 */
import type { BrokerPlace } from '@barnabas/common';
import { BrokerRing } from './broker-ring.js';
import type { PartitionReplicas } from './replica-planner.js';
import { failureDomains, keepsSpread, ledBy, replaceReplica } from './rules.js';
import type { Domains } from './rules.js';

export interface BalancedBroker extends BrokerPlace {
  /** The total capacity for logs on the broker, or undefined if unknown. */
  readonly diskBytes: number | undefined;
}

export interface PartitionLoad extends PartitionReplicas {
  readonly sizeBytes: number;
  /** The partition's write rate, not counting replication. */
  readonly bytesPerSecond: number;
  /** The partition's replicas are busy: it counts toward the load, but is not moved. */
  readonly isBusy: boolean;
}

export interface BalanceOptions {
  readonly brokers: readonly BalancedBroker[];
  /** The allowed deviation from the mean, as a fraction of it. */
  readonly tolerance: number;
  /** The maximum number of log bytes to copy. */
  readonly maxBytes: number;
  /** If set, the plan is the best single replica move that this function permits, however small its gain. */
  readonly oneMove?: (partition: PartitionLoad, from: number, to: number) => boolean;
}

/** In the order of KINDS. */
export type Load = readonly [disk: number, written: number, led: number, replicas: number, leaders: number];

export interface Balance {
  /** The changed partitions with their new replica lists, largest gain first. */
  readonly changes: readonly PartitionReplicas[];
  readonly copiedBytes: number;
  readonly before: ReadonlyMap<number, Load>;
  readonly after: ReadonlyMap<number, Load>;
}

const DISK = 0;
const WRITE_RATE = 1;
const LEADER_RATE = 2;
const REPLICAS = 3;
const LEADERS = 4;
const KINDS = [DISK, WRITE_RATE, LEADER_RATE, REPLICAS, LEADERS] as const;
/** Idle partitions matter less than busy ones. */
const WEIGHTS: Load = [1, 1, 1, 0.25, 0.25];
/** Means below these thresholds (log size in bytes, and bytes per second) are treated as noise. */
const MIN_BYTES = 16 * 1024 * 1024;
const MIN_RATE = 10 * 1024;
const MAX_DISK = 0.85;
/** A change with a smaller gain is not worth the cost of copying. */
const MIN_GAIN = 1e-3;
/** A partition with one replica has no neighborhood. It is offered to this many of the least loaded brokers first. */
const SOLE_DESTINATIONS = 8;

export function balance(partitions: readonly PartitionLoad[], options: BalanceOptions): Balance {
  const balancer = new Balancer(partitions, options);
  const before = balancer.loads();
  while (balancer.improve() && options.oneMove === undefined);
  return { ...balancer.outcome(), before, after: balancer.loads() };
}

interface Change {
  readonly draft: Draft;
  readonly replicas: readonly number[];
  readonly copiedBytes: number;
  readonly gain: number;
  /** How many more replicas of the topic the source broker has than the destination broker, after the move. */
  readonly spread: number;
}

interface Draft extends PartitionLoad {
  current: readonly number[];
}

/** The load to correct, and the level of the neighborhoods within which replicas may move. */
interface Search {
  readonly kind: number;
  readonly broker: number;
  readonly level: number;
}

class Balancer {
  readonly #drafts: readonly Draft[];
  readonly #domains: readonly Domains[];
  readonly #ring: BrokerRing;
  readonly #loads: Map<number, number[]>;
  /** The target of each load kind, or 0 if it is ignored. For disks it is a fraction of the capacity. */
  readonly #means: readonly number[];
  readonly #capacities: ReadonlyMap<number, number>;
  readonly #changed = new Set<Draft>();
  readonly #byBroker = new Map<number, Set<Draft>>();
  /** The partitions with fewer than two replicas on the ring, which are near every broker. */
  readonly #unbound: readonly Draft[];
  /** Replicas by topic and broker. */
  readonly #topicReplicaCounts = new Map<string, number>();
  readonly #minGain: number;
  #copiedBytes = 0;

  constructor(
    partitions: readonly PartitionLoad[],
    private readonly options: BalanceOptions,
  ) {
    const { brokers } = options;
    this.#minGain = options.oneMove === undefined ? MIN_GAIN : 0;
    this.#domains = failureDomains(brokers);
    this.#ring = new BrokerRing(brokers);
    // Unless all disk capacities are known, treat them as equal.
    const areKnown = brokers.every(({ diskBytes }) => diskBytes !== undefined && diskBytes > 0);
    this.#capacities = new Map(brokers.map(({ id, diskBytes }) => [id, areKnown ? (diskBytes ?? 1) : 1]));
    this.#loads = new Map(brokers.map(({ id }) => [id, KINDS.map(() => 0)]));
    this.#drafts = partitions.map((partition) => ({ ...partition, current: partition.replicas }));
    for (const { id } of brokers) this.#byBroker.set(id, new Set());
    for (const draft of this.#drafts) this.#place(draft, 1);
    this.#unbound = this.#drafts.filter(({ replicas }) => replicas.filter((id) => this.#loads.has(id)).length < 2);
    const sum = (kind: number) => [...this.#loads.values()].reduce((total, load) => total + (load[kind] ?? 0), 0);
    const bytes = partitions.reduce((total, { sizeBytes, replicas }) => total + sizeBytes * replicas.length, 0);
    const isSeen = [
      bytes >= MIN_BYTES * brokers.length,
      ...[WRITE_RATE, LEADER_RATE].map((kind) => sum(kind) >= MIN_RATE * brokers.length),
      true,
      true,
    ];
    this.#means = KINDS.map((kind) => (isSeen[kind] === true ? sum(kind) / brokers.length : 0));
  }

  loads(): ReadonlyMap<number, Load> {
    return new Map([...this.#loads].map(([id, load]) => [id, [...load] as unknown as Load]));
  }

  outcome(): Pick<Balance, 'changes' | 'copiedBytes'> {
    const changes = [...this.#changed]
      .filter(({ current, replicas }) => current.some((id, position) => id !== replicas[position]))
      .map(({ topic, partition, current }) => ({ topic, partition, replicas: current }));
    return { changes, copiedBytes: this.#copiedBytes };
  }

  improve(): boolean {
    const uneven = this.#uneven();
    for (let level = 0; level <= this.#ring.maxLevel; level++) {
      if (uneven.some(({ kind, broker }) => this.#improve({ kind, broker, level }))) return true;
    }
    return false;
  }

  /** Applies the most effective changes for one unbalanced load. */
  #improve(search: Search): boolean {
    const candidates = this.#bestOfEach(search).sort((one, other) => rank(other) - rank(one));
    const minGain = Math.max(this.#minGain, (candidates[0]?.gain ?? 0) / 2);
    let hasImproved = false;
    // Each change reduces the gain of the later ones.
    for (const { draft, replicas } of candidates) {
      const change = this.#change(draft, replicas);
      if (change === undefined || change.gain < minGain) break;
      if (hasImproved && change.spread < 0) continue;
      this.#make(change);
      hasImproved = true;
      if (this.options.oneMove !== undefined) break;
    }
    return hasImproved;
  }

  #make({ draft, replicas, copiedBytes }: Change): void {
    this.#place(draft, -1);
    draft.current = replicas;
    this.#place(draft, 1);
    this.#copiedBytes += copiedBytes;
    this.#changed.add(draft);
  }

  #place(draft: Draft, sign: 1 | -1): void {
    this.#count(draft, draft.current, sign);
    for (const id of draft.current) {
      if (sign === 1) this.#byBroker.get(id)?.add(draft);
      else this.#byBroker.get(id)?.delete(draft);
      const key = `${id}/${draft.topic}`;
      this.#topicReplicaCounts.set(key, (this.#topicReplicaCounts.get(key) ?? 0) + sign);
    }
  }

  /** Returns the loads that are outside the tolerance, largest deviation first. */
  #uneven(): readonly { readonly kind: number; readonly broker: number; readonly deviation: number }[] {
    const found = KINDS.flatMap((kind) => {
      const mean = this.#means[kind] ?? 0;
      if (mean === 0) return [];
      return [...this.#loads].map(([broker, load]) => {
        return { kind, broker, deviation: ((load[kind] ?? 0) - mean) / mean };
      });
    });
    return found
      .filter(({ deviation }) => Math.abs(deviation) > this.options.tolerance)
      .sort((one, other) => Math.abs(other.deviation) - Math.abs(one.deviation) || one.broker - other.broker);
  }

  /** For each partition, finds the change that best corrects the broker's load. */
  #bestOfEach(search: Search): Change[] {
    const { kind, broker } = search;
    const isOverloaded = (this.#loads.get(broker)?.[kind] ?? 0) > (this.#means[kind] ?? 0);
    const changes: Change[] = [];
    const loadOf = (id: number): number => this.#loads.get(id)?.[kind] ?? 0;
    const emptiest = this.#ring.ids.toSorted((one, other) => loadOf(one) - loadOf(other)).slice(0, SOLE_DESTINATIONS);
    for (const draft of isOverloaded ? (this.#byBroker.get(broker) ?? []) : this.#draftsNear(search)) {
      if (draft.isBusy) continue;
      let best: Change | undefined;
      for (const replicas of isOverloaded ? this.#movesFrom(draft, search, emptiest) : this.#movesTo(draft, search)) {
        const change = this.#isPermitted(draft, replicas) ? this.#change(draft, replicas) : undefined;
        if (change === undefined || change.gain <= this.#minGain) continue;
        if (best === undefined || rank(change) > rank(best)) best = change;
      }
      if (best !== undefined) changes.push(best);
    }
    return changes;
  }

  #draftsNear({ broker, level }: Search): Iterable<Draft> {
    if (level === this.#ring.maxLevel) return this.#drafts;
    const near = new Set(this.#unbound);
    for (const id of [broker, ...this.#ring.neighborhood([broker], level)])
      for (const draft of this.#byBroker.get(id) ?? []) near.add(draft);
    return near;
  }

  #isPermitted(draft: Draft, replicas: readonly number[]): boolean {
    const { oneMove } = this.options;
    if (oneMove === undefined) return true;
    const from = draft.current.find((id) => !replicas.includes(id));
    const to = replicas.find((id) => !draft.current.includes(id));
    return from !== undefined && to !== undefined && oneMove(draft, from, to);
  }

  #movesFrom(
    { current }: Draft,
    { broker: from, level }: Search,
    emptiest: readonly number[],
  ): readonly (readonly number[])[] {
    const led = current[0] === from ? current.slice(1).filter((id) => this.#loads.has(id)) : [];
    const staying = current.filter((id) => id !== from);
    const near =
      staying.length === 0 && level < this.#ring.maxLevel ? emptiest : this.#ring.neighborhood(staying, level);
    const others = near.filter((to) => this.#mayMove(current, from, to));
    return [...led.map((leader) => ledBy(current, leader)), ...others.map((to) => replaceReplica(current, from, to))];
  }

  #movesTo({ current }: Draft, { broker: to, level }: Search): readonly (readonly number[])[] {
    if (current.includes(to)) return current[0] === to ? [] : [ledBy(current, to)];
    return current
      .filter((from) => this.#ring.levelOf(to, current, from) <= level && this.#mayMove(current, from, to))
      .map((from) => replaceReplica(current, from, to));
  }

  /** Checks BA1 and BA2. A replica on an excluded broker is never moved. */
  #mayMove(replicas: readonly number[], from: number, to: number): boolean {
    if (replicas.includes(to) || !this.#loads.has(from)) return false;
    return keepsSpread(this.#domains, replicas, from, to);
  }

  /** Returns undefined if the change exceeds the free space or the copy limit. */
  #change(draft: Draft, replicas: readonly number[]): Change | undefined {
    const { current, sizeBytes, replicas: original } = draft;
    // Moving a replica back to its original broker is free, and cancels the planned copy.
    const copies = (ids: readonly number[]) => ids.filter((id) => !original.includes(id)).length;
    const copiedBytes = (copies(replicas) - copies(current)) * sizeBytes;
    if (this.#copiedBytes + copiedBytes > this.options.maxBytes) return undefined;
    const added = replicas.find((id) => !current.includes(id));
    if (added !== undefined && !this.#hasSpace(added, sizeBytes)) return undefined;
    const touched = added === undefined ? current : [...current, added];
    const before = this.#unevenness(touched);
    this.#count(draft, current, -1);
    this.#count(draft, replicas, 1);
    const gain = before - this.#unevenness(touched);
    this.#count(draft, replicas, -1);
    this.#count(draft, current, 1);
    const removed = current.find((id) => !replicas.includes(id));
    const has = (id: number | undefined) => this.#topicReplicaCounts.get(`${id}/${draft.topic}`) ?? 0;
    const spread = added === undefined ? 0 : has(removed) - 1 - (has(added) + 1);
    return { draft, replicas, copiedBytes, gain, spread };
  }

  /** Uses squared deviations, so that one broker far from the mean outweighs several that are close to it. */
  #unevenness(brokers: Iterable<number>): number {
    let sum = 0;
    for (const id of brokers) {
      const load = this.#loads.get(id);
      if (load === undefined) continue;
      for (const kind of KINDS) {
        const mean = this.#means[kind] ?? 0;
        if (mean > 0) sum += WEIGHTS[kind] * ((load[kind] ?? 0) / mean - 1) ** 2;
      }
    }
    return sum;
  }

  #hasSpace(id: number, bytes: number): boolean {
    const capacity = this.#capacities.get(id) ?? 1;
    return capacity === 1 || (this.#loads.get(id)?.[DISK] ?? 0) + bytes / capacity <= MAX_DISK;
  }

  #count({ sizeBytes, bytesPerSecond }: Draft, replicas: readonly number[], sign: 1 | -1): void {
    replicas.forEach((id, position) => {
      const load = this.#loads.get(id);
      if (load === undefined) return;
      const [isLeader, share] = [position === 0 ? 1 : 0, sizeBytes / (this.#capacities.get(id) ?? 1)];
      const replicaLoad: Load = [share, bytesPerSecond, isLeader * bytesPerSecond, 1, isLeader];
      for (const kind of KINDS) load[kind] = (load[kind] ?? 0) + sign * replicaLoad[kind];
    });
  }
}

const rank = ({ gain, spread }: Change): number => gain * (1 + 0.05 * Math.max(-10, Math.min(10, spread)));
