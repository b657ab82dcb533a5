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
import { machineOf, present } from '@barnabas/common';
import type { BrokerPlace, Random } from '@barnabas/common';

export interface PlacementBroker extends BrokerPlace {
  /** Neither fenced nor shutting down. */
  readonly serving: boolean;
}

export interface PlacementRequest {
  readonly brokers: readonly PlacementBroker[];
  readonly partitions: number;
  /** At most the number of brokers, of which at least one must be serving. */
  readonly replicationFactor: number;
  readonly random: Random;
  /** Replica lists that these brokers already hold, which count toward balance. */
  readonly existing?: readonly (readonly number[])[];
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
  const candidates = candidatesOf(request.brokers);
  for (const replicas of request.existing ?? []) countExisting(candidates, replicas);
  return Array.from({ length: request.partitions }, () => placePartition(candidates, request));
}

export interface MoverOptions {
  /** The brokers that may take replicas. */
  readonly brokers: readonly PlacementBroker[];
  /** The topic's replica lists, which count toward balance. */
  readonly existing: readonly (readonly number[])[];
  readonly random: Random;
}

/** Finds new brokers for replicas that must move, using the same criteria as placement. */
export class ReplicaMover {
  readonly #candidates: readonly Candidate[];

  constructor(private readonly options: MoverOptions) {
    this.#candidates = candidatesOf(options.brokers);
    for (const replicas of options.existing) countExisting(this.#candidates, replicas);
  }

  /** Returns the list with each leaving broker replaced by a serving one, or undefined if there are too few. */
  move(replicas: readonly number[], leaving: readonly number[]): readonly number[] | undefined {
    const moved = [...replicas];
    for (const [index, id] of replicas.entries()) {
      if (!leaving.includes(id)) continue;
      const chosen = this.#candidates.filter((candidate) => moved.includes(candidate.id) && candidate.id !== id);
      const free = this.#candidates.filter(
        (candidate) => candidate.serving && !moved.includes(candidate.id) && !leaving.includes(candidate.id),
      );
      const best = pick(free, (candidate) => rankFor(candidate, chosen), this.options.random);
      if (best === undefined) return undefined;
      moved[index] = best.id;
    }
    for (const candidate of this.#candidates) {
      if (moved.includes(candidate.id) && !replicas.includes(candidate.id)) take(candidate);
      if (replicas.includes(candidate.id) && !moved.includes(candidate.id)) release(candidate);
    }
    return moved;
  }
}

function candidatesOf(brokers: readonly PlacementBroker[]): readonly Candidate[] {
  const racks = domainsOf(brokers, ({ rack }) => rack);
  const machines = domainsOf(brokers, machineOf);
  return brokers.map((broker, index) => {
    const [rackDomain, machineDomain] = [present(racks[index], 'a rack'), present(machines[index], 'a machine')];
    return { ...broker, rackDomain, machineDomain, replicas: 0, leaders: 0 };
  });
}

/** Returns the rack or machine of each broker. Brokers with the same key share one object. */
function domainsOf(
  brokers: readonly PlacementBroker[],
  keyOf: (broker: PlacementBroker) => string,
): readonly FailureDomain[] {
  const domains = new Map<string, FailureDomain>();
  return brokers.map((broker) => {
    const domain = domains.get(keyOf(broker)) ?? { brokers: 0, replicas: 0 };
    domains.set(keyOf(broker), domain);
    domain.brokers++;
    return domain;
  });
}

function countExisting(candidates: readonly Candidate[], replicas: readonly number[]): void {
  for (const candidate of candidates) {
    if (replicas.includes(candidate.id)) take(candidate);
    if (replicas[0] === candidate.id) candidate.leaders++;
  }
}

function take(candidate: Candidate): void {
  candidate.replicas++;
  candidate.rackDomain.replicas++;
  candidate.machineDomain.replicas++;
}

function release(candidate: Candidate): void {
  candidate.replicas--;
  candidate.rackDomain.replicas--;
  candidate.machineDomain.replicas--;
}

function placePartition(candidates: readonly Candidate[], { replicationFactor, random }: PlacementRequest): number[] {
  const chosen: Candidate[] = [];
  while (chosen.length < replicationFactor) {
    const free = candidates.filter((candidate) => !chosen.includes(candidate));
    const best = pick(free, (candidate) => rankFor(candidate, chosen), random);
    if (best === undefined) break;
    take(best);
    chosen.push(best);
  }
  const leader = pick(chosen, ({ serving, leaders }) => [serving ? 0 : 1, leaders], random);
  if (leader === undefined) return [];
  leader.leaders++;
  return [leader.id, ...chosen.filter((candidate) => candidate !== leader).map(({ id }) => id)];
}

/** Ranks compare lexicographically, and lower is better. */
function rankFor(candidate: Candidate, chosen: readonly Candidate[]): readonly number[] {
  const { serving, rackDomain, machineDomain, replicas } = candidate;
  const onMachine = chosen.filter((other) => other.machineDomain === machineDomain).length;
  const inRack = chosen.filter((other) => other.rackDomain === rackDomain).length;
  const share = ({ replicas: all, brokers }: FailureDomain): number => all / brokers;
  return [serving ? 0 : 1, onMachine, inRack, share(rackDomain), share(machineDomain), replicas];
}

/** Returns the candidate with the lowest rank, breaking ties randomly. */
function pick(
  candidates: readonly Candidate[],
  rankOf: (candidate: Candidate) => readonly number[],
  random: Random,
): Candidate | undefined {
  let best: Candidate | undefined;
  let bestRank: readonly number[] = [];
  let equals = 0;
  for (const candidate of candidates) {
    const rank = rankOf(candidate);
    const order = best === undefined ? -1 : compare(rank, bestRank);
    if (order > 0) continue;
    equals = order < 0 ? 1 : equals + 1;
    if (order < 0 || random.below(equals) === 0) {
      best = candidate;
      bestRank = rank;
    }
  }
  return best;
}

function compare(one: readonly number[], other: readonly number[]): number {
  for (const [index, value] of one.entries()) {
    const difference = value - (other[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}
