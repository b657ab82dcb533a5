/**
 * The uniform assignor, which is the default. Its goals, in priority order:
 *   1  every partition has one owner, which subscribes to its topic
 *   2  balance: no member could take a partition, directly or through a chain of other members, from a member
 *      that has at least two more. With identical subscriptions, loads differ by at most one.
 *   3  stickiness: a partition moves only if 1 or 2 requires it
 *   4  racks: unassigned partitions go to members in a rack that has a replica, as far as 2 allows
 *
 * The algorithm keeps members' existing partitions, if they still exist and are subscribed to. It places the rest, most
 * constrained first, on the least loaded eligible member, preferring one in the partition's rack. Then, while there is
 * a chain from one member to another with at least two fewer partitions, it shifts one partition along that chain. Each
 * shift lowers the sum of squared loads, so it terminates. Because it uses chains and not only direct moves, the final
 * balance is optimal (a load-balancing semi-matching has no cost-reducing path).
 *
 * Topics with the same subscribers form one pool, and the partitions of a pool with the same racks are interchangeable.
 * A step therefore examines pools and racks, whatever the number of members and partitions.
 */
import { parsePartitionKey, partitionKey } from '../../../coordinator/core/partition-key.js';
import type { PartitionKey } from '../../../coordinator/core/partition-key.js';
import { inOrder, subscribersByTopic, topicsInOrder } from './assignor.js';
import type { Assignor, AssignorInput, AssignorMember, AssignorTopic, TargetAssignment } from './assignor.js';
import { Candidates, Share } from './shares.js';
import type { PartitionClass, Pile } from './shares.js';

export const uniformAssignor: Assignor = {
  name: 'uniform',
  assign(input: AssignorInput): TargetAssignment {
    if (input.members.length === 0) return new Map();
    const builder = new AssignmentBuilder(input);
    builder.keep();
    builder.place();
    builder.balance();
    return builder.targets();
  },
};

/** A subscribed topic while the assignment is being computed. */
interface PooledTopic {
  readonly topic: AssignorTopic;
  readonly pool: Candidates;
  /** 1 for each partition that stays with its owner. */
  readonly isKept: Uint8Array;
}

/** One step of a chain: `from` gives a partition of the pool to the next member. */
interface Step {
  readonly from: Share;
  readonly pool: Candidates;
  readonly previous: Step | undefined;
}

const NO_RACKS: ReadonlySet<string> = new Set();

class AssignmentBuilder {
  readonly #shares: readonly Share[];
  /** Sorted by id. */
  readonly #topics = new Map<string, PooledTopic>();
  /** The classes of each pool's partitions, by their racks. */
  readonly #classes = new Map<Candidates, Map<string, PartitionClass>>();
  /** Pools from which no chain leads to a less loaded member. No later shift can change that. */
  readonly #balanced = new Set<Candidates>();
  readonly #hasRacks: boolean;

  constructor(input: AssignorInput) {
    const members = inOrder(input.members);
    const shares = new Map(members.map((member, index) => [member, new Share(member, index)]));
    this.#shares = [...shares.values()];
    this.#hasRacks = members.some(({ rackId }) => rackId !== '');
    const subscribersOf = subscribersByTopic(members);
    const pools = new Map<readonly AssignorMember[], Candidates>();
    for (const topic of topicsInOrder(input)) {
      const subscribers = subscribersOf(topic.id);
      const pool = pools.get(subscribers) ?? new Candidates(subscribers.flatMap((member) => shares.get(member) ?? []));
      pools.set(subscribers, pool);
      this.#topics.set(topic.id, { topic, pool, isKept: new Uint8Array(topic.partitions) });
    }
    for (const pool of pools.values()) this.#classes.set(pool, new Map());
  }

  /** Keeps each partition with its owner if it exists, is subscribed to, and is not already placed. */
  keep(): void {
    for (const share of this.#shares) {
      for (const key of share.member.target) {
        const { topicId, partition } = parsePartitionKey(key);
        const pooled = this.#topics.get(topicId);
        if (pooled?.isKept[partition] !== 0 || !share.member.topicIds.has(topicId)) continue;
        pooled.isKept[partition] = 1;
        share.add(this.#classOf(pooled, partition), key, true);
      }
    }
  }

  place(): void {
    const unplaced: { readonly key: PartitionKey; readonly kind: PartitionClass }[] = [];
    let partitions = 0;
    for (const pooled of this.#topics.values()) {
      partitions += pooled.topic.partitions;
      for (const [partition, isKept] of pooled.isKept.entries()) {
        if (isKept === 0)
          unplaced.push({ key: partitionKey(pooled.topic.id, partition), kind: this.#classOf(pooled, partition) });
      }
    }
    const quota = Math.ceil(partitions / this.#shares.length);
    // Partitions with the fewest rack-local members go first. The sort is stable, so ties keep their order.
    const rank = ({ local }: PartitionClass): number => local.shares.length || this.#shares.length + 1;
    for (const { key, kind } of unplaced.sort((one, other) => rank(one.kind) - rank(other.kind))) {
      const [emptiest, local] = [kind.pool.leastLoaded(), kind.local.leastLoaded()];
      if (emptiest === undefined) continue;
      // A rack-local member may be one partition ahead, up to the largest load of an even distribution.
      const isLocal =
        local !== undefined && local.load < Math.max(emptiest.load + 1, Math.min(quota, emptiest.load + 2));
      (isLocal ? local : emptiest).add(kind, key);
    }
    if (this.#hasRacks) this.#swapIntoRacks();
  }

  /** The most loaded members give first, so one that has given is never again two partitions below another. */
  balance(): void {
    const byLoad: Share[][] = [];
    const file = (share: Share): void => void (byLoad[share.load] ??= []).push(share);
    this.#shares.forEach(file);
    for (let load = byLoad.length - 1; load >= 2; load--) {
      for (const share of (byLoad[load] ?? []).sort((one, other) => one.index - other.index)) {
        const chain = share.load === load ? this.#chainFrom(share) : undefined;
        if (chain === undefined) continue;
        let to = chain.end;
        for (let step: Step | undefined = chain.last; step !== undefined; step = step.previous) {
          step.from.give(step.pool, to);
          to = step.from;
        }
        file(share);
        file(chain.end);
      }
    }
  }

  targets(): TargetAssignment {
    return new Map(this.#shares.map((share) => [share.member.id, share.partitions()]));
  }

  #classOf({ topic, pool }: PooledTopic, partition: number): PartitionClass {
    const racks = this.#hasRacks ? topic.racksOf(partition) : NO_RACKS;
    const id = racks.size === 0 ? '' : [...racks].sort().join('\n');
    const classes = this.#classes.get(pool);
    let kind = classes?.get(id);
    if (kind === undefined) {
      kind = { pool, racks, local: new Candidates(pool.shares.filter(({ member }) => racks.has(member.rackId))) };
      classes?.set(id, kind);
    }
    return kind;
  }

  /**
   * Swaps a partition placed outside its racks with another newly placed one, if that makes it rack-local without
   * making the other one remote. This reduces the effect of placement order.
   */
  #swapIntoRacks(): void {
    /** For each class, rack and subscription, how many local members are known to have nothing to swap. */
    const searched = new Map<PartitionClass, Map<string, Map<ReadonlySet<string>, number>>>();
    for (const share of this.#shares) {
      const { rackId, topicIds } = share.member;
      const isSwappable = ({ member }: Share, { kind, isKept, keys }: Pile): boolean =>
        !isKept &&
        keys.length > 0 &&
        (kind.racks.has(rackId) || !kind.racks.has(member.rackId)) &&
        kind.pool.has(share);
      for (const pile of share.piles.filter(({ kind, isKept }) => !isKept && !kind.racks.has(rackId))) {
        const counts = entryOf(entryOf(searched, pile.kind), rackId);
        let index = counts.get(topicIds) ?? 0;
        while (pile.keys.length > 0) {
          const other = pile.kind.local.shares[index];
          if (other === undefined) break;
          const otherPile = other.piles.find((candidate) => isSwappable(other, candidate));
          if (otherPile === undefined) {
            index += 1;
            continue;
          }
          other.move(otherPile, share);
          share.move(pile, other);
        }
        counts.set(topicIds, index);
      }
    }
  }

  /**
   * Finds the shortest chain to a member with at least two fewer partitions, the least loaded one, by breadth-first
   * search. An edge is a pool that one member owns partitions of and the next subscribes to.
   */
  #chainFrom(start: Share): { readonly last: Step; readonly end: Share } | undefined {
    const reached = new Set<Candidates>();
    const isNew = (pool: Candidates): boolean => !reached.has(pool) && !this.#balanced.has(pool);
    const follow = (from: Share, previous: Step | undefined, steps: Step[]): void => {
      if (!from.piles.some(({ kind, keys }) => keys.length > 0 && isNew(kind.pool))) return;
      for (const pool of from.poolsToGiveFrom()) {
        if (!isNew(pool)) continue;
        reached.add(pool);
        steps.push({ from, pool, previous });
      }
    };
    let level: Step[] = [];
    follow(start, undefined, level);
    while (level.length > 0) {
      let best: { readonly last: Step; readonly end: Share } | undefined;
      for (const last of level) {
        const end = last.pool.leastLoaded();
        if (end !== undefined && end.load < (best?.end.load ?? start.load - 1)) best = { last, end };
      }
      if (best !== undefined) return best;
      const next: Step[] = [];
      for (const step of level) {
        for (const from of step.pool.shares) {
          if (reached.size + this.#balanced.size === this.#classes.size) break;
          follow(from, step, next);
        }
      }
      level = next;
    }
    for (const pool of reached) this.#balanced.add(pool);
    return undefined;
  }
}

function entryOf<K, L, V>(maps: Map<K, Map<L, V>>, key: K): Map<L, V> {
  const entry = maps.get(key) ?? new Map<L, V>();
  maps.set(key, entry);
  return entry;
}
