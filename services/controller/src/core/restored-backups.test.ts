/** How the controller handles a broker's disk, or its own metadata log, being restored from a backup. */
import { CoreCluster, SESSION_TIMEOUT_MS } from '../test-kit/core-cluster.js';
import { reply } from './decision.js';
import { withActivation } from './history-control.js';
import { reportOffline } from './isr-control.js';

let core: CoreCluster;
const registerAgain = (logDirectoryId = 'one') => core.register(core.registration(1, { logDirectoryId }));

beforeEach(() => {
  core = new CoreCluster();
  core.join(1, { logDirectoryId: 'one' });
  core.writeTopic('a', [1]);
});

describe('the disk generation of a broker', () => {
  test('a broker’s disk generation (a counter that reveals restored backups) is returned only for the same directory id', () => {
    core.heartbeat(1, { diskGeneration: 7 });
    expect([registerAgain(), registerAgain()]).toMatchObject([{ diskGeneration: 7 }, { diskGeneration: 7 }]);
    expect(registerAgain('two').diskGeneration).toBeUndefined();
  });

  test('the controller persists a broker’s disk generation counter when it fences the broker, and every 60 increments', () => {
    const { offset } = core.image;
    core.heartbeat(1, { diskGeneration: 59 });
    expect(core.image.offset).toBe(offset);
    core.heartbeat(1, { diskGeneration: 60 });
    expect(core.broker(1).diskGeneration).toBe(60);
    core.heartbeat(1, { diskGeneration: 61 });
    core.now += SESSION_TIMEOUT_MS;
    core.expire();
    expect(core.broker(1)).toMatchObject({ fenced: true, diskGeneration: 61 });
  });

  test('marks replicas as lost from an unknown offset if a running broker changes its directory id', () => {
    const request = core.registration(1, { logDirectoryId: 'one' });
    core.register(request);
    core.register({ ...request, logDirectoryId: 'two' });
    expect(core.partition('a', 0)).toMatchObject({ lostReplicas: [{ brokerId: 1, fromOffset: undefined }] });
  });
});

describe('detection of a restored metadata log', () => {
  const seenNow = () => ({
    metadataOffset: core.image.offset,
    brokerEpoch: core.broker(1).epoch,
    highestLeaderEpoch: 40,
    nextProducerId: core.image.nextProducerId,
  });

  test('the controller reports no metadata rollback if its metadata log has everything that a broker has seen', () => {
    expect(core.register(core.registration(1, { seen: seenNow() })).isMetadataOlder).toBeUndefined();
    expect(core.partition('a', 0).leaderEpoch).toBe(1);
  });

  test.each(['metadataOffset', 'brokerEpoch', 'nextProducerId'] as const)(
    'a controller with restored metadata raises leader epochs and producer ids if a broker saw a higher %s',
    (field) => {
      const seen = seenNow();
      seen[field] += 1;
      expect(core.register(core.registration(1, { seen })).isMetadataOlder).toBe(true);
      expect(core.partition('a', 0).leaderEpoch).toBeGreaterThan(40);
      expect(core.image.nextProducerId).toBeGreaterThan(seen.nextProducerId);
    },
  );

  test('the controller reports a metadata rollback to a broker only after a commit, which proves that it is still the leader', () => {
    const { offset } = core.image;
    expect(core.heartbeat(1, { diskGeneration: 1, metadataOffset: offset + 5 }).isMetadataOlder).toBe(true);
    expect(core.image.offset).toBe(offset + 1);
  });
});

test('the controller re-elects a last replica that retries after a transient failure, but only in the current leader epoch', () => {
  const retry = (leaderEpoch: number) => {
    const replicas = [{ topicId: 'id of a', partition: 0, leaderEpoch, retry: true }];
    core.run(reportOffline(core.image, core.broker(1), replicas, core.settings.defaults));
    return core.partition('a', 0);
  };
  core.reportOffline(1, 'a');
  expect(retry(0)).toMatchObject({ leader: -1, offlineReplicas: [1] });
  expect(retry(1)).toMatchObject({ leader: 1, leaderEpoch: 2, offlineReplicas: [] });
  expect(retry(2)).toMatchObject({ leader: 1, leaderEpoch: 2 });
});

test.each([[[1, 2]], [[2, 1]]])('a forgotten ISR shrink is restored when brokers register in the order %j', (order) => {
  const cluster = new CoreCluster();
  for (const id of [1, 2]) cluster.join(id);
  cluster.writeTopic('shrunk', [2, 1]);
  const seen = { metadataOffset: 0, brokerEpoch: 0, highestLeaderEpoch: 0, nextProducerId: 0 };
  const forgotten = { isCertain: true, incompleteReplicas: [], incompletePeers: ['id of shrunk/0/2'] };
  // Broker 2 was down, and knows nothing of the change.
  for (const id of order) cluster.join(id, id === 1 ? { seen, forgotten } : {});
  expect(cluster.partition('shrunk', 0)).toMatchObject({ leader: 1, isr: [1], eligibleLeaderReplicas: [] });
});

test.each([
  ['is lost if it has not served since', ['second'], false, [2]],
  ['keeps leading if it has contacted this controller', ['second'], true, []],
  ['keeps leading if it may have contacted an earlier controller', ['second', 'third'], false, []],
])('the source of a forgotten reassignment %s', (_, activations, hasContact, offlineReplicas) => {
  core.join(2);
  core.writeTopic('moved', [2]);
  for (const id of ['first', ...activations]) core.run(withActivation(core.image, reply(undefined), id));
  core.sessions.activate(core.image, core.now);
  if (hasContact) core.heartbeat(2);
  core.join(1, {
    logDirectoryId: 'one',
    seen: { metadataOffset: 0, brokerEpoch: 0, highestLeaderEpoch: 0, nextProducerId: 0 },
    forgotten: {
      isCertain: true,
      incompleteReplicas: [],
      incompletePeers: ['id of moved/0/2'],
      sharedActivationId: 'first',
    },
  });
  expect(core.partition('moved', 0)).toMatchObject({ offlineReplicas });
  expect(core.partition('moved', 0).lostReplicas ?? []).toEqual(
    offlineReplicas.map((brokerId) => ({ brokerId, isOutdated: true })),
  );
});

describe('a broker that has seen only some of the forgotten changes', () => {
  const report = (metadataOffset: number, incompletePeers: string[] = []) => ({
    logDirectoryId: 'one',
    seen: { metadataOffset, brokerEpoch: 0, highestLeaderEpoch: 0, nextProducerId: 0 },
    forgotten: { isCertain: true, incompleteReplicas: [], incompletePeers, sharedActivationId: 'first' },
  });

  beforeEach(() => {
    core.join(2, { logDirectoryId: 'one' });
    for (const id of ['first', 'second']) core.run(withActivation(core.image, reply(undefined), id));
    core.sessions.activate(core.image, core.now);
    core.join(1, report(50));
  });

  test('does not serve records that a broker which has seen more reports as incomplete', () => {
    expect(core.partition('a', 0).leader).toBe(-1);
    core.join(2, report(60, ['id of a/0/1']));
    expect(core.heartbeat(1).fenced).toBe(false);
    expect(core.partition('a', 0)).toMatchObject({ offlineReplicas: [1], lostReplicas: [{ isOutdated: true }] });
  });

  test('leads despite the report of a broker that has seen less', () => {
    core.join(2, report(40, ['id of a/0/1']));
    core.heartbeat(1);
    expect(core.partition('a', 0)).toMatchObject({ leader: 1, offlineReplicas: [] });
  });

  test('leads after three session timeouts if another broker stays down', () => {
    core.now += 3 * SESSION_TIMEOUT_MS - 1;
    expect(core.heartbeat(1).fenced).toBe(true);
    core.now += 1;
    core.heartbeat(1);
    expect(core.partition('a', 0).leader).toBe(1);
  });
});

test('an eligible leader replica waits for the other brokers, even if it restarts long after a rollback', () => {
  core.join(2);
  core.createTopic('strict', { replicationFactor: 2, configs: { 'min.insync.replicas': '2' } });
  core.sessions.activate(core.image, core.now);
  core.heartbeat(2, { diskGeneration: 1, metadataOffset: core.image.offset + 5 });
  core.now += 10 * SESSION_TIMEOUT_MS;
  core.join(2);
  expect(core.partition('strict', 0)).toMatchObject({ leader: 1, eligibleLeaderReplicas: [2] });
  expect(core.broker(2).fenced).toBe(true);
});

test('after a rollback, a broker waits for the others while DNS caches may hide the controller from them', () => {
  core.join(2);
  core.createTopic('pair', { replicationFactor: 2, configs: { 'min.insync.replicas': '2' } });
  const reachableAtMs = core.now + 10 * SESSION_TIMEOUT_MS;
  core.sessions.activate(core.image, core.now, reachableAtMs);
  core.heartbeat(2, { diskGeneration: 1, metadataOffset: core.image.offset + 5 });
  core.now += 2 * SESSION_TIMEOUT_MS;
  core.join(2);
  core.now = reachableAtMs + 3 * SESSION_TIMEOUT_MS - 1;
  core.heartbeat(2);
  expect(core.broker(2).fenced).toBe(true);
  core.now += 1;
  core.heartbeat(2);
  expect(core.broker(2).fenced).toBe(false);
});
