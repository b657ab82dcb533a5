import { silentLogger, VirtualTime } from '@barnabas/common';
import { LinkSynchronizer } from './link-synchronizer.js';
import type { LinkSynchronizerParts } from './link-synchronizer.js';

jest.mock('./share-state-sync.js', () => ({
  ShareStateSync: class {
    follow = async () => [];
  },
}));

const REFRESH_MS = 1_000;
const PLACE = { topic: 'orders', partition: 0 };

interface Offsets {
  readonly committed: number;
  readonly sourceEnd: number;
  readonly mirrorEnd: number;
}

/** Returns the link's `commitsAgeMs` after each refresh. The refreshes see these offsets, one second apart. */
async function agesAfter(...refreshes: readonly Offsets[]): Promise<(number | undefined)[]> {
  const time = new VirtualTime();
  let offsets = refreshes[0] as Offsets;
  const mirror = {
    id: 'ours',
    name: 'orders',
    partitions: [{}],
    mirror: { link: 'west', topic: 'orders', topicId: 'theirs', state: 'mirroring' },
  };
  const source = {
    link: 'west',
    config: {
      topics: '.*',
      'topics.exclude': '',
      'topic.prefix': '',
      groups: '.*',
      'groups.exclude': '',
      'refresh.interval.ms': REFRESH_MS,
    },
    clusterId: async () => 'west',
    mirrors: async () => ({ topics: [] }),
    topics: async () => [{ name: 'orders', topicId: 'theirs', partitionCount: 1 }],
    admin: {
      listGroups: async () => [{ groupId: 'billing' }],
      listGroupOffsets: async () => [{ ...PLACE, topicId: 'theirs', offset: offsets.committed, metadata: '' }],
      listOffsets: async () => [{ ...PLACE, offset: offsets.sourceEnd }],
    },
  };
  const admin = {
    listGroups: async () => [],
    listGroupOffsets: async () => [],
    listOffsets: async () => [{ ...PLACE, offset: offsets.mirrorEnd }],
    alterGroupOffsets: async () => undefined,
  };
  const image = () => ({ topics: { values: () => [mirror], named: () => mirror, withId: () => mirror } });
  const parts = { source, admin, image, clusterId: 'east', clock: time, timers: time, logger: silentLogger };
  const link = new LinkSynchronizer(parts as unknown as LinkSynchronizerParts);
  const ages = [];
  for (const [index, next] of refreshes.entries()) {
    offsets = next;
    if (index > 0) time.advance(REFRESH_MS);
    await new Promise(setImmediate);
    expect(link.status.problems).toEqual([]);
    ages.push(link.status.commitsAgeMs);
  }
  link.stop();
  return ages;
}

const at = (committed: number, mirrorEnd: number, sourceEnd = committed): Offsets => ({
  committed,
  mirrorEnd,
  sourceEnd,
});

test('a commit that is capped at the end of a lagging mirror does not count as copied', async () => {
  expect(await agesAfter(at(5, 5), at(20, 10), at(20, 15), at(20, 20))).toEqual([0, 1_000, 2_000, 0]);
});

test('the age of the commits stays bounded while the mirror always lags behind the group', async () => {
  expect(await agesAfter(at(20, 10), at(30, 20), at(40, 30), at(50, 40))).toEqual([-1, 1_000, 1_000, 1_000]);
});

test('a commit beyond the end of the source counts as copied once the mirror has every record', async () => {
  expect(await agesAfter(at(99, 10, 20), at(99, 20, 20))).toEqual([-1, 0]);
});
