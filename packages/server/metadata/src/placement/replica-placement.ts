/**
 * Places the replicas of new partitions. The algorithm is greedy: each replica goes to the best broker by these
 * criteria, in order:
 *   1  the broker is serving (fenced brokers are used only if too few are serving)
 *   2  its machine has the fewest replicas of this partition
 *   3  its rack has the fewest replicas of this partition
 *   4  its rack has the fewest replicas per broker
 *   5  its machine has the fewest replicas per broker
 *   6  it has the fewest replicas
 *   7  random choice
 * Of the chosen brokers that are serving, the one with the fewest leaderships becomes the preferred leader.
 *
 * Resulting properties (replica-placement.test.ts):
 *   RPL1  replicas of a partition are on different brokers, and on different machines and racks if there are enough
 *   RPL2  if machines and racks are equal in size, or not set, replica counts differ by at most one between brokers
 *   RPL3  the preferred leader is serving
 * Brokers without a rack count as one rack. A broker that reports no machine counts as its own machine. The random
 * choice varies which brokers share partitions, so the load of a failed broker spreads over many others.
 */
import type { BrokerPlace, Random } from '@barnabas/common';
import { failureDomains, ledBy, pickBest, spreadRank } from './rules.js';
import type { Domains } from './rules.js';

export interface PlacementBroker extends BrokerPlace {
  /** Neither fenced nor shutting down. */
  readonly serving: boolean;
}

export interface PlacerOptions {
  /** The brokers that may take replicas. */
  readonly brokers: readonly PlacementBroker[];
  readonly random: Random;
  /** Replica lists that these brokers already hold, which count toward balance. */
  readonly existing?: readonly (readonly number[])[];
}

export interface PlacementRequest extends PlacerOptions {
  readonly partitions: number;
  /** At most the number of brokers, of which at least one must be serving. */
  readonly replicationFactor: number;
}

/** A rack or a machine. */
interface FailureDomain {
  brokers: number;
  replicas: number;
}

interface Candidate extends PlacementBroker {
  readonly rackDomain: FailureDomain;
  readonly machineDomain: FailureDomain;
  replicas: number;
  leaders: number;
}

/** One replica list for each partition, the preferred leader first. */
export function placeReplicas(request: PlacementRequest): number[][] {
  const placer = new ReplicaPlacer(request);
  return Array.from({ length: request.partitions }, () => placer.place(request.replicationFactor));
}

/** Chooses brokers for new partitions and for replicas that must move. Each choice counts toward later ones. */
export class ReplicaPlacer {
  readonly #domains: readonly [machines: Domains, racks: Domains];
  readonly #candidates: readonly Candidate[];
  readonly #random: Random;

  constructor({ brokers, existing = [], random }: PlacerOptions) {
    this.#random = random;
    this.#domains = failureDomains(brokers);
    const [joinMachine, joinRack] = [domainJoiner(this.#domains[0]), domainJoiner(this.#domains[1])];
    this.#candidates = brokers.map((broker) => {
      const { id } = broker;
      return { ...broker, rackDomain: joinRack(id), machineDomain: joinMachine(id), replicas: 0, leaders: 0 };
    });
    for (const candidate of this.#candidates) {
      count(candidate, existing.filter((replicas) => replicas.includes(candidate.id)).length);
      candidate.leaders = existing.filter((replicas) => replicas[0] === candidate.id).length;
    }
  }

  /** Returns the replica list of a new partition. */
  place(replicationFactor: number): number[] {
    const chosen: Candidate[] = [];
    const ids: number[] = [];
    while (chosen.length < replicationFactor) {
      const free = this.#candidates.filter((candidate) => !chosen.includes(candidate));
      const best = this.#best(free, ids);
      if (best === undefined) break;
      count(best, 1);
      chosen.push(best);
      ids.push(best.id);
    }
    const leader = pickBest(chosen, ({ serving, leaders }) => [serving ? 0 : 1, leaders], this.#random);
    if (leader === undefined) return [];
    leader.leaders++;
    return ledBy(ids, leader.id);
  }

  /** Returns the list with each leaving broker replaced by a serving one, or undefined if there are too few. */
  move(replicas: readonly number[], leaving: readonly number[]): readonly number[] | undefined {
    const moved = [...replicas];
    for (const [index, from] of replicas.entries()) {
      if (!leaving.includes(from)) continue;
      const others = moved.filter((id) => id !== from);
      const free = this.#candidates.filter(
        ({ id, serving }) => serving && !moved.includes(id) && !leaving.includes(id),
      );
      const best = this.#best(free, others);
      if (best === undefined) return undefined;
      moved[index] = best.id;
    }
    for (const candidate of this.#candidates) {
      count(candidate, Number(moved.includes(candidate.id)) - Number(replicas.includes(candidate.id)));
    }
    return moved;
  }

  #best(free: readonly Candidate[], others: readonly number[]): Candidate | undefined {
    const rankOf = ({ id, serving, rackDomain, machineDomain, replicas }: Candidate): readonly number[] => {
      const spread = spreadRank(this.#domains, others, id);
      return [serving ? 0 : 1, ...spread, shareOf(rackDomain), shareOf(machineDomain), replicas];
    };
    return pickBest(free, rankOf, this.#random);
  }
}

/** Returns a function that adds a broker to its rack or machine. Brokers in the same one share an object. */
function domainJoiner(names: Domains): (id: number) => FailureDomain {
  const domains = new Map<string | undefined, FailureDomain>();
  return (id) => {
    const domain = domains.get(names.get(id)) ?? { brokers: 0, replicas: 0 };
    domains.set(names.get(id), domain);
    domain.brokers++;
    return domain;
  };
}

const shareOf = ({ replicas, brokers }: FailureDomain): number => replicas / brokers;

function count(candidate: Candidate, replicas: number): void {
  candidate.replicas += replicas;
  candidate.rackDomain.replicas += replicas;
  candidate.machineDomain.replicas += replicas;
}
