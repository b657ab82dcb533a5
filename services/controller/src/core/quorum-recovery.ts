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
import { fateInRecovery, recoveryEpochOf, TopicsImage, wasDeleted } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';

export interface RecoverySource {
  /** A path, for messages. */
  readonly name: string;
  readonly image: MetadataImage;
  /** A controller's log may end in entries that were never committed. A broker's copy does not. */
  readonly isControllerLog: boolean;
  /** A copy that a broker set aside because the controllers had forgotten part of it. */
  readonly isForgotten?: boolean;
}

export interface RecoveredMetadata {
  readonly newest: RecoverySource;
  readonly image: MetadataImage;
  /** Sources with changes that the result lacks, because they were made after a recovery from outdated metadata. */
  readonly discarded: readonly RecoverySource[];
  /** Topics of other sources that the result neither has nor knows to be deleted. */
  readonly missingTopics: readonly string[];
}

export interface RecoveryOptions {
  readonly nowMs: number;
  readonly acceptsLoss: boolean;
  /** The operator's choice among the sources. Default: the newest. */
  readonly chosen?: RecoverySource | undefined;
}

const MARGINS = { term: 10_000, offset: 1e8, leaderEpoch: 100_000, partitionEpoch: 1e6, producerId: 1e9 };
const START_OF_2020_MS = 1_577_836_800_000;

/** `sources` is not empty. Throws INCONSISTENT_CLUSTER_ID. */
export function recoverMetadata(
  sources: readonly RecoverySource[],
  { nowMs, acceptsLoss, chosen }: RecoveryOptions,
): RecoveredMetadata {
  checkOneCluster(sources);
  const newest = chosen ?? newestOf(sources);
  const images = sources.map(({ image }) => image);
  const highest = (valueOf: (image: MetadataImage) => number): number => Math.max(...images.map(valueOf));
  // The time orders recoveries that do not know of each other.
  const term = Math.max(highest((one) => one.term) + MARGINS.term, Math.floor((nowMs - START_OF_2020_MS) / 10_000));
  const epoch = recoveryEpochOf(newest.image);
  const sameEpochImages = images.filter((item) => recoveryEpochOf(item) === epoch);
  const base = {
    epoch,
    offset: Math.max(...sameEpochImages.map((item) => item.offset)),
    term: Math.max(...sameEpochImages.map((item) => item.term)),
  };
  const discarded = sources.filter(({ image }) => recoveryEpochOf(image) > epoch);
  const earlier = newest.image.recovery;
  const discardedEpochs = new Set([
    ...(earlier?.discardedEpochs ?? []),
    ...(earlier?.acceptsLoss === true ? earlier.bases.map((item) => item.epoch) : []),
    ...discarded.map(({ image }) => recoveryEpochOf(image)),
  ]);
  const recovery: internal.QuorumRecovery = {
    epoch: term,
    bases: [...(earlier?.bases ?? []), base],
    discardedEpochs: [...discardedEpochs],
    acceptsLoss,
  };
  const topics = withEpochs(newest.image.topics, {
    leaderEpoch: highest((one) => highestOf(one, 'leaderEpoch')) + MARGINS.leaderEpoch,
    partitionEpoch: highest((one) => highestOf(one, 'partitionEpoch')) + MARGINS.partitionEpoch,
  });
  const offset = highest((one) => one.offset) + MARGINS.offset;
  const nextProducerId = highest((one) => one.nextProducerId) + MARGINS.producerId;
  const missingTopics = [...new Set(images.flatMap((item) => topicsUnknownTo(newest.image, item)))].sort();
  return {
    newest,
    discarded,
    missingTopics,
    image: { ...newest.image, term, offset, nextProducerId, topics, recovery },
  };
}

function checkOneCluster(sources: readonly RecoverySource[]): void {
  const first = present(sources[0], 'a source of metadata');
  const foreign = sources.find(({ image }) => image.clusterId !== first.image.clusterId);
  if (foreign !== undefined) {
    throw new BarnabasError(
      'INCONSISTENT_CLUSTER_ID',
      `${first.name} belongs to cluster ${first.image.clusterId}, but ${foreign.name} belongs to cluster ${foreign.image.clusterId}. Use the directories of one cluster only.`,
    );
  }
}

function newestOf(sources: readonly RecoverySource[]): RecoverySource {
  const usable = sources.filter((source) => !sources.some((other) => outdates(other, source)));
  return (usable.length > 0 ? usable : sources).reduce((best, one) =>
    one.image.offset > best.image.offset ? one : best,
  );
}

/** Whether `other` proves that `one` is not the newest, whatever their offsets. */
function outdates(other: RecoverySource, one: RecoverySource): boolean {
  if (fateInRecovery(other.image, one.image) === 'missing') return true;
  if (recoveryEpochOf(other.image) !== recoveryEpochOf(one.image)) return false;
  if (areUnrelated(other.image, one.image)) return other.isForgotten === true && one.isForgotten !== true;
  // A log that lacks a committed term ends in the entries of a deposed leader.
  return one.isControllerLog && !other.isControllerLog && other.image.term > one.image.term;
}

/** Whether `image` knows none of the topics of `original`, as when its controllers started with empty disks. */
function areUnrelated(original: MetadataImage, image: MetadataImage): boolean {
  return original.topics.size > 0 && topicsUnknownTo(image, original).length === original.topics.size;
}

function topicsUnknownTo(image: MetadataImage, other: MetadataImage): readonly string[] {
  const unknown = [...other.topics.values()].filter(({ id }) => !image.topics.withId(id) && !wasDeleted(image, id));
  return unknown.map(({ name }) => name);
}

function highestOf({ topics }: MetadataImage, field: 'leaderEpoch' | 'partitionEpoch'): number {
  let highest = 0;
  for (const { partitions } of topics.values()) {
    for (const partition of partitions) highest = Math.max(highest, partition[field]);
  }
  return highest;
}

function withEpochs(topics: TopicsImage, epochs: { leaderEpoch: number; partitionEpoch: number }): TopicsImage {
  let { byId } = topics;
  for (const topic of topics.values()) {
    byId = byId.set(topic.id, {
      ...topic,
      partitions: topic.partitions.map((partition) => ({ ...partition, ...epochs })),
    });
  }
  return new TopicsImage(byId, topics.idsByName, topics.namesByCollisionKey);
}
