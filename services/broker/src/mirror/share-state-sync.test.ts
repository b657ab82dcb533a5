import { ShareGroupAdmin } from '@barnabas/client';
import type { Admin, TopicDescription } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import type { TopicImage } from '@barnabas/metadata';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { ShareStateSync } from './share-state-sync.js';
import type { SourceCluster } from './source-cluster.js';

const pair = {
  source: { name: 'jobs', topicId: 'theirs' } as TopicDescription,
  mirror: { id: 'ours', name: 'west.jobs', partitions: [{}] } as unknown as TopicImage,
};
const dead = {
  source: { name: 'dead', topicId: 'their-dead' } as TopicDescription,
  mirror: { id: 'our-dead', name: 'west.dead', partitions: [{}] } as unknown as TopicImage,
};

/** A fake of a cluster's share group API. */
class Groups {
  readonly states = new Map<string, v1.ShareGroupState>();
  readonly hidden = new Set<string>();
  readonly busy = new Set<string>();
  writes = 0;

  readonly router = {
    callAnyNode: (run: (node: unknown, options: object) => unknown) => run({ client: () => this }, {}),
  } as unknown as ClusterRouter;

  readonly admin = {
    shareGroups: () => new ShareGroupAdmin(this.router, 1_000),
    listOffsets: async (partitions: readonly unknown[]) => partitions.map(() => ({ offset: 10 })),
  } as unknown as Admin;

  async listShareGroups() {
    const groupIds = [...this.states.keys()].filter((id) => !this.hidden.has(id));
    return { groups: groupIds.map((groupId) => ({ groupId, consumers: 0 })), errors: [] };
  }

  async readShareGroupState({ groupId }: { readonly groupId: string }) {
    if (this.hidden.has(groupId)) throw new BarnabasError('GROUP_AUTHORIZATION_FAILED', 'hidden');
    const state = this.states.get(groupId);
    if (state === undefined) throw new BarnabasError('GROUP_ID_NOT_FOUND', 'none');
    return { state };
  }

  async writeShareGroupState({ state }: { readonly state: v1.ShareGroupState }) {
    if (this.busy.has(state.groupId)) throw new BarnabasError('NON_EMPTY_GROUP', 'busy');
    this.writes += 1;
    const partitions = state.partitions.filter(({ startOffset }) => startOffset >= 0);
    this.states.set(state.groupId, { ...state, partitions });
    return {};
  }

  async deleteShareGroups({ groupIds }: { readonly groupIds: readonly string[] }) {
    for (const groupId of groupIds) this.states.delete(groupId);
    return { groups: groupIds.map((groupId) => ({ groupId })) };
  }
}

function stateOf(groupId: string, startOffset: number): v1.ShareGroupState {
  const pages = [{ page: 0, finished: Buffer.from([0, 0xff]), tries: [] }];
  const partitions = [{ topic: 'jobs', topicId: 'theirs', partition: 0, startOffset, pages }];
  const settings = v1.ShareGroupSettings.create({ deadLetterTopic: 'dead' });
  return v1.ShareGroupState.create({ groupId, settings, partitions });
}

let source: Groups;
let local: Groups;
const onCapped = jest.fn();
let follow: () => Promise<readonly string[]>;
beforeEach(() => {
  [source, local] = [new Groups(), new Groups()];
  const positions = new ShareStateSync({ admin: source.admin } as SourceCluster, local.admin, { warn: jest.fn() });
  follow = () => positions.follow([pair, dead], () => true, onCapped);
});

test('share group mirroring copies share group state up to the end of the mirror, and writes it only when it changes', async () => {
  source.states.set('workers', stateOf('workers', 4));
  expect(await follow()).toEqual([]);
  expect(local.states.get('workers')).toMatchObject({
    mirrored: true,
    settings: { deadLetterTopic: 'west.dead' },
    partitions: [{ topic: 'west.jobs', startOffset: 4, pages: [{ page: 0, finished: Buffer.from([0, 0b11]) }] }],
  });
  await follow();
  expect(local.writes).toBe(1);
  source.states.set('workers', stateOf('workers', 5));
  await follow();
  expect(local.states.get('workers')?.partitions).toMatchObject([{ startOffset: 5 }]);
});

test('share group mirroring reports a partition whose state it has capped at the end of the mirror', async () => {
  onCapped.mockClear();
  const { partitions, ...state } = stateOf('workers', 10);
  source.states.set('workers', { ...state, partitions: partitions.map((one) => ({ ...one, pages: [] })) });
  await follow();
  expect(onCapped).not.toHaveBeenCalled();
  source.states.set('workers', stateOf('workers', 4));
  await follow();
  expect(onCapped.mock.calls).toEqual([['west.jobs', 0, 10]]);
});

test('share group mirroring reports a share group that cannot be copied, and still copies the others', async () => {
  for (const id of ['busy', 'workers']) source.states.set(id, stateOf(id, 4));
  local.busy.add('busy');
  expect(await follow()).toEqual([expect.stringContaining('share group busy: The group has active members')]);
  expect([...local.states.keys()]).toEqual(['workers']);
});

test('share group mirroring deletes the copy of a deleted share group, but keeps local groups and groups that it may not read', async () => {
  for (const id of ['gone', 'hidden']) source.states.set(id, stateOf(id, 4));
  local.states.set('own', stateOf('own', 1));
  await follow();
  source.states.delete('gone');
  source.hidden.add('hidden');
  await follow();
  await follow();
  expect([...local.states.keys()].sort()).toEqual(['hidden', 'own']);
});
