/** Offsets that a Kafka client commits, before a coordinator and a log that has offsets 100 to 102. */
import { v1 } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';
import { GroupOffsets } from './offsets.js';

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

const place = { topic: 'clicks', partition: 0 };

test.each([
  ['the earliest offset is the log start', { before: 101, offset: -2, expected: 100 }],
  ['the latest offset is the log end', { before: 101, offset: -1, expected: 103 }],
  ['the latest offset leaves out none of those behind deleted records', { before: 10, offset: -1, expected: 100 }],
  ['others are committed as they are', { before: 10, offset: 102, expected: 102 }],
])('%s', async (_, { before, offset, expected }) => {
  stored = before;
  committed.length = 0;
  const offsets = new GroupOffsets(
    () => groups,
    () => log,
  );
  await offsets.fetch('readers', [place], {});
  expect(await offsets.commit('readers', undefined, [{ ...place, offset, metadata: '' }])).toEqual([0]);
  expect(committed).toMatchObject([{ offset: expected, replaces: true }]);
});
