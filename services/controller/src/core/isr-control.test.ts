import { v1 } from '@barnabas/protocol';
import { CoreCluster, SESSION_TIMEOUT_MS } from '../test-kit/core-cluster.js';
import { electLeaders } from './election-control.js';
import { alterPartitions, reportOffline } from './isr-control.js';

const { ErrorCode } = v1;

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
  for (const id of [1, 2, 3]) core.join(id);
  core.writeTopic('a', [1, 2, 3], [2, 3], [3, 1]);
});

const { defaults } = new CoreCluster().settings;
const codeOf = (result: { readonly error?: { readonly code: number } | undefined }) => result.error?.code ?? 0;

/** Expires one broker's session, while the others keep sending heartbeats. */
function expireBroker(id: number): void {
  core.now += SESSION_TIMEOUT_MS - 1;
  for (const broker of core.image.brokers.values()) {
    if (broker.id !== id && !broker.fenced) core.heartbeat(broker.id);
  }
  core.now += 1;
  expect(core.expire()).toEqual([id]);
}

function setConfig(key: string, value: string): void {
  core.write({ record: { $case: 'config', config: { resourceType: 1, resourceName: 'a', key, value } } });
}

describe('AlterPartition', () => {
  test('AlterPartition shrinks and expands the ISR, and returns the new partition state', () => {
    expect(core.alterPartition('a', 0, [1, 3])).toMatchObject({
      error: undefined,
      leader: 1,
      leaderEpoch: 0,
      isr: [1, 3],
      partitionEpoch: 1,
      eligibleLeaderReplicas: [],
    });
    expect(core.alterPartition('a', 0, [1, 3, 2])).toMatchObject({
      error: undefined,
      isr: [1, 3, 2],
      partitionEpoch: 2,
    });
    expect(core.show('a')).toBe('leader 1 at 0, isr 1,3,2');
  });

  test('AlterPartition bumps the partition epoch even for an unchanged ISR, which invalidates in-flight proposals', () => {
    expect(core.alterPartition('a', 0, [3, 2, 1])).toMatchObject({
      error: undefined,
      isr: [1, 2, 3],
      partitionEpoch: 1,
    });
    expect(codeOf(core.alterPartition('a', 0, [1], { partitionEpoch: 0 }))).toBe(ErrorCode.INVALID_UPDATE_VERSION);
  });

  test('AlterPartition returns the eligible leader replicas while the ISR is below min.insync.replicas', () => {
    setConfig('min.insync.replicas', '2');
    expect(core.alterPartition('a', 0, [1])).toMatchObject({ isr: [1], eligibleLeaderReplicas: [2, 3] });
    expect(core.alterPartition('a', 0, [1, 3])).toMatchObject({ isr: [1, 3], eligibleLeaderReplicas: [] });
  });

  test.each([
    ['an unknown topic', { topicId: 'x' }, ErrorCode.UNKNOWN_TOPIC_ID],
    ['an unknown partition', { partition: 9, leaderEpoch: 0, partitionEpoch: 0 }, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
    ['a future leader epoch', { leaderEpoch: 3 }, ErrorCode.NOT_CONTROLLER],
    ['a future partition epoch', { partitionEpoch: 4 }, ErrorCode.NOT_CONTROLLER],
    ['an old leader epoch', { leaderEpoch: 1 }, ErrorCode.FENCED_LEADER_EPOCH],
    ['an old partition epoch', { partitionEpoch: 1 }, ErrorCode.INVALID_UPDATE_VERSION],
    ['a duplicate broker', { isr: [1, 2, 2].map(member) }, ErrorCode.INVALID_REQUEST],
    ['an ISR without the leader', { isr: [1].map(member) }, ErrorCode.INVALID_REQUEST],
    ['an empty ISR', { isr: [] }, ErrorCode.INVALID_REQUEST],
    ['a broker without a replica', { isr: [2, 4].map(member) }, ErrorCode.INVALID_REQUEST],
    ['an unregistered member', { isr: [2, 1, 9].map(member) }, ErrorCode.INELIGIBLE_REPLICA],
    [
      'a member that has registered again',
      { isr: [member(2), { brokerId: 3, brokerEpoch: 1 }] },
      ErrorCode.INELIGIBLE_REPLICA,
    ],
  ])('rejects an ISR change with %s', (_name, change, code) => {
    core.join(4);
    const partitionChange = { topicId: 'id of a', partition: 0, leader: 2 };
    core.write({ record: { $case: 'partitionChange', partitionChange } });
    core.write({ record: { $case: 'partitionChange', partitionChange } });
    const replicas = { ids: [1, 2, 3, 9] };
    core.write({
      record: { $case: 'partitionChange', partitionChange: { topicId: 'id of a', partition: 0, replicas } },
    });
    const { image } = core;
    const result = core.alterPartition('a', 0, [2, 3], change);
    expect(codeOf(result)).toBe(code);
    expect(core.image).toBe(image);
    if (code !== ErrorCode.UNKNOWN_TOPIC_ID && code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
      expect(result).toMatchObject({ leader: 2, leaderEpoch: 2, isr: [1, 2, 3], partitionEpoch: 3 });
    }
  });

  function member(brokerId: number) {
    return { brokerId, brokerEpoch: -1 };
  }

  test('rejects an ISR change from a broker that is not the leader', () => {
    expect(codeOf(core.alterPartition('a', 0, [2, 1], {}, 2))).toBe(ErrorCode.INVALID_REQUEST);
  });

  test('rejects ISR members that are fenced, have a stale broker epoch, or are new and shutting down', () => {
    core.alterPartition('a', 0, [1]);
    const stale = [1, 2].map((id) => ({ brokerId: id, brokerEpoch: core.broker(id).epoch }));
    expireBroker(2);
    expect(codeOf(core.alterPartition('a', 0, [1, 2]))).toBe(ErrorCode.INELIGIBLE_REPLICA);
    core.join(2);
    expect(codeOf(core.alterPartition('a', 0, [], { isr: stale }))).toBe(ErrorCode.INELIGIBLE_REPLICA);
    core.heartbeat(2, { wantShutDown: true });
    expect(codeOf(core.alterPartition('a', 0, [1, 2]))).toBe(ErrorCode.INELIGIBLE_REPLICA);
    core.join(2);
    expect(codeOf(core.alterPartition('a', 0, [1, 2]))).toBe(0);
  });

  test('AlterPartition handles each partition independently, and rejects duplicate partitions', () => {
    const entry = (partition: number, isr: readonly number[]) => {
      const members = isr.map((brokerId) => ({ brokerId, brokerEpoch: -1 }));
      return { topicId: 'id of a', partition, leaderEpoch: 0, partitionEpoch: 0, isr: members };
    };
    core.writeTopic('b', [1], [1]);
    const entryOfB = (partition: number) => ({ ...entry(partition, [1]), topicId: 'id of b' });
    const entries = [entry(0, [1]), entry(1, [1]), entryOfB(0), entryOfB(1), entryOfB(1)];
    const results = core.run(alterPartitions(core.image, core.broker(1), entries, defaults));
    expect(results.map(codeOf)).toEqual([
      0,
      ErrorCode.INVALID_REQUEST,
      0,
      ErrorCode.INVALID_REQUEST,
      ErrorCode.INVALID_REQUEST,
    ]);
    expect([core.show('a', 0), core.show('a', 1)]).toEqual(['leader 1 at 0, isr 1', 'leader 2 at 0, isr 2,3']);
  });

  test('a leader in controlled shutdown hands over to the replica that it adds to the ISR', () => {
    core.alterPartition('a', 0, [1]);
    expect(core.heartbeat(1, { wantShutDown: true }).shouldShutDown).toBe(false);
    expect(core.show('a')).toBe('leader 1 at 0, isr 1');
    expect(core.alterPartition('a', 0, [1, 3])).toMatchObject({
      error: { code: ErrorCode.NEW_LEADER_ELECTED },
      leader: 3,
      leaderEpoch: 1,
      isr: [3],
    });
  });

  test('returns NEW_LEADER_ELECTED when an ISR change completes a reassignment', () => {
    const replicas = { ids: [2, 3, 1] };
    const lists = { replicas, addingReplicas: { ids: [2] }, removingReplicas: { ids: [1] } };
    core.write({
      record: { $case: 'partitionChange', partitionChange: { topicId: 'id of a', partition: 2, ...lists } },
    });
    expect(core.alterPartition('a', 2, [3, 1, 2])).toMatchObject({
      error: { code: ErrorCode.NEW_LEADER_ELECTED },
      leader: 3,
      leaderEpoch: 1,
      isr: [3, 2],
    });
    expect(core.partition('a', 2)).toMatchObject({ replicas: [2, 3], addingReplicas: [], removingReplicas: [] });
  });

  test('AlterPartition requires metadata.version 2, and accepts at most 100,000 partitions', () => {
    const tooManyEntries = Array.from({ length: 100_001 }, () => ({
      topicId: 'x',
      partition: 0,
      leaderEpoch: 0,
      partitionEpoch: 0,
      isr: [],
    }));
    expect(() => alterPartitions(core.image, core.broker(1), tooManyEntries, defaults)).toThrow(/at most 100000/);
    core.write({ record: { $case: 'featureLevel', featureLevel: { name: 'metadata.version', level: 1 } } });
    const old = expect.objectContaining({ errorName: 'UNSUPPORTED_VERSION' });
    expect(() => alterPartitions(core.image, core.broker(1), [], defaults)).toThrow(old);
    expect(() => reportOffline(core.image, core.broker(1), [], defaults)).toThrow(old);
  });
});

describe('ReportOfflineReplicas', () => {
  test('removes an offline replica from the ISR and from leadership', () => {
    core.reportOffline(1, 'a');
    expect(core.show('a')).toBe('leader 2 at 1, isr 2,3, offline 1');
    // The leader epoch changes for a follower too, so that the leader discards its state for that log.
    core.reportOffline(3, 'a', 1);
    expect(core.show('a', 1)).toBe('leader 2 at 1, isr 2, offline 3');
    // Repeat the same report, then send one in the new leader epoch.
    const { image } = core;
    core.reportOffline(3, 'a', 1, 0);
    expect(core.image).toBe(image);
    core.reportOffline(3, 'a', 1);
    expect(core.show('a', 1)).toBe('leader 2 at 2, isr 2, offline 3');
    expect(codeOf(core.alterPartition('a', 1, [2, 3], { leaderEpoch: 0 }))).toBe(ErrorCode.FENCED_LEADER_EPOCH);
    expect(core.alterPartition('a', 1, [2, 3])).toMatchObject({ error: undefined, isr: [2, 3] });
    expect(core.show('a', 1)).toBe('leader 2 at 2, isr 2,3');
  });

  test('an offline last replica stays in the ISR, and its partition stays leaderless, until its broker restarts', () => {
    core.alterPartition('a', 0, [1]);
    core.reportOffline(1, 'a');
    expect(core.show('a')).toBe('leader -1 at 1, isr 1, offline 1');
    const { image } = core;
    core.reportOffline(1, 'a');
    expect(core.image).toBe(image);
    // Changes to other brokers do not elect the replica, because it would only be reported again.
    core.join(2);
    core.run(core.cluster.repair(core.image));
    expect(core.show('a')).toBe('leader -1 at 1, isr 1, offline 1');
    core.join(1);
    expect(core.show('a')).toBe('leader 1 at 2, isr 1');
  });

  test('ReportOfflineReplicas ignores unknown topics, partitions and replicas', () => {
    const { image } = core;
    const replicas = [
      { topicId: 'x', partition: 0, leaderEpoch: 0 },
      { topicId: 'id of a', partition: 7, leaderEpoch: 0 },
      { topicId: 'id of a', partition: 1, leaderEpoch: 0 },
    ];
    expect(core.run(reportOffline(core.image, core.broker(1), replicas, defaults))).toBeUndefined();
    expect(core.image).toBe(image);
  });
});

describe('a replica that has lost records', () => {
  const lost = { fromOffset: 3, toOffset: 5 };
  const report = () => {
    const replicas = [{ topicId: 'id of a', partition: 0, leaderEpoch: core.partition('a', 0).leaderEpoch, lost }];
    core.run(reportOffline(core.image, core.broker(1), replicas, defaults));
  };
  const elect = () => {
    const type = v1.ElectionType.UNCLEAN;
    core.run(electLeaders(core.image, { type, topics: [{ topic: 'a', partitions: [0] }] }, defaults));
  };
  const lostBrokerIds = () => core.partition('a', 0).lostReplicas?.map(({ brokerId }) => brokerId) ?? [];

  test('a replica that lost records becomes an ordinary follower if other replicas have them', () => {
    report();
    expect(core.show('a')).toBe('leader 2 at 1, isr 2,3, offline 1');
    core.join(1);
    expect(core.show('a')).toBe('leader 2 at 1, isr 2,3');
    expect(lostBrokerIds()).toEqual([]);
  });

  test('a partition’s last replica that lost records stays offline, even after a restart, until the loss is accepted', () => {
    setConfig('unclean.leader.election.enable', 'true');
    core.alterPartition('a', 0, [1]);
    expireBroker(2);
    expireBroker(3);
    report();
    core.join(1);
    core.run(core.cluster.repair(core.image));
    // It stays the nominal leader, so that it can tell clients which records are lost.
    const { leaderEpoch } = core.partition('a', 0);
    const offlineReplicas = [1];
    expect(core.partition('a', 0)).toMatchObject({
      leader: 1,
      offlineReplicas,
      lostReplicas: [{ brokerId: 1, ...lost }],
    });
    elect();
    expect(core.partition('a', 0)).toMatchObject({
      leader: 1,
      leaderEpoch: leaderEpoch + 1,
      isr: [1],
      offlineReplicas: [],
    });
    expect(lostBrokerIds()).toEqual([1]);
    // It stays the leader when other brokers return, and then reports that it has recovered.
    core.join(2);
    core.run(core.cluster.repair(core.image));
    expect(core.alterPartition('a', 0, [1])).toMatchObject({ error: undefined, leader: 1 });
    expect(lostBrokerIds()).toEqual([]);
  });

  test('marks unreplicated partitions as lost when their broker returns with another log directory', () => {
    core.writeTopic('b', [1]);
    // The first registration had no directory id, as with an earlier release.
    for (const logDirectoryId of ['one', 'one']) {
      core.join(1, { logDirectoryId });
      expect(core.partition('b', 0)).toMatchObject({ leader: 1 });
    }
    for (const logDirectoryId of ['two', 'two']) {
      core.join(1, { logDirectoryId });
      const lostReplicas = [{ brokerId: 1, fromOffset: 0 }];
      expect(core.partition('b', 0)).toMatchObject({ offlineReplicas: [1], isr: [1], lostReplicas });
    }
    core.writeTopic('c', [1]);
    core.join(1, { logDirectoryId: 'two' });
    expect(core.partition('c', 0)).toMatchObject({ leader: 1 });
    expect(core.partition('a', 0)).toMatchObject({ leader: 2, isr: [2, 3] });
  });
});

describe('a broker that restarts', () => {
  beforeEach(() => {
    setConfig('min.insync.replicas', '2');
    core.alterPartition('a', 0, [1]);
    expect(core.show('a')).toBe('leader 1 at 0, isr 1, elr 2,3');
  });

  test('a broker stays eligible for leadership after any restart if it flushes every write', () => {
    core.join(2);
    expect(core.show('a')).toBe('leader 1 at 0, isr 1, elr 2,3');
  });

  test('a broker loses leader eligibility after an unclean shutdown if it defers flushes', () => {
    setConfig('flush.messages', '1000');
    core.join(2, { previousBrokerEpoch: core.broker(2).epoch });
    expect(core.show('a')).toBe('leader 1 at 0, isr 1, elr 2,3');
    core.join(3, { previousBrokerEpoch: core.broker(3).epoch - 1 });
    expect(core.show('a')).toBe('leader 1 at 0, isr 1, elr 2');
    core.join(2);
    expect(core.show('a')).toBe('leader 1 at 0, isr 1');
    // The last replica stays, because no other is known to have more records.
    core.join(1);
    expect(core.show('a')).toBe('leader 1 at 2, isr 1');
  });

  test('leader eligibility depends on the flush configuration that the broker had when it crashed', () => {
    core.join(2, { flushIntervalMessages: 1000 });
    expect(core.show('a')).toBe('leader 1 at 0, isr 1, elr 2,3');
    core.join(2, { flushIntervalMessages: 1 });
    expect(core.show('a')).toBe('leader 1 at 0, isr 1, elr 3');
  });

  test('an eligible replica takes over from the last ISR member after its unclean restart', () => {
    setConfig('flush.messages', '1000');
    expireBroker(2);
    core.join(1);
    expect(core.show('a')).toBe('leader 3 at 1, isr 3, elr 2');
  });
});
