/**
 * Leader elections requested by clients (KIP-460), and automatic rebalancing to preferred leaders
 * (auto.leader.rebalance.enable).
 *
 * ElectLeaders fails as a whole with INVALID_REQUEST (unknown election type, too many partitions). Errors per
 * partition:
 *   UNKNOWN_TOPIC_OR_PARTITION
 *   ELECTION_NOT_NEEDED              PREFERRED: the preferred leader already leads; UNCLEAN: there is a leader
 *   PREFERRED_LEADER_NOT_AVAILABLE   it is not serving or not in sync, its replica is offline, or its disk is full
 *   ELIGIBLE_LEADERS_NOT_AVAILABLE   UNCLEAN: no replica is on a serving broker
 */
import { NO_LEADER } from '@barnabas/metadata';
import type { ConfiguredBroker, MetadataImage } from '@barnabas/metadata';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { Plan, rejection } from './decision.js';
import type { Decision, Unit } from './decision.js';
import type { FullReplicas } from './full-disk-replicas.js';
import { PartitionElections } from './leader-election.js';
import type { PartitionAt } from './leader-election.js';
import { isReassigning } from './partition-change.js';
import { namedPartitions, partitionNamed } from './partition-names.js';
import type { ControllerSettings } from './settings.js';

export function electLeaders(
  image: MetadataImage,
  request: Pick<v1.ElectLeadersRequest, 'type' | 'topics'>,
  defaults: ConfiguredBroker,
  full?: FullReplicas,
): Decision<v1.ElectLeadersResult[]> {
  const elect = electionOf(request.type);
  const plan = new Plan(image);
  const elections = new PartitionElections(image, defaults, full);
  const units: Unit[] = [];
  const outcomes = namedPartitions(image, request.topics).map(({ topic, partition }) => {
    try {
      units.push([elect(elections, partitionNamed(image, topic, partition))]);
      return { topic, partition, error: undefined, notable: true };
    } catch (error) {
      const isReportable = !(error instanceof BarnabasError && error.errorName === 'ELECTION_NOT_NEEDED');
      return { topic, partition, error: rejection(error), notable: isReportable };
    }
  });
  plan.addAll(units);
  const wanted = request.topics.length > 0 ? outcomes : outcomes.filter(({ notable: isReportable }) => isReportable);
  const results = wanted.map(({ topic, partition, error }): v1.ElectLeadersResult => {
    const leader = plan.image.topics.named(topic)?.partitions[partition]?.leader ?? NO_LEADER;
    return { topic, partition, leader, error };
  });
  return plan.decide(results);
}

type Election = (elections: PartitionElections, partitionRef: PartitionAt) => internal.MetadataRecord;

function electionOf(type: v1.ElectionType): Election {
  switch (type) {
    case v1.ElectionType.UNSPECIFIED:
    case v1.ElectionType.PREFERRED:
      return electPreferred;
    case v1.ElectionType.UNCLEAN:
      return electUnclean;
    default:
      throw new BarnabasError('INVALID_REQUEST', 'The election type must be PREFERRED or UNCLEAN');
  }
}

function electPreferred(elections: PartitionElections, partitionRef: PartitionAt): internal.MetadataRecord {
  const { replicas, leader } = partitionRef.partition;
  const [preferred = NO_LEADER] = replicas;
  if (leader === preferred) throw notNeeded(`the preferred leader, broker ${leader}, is already the leader`);
  const record = elections.canTakeOver(partitionRef)
    ? elections.change(partitionRef, { election: 'preferred' })
    : undefined;
  if (record !== undefined) return record;
  throw new BarnabasError(
    'PREFERRED_LEADER_NOT_AVAILABLE',
    `The preferred leader, broker ${preferred}, is unavailable, is not in sync, or has a full disk. Wait for it to recover.`,
  );
}

function electUnclean(elections: PartitionElections, partitionRef: PartitionAt): internal.MetadataRecord {
  const { replicas, leader, offlineReplicas } = partitionRef.partition;
  // An offline leader has lost records and is the leader in name only.
  if (leader !== NO_LEADER && !offlineReplicas.includes(leader)) throw notNeeded(`broker ${leader} is the leader`);
  const record = elections.change(partitionRef, { election: 'unclean' });
  if (record !== undefined) return record;
  throw new BarnabasError(
    'ELIGIBLE_LEADERS_NOT_AVAILABLE',
    `None of brokers ${replicas.join(', ')} is available with a usable replica. Start one of them.`,
  );
}

function notNeeded(reason: string): BarnabasError {
  return new BarnabasError('ELECTION_NOT_NEEDED', `No election is needed: ${reason}`);
}

/** Maximum leaderships moved per decision, so that a returning broker does not take its whole load at once. */
export const MAX_REBALANCED_LEADERS = 1_000;

export interface Rebalance {
  readonly moved: number;
  /** Whether more leaderships remain to be moved. */
  readonly hasMore: boolean;
}

/**
 * Returns leaderships to each broker that is missing more than leader.imbalance.per.broker.percentage of its preferred
 * ones. Skips partitions that are being reassigned. Also skips a broker that is still catching up, because it would
 * delay producers as a leader; a later run gives it its share.
 */
export function rebalanceLeaders(
  image: MetadataImage,
  settings: ControllerSettings,
  full?: FullReplicas,
): Decision<Rebalance> {
  const plan = new Plan(image);
  const elections = new PartitionElections(image, settings.defaults, full);
  const imbalanced = imbalancedBrokers(image, settings.leaderImbalancePercentage);
  const units: Unit[] = [];
  let hasMore = false;
  for (const topic of image.topics.values()) {
    for (const [number, partition] of topic.partitions.entries()) {
      const [preferred] = partition.replicas;
      if (preferred === undefined || !imbalanced.has(preferred) || isReassigning(partition)) continue;
      if (!elections.canTakeOver({ topic, number, partition })) continue;
      hasMore = units.length >= MAX_REBALANCED_LEADERS;
      if (hasMore) break;
      const record = elections.change({ topic, number, partition }, { election: 'preferred' });
      if (record !== undefined) units.push([record]);
    }
    if (hasMore) break;
  }
  plan.addAll(units);
  return plan.decide({ moved: units.length, hasMore });
}

function imbalancedBrokers(image: MetadataImage, percentage: number): ReadonlySet<number> {
  const owned = new Map<number, { preferred: number; elsewhere: number }>();
  const behind = new Set<number>();
  for (const topic of image.topics.values()) {
    for (const partition of topic.partitions) {
      const { replicas, leader, isr, offlineReplicas } = partition;
      if (!isReassigning(partition)) {
        for (const id of replicas) if (!isr.includes(id) && !offlineReplicas.includes(id)) behind.add(id);
      }
      const [preferred = NO_LEADER] = replicas;
      const counts = owned.get(preferred) ?? { preferred: 0, elsewhere: 0 };
      counts.preferred++;
      if (leader !== preferred) counts.elsewhere++;
      owned.set(preferred, counts);
    }
  }
  return new Set(
    [...owned]
      .filter(([broker, { preferred, elsewhere }]) => !behind.has(broker) && elsewhere * 100 > preferred * percentage)
      .map(([broker]) => broker),
  );
}
