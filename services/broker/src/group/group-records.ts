/** The codec for __consumer_offsets records. */
import { CONSUMER_OFFSETS_TOPIC } from '@barnabas/protocol';
import type { RecordCodec } from '../coordinator/core/coordinator-shard.js';
import { decodeDecisions } from '../coordinator/record-batches.js';
import { decodeGroupRecord, encodeGroupRecord } from './core/index.js';
import type { GroupRecord } from './core/index.js';

export const GROUP_RECORDS: RecordCodec<GroupRecord> = {
  topic: CONSUMER_OFFSETS_TOPIC,
  encode: encodeGroupRecord,
  decode: decodeGroupRecord,
};

/** Decodes the records of stored batches in order. Throws CORRUPT_MESSAGE for unrecognized records. */
export function decodeBatches(batches: readonly Buffer[]): Generator<GroupRecord> {
  return decodeDecisions(batches, GROUP_RECORDS);
}
