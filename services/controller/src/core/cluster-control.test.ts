import { v1 } from '@barnabas/protocol';
import { CoreCluster, SESSION_TIMEOUT_MS } from '../test-kit/core-cluster.js';
import { alterConfigs } from './config-control.js';
import { electLeaders, rebalanceLeaders } from './election-control.js';

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
});

const rejectedWith = (errorName: string) => expect.objectContaining({ errorName });

test('a broker registers, is unfenced once caught up, shuts down and rejoins', () => {
  const first = core.registration(1);
  const { brokerEpoch, clusterId } = core.register(first);
  expect(clusterId).toBe('cluster');
  expect(core.image.brokers.get(1)).toMatchObject({
    epoch: brokerEpoch,
    fenced: true,
    incarnationId: first.incarnationId,
  });

  // The broker first lags behind its own registration, then asks to stay fenced, and finally serves.
  const waiting = { caughtUp: false, fenced: true, shouldShutDown: false };
  expect(core.heartbeat(1, { metadataOffset: brokerEpoch })).toEqual(waiting);
  expect(core.heartbeat(1, { wantFence: true })).toEqual({ ...waiting, caughtUp: true });
  const serving = { caughtUp: true, fenced: false, shouldShutDown: false };
  expect(core.heartbeat(1)).toEqual(serving);
  expect(core.image.brokers.get(1)?.fenced).toBe(false);
  expect(core.heartbeat(1)).toEqual(serving);

  // No other broker can take over, so this one may shut down at once.
  core.createTopic('clicks');
  expect(core.heartbeat(1, { wantShutDown: true })).toEqual({ caughtUp: true, fenced: true, shouldShutDown: true });
  expect(core.image.brokers.get(1)).toMatchObject({ fenced: true, inControlledShutdown: true });
  expect(core.show('clicks')).toBe('leader -1 at 1, isr 1');

  // The broker restarts.
  core.join(1);
  expect(core.image.brokers.get(1)).toMatchObject({ fenced: false, inControlledShutdown: false });
  expect(core.show('clicks')).toBe('leader 1 at 2, isr 1');
});

test('a heartbeat that changes nothing writes no records', () => {
  core.join(1);
  const { offset } = core.image;
  core.heartbeat(1);
  core.heartbeat(1);
  expect(core.image.offset).toBe(offset);
});

test('controlled shutdown moves leaderships first, and completes once the other brokers have seen the new leaders', () => {
  for (const id of [1, 2, 3]) core.join(id);
  core.writeTopic('a', [1, 2, 3], [2, 1, 3], [1]);
  expect(core.heartbeat(1, { wantShutDown: true })).toEqual({ caughtUp: true, fenced: false, shouldShutDown: false });
  expect(core.show('a', 0)).toBe('leader 2 at 1, isr 2,3');
  expect(core.show('a', 1)).toBe('leader 2 at 0, isr 2,3');
  // No other broker has a replica of the third partition, so broker 1 leads it until it shuts down.
  expect(core.show('a', 2)).toBe('leader 1 at 0, isr 1');

  const moved = core.image.offset;
  expect(core.heartbeat(1, { wantShutDown: true }).shouldShutDown).toBe(false);
  core.heartbeat(2, { metadataOffset: moved });
  core.heartbeat(3, { metadataOffset: moved - 1 });
  expect(core.heartbeat(1, { wantShutDown: true }).shouldShutDown).toBe(false);
  core.heartbeat(3, { metadataOffset: moved });
  expect(core.heartbeat(1, { wantShutDown: true })).toEqual({ caughtUp: true, fenced: true, shouldShutDown: true });
  // The ISR still records which broker has the data.
  expect(core.show('a', 2)).toBe('leader -1 at 1, isr 1');
});

describe('a broker whose disk is full', () => {
  /** Sends a heartbeat that reports these partitions of topic "a" as full. */
  const heartbeat = (id: number, ...partitions: number[]) =>
    core.heartbeat(id, { fullReplicas: { topics: [{ topicId: 'id of a', partitions }] } });
  const leaders = () => core.image.topics.named('a')?.partitions.map(({ leader }) => leader);
  const elect = () => {
    core.run(
      electLeaders(core.image, { type: v1.ElectionType.PREFERRED, topics: [] }, core.settings.defaults, core.full),
    );
    core.run(rebalanceLeaders(core.image, core.settings, core.full));
  };
  beforeEach(() => {
    core = new CoreCluster({ leaderImbalancePercentage: 0 });
    for (const id of [1, 2, 3]) core.join(id);
  });

  test('the controller moves leaderships from a full disk to in-sync replicas with free space, and back once space is freed', () => {
    core.writeTopic('a', [1, 2, 3], [1, 2], [1], [1, 2]);
    heartbeat(2, 0);
    expect(heartbeat(1, 0, 1, 2)).toEqual({ caughtUp: true, fenced: false, shouldShutDown: false });
    // The last partition is in another log directory.
    expect(leaders()).toEqual([3, 2, 1, 1]);
    expect(core.show('a', 0)).toBe('leader 3 at 1, isr 1,2,3');
    elect();
    expect(leaders()).toEqual([3, 2, 1, 1]);
    const { offset } = core.image;
    heartbeat(1, 0, 1, 2);
    expect(core.image.offset).toBe(offset);
    core.heartbeat(1);
    elect();
    expect(leaders()).toEqual([1, 1, 1, 1]);
  });

  test('a broker with a full disk stays leader while fewer than min.insync.replicas others have free space', () => {
    core.writeTopic('a', [1, 2, 3]);
    const resource = { type: v1.ConfigResourceType.TOPIC, name: 'a' };
    const ops = [{ key: 'min.insync.replicas', type: v1.AlterConfigOpType.SET, value: '2' }];
    core.run(alterConfigs(core.image, { resources: [{ resource, ops }], validateOnly: false }, core.settings));
    heartbeat(2, 0);
    heartbeat(3, 0);
    heartbeat(1, 0);
    expect(leaders()).toEqual([1]);
    core.heartbeat(3);
    heartbeat(1, 0);
    expect(leaders()).toEqual([1]);
    core.heartbeat(2);
    heartbeat(1, 0);
    expect(leaders()).toEqual([2]);
  });

  test('a broker with a full disk is elected leader only if no other replica is available', () => {
    core.writeTopic('a', [1, 2, 3]);
    heartbeat(2, 0);
    core.heartbeat(1, { wantFence: true });
    expect(leaders()).toEqual([3]);
    core.heartbeat(3, { wantFence: true });
    expect(leaders()).toEqual([2]);
  });
});

test('the controller fences a broker exactly when its session expires, and updates all its partitions in one step', () => {
  for (const id of [1, 2]) core.join(id);
  core.writeTopic('a', [1, 2], [1], [2, 1]);
  core.now += SESSION_TIMEOUT_MS / 2;
  core.heartbeat(2);
  core.now += SESSION_TIMEOUT_MS / 2 - 1;
  expect(core.expire()).toEqual([]);
  core.now += 1;
  const decision = core.cluster.expireSessions(core.image, core.now);
  expect(decision.response).toEqual([1]);
  core.run(decision);
  expect([0, 1, 2].map((partition) => core.show('a', partition))).toEqual([
    'leader 2 at 1, isr 2',
    'leader -1 at 1, isr 1',
    'leader 2 at 0, isr 2',
  ]);
  expect(core.expire()).toEqual([]);
});

test('the controller fences brokers whose sessions expire together in one step, so that none of them is elected', () => {
  for (const id of [1, 2, 3]) core.join(id);
  core.writeTopic('a', [1, 2]);
  const config = { resourceType: 1, resourceName: 'a', key: 'unclean.leader.election.enable', value: 'true' };
  core.write({ record: { $case: 'config', config } });
  core.alterPartition('a', 0, [1]);
  core.now += SESSION_TIMEOUT_MS - 1;
  core.heartbeat(3);
  core.now += 1;
  expect([...core.expire()].sort()).toEqual([1, 2]);
  // Broker 2 never led, so records that only broker 1 has survive until it returns.
  expect(core.show('a')).toBe('leader -1 at 1, isr 1');
});

test('a broker that is unfenced again leads only partitions that have no leader', () => {
  for (const id of [1, 2]) core.join(id);
  core.writeTopic('a', [1, 2], [1]);
  core.now += SESSION_TIMEOUT_MS;
  core.heartbeat(2);
  core.expire();
  expect(core.heartbeat(1)).toEqual({ caughtUp: true, fenced: false, shouldShutDown: false });
  expect(core.show('a', 0)).toBe('leader 2 at 1, isr 2');
  expect(core.show('a', 1)).toBe('leader 1 at 2, isr 1');
});

test('the controller fences a broker that asks to be fenced', () => {
  core.join(1);
  core.createTopic('clicks');
  expect(core.heartbeat(1, { wantFence: true }).fenced).toBe(true);
  expect(core.show('clicks')).toBe('leader -1 at 1, isr 1');
});

test('a retried registration returns the same broker epoch', () => {
  const request = core.registration(1);
  const { brokerEpoch } = core.register(request);
  const { offset } = core.image;
  expect(core.register(request)).toEqual({ brokerEpoch, clusterId: 'cluster' });
  expect(core.image.offset).toBe(offset);
});

test('registering a new incarnation revokes the leaderships of the previous one', () => {
  core.join(1);
  core.createTopic('clicks');
  const { brokerEpoch } = core.register(core.registration(1));
  expect(core.show('clicks')).toBe('leader -1 at 1, isr 1');
  expect(core.image.brokers.get(1)).toMatchObject({ epoch: brokerEpoch, fenced: true });
});

describe('a second broker with the same id', () => {
  const elsewhere = { endpoints: [{ name: 'CLIENT', host: 'elsewhere', port: 7700 }] };

  test('rejects a duplicate broker id while the first broker’s session is active', () => {
    core.join(1);
    core.now += SESSION_TIMEOUT_MS - 1;
    expect(() => core.register(core.registration(1, elsewhere))).toThrow(rejectedWith('DUPLICATE_BROKER_REGISTRATION'));
    core.now += 1;
    expect(core.register(core.registration(1, elsewhere)).brokerEpoch).toBeGreaterThan(0);
  });

  test('accepts a duplicate broker id at once if the endpoints are the same', () => {
    core.join(1);
    expect(core.register(core.registration(1)).brokerEpoch).toBeGreaterThan(0);
  });

  test('accepts a duplicate broker id if a new controller has had no heartbeat from the first broker', () => {
    core.join(1);
    core.sessions.activate(core.image, core.now);
    expect(core.register(core.registration(1, elsewhere)).brokerEpoch).toBeGreaterThan(0);
  });

  test('accepts a duplicate broker id if the first broker is shutting down', () => {
    for (const id of [1, 2]) core.join(id);
    core.heartbeat(1, { wantShutDown: true });
    expect(core.register(core.registration(1, elsewhere)).brokerEpoch).toBeGreaterThan(0);
  });
});

test('a new controller grants every broker a full session timeout, and a controller that stalled grants half of one', () => {
  core.join(1);
  core.now += SESSION_TIMEOUT_MS * 5;
  core.sessions.activate(core.image, core.now);
  expect(core.expire()).toEqual([]);
  expect(core.sessions.nextDeadline(core.image, core.now)).toBe(core.now + SESSION_TIMEOUT_MS);
  core.now += SESSION_TIMEOUT_MS * 3;
  core.sessions.extendSessions(core.now);
  expect(core.expire()).toEqual([]);
  core.now += SESSION_TIMEOUT_MS / 2;
  expect(core.expire()).toEqual([1]);
  expect(core.sessions.nextDeadline(core.image, core.now)).toBeUndefined();
});

test('a new controller completes the elections that its predecessor left unfinished', () => {
  for (const id of [1, 2]) core.join(id);
  core.writeTopic('a', [1, 2], [2, 1]);
  const { epoch } = core.image.brokers.get(1) ?? { epoch: -1 };
  const fencing = { brokerId: 1, brokerEpoch: epoch, fenced: true };
  core.write({ record: { $case: 'brokerRegistrationChange', brokerRegistrationChange: fencing } });
  core.run(core.cluster.repair(core.image));
  expect(core.show('a', 0)).toBe('leader 2 at 1, isr 2');
  expect(core.show('a', 1)).toBe('leader 2 at 0, isr 2');
  expect(core.cluster.repair(core.image).units).toEqual([]);
});

test('holds an unclean election only for topics that enable it', () => {
  for (const id of [1, 2]) core.join(id);
  core.writeTopic('safe', [1, 2]);
  core.writeTopic('unsafe', [1, 2]);
  for (const name of ['safe', 'unsafe']) {
    const partitionChange = { topicId: `id of ${name}`, partition: 0, isr: { ids: [1] } };
    core.write({ record: { $case: 'partitionChange', partitionChange } });
  }
  const config = { resourceType: 1, resourceName: 'unsafe', key: 'unclean.leader.election.enable', value: 'true' };
  core.write({ record: { $case: 'config', config } });
  core.now += SESSION_TIMEOUT_MS;
  core.heartbeat(2);
  core.expire();
  core.run(core.dueElections());
  expect(core.show('safe')).toBe('leader -1 at 1, isr 1');
  expect(core.show('unsafe')).toBe('leader 2 at 2, isr 2');
});

test.each([
  ['another cluster id', { clusterId: 'other' }, 'INCONSISTENT_CLUSTER_ID'],
  ['a negative id', { brokerId: -1 }, 'INVALID_REGISTRATION'],
  ['an id beyond 32 bits', { brokerId: 2 ** 31 }, 'INVALID_REGISTRATION'],
  ['no incarnation id', { incarnationId: '' }, 'INVALID_REGISTRATION'],
  ['no endpoint', { endpoints: [] }, 'INVALID_REGISTRATION'],
  ['port 0', { endpoints: [{ name: 'CLIENT', host: 'h', port: 0 }] }, 'INVALID_REGISTRATION'],
  ['port 65536', { endpoints: [{ name: 'CLIENT', host: 'h', port: 65_536 }] }, 'INVALID_REGISTRATION'],
  ['no host', { endpoints: [{ name: 'CLIENT', host: '', port: 1 }] }, 'INVALID_REGISTRATION'],
  [
    'a duplicate listener name',
    { endpoints: [1, 2].map((port) => ({ name: 'CLIENT', host: 'h', port })) },
    'INVALID_REGISTRATION',
  ],
  [
    '17 endpoints',
    { endpoints: Array.from({ length: 17 }, (_, i) => ({ name: `L${i}`, host: 'h', port: 1 })) },
    'INVALID_REGISTRATION',
  ],
  ['a rack name that is too long', { rack: 'r'.repeat(256) }, 'INVALID_REGISTRATION'],
])('rejects a broker registration with %s', (_name, change, errorName) => {
  expect(() => core.register(core.registration(1, change))).toThrow(rejectedWith(errorName));
  expect(core.image.brokers.size).toBe(0);
});

test('rejects a heartbeat from an unregistered broker or with a stale broker epoch', () => {
  expect(() => core.heartbeat(1)).toThrow(rejectedWith('BROKER_ID_NOT_REGISTERED'));
  core.join(1);
  expect(() => core.heartbeat(1, { brokerEpoch: 0 })).toThrow(rejectedWith('STALE_BROKER_EPOCH'));
});
