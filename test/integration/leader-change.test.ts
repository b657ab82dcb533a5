/**
 * Clients see a pause but no error when a leader dies, stops gracefully or is moved. Uses real processes and every kind
 * of client, both directly and through a gateway. Needs a build.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { SeededRandom } from '@barnabas/common';
import { check } from '../faults/chaos/checker';
import { ProcessCluster } from '../support/process-cluster';
import { DirectWriter, ThinStreamWriter, ThinWriter } from '../faults/chaos/producers';
import { DirectReader, endOffsets, readEverything, ThinReader } from '../faults/chaos/readers';
import { Recorder } from '../faults/chaos/recorder';
import { until } from '../support/nodes';

const TOPIC = 'moving';
const PARTITIONS = 3;
const SET = {
  'broker.session.timeout.ms': 1_500,
  'broker.heartbeat.interval.ms': 200,
  'auto.leader.rebalance.enable': 'false',
};

let dataDir: string;
let cluster: ProcessCluster | undefined;
let client: BarnabasClient | undefined;

beforeEach(() => {
  dataDir = mkdtempSync(path.join(tmpdir(), 'barnabas-leaders-'));
});
afterEach(async () => {
  await client?.close(0);
  await cluster?.close();
  rmSync(dataDir, { recursive: true, force: true });
});

test('clients only pause, without errors, when a leader dies, stops or is moved', async () => {
  const ended: string[] = [];
  const nodes = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 3, gateways: 1 },
    dataDir,
    set: SET,
    logLevel: 'warn',
    isDirect: true,
    onUnexpectedExit: (node, how) => ended.push(`${node.name} ${how}`),
  });
  cluster = nodes;
  const { bootstrap } = nodes;
  const admin = (client = new BarnabasClient({ bootstrap })).admin();
  const replicas = [1, 2, 3];
  const assignments = Array.from({ length: PARTITIONS }, () => replicas);
  await admin.createTopics([{ name: TOPIC, assignments, configs: { 'min.insync.replicas': '2' } }]);
  const partitions = async () => (await admin.describeTopics([TOPIC]))[0]?.partitions ?? [];

  const recorder = new Recorder(PARTITIONS);
  const options = (name: string) => ({ name, recorder, bootstrap, topic: TOPIC, recordsPerSecond: 60 });
  const writers = [
    new DirectWriter(options('direct'), true),
    new ThinWriter(options('thin')),
    new ThinStreamWriter(options('thin-stream')),
  ];
  const readers = [new DirectReader(options('reader'), new SeededRandom(1)), new ThinReader(options('thin-reader'))];
  const writing = Promise.all(writers.map((writer) => writer.run()));
  const readLoop = Promise.all(readers.map((reader) => reader.run()));
  const waitForProgress = async () => {
    const before = [...recorder.acknowledged];
    await until(() =>
      Promise.resolve(recorder.acknowledged.every((count, index) => count > (before[index] ?? 0) + 10)),
    );
  };
  const inSync = () => until(async () => (await partitions()).every(({ isr }) => isr.length === 3));
  const leader = async () => nodes.broker((await partitions())[0]?.leader ?? -1);

  await waitForProgress();
  // The leader is killed.
  const first = await leader();
  if (first === undefined) throw new Error('there is a leader');
  await nodes.kill(first);
  await waitForProgress();
  await nodes.startNode(first);
  await inSync();
  // The leader stops gracefully.
  const second = await leader();
  if (second === undefined) throw new Error('there is a leader');
  expect(second).not.toBe(first);
  await nodes.stop(second);
  await waitForProgress();
  await nodes.startNode(second);
  await inSync();
  // Leadership is moved on request.
  await admin.electLeaders('preferred');
  await until(async () => (await partitions()).every(({ leader: now }) => now === replicas[0]));
  await waitForProgress();

  for (const writer of writers) writer.stop();
  await writing;
  const ends = await endOffsets(bootstrap, TOPIC, PARTITIONS);
  for (const reader of readers) reader.drain(ends);
  await readLoop;
  await readEverything({ bootstrap, recorder, topic: TOPIC }, ends);
  expect([...recorder.errors]).toEqual([]);
  expect(recorder.problems).toEqual([]);
  expect(ended).toEqual([]);
  expect(recorder.totalAcknowledged).toBe(recorder.sent);
  expect(check(recorder.history).anomalies).toEqual([]);
}, 240_000);
