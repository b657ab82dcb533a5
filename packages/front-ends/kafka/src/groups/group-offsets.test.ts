/** Offset commits from a Kafka client, with a fake coordinator and a log that has offsets 100 to 102. */
import { v1 } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';
import { GroupOffsets } from './group-offsets.js';

const committed: v1.OffsetToCommit[] = [];
let stored = 0;
const groups = {
  async commitOffsets({ offsets }: v1.CommitOffsetsRequest) {
    committed.push(...offsets);
    return v1.CommitOffsetsResponse.create({ results: offsets.map(() => v1.CommittedOffsetResult.create()) });
  },
  async fetchOffsets({ partitions }: v1.FetchOffsetsRequest) {
    const offsets = partitions.map((partition) => v1.FetchedOffset.create({ partition, offset: stored }));
    return v1.FetchOffsetsResponse.create({ offsets });
  },
} as unknown as ServiceClient<v1.GroupServiceDefinition>;
const log = {
  async listOffsets({ entries }: v1.ListOffsetsRequest) {
    const results = entries.map(({ spec }) =>
      v1.ListOffsetsResult.create({ offset: spec?.$case === 'earliest' ? 100 : 103 }),
    );
    return v1.ListOffsetsResponse.create({ results });
  },
} as unknown as ServiceClient<v1.LogServiceDefinition>;

const topicPartition = { topic: 'clicks', partition: 0 };

test.each([
  ['the earliest marker (-2) as the log start offset', { before: 101, offset: -2, expected: 100 }],
  ['the latest marker (-1) as the log end offset', { before: 101, offset: -1, expected: 103 }],
  [
    'the latest marker as the log start offset if the previous offset was deleted',
    { before: 10, offset: -1, expected: 100 },
  ],
  ['any other offset unchanged', { before: 10, offset: 102, expected: 102 }],
])('OffsetCommit stores %s', async (_, { before, offset, expected }) => {
  stored = before;
  committed.length = 0;
  const offsets = new GroupOffsets(
    () => groups,
    () => log,
  );
  await offsets.fetch('readers', [topicPartition], {});
  expect(await offsets.commit('readers', undefined, [{ ...topicPartition, offset, metadata: '' }])).toEqual([0]);
  expect(committed).toMatchObject([{ offset: expected, replaces: true }]);
});
