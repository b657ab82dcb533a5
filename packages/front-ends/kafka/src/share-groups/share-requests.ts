/** Parses the session fields and acknowledgements of ShareFetch and ShareAcknowledge requests. */
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { KEYS } from '../messages/table.js';
import type { Requests } from '../messages/types.js';

export interface AcknowledgedPartition {
  readonly topicId: string;
  readonly partition: number;
  /** The offsets, by acknowledgement type. */
  readonly offsets: ReadonlyMap<v1.AcknowledgeType, number[]>;
}

const { AcknowledgeType } = v1;
/** Indexed by Kafka's codes. Code 0, a gap, is an offset without a record, which needs no further processing. */
const TYPES: readonly v1.AcknowledgeType[] = [
  AcknowledgeType.ACCEPT,
  AcknowledgeType.ACCEPT,
  AcknowledgeType.RELEASE,
  AcknowledgeType.REJECT,
  AcknowledgeType.RENEW,
];
/** A consumer never has more unacknowledged records than this. */
const MAX_OFFSETS = 10_000;

type Topics = Requests[typeof KEYS.shareFetch]['topics'];

/** Throws INVALID_REQUEST. */
export function parseAcknowledgements(topics: Topics): AcknowledgedPartition[] {
  let remainingOffsets = MAX_OFFSETS;
  const offsetsOf = ({ acknowledgementBatches: batches }: Topics[number]['partitions'][number]) => {
    const offsets = new Map<v1.AcknowledgeType, number[]>();
    for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
      const count = lastOffset - firstOffset + 1;
      remainingOffsets -= count;
      if (count < 1 || remainingOffsets < 0 || (types.length !== 1 && types.length !== count)) {
        throw new BarnabasError(
          'INVALID_REQUEST',
          `A request can acknowledge at most ${MAX_OFFSETS} records, and each batch must have either one acknowledgement type or one type per record`,
        );
      }
      for (let index = 0; index < count; index++) {
        const type = TYPES[types[types.length === 1 ? 0 : index] ?? -1];
        if (type === undefined) throw new BarnabasError('INVALID_REQUEST', 'Unknown acknowledgement type');
        const existing = offsets.get(type);
        if (existing === undefined) offsets.set(type, [firstOffset + index]);
        else existing.push(firstOffset + index);
      }
    }
    return offsets;
  };
  return topics.flatMap(({ topicId, partitions }) =>
    partitions.map((partition) => ({ topicId, partition: partition.partitionIndex, offsets: offsetsOf(partition) })),
  );
}
