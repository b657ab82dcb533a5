/**
 * Chooses the replicas that self-healing moves to nearly empty brokers. A broker takes them from the partitions nearest
 * to it on the ring, so that it gets few peers, and its drained neighbors take from theirs in turn. Only replica and
 * leader counts matter, because sizes and traffic change all the time, and would never settle.
 */
import type { MetadataImage } from '@barnabas/metadata';
import { compareRanks, groupBrokers } from '@barnabas/metadata/placement';
import type { HealingLayout } from './healing-layout.js';
import type { PartitionAt } from './leader-election.js';

/** A broker gives up replicas only while it has this share of the fullest broker's in its rack, or no other can. */
const MIN_DONOR_SHARE = 0.75;
/** The neighborhood of a nearly empty broker whose members may be refilled for its sake. */
const RELAY_LEVEL = 2;

export interface FillMove {
  readonly partitionRef: PartitionAt;
  readonly from: number;
  readonly to: number;
}

/** Serves one step of self-healing. */
export class FillMoves {
  /** The brokers for which no move was found. */
  readonly #exhausted = new Set<number>();
  /** By broker and level. */
  readonly #nearby = new Map<string, readonly PartitionAt[]>();

  constructor(
    private readonly image: MetadataImage,
    private readonly layout: HealingLayout,
    /** The partitions to choose from, which in a large cluster are a part of all. */
    private readonly candidates: () => readonly PartitionAt[],
    private readonly isIdle: (partitionRef: PartitionAt) => boolean,
  ) {}

  /** Returns a move for the emptiest of the brokers for which there is one. */
  next(underfilled: readonly number[]): FillMove | undefined {
    const { layout } = this;
    for (const to of underfilled.toSorted((one, other) => layout.countOf(one) - layout.countOf(other))) {
      const move = this.#exhausted.has(to) ? undefined : this.#moveFor(to, underfilled);
      if (move !== undefined) return move;
      this.#exhausted.add(to);
    }
    return undefined;
  }

  /** The share of its partitions that the broker leads. */
  #leaderShareOf(id: number): number {
    return this.layout.leadersOf(id) / Math.max(1, this.layout.countOf(id));
  }

  #moveFor(to: number, underfilled: readonly number[]): FillMove | undefined {
    for (const share of [MIN_DONOR_SHARE, 0]) {
      const donors = this.#donorsFor(to, share);
      for (let level = 0; donors.size > 0 && level <= this.layout.ring.maxLevel; level++) {
        const move =
          this.#best(to, donors, level, this.#partitionsNear(to, level)) ??
          (level === 0 && share > 0 ? this.#refillNeighbor(to, underfilled) : undefined);
        if (move !== undefined) return move;
      }
    }
    return undefined;
  }

  /** Finds a near move to a broker of the same rack that has become too empty to give up more. */
  #refillNeighbor(id: number, underfilled: readonly number[]): FillMove | undefined {
    const { layout } = this;
    const rack = layout.open.filter((broker) => broker.rack === this.image.brokers.get(id)?.rack);
    for (const to of layout.ring.neighborhood([id], RELAY_LEVEL)) {
      const isDrained = Math.abs(layout.countOf(to) - layout.countOf(id)) < 2 && !underfilled.includes(to);
      if (!isDrained || !rack.some((broker) => broker.id === to)) continue;
      const move = this.#best(to, this.#donorsFor(to, MIN_DONOR_SHARE), 0, this.#partitionsNear(id, RELAY_LEVEL + 1));
      if (move !== undefined) return move;
    }
    return undefined;
  }

  #donorsFor(to: number, share: number): ReadonlySet<number> {
    const { layout } = this;
    const donors = new Set<number>();
    for (const rack of groupBrokers(layout.open, (broker) => broker.rack).values()) {
      const least = Math.max(layout.countOf(to) + 2, share * Math.max(...rack.map(({ id }) => layout.countOf(id))));
      for (const { id } of rack) if (layout.countOf(id) >= least) donors.add(id);
    }
    return donors;
  }

  /** Prefers the fullest donor, then a move that balances leaders, then a topic of which the broker has little. */
  #best(
    to: number,
    donors: ReadonlySet<number>,
    level: number,
    partitions: readonly PartitionAt[],
  ): FillMove | undefined {
    const { layout } = this;
    const held = new Map<string, number>();
    for (const { topic, partition } of partitions)
      if (partition.replicas.includes(to)) held.set(topic.id, (held.get(topic.id) ?? 0) + 1);
    let best: { readonly move: FillMove; readonly rank: readonly number[] } | undefined;
    for (const partitionRef of partitions) {
      const { replicas } = partitionRef.partition;
      for (const from of replicas) {
        if (!donors.has(from)) continue;
        const hasSpareLeaders = this.#leaderShareOf(from) > this.#leaderShareOf(to);
        const upsetsLeaders = (from === replicas[0]) !== hasSpareLeaders;
        const rank = [-layout.countOf(from), Number(upsetsLeaders), held.get(partitionRef.topic.id) ?? 0];
        if (best !== undefined && compareRanks(rank, best.rank) >= 0) continue;
        const isNear = layout.ring.levelOf(to, replicas, from) <= level;
        if (isNear && layout.mayMove(partitionRef, from, to) && this.isIdle(partitionRef))
          best = { move: { partitionRef, from, to }, rank };
      }
    }
    return best?.move;
  }

  /** A partition with one replica gives no broker a peer, so it is near every broker. */
  #partitionsNear(id: number, level: number): readonly PartitionAt[] {
    const known = this.#nearby.get(`${id}/${level}`);
    if (known !== undefined) return known;
    const near = new Set([id, ...this.layout.ring.neighborhood([id], level)]);
    const isNear = (replica: number): boolean => near.has(replica);
    const found = this.candidates().filter(
      ({ partition: { replicas } }) => replicas.length === 1 || replicas.some(isNear),
    );
    this.#nearby.set(`${id}/${level}`, found);
    return found;
  }
}
