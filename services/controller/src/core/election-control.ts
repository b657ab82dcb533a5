/**
 * Leader elections requested by clients (KIP-460), and automatic rebalancing to preferred leaders
 * (auto.leader.rebalance.enable).
 *
 * ElectLeaders fails as a whole with INVALID_REQUEST (unknown election type, too many partitions). Errors per
 * partition:
 *   UNKNOWN_TOPIC_OR_PARTITION
 *   ELECTION_NOT_NEEDED              PREFERRED: the preferred leader already leads; UNCLEAN: there is a leader
 *   PREFERRED_LEADER_NOT_AVAILABLE   it is not serving or not in sync, its replica is offline, or its disk is full
 *   ELIGIBLE_LEADERS_NOT_AVAILABLE   UNCLEAN: no usable replica is on a serving broker, or the logs are still being read
 */
import { NO_LEADER } from '@barnabas/metadata';
import type { ConfiguredBroker, MetadataImage, PartitionCondition, PartitionImage } from '@barnabas/metadata';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { serves } from './broker-states.js';
import { Plan, rejection, reply } from './decision.js';
import type { Decision, Unit } from './decision.js';
import type { FullReplicas } from './full-disk-replicas.js';
import { PartitionElections } from './leader-election.js';
import type { PartitionAt } from './leader-election.js';
import { isReassigning } from './partition-change.js';
import { namedPartitions, partitionNamed } from './partition-names.js';
import type { PartitionName } from './partition-names.js';
import type { ControllerSettings } from './settings.js';
import { chooseUncleanLeader } from './unclean-choice.js';
import type { InspectedLogs } from './unclean-choice.js';

export interface UncleanOptions {
  /** Undefined if the logs have not been inspected in the partition's current state. */
  readonly logsOf: (partitionRef: PartitionAt) => InspectedLogs | undefined;
  readonly isAutomatic: boolean;
  /** See `ChoiceOptions.skipsFailed`. */
  readonly skipsFailed?: (partitionRef: PartitionAt) => boolean;
}

const NO_RESPONSES: UncleanOptions = { logsOf: () => new Map(), isAutomatic: false };

/** An offline leader has lost records and is the leader in name only. */
export function hasUsableLeader({ leader, offlineReplicas }: PartitionImage): boolean {
  return leader !== NO_LEADER && !offlineReplicas.includes(leader);
}

/** The conditions of the partitions for which `hasUsableLeader` may be false. */
const WITHOUT_USABLE_LEADER: readonly PartitionCondition[] = ['leaderless', 'withOfflineReplicas'];

/** The partitions that unclean.leader.election.enable may give a leader now. It stops after `limit` of them. */
export function dueForUncleanElection(
  image: MetadataImage,
  defaults: ConfiguredBroker,
  limit = Infinity,
): v1.TopicPartitions[] {
  const elections = new PartitionElections(image, defaults);
  const isDue = (partition: PartitionImage): boolean =>
    !hasUsableLeader(partition) &&
    partition.replicas.some((id) => id !== partition.leader && elections.brokerStates.serves(id));
  const due: v1.TopicPartitions[] = [];
  let remaining = limit;
  for (const topic of image.topics.index.topicsWith(...WITHOUT_USABLE_LEADER)) {
    if (remaining <= 0) break;
    if (!elections.rulesOf(topic).isUncleanAllowed() || !topic.partitions.some(isDue)) continue;
    const partitions = topic.partitions.flatMap((one, number) => (isDue(one) ? [number] : [])).slice(0, remaining);
    remaining -= partitions.length;
    due.push({ topic: topic.name, partitions });
  }
  return due;
}

type Request = Pick<v1.ElectLeadersRequest, 'type' | 'topics'>;

/** The partitions that the request names, or else those that may need its election. */
export function electionCandidates(image: MetadataImage, { type, topics }: Request): readonly PartitionName[] {
  const isUnclean = type === v1.ElectionType.UNCLEAN || type === v1.ElectionType.UNCLEAN_DRY_RUN;
  return namedPartitions(image, topics, isUnclean ? WITHOUT_USABLE_LEADER : ['notPreferred']);
}

/** `slice` is the part of `electionCandidates` to decide. The default is all of them. */
export function electLeaders(
  image: MetadataImage,
  request: Request,
  defaults: ConfiguredBroker,
  full?: FullReplicas,
  unclean: UncleanOptions = NO_RESPONSES,
  slice?: readonly PartitionName[],
): Decision<v1.ElectLeadersResult[]> {
  const elect = electionOf(request.type, unclean);
  const plan = new Plan(image);
  const elections = new PartitionElections(image, defaults, full);
  const units: Unit[] = [];
  const outcomes = (slice ?? electionCandidates(image, request)).map(({ topic, partition }) => {
    try {
      const { record, loss } = elect(elections, partitionNamed(image, topic, partition));
      units.push([record]);
      return { topic, partition, loss, error: undefined, notable: true };
    } catch (error) {
      const isReportable = !(error instanceof BarnabasError && error.errorName === 'ELECTION_NOT_NEEDED');
      return { topic, partition, error: rejection(error), notable: isReportable };
    }
  });
  plan.addAll(units);
  const wanted = request.topics.length > 0 ? outcomes : outcomes.filter(({ notable: isReportable }) => isReportable);
  const results = wanted.map(({ topic, partition, error, loss }): v1.ElectLeadersResult => {
    const leader = plan.image.topics.named(topic)?.partitions[partition]?.leader ?? NO_LEADER;
    return { topic, partition, leader, error, ...(loss && { loss }) };
  });
  return request.type === v1.ElectionType.UNCLEAN_DRY_RUN ? reply(results) : plan.decide(results);
}

interface Elected {
  readonly record: internal.MetadataRecord;
  readonly loss?: v1.ElectionLoss;
}

type Election = (elections: PartitionElections, partitionRef: PartitionAt) => Elected;

function electionOf(type: v1.ElectionType, unclean: UncleanOptions): Election {
  switch (type) {
    case v1.ElectionType.UNSPECIFIED:
    case v1.ElectionType.PREFERRED:
      return electPreferred;
    case v1.ElectionType.UNCLEAN:
    case v1.ElectionType.UNCLEAN_DRY_RUN:
      return (elections, partitionRef) => electUnclean(elections, partitionRef, unclean);
    default:
      throw new BarnabasError('INVALID_REQUEST', 'The election type must be PREFERRED or UNCLEAN');
  }
}

function electPreferred(elections: PartitionElections, partitionRef: PartitionAt): Elected {
  const { replicas, leader } = partitionRef.partition;
  const [preferred = NO_LEADER] = replicas;
  if (leader === preferred) throw notNeeded(`the preferred leader, broker ${leader}, is already the leader`);
  const record = elections.canTakeOver(partitionRef)
    ? elections.change(partitionRef, { election: 'preferred' })
    : undefined;
  if (record !== undefined) return { record };
  throw new BarnabasError(
    'PREFERRED_LEADER_NOT_AVAILABLE',
    `The preferred leader, broker ${preferred}, is unavailable, is not in sync, or has a full disk. Wait for it to recover.`,
  );
}

function electUnclean(
  elections: PartitionElections,
  partitionRef: PartitionAt,
  { logsOf, isAutomatic, skipsFailed }: UncleanOptions,
): Elected {
  const { topic, partition } = partitionRef;
  const { replicas, leader } = partition;
  if (hasUsableLeader(partition)) throw notNeeded(`broker ${leader} is the leader`);
  if (isAutomatic && !elections.rulesOf(topic).isUncleanAllowed()) throw notNeeded('unclean elections were disabled');
  // A complete replica has returned, and the slice that elects it is still pending.
  const canLead = (id: number): boolean => elections.brokerStates.serves(id) && !partition.offlineReplicas.includes(id);
  const isClean = [...partition.isr, ...partition.eligibleLeaderReplicas].some(canLead);
  const cleanRecord = isClean ? elections.change(partitionRef, {}) : undefined;
  if (cleanRecord !== undefined) return { record: cleanRecord };
  const logs = logsOf(partitionRef);
  if (logs === undefined) {
    throw new BarnabasError(
      'ELIGIBLE_LEADERS_NOT_AVAILABLE',
      `The logs of ${topic.name}-${partitionRef.number} are still being read, to find the one that loses the fewest records. Nothing was changed. Repeat the election.`,
    );
  }
  const choice = chooseUncleanLeader(partition, logs, {
    serves: (id) => elections.brokerStates.serves(id),
    isAutomatic,
    skipsFailed: skipsFailed?.(partitionRef) ?? false,
  });
  const record = choice && elections.change(partitionRef, { uncleanLeader: choice });
  if (choice !== undefined && record !== undefined) return { record, loss: choice.loss };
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
  for (const topic of imbalanced.size === 0 ? [] : image.topics.index.topicsWith('notPreferred')) {
    for (let number = 0; number < topic.partitions.length; number++) {
      const partition = topic.partitions[number];
      if (partition === undefined || !imbalanced.has(partition.replicas[0] ?? NO_LEADER) || isReassigning(partition))
        continue;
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

function imbalancedBrokers({ brokers, topics }: MetadataImage, percentage: number): ReadonlySet<number> {
  const imbalanced = [...brokers.values()].filter((broker) => {
    const { preferred, displaced, catchingUp } = topics.index.ofBroker(broker.id);
    return serves(broker) && catchingUp === 0 && displaced * 100 > preferred * percentage;
  });
  return new Set(imbalanced.map(({ id }) => id));
}
