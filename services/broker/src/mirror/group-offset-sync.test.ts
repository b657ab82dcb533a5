import type { Admin, FetchedOffset, OffsetToCommit, TopicDescription } from '@barnabas/client';
import type { PartitionToFetch } from '@barnabas/client/internals';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import { GroupOffsetSync } from './group-offset-sync.js';
import type { SourceCluster } from './source-cluster.js';

const pair = {
  source: { name: 'orders', topicId: 'theirs' } as TopicDescription,
  mirror: { id: 'ours', name: 'west.orders', partitions: [{}] } as unknown as TopicImage,
};

type Offsets = Readonly<Record<string, number | BarnabasError>>;

/** A source cluster with an offset or an error for each group, and a mirror that ends at offset 10. */
function positions(sourceOffsets: Offsets, hidden: Offsets = {}) {
  const state = { mirror: 'mirroring', theirs: sourceOffsets, hidden, end: 10 };
  const committed = new Map<string, OffsetToCommit>();
  let [onFetch, writes] = [() => {}, 0];
  const source = {
    listGroups: async () => Object.keys(state.theirs).map((groupId) => ({ groupId })),
    listGroupOffsets: async (groupId: string) => {
      onFetch();
      const offset = state.theirs[groupId] ?? state.hidden[groupId];
      if (offset instanceof BarnabasError) throw offset;
      const partition = { topic: 'orders', topicId: 'theirs', partition: 0 };
      return offset === undefined ? [] : ([{ ...partition, offset, metadata: 'm' }] as unknown as FetchedOffset[]);
    },
  } as unknown as Admin;
  const local = {
    listGroups: async () => [...committed.keys()].map((groupId) => ({ groupId })),
    listGroupOffsets: async (groupId: string) => {
      const entry = committed.get(groupId);
      return entry === undefined ? [] : [{ ...entry, topicId: 'ours' }];
    },
    listOffsets: async () => [{ topic: 'west.orders', partition: 0, offset: state.end, timestamp: -1 }],
    alterGroupOffsets: async (groupId: string, [offset]: readonly OffsetToCommit[]) => {
      if (groupId === 'busy') throw new BarnabasError('NON_EMPTY_GROUP', 'it has members');
      writes += 1;
      if (offset !== undefined) committed.set(groupId, offset);
    },
    deleteGroupOffsets: async (groupId: string, _partitions: readonly PartitionToFetch[]) => {
      committed.delete(groupId);
    },
  };
  const topics = { withId: () => ({ ...pair.mirror, mirror: { state: state.mirror } }) };
  const image = () => ({ topics }) as unknown as MetadataImage;
  const warn = jest.fn();
  const followed = new GroupOffsetSync({ admin: source } as SourceCluster, local as unknown as Admin, image, { warn });
  return {
    warn,
    state,
    committed,
    writes: () => writes,
    follow: () => followed.follow([pair], () => true, jest.fn()),
    promoteWhenAsked: () => (onFetch = () => (state.mirror = 'promoted')),
  };
}

test('group offset mirroring copies the source’s committed offsets, capped at the end of the mirror', async () => {
  const { follow, committed, state, writes } = positions({ billing: 7, ahead: 12 });
  expect(await follow()).toEqual([]);
  const copy = { topic: 'west.orders', partition: 0, offset: 7, metadata: 'm', mirrored: true };
  expect(committed.get('billing')).toEqual(copy);
  expect(committed.get('ahead')).toMatchObject({ offset: 10 });
  await follow();
  expect(writes()).toBe(2);
  state.end = 15;
  await follow();
  expect(committed.get('ahead')).toMatchObject({ offset: 12 });
});

test('group offset mirroring copies an offset again if it was deleted or overwritten locally', async () => {
  const { follow, committed } = positions({ billing: 7, audit: 7 });
  await follow();
  committed.delete('billing');
  committed.set('audit', { topic: 'west.orders', partition: 0, offset: 3, metadata: 'm' });
  await follow();
  expect([...committed.values()]).toMatchObject([
    { offset: 7, mirrored: true },
    { offset: 7, mirrored: true },
  ]);
});

test('group offset mirroring reports a group whose offsets cannot be copied, and still copies the others', async () => {
  const hidden = new BarnabasError('GROUP_AUTHORIZATION_FAILED', 'hidden');
  const { follow, committed } = positions({ secret: hidden, busy: 3, billing: 7 });
  const failures = await follow();
  expect([...committed.keys()]).toEqual(['billing']);
  expect(failures).toHaveLength(2);
  expect(failures.join()).toContain('committed offsets of group busy: The group has active members');
});

test('group offset mirroring deletes a mirrored offset only if the source has deleted it', async () => {
  const { follow, committed, state, warn } = positions({ billing: 7, secret: 7 });
  await follow();
  committed.set('own', { topic: 'west.orders', partition: 0, offset: 3 });
  state.theirs = {};
  state.hidden = { secret: new BarnabasError('GROUP_AUTHORIZATION_FAILED', 'hidden') };
  await follow();
  expect([...committed.keys()]).toEqual(['billing', 'secret', 'own']);
  expect(await follow()).toEqual(['committed offsets of group secret: hidden']);
  expect([...committed.keys()]).toEqual(['secret', 'own']);
  expect(warn.mock.calls).toMatchObject([[expect.any(String), { groupId: 'billing', offsets: ['west.orders,0,7'] }]]);
});

test('group offset mirroring does not overwrite offsets once the topic has been promoted', async () => {
  const { follow, committed, promoteWhenAsked } = positions({ billing: 7 });
  promoteWhenAsked();
  expect(await follow()).toEqual([]);
  expect(committed.size).toBe(0);
});
