/** The rules that all placement follows: which brokers are serving, and how a partition's replicas are spread. */
import { machineOf } from '@barnabas/common';
import type { BrokerPlace, Random } from '@barnabas/common';

export interface BrokerLiveness {
  readonly fenced?: boolean;
  readonly inControlledShutdown?: boolean;
}

/** Whether the broker is serving (neither fenced nor in controlled shutdown), so it may lead and join an ISR. */
export function serves(broker: BrokerLiveness | undefined): boolean {
  return broker !== undefined && broker.fenced !== true && broker.inControlledShutdown !== true;
}

/** Maps broker ids to their machines, or to their racks. Brokers without a rack share one. */
export type Domains = ReadonlyMap<number, string>;

/** Machines come first, because separate machines matter more than separate racks. */
export function failureDomains(brokers: readonly BrokerPlace[]): readonly [machines: Domains, racks: Domains] {
  return [
    new Map(brokers.map((broker) => [broker.id, machineOf(broker)])),
    new Map(brokers.map(({ id, rack }) => [id, rack])),
  ];
}

/** Ranks a broker for one more replica: the number of `replicas` on its machine, then in its rack. */
export function spreadRank(domains: readonly Domains[], replicas: readonly number[], id: number): readonly number[] {
  return domains.map((kind) => replicasNear(kind, replicas, id));
}

/** Whether a move leaves the replicas spread at least as well, across both machines and racks. */
export function keepsSpread(
  domains: readonly Domains[],
  replicas: readonly number[],
  from: number,
  to: number,
): boolean {
  return domains.every(
    (kind) => kind.get(from) === kind.get(to) || replicasNear(kind, replicas, to) < replicasNear(kind, replicas, from),
  );
}

function replicasNear(kind: Domains, replicas: readonly number[], id: number): number {
  const domain = kind.get(id);
  return replicas.reduce((count, other) => count + Number(kind.get(other) === domain), 0);
}

type RankOf<T> = (candidate: T) => readonly number[];

/** Returns the candidate with the lowest rank. Breaks ties with `random`, or else in favor of the first. */
export function pickBest<T>(candidates: readonly T[], rankOf: RankOf<T>, random?: Random): T | undefined {
  let best: T | undefined;
  let bestRank: readonly number[] = [];
  let equals = 0;
  for (const candidate of candidates) {
    const rank = rankOf(candidate);
    const order = best === undefined ? -1 : compareRanks(rank, bestRank);
    if (order > 0) continue;
    equals = order < 0 ? 1 : equals + 1;
    if (order < 0 || random?.below(equals) === 0) {
      best = candidate;
      bestRank = rank;
    }
  }
  return best;
}

/** Ranks compare lexicographically, and lower is better. */
export function compareRanks(one: readonly number[], other: readonly number[]): number {
  for (const [index, value] of one.entries()) {
    const difference = value - (other[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

export function ledBy(replicas: readonly number[], leader: number): number[] {
  return [leader, ...replicas.filter((id) => id !== leader)];
}

export function replaceReplica(replicas: readonly number[], from: number, to: number): number[] {
  return replicas.map((id) => (id === from ? to : id));
}

/** Groups brokers by rack or machine, keeping their order. */
export function groupBrokers<T>(brokers: readonly T[], domainOf: (broker: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const broker of brokers) {
    const group = groups.get(domainOf(broker));
    if (group === undefined) groups.set(domainOf(broker), [broker]);
    else group.push(broker);
  }
  return groups;
}
