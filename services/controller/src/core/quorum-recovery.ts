/**
 * Builds the metadata of a new quorum from what is left of the old one: a controller's log, and brokers' copies.
 * Protocol: docs/protocols/metadata.md, section 10.
 *
 * Invariants:
 *   QR1  terms, offsets (and so broker epochs), leader epochs, partition epochs and producer ids continue far above
 *        those of every source, so that none is reused even if the old quorum went further than the sources know
 *   QR2  the result records how much of the old log it includes, so that a broker that has seen more can object
 */
import { present } from '@barnabas/common';
import {
  ABANDONED_KEY,
  ACTIVATIONS_KEY,
  NO_LEADER,
  TopicsImage,
  completeReplicasOf,
  compareImages,
  encodeHistory,
  lacksPosition,
  historyOf,
  isIncompleteIn,
  outdatedReplica,
  recoveryEpochOf,
  stateRecord,
} from '@barnabas/metadata';
import type { MetadataImage, PartitionImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { Plan } from './decision.js';
import { branchRecords } from './history-control.js';
import { chooseSource, latestStateOf, lossesOf } from './recovery-sources.js';
import type { RecoveryLosses, RecoverySource } from './recovery-sources.js';

export interface RecoveredMetadata {
  /** The source that the result continues. */
  readonly newest: RecoverySource;
  readonly image: MetadataImage;
  /** Sources with changes that the result lacks. */
  readonly discarded: readonly RecoverySource[];
  readonly losses: RecoveryLosses;
}

export interface RecoveryOptions {
  readonly nowMs: number;
  /** A random UUID for the new history. */
  readonly historyId: string;
  readonly acceptsLoss: boolean;
  /** The operator's choice among the sources. Default: the newest. */
  readonly chosen?: RecoverySource | undefined;
}

/**
 * A log that is lost later writes about five empty batches for each leader epoch, so that margin is small. A broker that
 * has seen a higher epoch makes the controller skip it (metadata-rollback.ts).
 */
const MARGINS = { term: 10_000, offset: 1e8, leaderEpoch: 1_000, partitionEpoch: 1e6, producerId: 1e9 };
const START_OF_2020_MS = 1_577_836_800_000;
/** More offsets or producer ids than a cluster assigns in a millisecond, on average. */
const IDS_PER_MS = 100;
const MAX_ABANDONED = 500;

/** `sources` is not empty. Throws INCONSISTENT_CLUSTER_ID, and INVALID_REQUEST if the operator has to decide. */
export function recoverMetadata(
  sources: readonly RecoverySource[],
  { nowMs, historyId, acceptsLoss, chosen }: RecoveryOptions,
): RecoveredMetadata {
  checkOneCluster(sources);
  const newest = chooseSource(sources, chosen, acceptsLoss);
  const discarded = sources.filter(({ image }) => compareImages(image, newest.image) !== 'includes');
  const others = discarded.map(({ image }) => image);
  const highest = (valueOf: (image: MetadataImage) => number): number =>
    Math.max(...sources.map(({ image }) => valueOf(image)));
  // The time separates recoveries that do not know of each other.
  const elapsedMs = Math.floor(nowMs - START_OF_2020_MS);
  const term = Math.max(highest((one) => one.term) + MARGINS.term, Math.floor(elapsedMs / 10_000));
  const offset = Math.max(highest((one) => one.offset) + MARGINS.offset, elapsedMs * IDS_PER_MS);
  const nextProducerId = Math.max(highest((one) => one.nextProducerId) + MARGINS.producerId, elapsedMs * IDS_PER_MS);
  const epochs = {
    leaderEpoch: highest((one) => highestOf(one, 'leaderEpoch')) + MARGINS.leaderEpoch,
    partitionEpoch: highest((one) => highestOf(one, 'partitionEpoch')) + MARGINS.partitionEpoch,
  };
  const later = latestStateOf(newest, sources)?.image;
  const topics = mapPartitions(newest.image.topics, (partition, topicId, index) => ({
    ...withoutReplicas(partition, (id) => later !== undefined && isIncompleteIn(later, topicId, index, id)),
    ...epochs,
  }));
  const recovery = { epoch: term, acceptsLoss, ...epochsOf(newest.image, discarded) };
  const image = { ...withNewHistory(newest.image, historyId, others), term, offset, nextProducerId, topics, recovery };
  return { newest, discarded, losses: lossesOf(newest.image, others), image };
}

/** Describes the recovery for images that have no history id. */
function epochsOf(
  image: MetadataImage,
  discarded: readonly RecoverySource[],
): Pick<internal.QuorumRecovery, 'bases' | 'discardedEpochs'> {
  const { recovery: earlier, offset, term } = image;
  const epoch = recoveryEpochOf(image);
  // Discarding the source's own epoch also covers brokers that were not asked, so it is the last resort.
  const needsEpoch = ({ image: other, isControllerLog }: RecoverySource): boolean =>
    (historyOf(image).length === 0 || historyOf(other).length === 0) &&
    (!isControllerLog || recoveryEpochOf(other) !== epoch);
  const discardedEpochs = new Set([
    ...(earlier?.discardedEpochs ?? []),
    ...(earlier?.acceptsLoss === true ? earlier.bases.map((base) => base.epoch) : []),
    ...discarded.filter(needsEpoch).map((source) => recoveryEpochOf(source.image)),
  ]);
  return { bases: [...(earlier?.bases ?? []), { epoch, offset, term }], discardedEpochs: [...discardedEpochs] };
}

function withNewHistory(image: MetadataImage, id: string, discarded: readonly MetadataImage[]): MetadataImage {
  const records = branchRecords(image, { id, branchOffset: image.offset }, true);
  if (records.length === 0) return image;
  const abandoned = new Map(historyOf(image, ABANDONED_KEY).map((branch) => [branch.id, branch]));
  for (const other of discarded) {
    const activations = historyOf(other, ACTIVATIONS_KEY);
    for (const [index, branch] of activations.entries()) {
      const next = activations[index + 1];
      if (next === undefined || lacksPosition(image, branch.id, next.branchOffset)) abandoned.set(branch.id, branch);
    }
  }
  const plan = new Plan(image);
  plan.add([...records, stateRecord(ABANDONED_KEY, encodeHistory([...abandoned.values()].slice(-MAX_ABANDONED)))]);
  return plan.image;
}

/** Returns the cluster's id. */
export function checkOneCluster(sources: readonly RecoverySource[]): string {
  const first = present(sources[0], 'a source of metadata');
  const foreign = sources.find(({ image }) => image.clusterId !== first.image.clusterId);
  if (foreign !== undefined) {
    throw new BarnabasError(
      'INCONSISTENT_CLUSTER_ID',
      `${first.name} belongs to cluster ${first.image.clusterId}, but ${foreign.name} belongs to cluster ${foreign.image.clusterId}. Use the directories of one cluster only.`,
    );
  }
  return first.image.clusterId;
}

function highestOf({ topics }: MetadataImage, field: 'leaderEpoch' | 'partitionEpoch'): number {
  let highest = 0;
  for (const { partitions } of topics.values()) {
    for (const partition of partitions) highest = Math.max(highest, partition[field]);
  }
  return highest;
}

/**
 * Keeps replicas that are known to lack records from leading, because they would assign offsets again. Their brokers may
 * have been down, and so cannot report it. The last members of the ISR stay in it as lost. The new controller elects.
 */
function withoutReplicas(partition: PartitionImage, isIncomplete: (brokerId: number) => boolean): PartitionImage {
  const incomplete = completeReplicasOf(partition).filter(isIncomplete);
  if (incomplete.length === 0) return partition;
  const others = (ids: readonly number[]): number[] => ids.filter((id) => !incomplete.includes(id));
  const { isr, leader, eligibleLeaderReplicas, offlineReplicas, lostReplicas = [] } = partition;
  const next = {
    ...partition,
    leader: others([leader])[0] ?? NO_LEADER,
    eligibleLeaderReplicas: others(eligibleLeaderReplicas),
  };
  if (others(isr).length > 0) return { ...next, isr: others(isr) };
  const lost = isr.map(outdatedReplica);
  return { ...next, offlineReplicas: [...others(offlineReplicas), ...isr], lostReplicas: [...lostReplicas, ...lost] };
}

function mapPartitions(
  topics: TopicsImage,
  change: (partition: PartitionImage, topicId: string, index: number) => PartitionImage,
): TopicsImage {
  let { byId } = topics;
  for (const topic of topics.values()) {
    byId = byId.set(topic.id, {
      ...topic,
      partitions: topic.partitions.map((partition, index) => change(partition, topic.id, index)),
    });
  }
  return new TopicsImage(byId, topics.idsByName, topics.namesByCollisionKey);
}
