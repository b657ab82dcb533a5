import { lastGrowthMs, recentPartitionCounts } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { alterConfigs } from './config-control.js';
import { rememberDeletions } from './deleted-topics.js';

const { TOPIC, BROKER, MIRROR } = v1.ConfigResourceType;
const INDEX = { 'key.index.enable': 'true' };
const ALLOW = { 'key.index.allow.added.partitions': 'true' };

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
  core.join(1);
});

function grow(name: string, totalCount: number, nowMs = 0) {
  const request = v1.CreatePartitionsRequest.create({ topics: [{ name, totalCount }] });
  return core.run(core.topics.createPartitions(core.image, request, nowMs))[0]?.error?.message;
}

function configure(type: v1.ConfigResourceType, name: string, entries: Record<string, string>) {
  const ops = Object.entries(entries).map(([key, value]) => ({ key, value }));
  const request = v1.IncrementalAlterConfigsRequest.create({ resources: [{ resource: { type, name }, ops }] });
  return core.run(alterConfigs(core.image, request, core.settings))[0]?.error?.message;
}

test('a topic cannot have both a key index and added partitions, in either order, unless it allows that', () => {
  core.createTopic('a', { configs: INDEX });
  expect(grow('a', 2)).toContain('it has a key index');
  expect(configure(TOPIC, 'a', { 'key.index.enable': 'false' })).toBeUndefined();
  expect(grow('a', 2)).toBeUndefined();
  expect(configure(TOPIC, 'a', INDEX)).toContain('partitions were added');
  expect(configure(TOPIC, 'a', { ...INDEX, ...ALLOW })).toBeUndefined();
  expect(grow('a', 3)).toBeUndefined();
});

test.each(['', '1'])('an index that the default of broker "%s" enables also prevents added partitions', (broker) => {
  core.createTopic('a');
  expect(configure(BROKER, broker, { 'log.key.index.enable': 'true' })).toBeUndefined();
  expect(grow('a', 2)).toContain('it has a key index');
});

test('a mirror follows its source in both respects', () => {
  configure(MIRROR, 'west', { 'bootstrap.servers': 'west:7600' });
  core.createTopic('a', { mirror: { link: 'west', topic: 'a', topicId: 'theirs', clusters: [] } });
  expect([grow('a', 2), configure(TOPIC, 'a', INDEX), grow('a', 3)]).toEqual([undefined, undefined, undefined]);
});

test('only a mirror inherits the growth of its source, which must have had fewer partitions', () => {
  configure(MIRROR, 'west', { 'bootstrap.servers': 'west:7600' });
  const mirror = { link: 'west', topic: 'a', topicId: 'theirs', clusters: [] };
  const create = (previousCount: number, more = {}) => {
    const topics = [{ name: 'a', partitions: 2, sourceGrowth: { previousCount, timeMs: 5 }, ...more }];
    return core.run(core.topics.createTopics(core.image, v1.CreateTopicsRequest.create({ topics })))[0];
  };
  for (const rejected of [create(1), create(0, { mirror }), create(2, { mirror })])
    expect(rejected?.error?.message).toContain('source_growth requires');
  const topicId = create(1, { mirror })?.topicId ?? '';
  expect(lastGrowthMs(core.image, topicId)).toBe(5);
});

test('earlier partition counts are known while requests may be retried, and are deleted with their topic', () => {
  const { topicId } = core.createTopic('a');
  grow('a', 2, 0);
  grow('a', 5, 600_000);
  const countsAt = (nowMs: number) => recentPartitionCounts(core.image, core.image.topics.named('a') as never, nowMs);
  expect([600_000, 1_200_000, 1_800_000].map(countsAt)).toEqual([[5, 2, 1], [5, 2], [5]]);
  core.run(rememberDeletions(core.image, core.topics.deleteTopics(core.image, ['a'])));
  expect(core.image.controllerState.has(`grown/${topicId}`)).toBe(false);
});
