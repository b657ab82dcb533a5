/** Requests to Apache Kafka's brokers about share groups (KIP-932), from 4.1 on: see requests.ts. */
import { KafkaWriter } from '@barnabas/protocol';
import type { KafkaApi, KafkaPlace } from './requests.js';

export const GROUP_TYPES: KafkaApi<
  void,
  { readonly error: number; readonly groups: readonly { readonly groupId: string; readonly type: string }[] }
> = {
  name: 'ListGroups',
  key: 16,
  version: 5,
  isFlexible: true,
  encode: () =>
    new KafkaWriter()
      .flexible()
      .array([], () => undefined)
      .array([], () => undefined)
      .end()
      .build(),
  decode: (flat) => {
    const reader = flat.flexible();
    reader.int32();
    const error = reader.int16();
    const groups = reader.array(() => {
      const groupId = reader.string();
      reader.string();
      reader.string();
      const type = reader.string().toLowerCase();
      reader.end();
      return { groupId, type };
    });
    return { error, groups };
  },
};

export interface KafkaShareStart extends KafkaPlace {
  readonly topicId: string;
  /** All records before it are done with; -1: the group has not begun. */
  readonly startOffset: number;
  /** Of the partition, as the group knows it. */
  readonly leaderEpoch: number;
  readonly error: number;
}

/** Of all partitions of one group. */
export const SHARE_STARTS: KafkaApi<string, { readonly error: number; readonly starts: readonly KafkaShareStart[] }> = {
  name: 'DescribeShareGroupOffsets',
  key: 90,
  version: 0,
  isFlexible: true,
  encode: (groupId) =>
    new KafkaWriter()
      .flexible()
      .array([groupId], (id, writer) => writer.string(id).unsigned(0).end())
      .end()
      .build(),
  decode: (flat) => {
    const reader = flat.flexible();
    reader.int32();
    const [group] = reader.array(() => {
      reader.string();
      const starts = reader.array(() => {
        const [topic, topicId] = [reader.string(), reader.uuid()];
        const partitions = reader.array(() => {
          const [partition, startOffset, leaderEpoch] = [reader.int32(), reader.int64(), reader.int32()];
          const error = reader.int16();
          reader.string();
          reader.end();
          return { topic, topicId, partition, startOffset, leaderEpoch, error };
        });
        reader.end();
        return partitions;
      });
      const error = reader.int16();
      reader.string();
      reader.end();
      return { error, starts: starts.flat() };
    });
    return group ?? { error: GROUP_ID_NOT_FOUND, starts: [] };
  },
};

export const GROUP_ID_NOT_FOUND = 69;

export interface KafkaSharePlace {
  readonly groupId: string;
  readonly topicId: string;
  readonly partition: number;
}

const SHARE_KEY = 2;

/** Who keeps the state of a partition of a group. */
export const SHARE_COORDINATOR: KafkaApi<KafkaSharePlace, { readonly error: number; readonly brokerId: number }> = {
  name: 'FindCoordinator',
  key: 10,
  version: 6,
  isFlexible: true,
  encode: ({ groupId, topicId, partition }) =>
    new KafkaWriter()
      .flexible()
      .int8(SHARE_KEY)
      .array([`${groupId}:${topicId}:${partition}`], (key, writer) => writer.string(key))
      .end()
      .build(),
  decode: (flat) => {
    const reader = flat.flexible();
    reader.int32();
    const [coordinator] = reader.array(() => {
      reader.string();
      const brokerId = reader.int32();
      reader.string();
      reader.int32();
      const error = reader.int16();
      reader.string();
      reader.end();
      return { error, brokerId };
    });
    return coordinator ?? { error: COORDINATOR_NOT_AVAILABLE, brokerId: -1 };
  },
};

const COORDINATOR_NOT_AVAILABLE = 15;

/** Records of which the same is known. */
export interface KafkaShareBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** 0: available, 2: acknowledged, 4: archived. */
  readonly state: number;
  readonly deliveries: number;
}

/** `leaderEpoch`: the one that the group knows. A later one would fence the partition's leader, an earlier is refused. */
export const SHARE_STATE: KafkaApi<
  KafkaSharePlace & { readonly leaderEpoch: number },
  { readonly error: number; readonly startOffset: number; readonly batches: readonly KafkaShareBatch[] }
> = {
  name: 'ReadShareGroupState',
  key: 84,
  version: 0,
  isFlexible: true,
  encode: ({ groupId, topicId, partition, leaderEpoch }) =>
    new KafkaWriter()
      .flexible()
      .string(groupId)
      .array([topicId], (id, writer) => {
        writer
          .uuid(id)
          .array([partition], (number) => writer.int32(number).int32(leaderEpoch).end())
          .end();
      })
      .end()
      .build(),
  decode: (flat) => {
    const reader = flat.flexible();
    const results = reader.array(() => {
      reader.uuid();
      const partitions = reader.array(() => {
        reader.int32();
        const error = reader.int16();
        reader.string();
        reader.int32();
        const startOffset = reader.int64();
        const batches = reader.array(() => {
          const [firstOffset, lastOffset] = [reader.int64(), reader.int64()];
          const [state, deliveries] = [reader.int8(), reader.int16()];
          reader.end();
          return { firstOffset, lastOffset, state, deliveries };
        });
        reader.end();
        return { error, startOffset, batches };
      });
      reader.end();
      return partitions;
    });
    return results.flat()[0] ?? { error: GROUP_ID_NOT_FOUND, startOffset: -1, batches: [] };
  },
};
