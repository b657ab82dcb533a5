/** The brokers of a ring that may take replicas, and the choices among them that spread a partition best. */
import type { BrokerRing } from './broker-ring.js';
import { failureDomains } from './rules.js';
import type { Domains } from './rules.js';

/** A rack or a machine, with the number of replicas that it holds of the partition being placed. */
interface Domain {
  replicas: number;
}

interface Member {
  readonly id: number;
  readonly domains: readonly Domain[];
}

/** Exceeds any replication factor, so that one number can rank by machine first and by rack second. */
const DOMAIN_WEIGHT = 2 ** 16;

export class BrokerPool {
  /** In ring order. */
  readonly ids: readonly number[];
  readonly #members: readonly Member[];
  /** Every broker of the ring, because replicas outside the pool also occupy their machine and rack. */
  readonly #byId = new Map<number, Member>();
  /** For each kind of domain, those that the pool covers. */
  readonly #covered: readonly ReadonlySet<Domain | undefined>[];
  readonly #inPool: ReadonlySet<number>;

  constructor(
    readonly ring: BrokerRing,
    brokers: readonly { readonly id: number }[],
    kinds: readonly Domains[] = failureDomains(ring.brokers),
  ) {
    const named = kinds.map((kind) => new Map([...kind.values()].map((name) => [name, { replicas: 0 }])));
    for (const id of ring.ids) {
      this.#byId.set(id, { id, domains: kinds.flatMap((kind, index) => named[index]?.get(kind.get(id) ?? '') ?? []) });
    }
    this.#inPool = new Set(brokers.map(({ id }) => id));
    this.#members = [...this.#byId.values()].filter(({ id }) => this.#inPool.has(id));
    this.ids = this.#members.map(({ id }) => id);
    this.#covered = kinds.map((_, kind) => new Set(this.#members.map(({ domains }) => domains[kind])));
  }

  /** Extends `replicas` to `size`, each time with the first broker from `ids[start]` on that spreads them best. */
  extend(replicas: readonly number[], start: number, size: number, direction: 1 | -1 = 1): number[] {
    const chosen = [...replicas];
    const members = this.#members;
    while (chosen.length < size) {
      const best = this.#withReplicas(chosen, (ideal) => {
        let [first, lowest]: [Member | undefined, number] = [undefined, Infinity];
        for (let step = 0; step < members.length && lowest > ideal; step++) {
          const member = members[(start + members.length + direction * step) % members.length];
          const crowding = crowdingOf(member);
          if (member === undefined || crowding >= lowest || chosen.includes(member.id)) continue;
          first = member;
          lowest = crowding;
        }
        return first;
      });
      if (best === undefined) break;
      chosen.push(best.id);
    }
    return chosen;
  }

  /**
   * Yields the brokers that would spread the replicas best, in ever larger neighborhoods, and those of `extra` that
   * would do as well. Brokers that `isExcluded` do not count.
   */
  *bestSpread(
    replicas: readonly number[],
    isExcluded: (id: number) => boolean,
    extra: readonly number[],
  ): Generator<{ readonly near: readonly number[]; readonly extra: readonly number[] }> {
    const isFree = (id: number): boolean => this.#inPool.has(id) && !replicas.includes(id) && !isExcluded(id);
    const crowdingAt = (id: number): number => crowdingOf(this.#byId.get(id));
    let lowest: number | undefined;
    for (let level = 0; level <= this.ring.maxLevel; level++) {
      const near = this.ring.neighborhood(replicas, level).filter(isFree);
      const best = this.#withReplicas(replicas, (ideal) => {
        lowest ??= near.some((id) => crowdingAt(id) === ideal)
          ? ideal
          : this.ids.reduce((min, id) => (crowdingAt(id) < min && isFree(id) ? crowdingAt(id) : min), Infinity);
        const isBest = (id: number): boolean => crowdingAt(id) === lowest;
        return { near: near.filter(isBest), extra: extra.filter((id) => isFree(id) && isBest(id)) };
      });
      if (best.near.length > 0) yield best;
    }
  }

  /** Runs `search` while the domains count the replicas. It receives a crowding that no member can be below. */
  #withReplicas<T>(replicas: readonly number[], search: (ideal: number) => T): T {
    const held = replicas.map((id) => this.#byId.get(id)?.domains ?? []);
    for (const domains of held) for (const domain of domains) domain.replicas++;
    try {
      const ideal = this.#covered.reduce((sum, covered, kind) => {
        const used = new Set(held.map((domains) => domains[kind]).filter((domain) => covered.has(domain)));
        const fewest = used.size < covered.size ? 0 : Math.min(...[...used].map((domain) => domain?.replicas ?? 0));
        return sum * DOMAIN_WEIGHT + fewest;
      }, 0);
      return search(ideal);
    } finally {
      for (const domains of held) for (const domain of domains) domain.replicas--;
    }
  }
}

/** `spreadRank` as one number. */
function crowdingOf(member: Member | undefined): number {
  let crowding = 0;
  for (const { replicas } of member?.domains ?? []) crowding = crowding * DOMAIN_WEIGHT + replicas;
  return crowding;
}
