/** Connect workers and tasks against a real node. */
import type { BarnabasClient } from '@barnabas/client';
import { ConnectWorker } from '@barnabas/connect';
import type { ConnectorModule } from '@barnabas/connect';
import { createConnector } from '@barnabas/rpc';
import { addressOf, Nodes, until } from '../../support/nodes';
import { connectors as demo, delivered, gate, growth, moreConnectors, slow, starts, stubborn } from './demo-connectors';
import { unexplainedDifferences } from './rest-differences';

const LINES = 60;
const TASKS = 4;

let nodes: Nodes;
let bootstrap: string;
let client: BarnabasClient;
const workers: ConnectWorker[] = [];

beforeAll(async () => {
  nodes = new Nodes();
  const node = await nodes.start({
    name: 'node',
    config: {
      'offsets.topic.num.partitions': 1,
      'transaction.state.log.num.partitions': 1,
      'group.consumer.session.timeout.ms': 1_000,
      'group.consumer.heartbeat.interval.ms': 200,
    },
  });
  bootstrap = addressOf(node, 'broker');
  client = nodes.client({ bootstrap });
}, 240_000);
afterEach(() => Promise.all(workers.splice(0).map((worker) => worker.close())), 180_000);
afterAll(() => nodes?.close(), 180_000);

async function start(
  connector = createConnector(),
  isDistributed = true,
  more: object = {},
  connectors: ConnectorModule['connectors'] = moreConnectors,
): Promise<ConnectWorker> {
  const worker = await ConnectWorker.start({
    isDistributed,
    config: {
      listeners: 'http://127.0.0.1:0',
      'offset.flush.interval.ms': '50',
      'offset.storage.partitions': '1',
      'status.storage.partitions': '1',
      'value.converter': 'StringConverter',
      'task.restart.backoff.ms': '50',
      'task.shutdown.graceful.timeout.ms': '500',
      ...more,
    },
    client: { bootstrap, connector },
    connectors,
  });
  workers.push(worker);
  return worker;
}

/** The lines of each task, in topic order. */
async function committedLines(topic: string, count: number): Promise<ReadonlyMap<string, readonly number[]>> {
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  await consumer.assign([{ topic, partition: 0, position: 'earliest' }]);
  const lines = new Map<string, number[]>();
  let seen = 0;
  for await (const { value } of consumer) {
    const [, line = '', part = ''] = /^line (\d+) of (\d+)$/.exec(String(value)) ?? [];
    lines.set(part, [...(lines.get(part) ?? []), Number(line)]);
    seen += 1;
    if (seen === count) break;
  }
  return lines;
}

const owners = ({ operations }: ConnectWorker, name: string) =>
  operations.status(name).tasks.map(({ state, worker_id }) => `${state} ${worker_id}`);

test('the REST API returns the same responses as Kafka Connect', async () => {
  const json = { 'value.converter': 'JsonConverter', 'task.restart.backoff.ms': '1000' };
  const { url } = await start(createConnector(), true, json, demo);
  expect(await unexplainedDifferences(url)).toEqual([]);
}, 240_000);

test('the tasks of a dead Connect worker resume on another worker, and each record is written once', async () => {
  const dying = createConnector();
  await start(dying);
  const second = await start();
  const isShared = () => new Set(owners(second, 'numbers')).size === 2 && owners(second, 'numbers').length === TASKS;
  const config = {
    'connector.class': 'demo.DemoSource',
    topic: 'numbers',
    limit: String(LINES),
    'hold.at': String(LINES / 2),
    'tasks.max': String(TASKS),
  };
  await second.operations.create('numbers', config);
  await until(async () => isShared());
  dying.close();
  const isAlone = () => owners(second, 'numbers').every((owner) => owner === `RUNNING ${second.url.slice(7)}`);
  await until(async () => isAlone());
  gate.isOpen = true;

  const lines = await committedLines('numbers', LINES * TASKS);
  const expected = Array.from({ length: LINES }, (_, index) => index + 1);
  expect([...lines].sort()).toEqual(Array.from({ length: TASKS }, (_, part) => [String(part), expected]));
}, 240_000);

test('failed records go to the dead-letter topic with the reason, and the others to the sink', async () => {
  const { operations, url } = await start(createConnector(), false);
  await client.admin().createTopics([{ name: 'mixed', partitions: 1 }]);
  const producer = client.producer();
  await Promise.all(['1', 'no json', '"refused"', '2'].map((value) => producer.send({ topic: 'mixed', value })));
  await operations.create('target', {
    'connector.class': 'DemoSink',
    topics: 'mixed',
    target: 'x',
    'value.converter': 'JsonConverter',
    'value.converter.schemas.enable': 'false',
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'dead',
    'errors.deadletterqueue.context.headers.enable': 'true',
  });
  const values = () => delivered.filter(({ topic }) => topic === 'mixed').map(({ value }) => value);
  await until(async () => values().length === 2);
  expect(values()).toEqual([1, 2]);

  const consumer = client.consumer();
  await consumer.assign([{ topic: 'dead', partition: 0, position: 'earliest' }]);
  const dead: unknown[] = [];
  for await (const { value, headers } of consumer) {
    const reason = Object.fromEntries(headers.map((header) => [header.key.slice(17), String(header.value)]));
    dead.push([String(value), reason['stage'], reason['offset'], reason['connector.name']]);
    if (dead.length === 2) break;
  }
  expect(dead).toEqual([
    ['no json', 'VALUE_CONVERTER', '1', 'target'],
    ['"refused"', 'TASK_PUT', '2', 'target'],
  ]);
  await until(async () => JSON.stringify(await operations.offsets('target')).includes('"kafka_offset":4'));
  const counts = async (): Promise<Readonly<Record<string, number>>> => {
    const text = await (await fetch(`${url}/metrics`)).text();
    const lines = text.matchAll(/barnabas_connect_(\w+)\{connector="target",(?:task|state)="\w+"\} (\d+)$/gm);
    return Object.fromEntries([...lines].map(([, name, count]) => [name, Number(count)]));
  };
  // Tasks report their counters periodically.
  await until(async () => (await counts())['sink_sent_records_total'] === 3);
  expect(await counts()).toMatchObject({
    sink_read_records_total: 4,
    sink_sent_records_total: 3,
    dead_letters_total: 2,
    skipped_records_total: 2,
    tasks: 1,
  });
  expect(await (await fetch(`${url}/metrics`)).text()).toMatch(/^barnabas_connect_sink_put_seconds_total\{.*"target"/m);
}, 240_000);

test.each(['retriable', 'final'])(
  'records that the sink has accepted are not delivered again after a %s failure',
  async (failure) => {
    const { operations } = await start(createConnector(), false, { 'offset.flush.interval.ms': '3600000' });
    const topic = `narrow-${failure}`;
    await client.admin().createTopics([{ name: topic, partitions: 1 }]);
    const producer = client.producer();
    const values = ['a', 'b', 'c'];
    await Promise.all(values.map((value) => producer.send({ topic, value })));
    await operations.create(topic, { 'connector.class': 'NarrowSink', topics: topic, target: 'x', failure });
    const put = () => delivered.filter((record) => record.topic === topic).map(({ value }) => value);
    await until(async () => put().length === values.length);
    expect(put()).toEqual(values);
    const { state, trace } = operations.status(topic).tasks[0] ?? {};
    if (failure === 'retriable') expect([state, trace]).toEqual(['RUNNING', 'retrying put: the target is full']);
  },
  240_000,
);

test('a failed source connector resumes after the last record that it wrote', async () => {
  const extraSettings = { 'exactly.once.source.support': 'disabled', 'offset.flush.interval.ms': '3600000' };
  const { operations } = await start(createConnector(), false, extraSettings);
  await operations.create('brittle', { 'connector.class': 'BrittleSource', topic: 'brittle', limit: '3' });
  expect([...(await committedLines('brittle', 3))]).toEqual([['0', [1, 2, 3]]]);
}, 240_000);

test('failing, reconfiguring and altering the offsets of one connector does not affect another', async () => {
  const { operations } = await start(createConnector(), false);
  const source = (topic: string, more: object = {}) => ({
    'connector.class': 'DemoSource',
    topic,
    limit: '5',
    ...more,
  });
  await operations.create('calm', source('calm'));
  await operations.create('wild', source('wild', { fail: 'true', password: '${env:PATH}' }));
  await until(async () => (operations.status('wild').tasks[0]?.failures ?? 0) >= 3);
  const failed = operations.status('wild');
  expect(failed.connector.state).toBe('FAILED');
  expect(failed.tasks[0]?.trace).toContain('told to fail');

  await operations.patch('wild', { fail: null, password: 'secret' });
  expect(operations.config('wild')['password']).toBe('[hidden]');
  const isAt = (at: number) =>
    until(async () => JSON.stringify(await operations.offsets('wild')).includes(`{"at":${at}}`));
  await isAt(5);
  await operations.alterOffsets('wild', [{ partition: { part: '0' }, offset: { at: 3 } }]);
  await isAt(5);
  expect([...(await committedLines('wild', 7))]).toEqual([['0', [1, 2, 3, 4, 5, 4, 5]]]);
  expect([...(await committedLines('calm', 5))]).toEqual([['0', [1, 2, 3, 4, 5]]]);
  expect(starts.get('calm')).toBe(1);
}, 240_000);

test('source topics are created with the settings of their topic creation group', async () => {
  const { operations } = await start(createConnector(), false);
  await operations.create('grouped', {
    'connector.class': 'DemoSource',
    topic: 'state-grouped',
    limit: '1',
    'topic.creation.groups': 'state',
    'topic.creation.state.include': 'state-.*',
    'topic.creation.state.partitions': '2',
    'topic.creation.state.cleanup.policy': 'compact',
  });
  await until(async () => operations.topics('grouped').length === 1);
  const [topic] = await client.admin().describeTopics(['state-grouped']);
  expect(topic?.partitions).toHaveLength(2);
  const [configs] = await client.admin().describeConfigs([{ type: 'topic', name: 'state-grouped' }]);
  expect(JSON.stringify(configs)).toContain('"compact"');
}, 240_000);

test('a source connector can store a source offset without writing a record', async () => {
  const { operations } = await start(createConnector(), false);
  await operations.create('quiet', { 'connector.class': 'QuietSource', topic: 'quiet' });
  await until(async () => JSON.stringify(await operations.offsets('quiet')).includes('{"at":3}'));
  expect([...(await committedLines('quiet', 1))]).toEqual([['0', [2]]]);
}, 240_000);

test('after a task reconfiguration, no new task starts while an old one is still writing', async () => {
  const { operations } = await start(createConnector(), false, { 'task.shutdown.graceful.timeout.ms': '60000' });
  slow.isOpen = false;
  const config = { 'connector.class': 'SlowSource', topic: 'parts', 'tasks.max': '2' };
  await operations.create('parts', config);
  await until(async () => slow.events.includes('waits'));
  await operations.replace('parts', { ...config, 'tasks.max': '1' });
  // The task of part 0 has stopped, while the other is still in a poll that returns lines. A new task reads the
  // offsets before it starts, so waiting for a few such reads is long enough.
  await until(async () => slow.events.includes('0 ends'));
  for (let reads = 0; reads < 20; reads++) await operations.offsets('parts');
  slow.isOpen = true;
  expect((await committedLines('parts', 6)).get('1')).toEqual([1, 2, 3]);
  expect(slow.events.indexOf('0,1 begins')).toBeGreaterThan(slow.events.indexOf('1 ends'));
}, 240_000);

test('a source connector reports an aborted transaction and resumes from its last commit, even while blocked', async () => {
  slow.isOpen = true;
  const { operations } = await start(createConnector(), false);
  const config = {
    'connector.class': 'StubbornSource',
    topic: 'stubborn',
    'tasks.max': '1',
    // Only pausing the connector commits.
    'transaction.boundary': 'interval',
    'transaction.boundary.interval.ms': '3600000',
    'producer.override.transaction.timeout.ms': '600000',
  };
  await operations.create('stubborn', config);
  const transactions = client.admin().transactions();
  const isIn = (wanted: string) =>
    until(async () => {
      const all = await transactions.list({});
      return all.some(({ transactionalId, state }) => transactionalId.endsWith('-stubborn-0') && state === wanted);
    });
  await isIn('Ongoing');
  await transactions.abort('connect-cluster-stubborn-0');
  await isIn('CompleteAbort');
  stubborn.isOpen = true;
  await until(async () => operations.status('stubborn').tasks[0]?.failures === 1 && stubborn.tasks === 2);
  // By then the source has returned all its lines.
  await until(async () => stubborn.polls > 4);
  await operations.setState('stubborn', 'PAUSED');
  const lines = await committedLines('stubborn', 6);
  expect([...lines].sort()).toEqual(['0', '1'].map((part) => [part, [1, 2, 3]]));
}, 240_000);

test('a running source connector gets new tasks when it discovers new input', async () => {
  const { operations } = await start(createConnector(), false);
  await operations.create('growing', { 'connector.class': 'GrowingSource', topic: 'growing', 'tasks.max': '5' });
  expect([...(await committedLines('growing', 3)).keys()]).toEqual(['0']);
  growth.parts = 3;
  const lines = await committedLines('growing', 9);
  expect([...lines].sort()).toEqual(['0', '1', '2'].map((part) => [part, [1, 2, 3]]));
}, 240_000);

test('source offsets can be read past the open transaction of another task', async () => {
  const { operations } = await start(createConnector(), false);
  await operations.create('later', { 'connector.class': 'DemoSource', topic: 'later' }, 'STOPPED');
  const write = async (id: string, connector: string) => {
    const transaction = await client.producer({ transactionalId: id }).transaction();
    await transaction.send({
      topic: 'connect-offsets',
      partition: 0,
      key: `["${connector}",{"part":"0"}]`,
      value: '{"at":7}',
    });
    return transaction;
  };
  const other = await write('other', 'earlier');
  await (await write('own', 'later')).commit();
  const pendingRead = operations.offsets('later');
  // Long enough for a reader that did not wait to finish.
  for (let calls = 0; calls < 100; calls++) await client.admin().describeTopics(['connect-offsets']);
  await other.abort();
  expect(await pendingRead).toEqual([{ partition: { part: '0' }, offset: { at: 7 } }]);
}, 240_000);
