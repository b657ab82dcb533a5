import { BarnabasError } from '@barnabas/protocol';
import type { QuorumReplica } from '../admin/cluster-types.js';
import { diagnose } from './diagnose.js';
import type { ClusterFacts } from './diagnose.js';

const voter = (id: number, lastContactMs: number): QuorumReplica => ({
  id,
  lastContactMs,
  directoryId: '',
  address: '',
  logEndOffset: 0,
  lag: 0,
});
const broker = (id: number, fenced: boolean) => ({
  id,
  fenced,
  host: '',
  port: 1,
  address: '',
  rack: '',
  inControlledShutdown: false,
  decommissioning: false,
});
const partition = (isr: readonly number[]) => ({
  partition: 0,
  leader: 1,
  leaderEpoch: 0,
  replicas: [1, 2, 3],
  isr,
  partitionEpoch: 0,
  eligibleLeaderReplicas: [],
  addingReplicas: [],
  removingReplicas: [],
});

function clusterFacts(changes: Partial<ClusterFacts> = {}): ClusterFacts {
  const quorum = { clusterId: 'c', leaderId: 1, leaderEpoch: 1, highWatermark: 1, snapshotOffset: 0, observers: [] };
  return {
    brokers: [broker(1, false)],
    quorum: { ...quorum, voters: [voter(1, 0), voter(2, 100), voter(3, 100)] },
    quorumError: undefined,
    topics: [],
    minIsr: new Map(),
    ...changes,
  };
}
const checks = (changes: Partial<ClusterFacts>) =>
  diagnose(clusterFacts(changes)).map(({ check, severity }) => `${severity} ${check}`);

test('the health check reports each kind of problem, and nothing for a healthy cluster', () => {
  expect(diagnose(clusterFacts())).toEqual([]);
  expect(checks({ brokers: [] })).toEqual(['critical brokers']);
  expect(checks({ brokers: [broker(1, false), broker(2, true)] })).toEqual(['warning fenced-brokers']);
  expect(checks({ quorum: undefined })).toEqual(['critical quorum']);
  const topics = [{ name: 't', topicId: '', internal: false, partitions: [partition([1])] }];
  expect(checks({ topics, minIsr: new Map([['t', 2]]) })).toEqual([
    'critical under-min-isr',
    'warning under-replicated',
  ]);
  expect(checks({ topics })).toEqual(['warning under-replicated']);
});

test('the health check reports a partition as offline, once, if its leader accepts no records', () => {
  const reason = new BarnabasError('KAFKA_STORAGE_ERROR', 'the disk of /data on broker 1 is full');
  const dead = { ...partition([1, 2, 3]), partition: 1, leader: -1 };
  const topics = [{ name: 't', topicId: '', internal: false, partitions: [partition([1, 2, 3]), dead] }];
  const offline = [0, 1].map((number) => ({ topic: 't', partition: number, reason }));
  expect(diagnose(clusterFacts({ topics, offline })).map(({ check, items }) => [check, items])).toEqual([
    ['offline-partitions', ['t-1']],
    ['offline-partitions', ['t-0']],
  ]);
});

test('the health check reports an unresponsive controller, and that the quorum cannot tolerate another failure', () => {
  const { quorum } = clusterFacts();
  if (quorum === undefined) throw new Error('there is one');
  const silent = diagnose(
    clusterFacts({ quorum: { ...quorum, voters: [voter(1, 0), voter(2, 11_000), voter(3, 100)] } }),
  );
  expect(silent.map(({ text }) => text)).toEqual([
    '1 controller (2) unresponsive for 11 s; one more failure would lose the quorum',
  ]);
});

test('the health check reports replicas that share one machine when another machine is available', () => {
  const brokersOn = (machines: readonly string[]) =>
    machines.map((machine, index) => ({ ...broker(index + 1, false), machine }));
  const spread = { ...partition([1, 2, 3]), partition: 1, replicas: [1, 4], isr: [1, 4] };
  const topics = [{ name: 't', topicId: '', internal: false, partitions: [partition([1, 2, 3]), spread] }];
  const findings = diagnose(clusterFacts({ topics, brokers: brokersOn(['a', 'a', 'a', 'b']) }));
  expect(findings.map(({ check, severity, items }) => [check, severity, items])).toEqual([
    ['one-machine', 'warning', ['t-0']],
    ['replica-placement', 'warning', ['t-0']],
  ]);
  expect(diagnose(clusterFacts({ topics, brokers: brokersOn(['a', 'a', 'a', 'a']) }))).toEqual([]);
});

test('the health check reports each stalled background task once, with the reason for its longest stall', () => {
  const stall = { task: 'tiering', topic: 't', partition: 0, brokerId: 1, stalledMs: 5, reason: 'timeout' };
  const stalled = [stall, { ...stall, brokerId: 2, stalledMs: 9, reason: 'denied' }, { ...stall, task: 'compaction' }];
  expect(diagnose(clusterFacts({ stalled }))).toMatchObject([
    { check: 'tiering-stalled', items: ['t-0 on broker 2', 't-0 on broker 1'], advice: 't-0 on broker 2: denied' },
    { check: 'compaction-stalled', severity: 'warning' },
  ]);
});

test('a hung disk is named, and is critical if the metadata cannot change', () => {
  const hungDisks = [{ directory: '/data', stalledMs: 7_000 }];
  const hung = (role: 'broker' | 'controller', ...ids: number[]) => ({
    nodes: ids.map((id) => ({ role, id, address: '', version: '', hungDisks })),
  });
  expect(diagnose(clusterFacts(hung('broker', 1)))).toMatchObject([
    { severity: 'warning', text: '1 disk (/data on broker 1) hung: no response for 7 s' },
  ]);
  expect(checks(hung('controller', 2))).toEqual(['warning hung-disks']);
  expect(checks(hung('controller', 1))).toEqual(['critical hung-disks']);
  expect(checks(hung('controller', 2, 3))).toEqual(['critical hung-disks']);
});

test('stray logs and other logs that were set aside are reported separately', () => {
  const kept = (setAsideLogs: number, strayLogs: number) =>
    checks({ kept: [{ brokerId: 1, setAsideLogs, strayLogs }] });
  expect([kept(0, 0), kept(1, 1), kept(1, 0)]).toEqual([[], ['warning stray-logs'], ['warning set-aside-logs']]);
});

test('stuck healing and internal topics that lack replicas are reported', () => {
  const healing = { problems: ['t-0 needs another broker.'], underReplicatedInternalTopics: ['_schemas'] };
  expect(checks({ healing })).toEqual(['warning internal-topics', 'warning healing-stuck']);
});

test('a cluster that could not be checked is neither healthy nor said to have lost its quorum', () => {
  expect(checks({ failedQueries: [{ subject: 'broker 1', reason: 'timeout' }] })).toEqual(['warning incomplete']);
  expect(checks({ quorum: undefined, isUnauthorized: true })).toEqual(['warning unauthorized']);
});

test('a failed disk and unrepaired damage are reported although every partition is in sync', () => {
  const disk = { path: '/d', isRunning: false, lastVerifiedMs: 1, verifiedBytes: 1, totalBytes: 1, repairedBytes: 0 };
  const scrubbed = (problems: string[]) =>
    checks({ scrubs: [{ role: 'broker', nodeId: 1, disks: [{ ...disk, problems }], error: undefined }] });
  expect([scrubbed([]), scrubbed(['t-0: bad checksum'])]).toEqual([[], ['warning damaged-logs']]);
  expect(checks({ withFailedDisks: [1] })).toEqual(['warning failed-disks']);
});

test('a finding counts all affected partitions, but names a bounded number', () => {
  const partitions = Array.from({ length: 6_000 }, (_, number) => ({ ...partition([1, 2]), partition: number }));
  const topics = ['a', 'b'].map((name) => ({ name, topicId: '', internal: false, partitions }));
  const [finding] = diagnose(clusterFacts({ topics }));
  expect(finding?.text).toBe('12000 partitions (a-0, a-1, a-2, a-3, a-4, …) with out-of-sync replicas');
  expect(finding?.items).toHaveLength(10_000);
});
