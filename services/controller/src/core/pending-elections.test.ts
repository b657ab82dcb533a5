/** Long decisions in slices: their sizes, their results, and the states between them. */
import { v1 } from '@barnabas/protocol';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { alterConfigs, cancelDecommission, decommissionBroker, electLeaders, inSlices } from './index.js';

const PARTITIONS = 60;
const SLICE = 7;

function clusterOf(
  sliceSize: number,
  replicasOf = (index: number) => [0, 1, 2].map((step) => 1 + ((index + step) % 4)),
) {
  const core = new CoreCluster();
  for (const id of [1, 2, 3, 4]) core.join(id, { logDirectoryId: `disk-${id}` });
  for (const name of ['a', 'b'])
    core.writeTopic(name, ...Array.from({ length: PARTITIONS / 2 }, (_, index) => replicasOf(index)));
  core.cluster.sliceSize = sliceSize;
  return core;
}

const partitionsOf = (core: CoreCluster) => [...core.image.topics.values()].flatMap(({ partitions }) => partitions);

function expire(core: CoreCluster, ...ids: number[]) {
  for (const id of ids) core.sessions.end(core.broker(id), core.now);
  const decision = core.cluster.expireSessions(core.image, core.now);
  core.run(decision);
  return decision.units.length;
}

function failOver(core: CoreCluster): void {
  core.cluster.forgetElections();
  core.run(core.cluster.repair(core.image));
}

test.each([false, true])('fencing in slices has the result of one decision (failover in between: %s)', (failsOver) => {
  const [whole, sliced] = [clusterOf(Infinity), clusterOf(SLICE)];
  expire(whole, 1, 2);
  expect(expire(sliced, 1, 2)).toBe(2 + SLICE);
  if (failsOver) failOver(sliced);
  expect(Math.max(...sliced.finishElections())).toBe(SLICE);
  expect(partitionsOf(sliced)).toEqual(partitionsOf(whole));
});

test('a slice also limits the partitions that it skips', () => {
  const core = clusterOf(1);
  core.writeTopic('large', ...Array.from({ length: 1_000 }, () => [1, 2]));
  failOver(core);
  expect(core.finishElections()).toEqual(Array.from({ length: 42 }, () => 0));
});

test('fencing one broker does not visit the partitions of the others', () => {
  const core = clusterOf(PARTITIONS);
  core.writeTopic('large', ...Array.from({ length: 2_000 }, () => [2, 3]));
  expire(core, 1);
  expect(core.cluster.hasPendingElections).toBe(false);
});

test('a broker that returns to a healthy cluster causes no scan', () => {
  const core = clusterOf(1);
  core.writeTopic('large', ...Array.from({ length: 1_000 }, () => [2, 3]));
  expire(core, 1);
  core.finishElections();
  core.heartbeat(1);
  expect(core.broker(1).fenced).toBe(false);
  expect(core.cluster.hasPendingElections).toBe(false);
});

test('a broker that returns between two slices keeps the partitions that it has not lost yet', () => {
  const core = clusterOf(SLICE, () => [1]);
  expire(core, 1);
  core.heartbeat(1);
  core.finishElections();
  expect(partitionsOf(core).every(({ leader }) => leader === 1)).toBe(true);
  expect(partitionsOf(core).filter(({ leaderEpoch }) => leaderEpoch > 0)).toHaveLength(SLICE);
});

test('a broker may stop only after the last slice of its leaderships', () => {
  const core = clusterOf(SLICE);
  const mayStop = (): boolean => {
    core.heartbeat(1, { wantShutDown: true });
    for (const id of [2, 3, 4]) core.heartbeat(id);
    return core.heartbeat(1, { wantShutDown: true }).shouldShutDown;
  };
  expect(mayStop()).toBe(false);
  core.finishElections();
  expect(mayStop()).toBe(true);
});

test('a broker with a new disk is registered only together with the last of its changes', () => {
  const [whole, sliced] = [clusterOf(Infinity, () => [1]), clusterOf(SLICE, () => [1])];
  const request = whole.registration(1, { logDirectoryId: 'new' });
  whole.register(request);
  const { epoch } = sliced.broker(1);
  const first = sliced.cluster.register(sliced.image, request, 0);
  expect(first.units).toHaveLength(1 + SLICE);
  sliced.run(first);
  expect(sliced.broker(1)).toMatchObject({ epoch, fenced: true });
  failOver(sliced);
  sliced.finishElections();
  sliced.register(request);
  const lossesOf = (core: CoreCluster) =>
    partitionsOf(core).map(({ lostReplicas, offlineReplicas }) => ({ lostReplicas, offlineReplicas }));
  expect(lossesOf(sliced)).toEqual(lossesOf(whole));
  expect(lossesOf(sliced)[PARTITIONS - 1]?.offlineReplicas).toEqual([1]);
  expect(whole.cluster.register(whole.image, whole.registration(1), 0).units).toHaveLength(1);
});

test('a registration that reveals a rollback skips all leader epochs, although its slices pass the offset that it has seen', () => {
  const core = clusterOf(SLICE);
  const seen = {
    metadataOffset: core.image.offset + 1,
    highestLeaderEpoch: 5,
    nextProducerId: 0,
    brokerEpoch: core.broker(1).epoch,
  };
  expect(core.register(core.registration(1, { logDirectoryId: 'disk-1', seen })).isMetadataOlder).toBe(true);
  expect(partitionsOf(core).every(({ leaderEpoch }) => leaderEpoch >= 105)).toBe(true);
});

test('an unclean election reports no loss if a pending slice would elect a complete replica', () => {
  const core = clusterOf(1, () => [1]);
  expire(core, 1);
  core.finishElections();
  core.heartbeat(1);
  const request = { type: v1.ElectionType.UNCLEAN, topics: [] };
  const results = core.run(electLeaders(core.image, request, core.settings.defaults));
  expect(results.map(({ leader, loss }) => ({ leader, loss }))).toEqual(
    Array.from({ length: PARTITIONS - 1 }, () => ({ leader: 1 })),
  );
});

test('min.insync.replicas is lowered only with the last slice of the eligible replicas that it clears', () => {
  const core = clusterOf(SLICE, () => [1, 2]);
  const set = (value: string) => {
    const ops = [{ key: 'min.insync.replicas', type: v1.AlterConfigOpType.SET, value }];
    const resources = [{ resource: { type: v1.ConfigResourceType.BROKER, name: '' }, ops }];
    return alterConfigs(core.image, { resources, validateOnly: false }, core.settings, SLICE);
  };
  const eligible = () =>
    partitionsOf(core).filter(({ eligibleLeaderReplicas }) => eligibleLeaderReplicas.length > 0).length;
  const value = () => core.image.configs.of({ type: 'broker', name: '' }).get('min.insync.replicas');
  core.run(set('2'));
  expire(core, 2);
  core.finishElections();
  core.run(set('1'));
  expect([eligible(), value()]).toEqual([PARTITIONS - SLICE, '2']);
  core.runSlices(() => set('1'));
  expect([eligible(), value()]).toEqual([0, '1']);
});

test('a decommission and its cancellation reach every partition in slices', () => {
  const core = clusterOf(SLICE, () => [1, 2]);
  const options = { defaults: core.settings.defaults, sliceSize: SLICE };
  const moving = () => core.image.topics.index.count('reassigning');
  core.run(decommissionBroker(core.image, 1, options));
  expect(moving()).toBe(SLICE);
  core.runSlices((image) => decommissionBroker(image, 1, options));
  core.run(cancelDecommission(core.image, 1, options));
  expect([moving(), core.broker(1).decommissioning]).toEqual([PARTITIONS - SLICE, true]);
  core.runSlices((image) => cancelDecommission(image, 1, options));
  expect([moving(), core.broker(1).decommissioning]).toEqual([0, false]);
});

test('the items of a request are decided in slices, and their results keep their order', () => {
  const slices: number[][] = [];
  const decide = inSlices(
    () => [1, 2, 3, 4, 5],
    2,
    (_, slice) => {
      slices.push(slice);
      return { units: [], response: slice.map(String) };
    },
  );
  expect(new CoreCluster().runSlices(decide)).toEqual(['1', '2', '3', '4', '5']);
  expect(slices).toEqual([[1, 2], [3, 4], [5]]);
});

test('after a rollback, a broker stays fenced until the last slice of the registration that it waits for', () => {
  const core = clusterOf(SLICE, () => [2]);
  expire(core, 1, 2, 3, 4);
  core.finishElections();
  core.sessions.activate(core.image, core.now);
  for (const id of [2, 3, 4]) core.register(core.registration(id, { logDirectoryId: `disk-${id}` }));
  const seen = { metadataOffset: core.image.offset + 1, highestLeaderEpoch: 5, nextProducerId: 0, brokerEpoch: 0 };
  const request = core.registration(1, { logDirectoryId: 'disk-1', seen });
  core.run(core.cluster.register(core.image, request, core.now));
  expect(core.heartbeat(2).fenced).toBe(true);
  core.register(request);
  expect(core.heartbeat(2).fenced).toBe(false);
});
