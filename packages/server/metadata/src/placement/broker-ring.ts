/**
 * Orders the brokers in a ring in which neighbors are in different racks and on different machines. Replicas of a
 * partition are placed close together on the ring, so that a broker replicates with few others, its peers.
 * Specification: docs/protocols/placement.md.
 *
 * The ring depends only on the ids, racks and machines of the registered brokers, so nothing is stored. A broker that
 * cannot take replicas keeps its position, and only the sets that contain it change.
 */
import { machineOf } from '@barnabas/common';
import type { BrokerPlace } from '@barnabas/common';
import { groupBrokers } from './rules.js';

/** With more racks than this, a neighborhood already contains enough brokers from unused racks. */
const MAX_RACK_STRIDE = 3;

export class BrokerRing {
  /** In ring order. */
  readonly ids: readonly number[];
  readonly #positions: ReadonlyMap<number, number>;
  /** The radius of the smallest neighborhood. It offers about three brokers in place of any one replica. */
  readonly #reach: number;

  constructor(readonly brokers: readonly BrokerPlace[]) {
    const byId = brokers.toSorted((one, other) => one.id - other.id);
    const racks = [...groupBrokers(byId, ({ rack }) => rack)].sort(([one], [other]) => (one < other ? -1 : 1));
    const ring = interleave(racks.map(([, members]) => interleave([...groupBrokers(members, machineOf).values()])));
    this.ids = ring.map(({ id }) => id);
    this.#positions = new Map(this.ids.map((id, position) => [id, position]));
    this.#reach = Math.min(racks.length, MAX_RACK_STRIDE) + 1;
  }

  /** The level at which a neighborhood is the whole ring. */
  get maxLevel(): number {
    return this.#levelAt(Math.floor(this.ids.length / 2));
  }

  /** The number of steps forward from one broker to another. 0 if either is not on the ring. */
  stepsBetween(from: number, to: number): number {
    const [start, end] = [this.#positions.get(from), this.#positions.get(to)];
    return start === undefined || end === undefined ? 0 : (end - start + this.ids.length) % this.ids.length;
  }

  /** The level of the smallest neighborhood of the replicas, apart from `leaving`, that contains the broker. */
  levelOf(id: number, replicas: readonly number[], leaving?: number): number {
    let distance = Infinity;
    for (const other of replicas) {
      if (other === leaving || !this.#positions.has(other)) continue;
      const steps = this.stepsBetween(other, id);
      distance = Math.min(distance, steps, this.ids.length - steps);
    }
    return distance === Infinity ? 0 : this.#levelAt(distance);
  }

  /** The other brokers near the replicas, the nearest first. Each level doubles the radius. Without replicas, all. */
  neighborhood(replicas: readonly number[], level: number): readonly number[] {
    const { ids } = this;
    const centers = replicas.flatMap((id) => this.#positions.get(id) ?? []);
    if (centers.length === 0) return ids;
    const found = new Set<number>();
    for (let distance = 1; distance <= Math.min(this.#reach * 2 ** level, ids.length / 2); distance++) {
      for (const step of [distance, ids.length - distance])
        for (const center of centers) found.add(ids[(center + step) % ids.length] ?? 0);
    }
    for (const id of replicas) found.delete(id);
    return [...found];
  }

  #levelAt(distance: number): number {
    return distance <= this.#reach ? 0 : Math.ceil(Math.log2(distance / this.#reach));
  }
}

/** Merges the groups so that the members of each are evenly spaced, in their order. Equal groups take turns. */
function interleave<T>(groups: readonly (readonly T[])[]): T[] {
  return groups
    .flatMap((group, turn) =>
      group.map((member, index) => ({ member, phase: (index + (turn + 0.5) / groups.length) / group.length })),
    )
    .sort((one, other) => one.phase - other.phase)
    .map(({ member }) => member);
}
