/**
 * The sets of brokers (copysets) on which new partitions are placed. For each replication factor, one set starts at
 * each broker, and continues with the next brokers on the ring that spread it best across machines and racks. If
 * that skips any broker, some would be in more sets than others, so the sets in the opposite direction are added.
 */
import type { BrokerPlace } from '@barnabas/common';
import { BrokerPool } from './broker-pool.js';
import { BrokerRing } from './broker-ring.js';

export interface PlacementBroker extends BrokerPlace {
  /** Neither fenced nor shutting down. */
  readonly serving: boolean;
}

/** The sets of one size. Brokers are represented by their index in `BrokerSets.ids`. */
export interface SetTable {
  /** The first member of a set is serving, and normally leads. */
  readonly sets: readonly (readonly number[])[];
  /** For each broker, the sets that contain it, the one that starts at it first. */
  readonly byBroker: readonly (readonly (readonly number[])[])[];
  /**
   * Defined if every set consists of consecutive brokers: the number of sets, laid end to end around the ring, after
   * which all brokers have the same number of replicas.
   */
  readonly cycle: number | undefined;
}

/** Can be reused for as long as the brokers do not change. */
export class BrokerSets {
  readonly serving: BrokerPool;
  /** The serving brokers in ring order, then the others. */
  readonly ids: readonly number[];
  readonly indexes: ReadonlyMap<number, number>;
  readonly #waiting: readonly PlacementBroker[];
  readonly #tables = new Map<number, SetTable>();

  /** `brokers` may take replicas. `registered` also includes those that may not. */
  constructor(brokers: readonly PlacementBroker[], registered: readonly BrokerPlace[] = brokers) {
    const serving = brokers.filter((broker) => broker.serving);
    this.serving = new BrokerPool(new BrokerRing(registered), serving);
    this.#waiting = brokers.filter((broker) => !broker.serving);
    this.ids = [...this.serving.ids, ...this.#waiting.map(({ id }) => id)];
    this.indexes = new Map(this.ids.map((id, index) => [id, index]));
  }

  ofSize(size: number): SetTable {
    const existing = this.#tables.get(size);
    if (existing !== undefined) return existing;
    const forward = this.#setsOf(size, 1);
    const { length } = forward;
    const isRegular =
      size <= length && forward.every((set, start) => set.every((member, step) => member === (start + step) % length));
    const sets = isRegular ? forward : distinct([...forward, ...this.#setsOf(size, -1)]);
    const byBroker = this.ids.map((): (readonly number[])[] => []);
    for (const set of sets) byBroker[set[0] ?? 0]?.push(set);
    for (const set of sets) for (const member of set.slice(1)) byBroker[member]?.push(set);
    let cycle = 1;
    while (isRegular && (cycle * size) % length !== 0) cycle++;
    const table = { sets, byBroker, cycle: isRegular ? cycle : undefined };
    this.#tables.set(size, table);
    return table;
  }

  /** Each set is in ring order from the broker at which it starts. */
  #setsOf(size: number, direction: 1 | -1): readonly (readonly number[])[] {
    return this.#lists(size, direction).map((ids) => {
      const members = ids.map((id) => this.indexes.get(id) ?? 0);
      const stepsTo = (member: number): number => (member - (members[0] ?? 0) + this.ids.length) % this.ids.length;
      return members.toSorted((one, other) => stepsTo(one) - stepsTo(other));
    });
  }

  /** Brokers that are not serving are used only if too few are. */
  #lists(size: number, direction: 1 | -1): readonly (readonly number[])[] {
    const { serving } = this;
    if (serving.ids.length === 0) return [];
    if (size <= serving.ids.length || this.#waiting.length === 0)
      return serving.ids.map((id, start) => serving.extend([id], start, size, direction));
    const waiting = new BrokerPool(serving.ring, this.#waiting);
    return waiting.ids.map((_, start) => waiting.extend(serving.ids, start, size, direction));
  }
}

function distinct(sets: readonly (readonly number[])[]): readonly (readonly number[])[] {
  const seen = new Set<string>();
  return sets.filter((set) => {
    const key = set.toSorted((one, other) => one - other).join();
    if (seen.has(key)) return false;
    seen.add(key);
    return true;
  });
}
