/**
 * Maps producer ids in mirrors. Two clusters assign the same ids to different producers, so the source's ids are
 * remapped in a mirror. Otherwise, after a promotion, a new producer could be mistaken for an old one whose sequence
 * numbers the partition remembers, and its batches would be acknowledged as duplicates without being written.
 *
 * Clusters allocate short runs of ids from random starts, so a remapped id is very unlikely to meet one.
 * The 20 bits above the low 32 are XORed with hashes of both cluster ids. Mapping
 * an id from A to B and back restores it, so markers written by B end transactions begun on A. The result of mapping
 * from A to C does not depend on the clusters in between.
 */
import { BarnabasError, crc32c, setProducerState, validateBatch } from '@barnabas/protocol';

const LOW = 2 ** 32;
const BITS = 0xf_ffff;

/** The XOR mask between two clusters. Throws INVALID_REQUEST for the one pair in a million whose hashes collide. */
export function producerNamespace(sourceClusterId: string, clusterId: string): number {
  const difference = hash(sourceClusterId) ^ hash(clusterId);
  if (difference !== 0) return difference;
  throw new BarnabasError(
    'INVALID_REQUEST',
    sourceClusterId === clusterId
      ? 'The link points to this cluster itself. Set its bootstrap.servers to another cluster.'
      : 'The ids of the two clusters hash to the same producer id namespace. One of the clusters needs a different id.',
  );
}

export function mappedProducerId(producerId: number, namespace: number): number {
  return (Math.floor(producerId / LOW) ^ namespace) * LOW + (producerId % LOW);
}

/**
 * Remaps the producer ids of all batches in the buffer, in place. Throws CORRUPT_MESSAGE for a corrupt batch, because
 * remapping recomputes the checksum and would hide the corruption.
 */
export function mapProducers(batches: Buffer, namespace: number): void {
  for (let position = 0; position < batches.length; ) {
    const { producerId, producerEpoch, baseSequence, sizeInBytes } = validateBatch(batches, position);
    if (producerId !== -1) {
      const mapped = mappedProducerId(producerId, namespace);
      setProducerState(batches, position, { producerId: mapped, producerEpoch, baseSequence });
    }
    position += sizeInBytes;
  }
}

function hash(clusterId: string): number {
  return crc32c(Buffer.from(clusterId)) & BITS;
}
