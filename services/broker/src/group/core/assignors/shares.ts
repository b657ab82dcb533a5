/** The members' partitions while the uniform assignor computes an assignment. */
import type { PartitionKey } from '../../../coordinator/core/partition-key.js';
import type { AssignorMember } from './assignor.js';

/** Partitions that are interchangeable, because they have the same subscribers and racks. */
export interface PartitionClass {
  readonly pool: Candidates;
  readonly racks: ReadonlySet<string>;
  /** The subscribers in one of the racks. */
  readonly local: Candidates;
}

/** A member's partitions of one class. */
export interface Pile {
  readonly kind: PartitionClass;
  /** Whether the member had them in its previous target. Those are the last to move. */
  readonly isKept: boolean;
  readonly keys: PartitionKey[];
}

/** One member's partitions. */
export class Share {
  readonly piles: Pile[] = [];
  load = 0;

  constructor(
    readonly member: AssignorMember,
    /** The member's position in the order of all members. */
    readonly index: number,
  ) {}

  add(kind: PartitionClass, key: PartitionKey, isKept = false): void {
    const pile = this.piles.findLast((candidate) => candidate.kind === kind && candidate.isKept === isKept);
    if (pile === undefined) this.piles.push({ kind, isKept, keys: [key] });
    else pile.keys.push(key);
    this.load++;
  }

  /** The last partition moves, so that a member keeps its first ones. */
  move(pile: Pile, to: Share): void {
    const key = pile.keys.pop();
    if (key === undefined) return;
    this.load--;
    to.add(pile.kind, key);
  }

  /** Prefers partitions without an earlier owner, then those that the move brings into a rack with a replica. */
  give(pool: Candidates, to: Share): void {
    let best: Pile | undefined;
    let bestCost = Infinity;
    for (const pile of this.piles) {
      const { kind, isKept, keys } = pile;
      if (kind.pool !== pool || keys.length === 0) continue;
      const gain = Number(kind.racks.has(to.member.rackId)) - Number(kind.racks.has(this.member.rackId));
      const cost = (isKept ? 10 : 0) - gain;
      if (cost > bestCost) continue;
      best = pile;
      bestCost = cost;
    }
    if (best !== undefined) this.move(best, to);
  }

  /** Lists the pools of newly placed partitions first, so that kept partitions stay. A pool may be repeated. */
  poolsToGiveFrom(): Candidates[] {
    const piles = this.piles.filter(({ keys }) => keys.length > 0);
    return piles.sort((one, other) => Number(one.isKept) - Number(other.isKept)).map(({ kind }) => kind.pool);
  }

  /** Returns the previous target itself if it is unchanged, as it is for most members of a large group. */
  partitions(): ReadonlySet<PartitionKey> {
    const { target } = this.member;
    if (this.load === target.size && this.piles.every(({ isKept }) => isKept)) return target;
    const partitions = new Set<PartitionKey>();
    for (const { keys } of this.piles) for (const key of keys) partitions.add(key);
    return partitions;
  }
}

/** Members that may take a partition, in order. */
export class Candidates {
  /** No member has a lower load, and those before `#next` have a higher one. */
  #lowest = -1;
  #next = Infinity;
  #set: ReadonlySet<Share> | undefined;

  constructor(readonly shares: readonly Share[]) {}

  has(share: Share): boolean {
    this.#set ??= new Set(this.shares);
    return this.#set.has(share);
  }

  /** The first member with the lowest load. It resumes the last search, so it may miss a load that has fallen since. */
  leastLoaded(): Share | undefined {
    const { shares } = this;
    if (shares.length === 0) return undefined;
    while (this.#next < shares.length && (shares[this.#next]?.load ?? 0) > this.#lowest) this.#next++;
    if (this.#next >= shares.length) {
      this.#lowest = shares.reduce((lowest, { load }) => Math.min(lowest, load), Infinity);
      this.#next = shares.findIndex(({ load }) => load === this.#lowest);
    }
    return shares[this.#next];
  }
}
