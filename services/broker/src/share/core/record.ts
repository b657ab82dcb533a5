/** Records of __share_group_state and their encoding. */
import { BarnabasError, SHARE_GROUP_STATE_TOPIC, internal } from '@barnabas/protocol';

/** Undefined values are tombstones. */
export type ShareRecord =
  | { readonly type: 'group'; readonly groupId: string; readonly value: internal.ShareGroupValue | undefined }
  | (SharePartitionId & { readonly type: 'partition'; readonly value: internal.SharePartitionValue | undefined })
  | (SharePartitionId & {
      readonly type: 'page';
      readonly page: number;
      readonly value: internal.SharePageValue | undefined;
    })
  | (SharePartitionId & {
      readonly type: 'redriven';
      readonly offset: number;
      readonly value: internal.ShareRedrivenValue | undefined;
    });

/** Identifies a partition within a share group. */
export interface SharePartitionId {
  readonly groupId: string;
  readonly topicId: string;
  readonly partition: number;
}

/** A record as stored in the log. */
interface Encoded {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

const TYPES = { group: 1, partition: 2, page: 3, redriven: 4 } as const;
const TYPE_BYTES = 2;

export function encodeShareRecord(record: ShareRecord): Encoded {
  const body = internal.ShareKey.encode(internal.ShareKey.create(keyOf(record))).finish();
  const key = new Uint8Array(TYPE_BYTES + body.length);
  key[1] = TYPES[record.type];
  key.set(body, TYPE_BYTES);
  return { key, value: encodeValue(record) };
}

export function decodeShareRecord({ key: bytes, value }: Encoded): ShareRecord {
  const type = bytes.length < TYPE_BYTES ? -1 : ((bytes[0] ?? 0) << 8) | (bytes[1] ?? 0);
  try {
    const { groupId, topicId, partition, page, offset = 0 } = internal.ShareKey.decode(bytes.subarray(TYPE_BYTES));
    const sharePartition = { groupId, topicId, partition };
    switch (type) {
      case TYPES.group:
        return { type: 'group', groupId, value: value === null ? undefined : internal.ShareGroupValue.decode(value) };
      case TYPES.partition:
        return {
          type: 'partition',
          ...sharePartition,
          value: value === null ? undefined : internal.SharePartitionValue.decode(value),
        };
      case TYPES.page:
        return {
          type: 'page',
          ...sharePartition,
          page,
          value: value === null ? undefined : internal.SharePageValue.decode(value),
        };
      case TYPES.redriven:
        return {
          type: 'redriven',
          ...sharePartition,
          offset,
          value: value === null ? undefined : internal.ShareRedrivenValue.decode(value),
        };
      default:
    }
  } catch (cause) {
    throw new BarnabasError('CORRUPT_MESSAGE', `Cannot decode a record in ${SHARE_GROUP_STATE_TOPIC}`, undefined, {
      cause,
    });
  }
  throw new BarnabasError(
    'CORRUPT_MESSAGE',
    `A record in ${SHARE_GROUP_STATE_TOPIC} has unknown type ${type}. Run the version that wrote it.`,
    { type },
  );
}

function keyOf(record: ShareRecord): Partial<internal.ShareKey> {
  if (record.type === 'group') return { groupId: record.groupId };
  const { groupId, topicId, partition } = record;
  if (record.type === 'redriven') return { groupId, topicId, partition, offset: record.offset };
  return { groupId, topicId, partition, page: record.type === 'page' ? record.page : 0 };
}

function encodeValue(record: ShareRecord): Uint8Array | null {
  if (record.value === undefined) return null;
  switch (record.type) {
    case 'group':
      return internal.ShareGroupValue.encode(record.value).finish();
    case 'partition':
      return internal.SharePartitionValue.encode(record.value).finish();
    case 'page':
      return internal.SharePageValue.encode(record.value).finish();
    case 'redriven':
      return internal.ShareRedrivenValue.encode(record.value).finish();
  }
}
