/** Compares metadata across a recovery of the quorum. Protocol: docs/protocols/metadata.md, section 10. */
import type { MetadataImage } from './image.js';

type Position = Pick<MetadataImage, 'offset' | 'term' | 'recovery'>;

/** Identifies the quorum that wrote the image. A later recovery has a higher epoch. */
export function recoveryEpochOf({ recovery }: Pick<MetadataImage, 'recovery'>): number {
  return recovery?.epoch ?? 0;
}

/**
 * What became of the changes in `known` in the recoveries that led to `next`.
 *   kept        `next` includes them, or there was no recovery in between
 *   discarded   some are missing, and the operator has accepted that
 *   missing     some are missing, and the operator does not know
 */
export function fateInRecovery(known: Position, next: Position): 'kept' | 'discarded' | 'missing' {
  const { recovery } = next;
  const epoch = recoveryEpochOf(known);
  if (recovery === undefined || recovery.epoch <= epoch) return 'kept';
  const base = recovery.bases.find((candidate) => candidate.epoch === epoch);
  if (base !== undefined && known.offset <= base.offset && known.term <= base.term) return 'kept';
  return recovery.acceptsLoss || recovery.discardedEpochs.includes(epoch) ? 'discarded' : 'missing';
}
