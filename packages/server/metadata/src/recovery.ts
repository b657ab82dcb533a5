/** Compares metadata across a recovery or a rollback. Protocol: docs/protocols/metadata.md, section 10. */
import { hasControllerState, wasDeleted } from './controller-state.js';
import { ABANDONED_KEY, ACTIVATIONS_KEY, HISTORY_KEY, compareHistories, historyOf } from './history.js';
import type { HistoryPosition, HistoryRelation } from './history.js';
import type { MetadataImage, PartitionImage, TopicImage } from './image.js';

export type ImageRelation = Exclude<HistoryRelation, 'unknown'>;

/** Identifies the quorum that wrote the image. A later recovery has a higher epoch. */
export function recoveryEpochOf({ recovery }: Pick<MetadataImage, 'recovery'>): number {
  return recovery?.epoch ?? 0;
}

export function positionOf(image: MetadataImage, key: string = HISTORY_KEY): HistoryPosition {
  return { history: historyOf(image, key), offset: image.offset };
}

export function historyIdOf(image: MetadataImage): string | undefined {
  return historyOf(image).at(-1)?.id;
}

/** Together with the offset, this identifies the image. Undefined below metadata.version 9. */
export function activationIdOf(image: MetadataImage): string | undefined {
  return historyOf(image, ACTIVATIONS_KEY).at(-1)?.id;
}

/** Whether `image` is known to lack records that another node has applied. */
export function lacksPosition(image: MetadataImage, activationId: string | undefined, offset: number): boolean {
  if (activationId === undefined) return false;
  const known = { history: [{ id: activationId, branchOffset: 0 }], offset };
  const relation = compareHistories(known, positionOf(image, ACTIVATIONS_KEY));
  return relation !== 'includes' && relation !== 'unknown';
}

/** Like `compareHistories`. Images that their ids cannot relate are compared by epoch, term, offset and topics. */
export function compareImages(known: MetadataImage, current: MetadataImage): ImageRelation {
  if (known.clusterId !== current.clusterId) return 'unrelated';
  const byHistory = compareHistories(positionOf(known), positionOf(current));
  if (byHistory === 'unrelated' || byHistory === 'diverged') return byHistory;
  const byActivation = compareHistories(positionOf(known, ACTIVATIONS_KEY), positionOf(current, ACTIVATIONS_KEY));
  if (byActivation !== 'unknown') return byActivation === 'unrelated' ? 'diverged' : byActivation;
  if (mayInclude(current, known)) return 'includes';
  return mayInclude(known, current) ? 'behind' : 'diverged';
}

function mayInclude(later: MetadataImage, earlier: MetadataImage): boolean {
  const epoch = recoveryEpochOf(earlier);
  const end = recoveryEpochOf(later) === epoch ? later : later.recovery?.bases.find((base) => base.epoch === epoch);
  if (end === undefined || earlier.offset > end.offset || earlier.term > end.term) return false;
  return !hasControllerState(earlier) || !hasControllerState(later) || topicsUnknownTo(later, earlier).length === 0;
}

/** The topics of `other` that `image` neither has nor knows to be deleted. */
export function topicsUnknownTo(image: MetadataImage, other: MetadataImage): readonly TopicImage[] {
  return [...other.topics.values()].filter(({ id }) => !image.topics.withId(id) && !wasDeleted(image, id));
}

/** The replicas that are counted on to have every committed record. */
export function completeReplicasOf({ isr, eligibleLeaderReplicas, lostReplicas = [] }: PartitionImage): number[] {
  return [...isr, ...eligibleLeaderReplicas].filter((id) => !lostReplicas.some(({ brokerId }) => brokerId === id));
}

/** Whether `image` shows that the broker lacks records of the partition, or has removed its log. */
export function isIncompleteIn(image: MetadataImage, topicId: string, partition: number, brokerId: number): boolean {
  const state = image.topics.partition(topicId, partition);
  return state === undefined ? wasDeleted(image, topicId) : !completeReplicasOf(state).includes(brokerId);
}

/**
 * What became of the changes in `known` in the recoveries that led to `next`.
 *   kept        `next` includes them, or there was no recovery in between
 *   discarded   some are missing, and the operator has accepted that
 *   missing     some are missing, and the operator does not know
 */
export function fateInRecovery(known: MetadataImage, next: MetadataImage): 'kept' | 'discarded' | 'missing' {
  const { recovery } = next;
  const epoch = recoveryEpochOf(known);
  if (recovery === undefined || recovery.epoch < epoch) return 'kept';
  // Two recoveries from the same sources can have the same epoch.
  if (recovery.epoch === epoch && compareHistories(positionOf(known), positionOf(next)) !== 'diverged') return 'kept';
  if (compareImages(known, next) === 'includes') return 'kept';
  const activationId = activationIdOf(known);
  const isAbandoned = historyOf(next, ABANDONED_KEY).some(({ id }) => id === activationId);
  return isAbandoned || recovery.acceptsLoss || recovery.discardedEpochs.includes(epoch) ? 'discarded' : 'missing';
}
