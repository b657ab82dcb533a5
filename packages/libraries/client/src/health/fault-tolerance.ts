/**
 * Finds the machines and zones whose loss would stop the quorum or a partition's writes, and observers that should
 * vote. Pure.
 *
 * A finding means that redundancy was configured, and that the placement defeats it. If there is none to begin with, as
 * with one replica or one controller, the result is a note. A cluster on one machine gets no findings.
 */
import { count } from '@barnabas/common/quantities';
import type { BrokerDescription, NodeDescription, QuorumDescription } from '../admin/cluster-types.js';
import type { TopicSummary } from '../admin/topic-summaries.js';
import { about, MAX_ITEMS } from './findings.js';
import type { Finding, Note } from './findings.js';

interface PlacementFacts {
  readonly brokers: readonly BrokerDescription[];
  readonly quorum: QuorumDescription | undefined;
  readonly nodes?: readonly NodeDescription[];
  readonly minIsr: ReadonlyMap<string, number>;
}

export interface FaultTolerance {
  readonly findings: readonly Finding[];
  readonly notes: readonly Note[];
  /** Whether the placement is fully known, and lets the cluster lose any one machine. */
  readonly toleratesMachineLoss: boolean;
}

interface Place {
  readonly role: 'broker' | 'controller';
  readonly id: number;
  /** Empty if unknown. */
  readonly machine: string;
  readonly rack: string;
  readonly acceptsReplicas: boolean;
}

/** Nodes that fail together. */
interface Domain {
  readonly kind: 'machine' | 'zone';
  readonly name: string;
  readonly places: Place[];
}

/** The partitions that cannot lose a domain. `names` has the first of them. */
interface Exposure {
  readonly names: string[];
  total: number;
  /** The most replicas that one of them has, by the number of replicas that it can lose. */
  readonly replicasBySpare: Map<number, number>;
}

export const REASSIGN =
  'run "barnabas reassign generate > plan.json", then "barnabas reassign execute --plan plan.json --wait"';
/** A smaller quorum tolerates no failure. */
const RESILIENT_VOTERS = 3;
/** One replica on each of a hundred machines must not cause a hundred notes. */
const MAX_PARTITION_NOTES = 5;

export function assessFaultTolerance(facts: PlacementFacts, topics: readonly TopicSummary[]): FaultTolerance {
  const places = placesOf(facts);
  const voters = facts.quorum?.voters.length ?? 0;
  const promotions = missingVoters(facts.quorum);
  if (new Set(places.map(({ machine }) => machine).filter((name) => name !== '')).size < 2)
    return { findings: [], notes: promotions.map(asNote), toleratesMachineLoss: false };
  const domains = domainsOf(places);
  const quorum = domains.flatMap((domain) => quorumRisk(domain, voters, facts.quorum?.leaderId));
  const { shared, inherent } = partitionRisks(domains, topics, facts.minIsr);
  const findings = [...promotions, ...(voters >= RESILIENT_VOTERS ? quorum : []), ...shared];
  const needsControllers = voters < RESILIENT_VOTERS && promotions.length === 0;
  const notes = [...(needsControllers ? quorum : []), ...inherent.slice(0, MAX_PARTITION_NOTES)].map(asNote);
  const isKnown =
    voters > 0 &&
    places.every(({ machine }) => machine !== '') &&
    topics.every(({ name, replicaSets }) => replicaSets !== undefined && facts.minIsr.has(name));
  return { findings, notes, toleratesMachineLoss: isKnown && findings.length + notes.length === 0 };
}

function asNote({ severity: _severity, ...note }: Finding): Note {
  return note;
}

function placesOf({ brokers, quorum, nodes = [] }: PlacementFacts): readonly Place[] {
  const voters = (quorum?.voters ?? []).map(({ id }): Place => {
    const { machine = '', rack } = nodes.find((node) => node.role === 'controller' && node.id === id) ?? {};
    const neighbor = brokers.find((broker) => broker.machine === machine);
    return { role: 'controller', id, machine, rack: rack ?? neighbor?.rack ?? '', acceptsReplicas: false };
  });
  return [
    ...voters,
    ...brokers.map(
      ({ id, machine = '', rack, decommissioning }): Place => ({
        role: 'broker',
        id,
        machine,
        rack,
        acceptsReplicas: !decommissioning,
      }),
    ),
  ];
}

function domainsOf(places: readonly Place[]): readonly Domain[] {
  const group = (kind: Domain['kind'], nameOf: (place: Place) => string): Domain[] => {
    const domains = new Map<string, Domain>();
    for (const place of places.filter((one) => nameOf(one) !== '')) {
      // As in replica placement, the same name in different racks means different machines.
      const key = `${place.rack}\n${nameOf(place)}`;
      const domain = domains.get(key) ?? { kind, name: nameOf(place), places: [] };
      domain.places.push(place);
      domains.set(key, domain);
    }
    return [...domains.values()];
  };
  const zones = group('zone', ({ rack }) => rack);
  // A cluster in one zone is not meant to survive its loss.
  return [...group('machine', ({ machine }) => machine), ...(zones.length > 1 ? zones : [])];
}

/** A zone with one machine would repeat that machine's findings. */
function isRedundant({ kind, places }: Domain): boolean {
  return kind === 'zone' && places.every(({ machine }) => machine !== '' && machine === places[0]?.machine);
}

function idsIn({ places }: Domain, role: Place['role']): readonly number[] {
  return places.filter((place) => place.role === role).map(({ id }) => id);
}

function quorumRisk(domain: Domain, voters: number, leaderId: number | undefined): readonly Finding[] {
  const { kind, name } = domain;
  const ids = idsIn(domain, 'controller');
  const excess = ids.length - Math.floor((voters - 1) / 2);
  if (excess <= 0 || isRedundant(domain)) return [];
  const moved = [...ids].sort((a, b) => Number(a === leaderId) - Number(b === leaderId) || b - a).slice(0, excess);
  return about(ids.map(String), 'controller', {
    check: 'quorum-placement',
    severity: 'warning',
    text: `of ${voters} ${preposition(kind)} ${kind} ${name}: its loss would stop the quorum`,
    advice:
      voters < RESILIENT_VOTERS
        ? `run three voters, each ${preposition(kind)} its own ${kind}; see docs/operations.md#add-controllers`
        : `while all voters are running, stop controller ${moved.join(', and later ')}, and start it ${preposition(kind)} a ${kind} without a controller, with the same node id and an empty data directory; see docs/operations.md#replace-a-failed-controller`,
  });
}

const preposition = (kind: Domain['kind']): string => (kind === 'zone' ? 'in' : 'on');

/** `shared`: the partitions could lose one broker. `inherent`: their writes need every replica. */
function partitionRisks(
  domains: readonly Domain[],
  topics: readonly TopicSummary[],
  minIsr: PlacementFacts['minIsr'],
): Record<'shared' | 'inherent', readonly Finding[]> {
  const domainsByBroker = new Map<number, readonly Domain[]>();
  for (const domain of domains.filter((one) => !isRedundant(one)))
    for (const id of idsIn(domain, 'broker')) domainsByBroker.set(id, [...(domainsByBroker.get(id) ?? []), domain]);
  const shared = new Map<Domain, Exposure>();
  const inherent = new Map<Domain, Exposure>();
  for (const { name, replicaSets } of topics) {
    for (const { brokers, partitions } of replicaSets?.sets ?? []) {
      const spare = Math.max(0, brokers.length - (minIsr.get(name) ?? 1));
      const exposures = spare > 0 ? shared : inherent;
      const hosts = brokers.flatMap((id) => domainsByBroker.get(id) ?? []);
      for (const domain of new Set(hosts)) {
        if (hosts.filter((host) => host === domain).length <= spare) continue;
        const exposure = exposures.get(domain) ?? { names: [], total: 0, replicasBySpare: new Map<number, number>() };
        exposures.set(domain, exposure);
        exposure.total += partitions.length;
        exposure.replicasBySpare.set(spare, Math.max(exposure.replicasBySpare.get(spare) ?? 0, brokers.length));
        for (const number of partitions.slice(0, MAX_ITEMS - exposure.names.length))
          exposure.names.push(`${name}-${number}`);
      }
    }
  }
  const report = (exposures: typeof shared, adviceOf: (domain: Domain, exposure: Exposure) => string) =>
    [...exposures].flatMap(([domain, exposure]) => {
      const text = `would reject writes with acks=all after the loss of ${domain.kind} ${domain.name}`;
      const advice = adviceOf(domain, exposure);
      const finding = { check: 'replica-placement', severity: 'warning', text, advice } as const;
      return about(exposure.names, 'partition', finding, exposure.total);
    });
  return {
    shared: report(shared, ({ kind }, exposure) => spreadAdvice(kind, exposure, domains)),
    inherent: report(
      inherent,
      () => 'give them more replicas than min.insync.replicas; see docs/operations.md#increase-the-replication-factor',
    ),
  };
}

/** A reassignment helps only if the brokers that accept replicas are spread widely enough. */
function spreadAdvice(kind: Domain['kind'], { replicasBySpare }: Exposure, domains: readonly Domain[]): string {
  const sizes = domains
    .filter((domain) => domain.kind === kind)
    .map(({ places }) => places.filter(({ acceptsReplicas }) => acceptsReplicas).length);
  const shortfalls = [...replicasBySpare].map(([spare, replicas]) => {
    const missing = replicas - sizes.reduce((sum, size) => sum + Math.min(size, spare), 0);
    return Math.max(0, missing);
  });
  const missing = Math.max(...shortfalls);
  return missing === 0
    ? `spread the replicas: ${REASSIGN}`
    : `add ${count(missing, 'broker')}, ${missing > 1 ? 'each ' : ''}${preposition(kind)} a ${kind} without a broker, and ${REASSIGN}`;
}

/** The observers whose votes would let the quorum tolerate one more failure. Beside 3 or 5 voters, none is missing. */
function missingVoters(quorum: QuorumDescription | undefined): readonly Finding[] {
  if (quorum === undefined) return [];
  const { voters, observers } = quorum;
  const needed = voters.length === 1 ? 2 : 1 - (voters.length % 2);
  // An observer with a voter's id is replacing that voter, and is promoted automatically.
  const candidates = [...new Set(observers.map(({ id }) => id))].filter((id) => voters.every((one) => one.id !== id));
  if (candidates.length < needed) return [];
  const ids = candidates.sort((a, b) => a - b).slice(0, needed);
  const tolerated = Math.floor((voters.length - 1) / 2);
  return about(ids.map(String), 'controller', {
    check: 'missing-voters',
    severity: 'warning',
    text: `not voting: the quorum tolerates ${tolerated === 0 ? 'no failure' : 'one failure fewer than it could'}`,
    advice: `run ${ids.map((id) => `"barnabas quorum add-voter ${id}"`).join(', then ')}`,
  });
}
