import type { Admin, OffsetToCommit } from '@barnabas/client';
import type { TopicImage } from '@barnabas/metadata';
import { TruncatedPositions } from './truncated-positions.js';

test('an offset in the truncated records is moved back once, unless it is a copy or was committed later', async () => {
  const committed = new Map<string, OffsetToCommit>();
  const commit = (groupId: string, offset: number, more: Partial<OffsetToCommit> = {}) =>
    committed.set(groupId, { topic: 'orders', partition: 0, offset, leaderEpoch: -1, ...more });
  const admin = {
    shareGroups: () => ({ list: async () => [] }),
    listGroups: async () => [...committed.keys()].map((groupId) => ({ groupId })),
    listGroupOffsets: async (groupId: string) => [{ ...committed.get(groupId), topicId: 'ours' }],
    alterGroupOffsets: async (groupId: string, [offset]: readonly OffsetToCommit[]) => commit(groupId, -1, offset),
  };
  const cut = { offset: 5, endOffset: 8, leaderEpoch: 3 };
  const mirrors = [{ id: 'ours', partitions: [{ mirror: { cut } }] } as unknown as TopicImage];
  const positions = new TruncatedPositions(admin as unknown as Admin);
  commit('copied', 8, { mirrored: true });
  commit('truncated', 8);
  commit('before', 4);
  commit('later', 8, { leaderEpoch: 3 });
  commit('beyond', 9);
  expect(await positions.rewind(mirrors)).toEqual([]);
  expect([...committed.values()].map(({ offset }) => offset)).toEqual([8, 5, 4, 8, 9]);
  commit('truncated', 7);
  await positions.rewind(mirrors);
  expect(committed.get('truncated')?.offset).toBe(7);
});
