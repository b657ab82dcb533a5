import { BarnabasError, ERRORS, internal, v1 } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { createConnector, LocalNetwork, service } from '@barnabas/rpc';
import { silentLogger, VirtualTime } from '@barnabas/common';
import type { MakeEdge } from '@barnabas/edge';
import { PrometheusMetrics, systemClock, systemRandom, systemTimers } from '@barnabas/common/node';
import { until } from '../../../test/support/until.js';
import { gatewayConfig } from './config.js';
import { createGateway } from './gateway.js';
import {
  batchEntry,
  batchOf,
  CLUSTER_ID,
  Inbox,
  recordsEntry,
  request,
  settled,
  TestCluster,
} from './test-kit/index.js';

const code = (name: ErrorName) => ERRORS[name].code;

let cluster: TestCluster;
afterEach(() => cluster.close());

const http = async (path: string): Promise<[number, string]> => {
  const response = await fetch(`http://127.0.0.1:${cluster.gateway.httpPort}${path}`);
  return [response.status, await response.text()];
};

test('a gateway serves metadata, admin and configuration requests as a broker does', async () => {
  cluster = await TestCluster.start({ own: { brokers: 2 } });
  await cluster.controller.createTopic('clicks', [1, 2]);
  const metadata = await cluster.metadata.getMetadata({
    topics: [],
    allowAutoTopicCreation: false,
    brokersOnly: false,
  });
  expect(metadata.clusterId).toBe(CLUSTER_ID);
  expect(metadata.brokers.map(({ id }) => id)).toEqual([1, 2]);
  expect(metadata.topics.map(({ name }) => name)).toEqual(['clicks']);
  await cluster.admin.createTopics({
    topics: [v1.NewTopic.create({ name: 'new' })],
    validateOnly: false,
    timeoutMs: 0,
  });
  expect(cluster.controller.image.topics.named('new')).toBeDefined();
  const { results } = await cluster.admin.describeConfigs({
    resources: [{ type: v1.ConfigResourceType.BROKER, name: '2' }],
    keys: ['node.id'],
  });
  expect(results[0]?.entries).toMatchObject([{ key: 'node.id', value: '2' }]);
});

test('a gateway routes ListOffsets to each leader, and returns results in request order', async () => {
  cluster = await TestCluster.start();
  await cluster.controller.createTopic('clicks', [1, 2]);
  await cluster.broker(2).append('clicks', 1, batchOf('a', 'b'));
  const latest = (topic: string, partition: number) => ({
    topic,
    partition,
    spec: { $case: 'latest' as const, latest: true },
  });
  const { results } = await cluster.log.listOffsets({
    entries: [latest('clicks', 1), latest('nowhere', 0), latest('clicks', 0), latest('clicks', 2), latest('a/b', 0)],
    isolationLevel: v1.IsolationLevel.UNSPECIFIED,
  });
  expect(results.map(({ topic, partition, offset, error }) => [topic, partition, offset, error?.code])).toEqual([
    ['clicks', 1, 2, undefined],
    ['nowhere', 0, -1, code('UNKNOWN_TOPIC_OR_PARTITION')],
    ['clicks', 0, 0, undefined],
    ['clicks', 2, -1, code('UNKNOWN_TOPIC_OR_PARTITION')],
    ['a/b', 0, -1, code('INVALID_TOPIC_EXCEPTION')],
  ]);
});

test('rejects ListOffsets with a leader epoch or topic id that the gateway does not know', async () => {
  cluster = await TestCluster.start();
  await cluster.controller.createTopic('clicks', [1]);
  await cluster.broker(1).append('clicks', 0, batchOf('a', 'b'));
  const listOffset = async (currentLeaderEpoch: number, topicId?: string) => {
    const spec = { $case: 'atOffset' as const, atOffset: 1 };
    const entries = [{ topic: 'clicks', topicId, partition: 0, spec, currentLeaderEpoch }];
    return (await cluster.log.listOffsets({ entries, isolationLevel: 0 })).results[0];
  };
  expect(await listOffset(-1)).toMatchObject({ offset: 1, error: undefined });
  expect((await listOffset(9))?.error?.code).toBe(code('UNKNOWN_LEADER_EPOCH'));
  expect((await listOffset(-1, 'another'))?.error?.code).toBe(code('INCONSISTENT_TOPIC_ID'));
});

test('returns LEADER_NOT_AVAILABLE if a partition gets no leader before the caller’s deadline', async () => {
  cluster = await TestCluster.start({ time: new VirtualTime() });
  await cluster.controller.createTopic('clicks', [{ leader: -1, replicas: [1], isr: [1] }]);
  const entries = [{ topic: 'clicks', partition: 0, spec: { $case: 'earliest' as const, earliest: true } }];
  // The gateway responds before the caller's deadline expires.
  const { results } = await cluster.run(cluster.log.listOffsets({ entries, isolationLevel: 0 }, { timeoutMs: 400 }));
  expect(results[0]?.error?.code).toBe(code('LEADER_NOT_AVAILABLE'));
});

test('a gateway routes DeleteRecords to the partition leaders', async () => {
  cluster = await TestCluster.start();
  await cluster.controller.createTopic('clicks', [1, 2]);
  await cluster.broker(1).append('clicks', 0, batchOf('a', 'b'));
  const { results } = await cluster.log.deleteRecords({
    entries: [
      { topic: 'clicks', partition: 0, beforeOffset: 1 },
      { topic: 'nowhere', partition: 0, beforeOffset: 1 },
    ],
  });
  expect(results).toMatchObject([
    { partition: 0, logStartOffset: 1, error: undefined },
    { logStartOffset: -1, error: { code: code('UNKNOWN_TOPIC_OR_PARTITION') } },
  ]);
  await expect(
    cluster.log.deleteRecords({ entries: new Array(10_001).fill({ topic: 'x', partition: 0, beforeOffset: 0 }) }),
  ).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
});

test('a gateway gets producer ids from any available broker', async () => {
  cluster = await TestCluster.start();
  const first = await cluster.log.initProducerId({});
  const second = await cluster.log.initProducerId({});
  expect(second.producerId).not.toBe(first.producerId);
  cluster.broker(1).node.disconnect();
  const before = cluster.broker(2).producerIdRequests.length;
  await cluster.log.initProducerId({});
  expect(cluster.broker(2).producerIdRequests).toHaveLength(before + 1);
});

test('a gateway serves health and metrics endpoints once started, and closes its HTTP port on stop', async () => {
  cluster = await TestCluster.create();
  const early = cluster.startGateway();
  await until(() => cluster.gateway.httpPort !== undefined);
  const [status] = await http('/health/live');
  expect(status).toBe(200);
  await early;
  expect(await http('/health/ready')).toEqual([200, '{"status":"ready"}']);
  const [, page] = await http('/metrics');
  expect(page).toContain('barnabas_gateway_readers 0');
  expect((await http('/nothing'))[0]).toBe(404);
  const port = cluster.gateway.httpPort;
  await cluster.gateway.stop(0);
  await expect(fetch(`http://127.0.0.1:${port}/health/live`)).rejects.toThrow();
});

test('a gateway is not ready and rejects requests while no controller responds', async () => {
  cluster = await TestCluster.create();
  const local = new LocalNetwork();
  const environment = {
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    logger: silentLogger,
    metrics: new PrometheusMetrics({ processMetrics: false }),
  };
  const connector = createConnector({ local });
  const config = gatewayConfig.parse({ 'controller.quorum.voters': '1@127.0.0.1:1', 'http.port': 0 });
  const gateway = createGateway({ config, environment, connector });
  local.register('alone.invalid:1', gateway.services);
  const starting = gateway.start({ host: 'alone.invalid', port: 1 });
  await until(() => gateway.httpPort !== undefined);
  const ready = await fetch(`http://127.0.0.1:${gateway.httpPort}/health/ready`);
  expect(ready.status).toBe(503);
  expect(await ready.json()).toEqual({ status: 'not ready', reason: 'starting' });
  const metrics = await fetch(`http://127.0.0.1:${gateway.httpPort}/metrics`);
  expect(metrics.status).toBe(404);
  const log = connector.channel('alone.invalid:1').client(v1.LogServiceDefinition);
  const { results } = await log.produce(request(batchEntry('clicks', 0, batchOf('x'))));
  expect(results[0]?.error?.code).toBe(code('BROKER_NOT_AVAILABLE'));
  await gateway.stop(0);
  await expect(starting).rejects.toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
  connector.close();
});

describe('a gateway that has not loaded its metadata', () => {
  const channel = () => cluster.connector.channel('gateway.invalid:7600');
  beforeEach(async () => {
    cluster = await TestCluster.create({ time: new VirtualTime() });
    await cluster.controller.createTopic('clicks', [1]);
  });

  test('responds to a routed call from the loaded metadata, and not from the empty image', async () => {
    const asked = cluster.broker(1).node.record(v1.TransactionServiceDefinition, 'listTransactions');
    const listed = channel()
      .client(v1.TransactionServiceDefinition)
      .listTransactions(v1.ListTransactionsRequest.create());
    await settled();
    await cluster.startGateway();
    expect((await listed).errors).toEqual([]);
    expect(asked).toHaveLength(1);
  });

  test('rejects a routed call before its deadline', async () => {
    const listed = channel()
      .client(v1.GroupServiceDefinition)
      .listGroups(v1.ListGroupsRequest.create(), { timeoutMs: 1_000 });
    await expect(cluster.run(listed)).rejects.toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
  });

  test('rejects a transaction stream and a request id, whose meaning depends on metadata.version', async () => {
    const stream = new Inbox(channel().client(v1.TransactionServiceDefinition).transactStream());
    expect(await stream.closed).toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
    const produced = cluster.log.produce({
      ...request(recordsEntry('clicks', ['a'], { partition: 0 })),
      requestId: 'r',
    });
    await expect(produced).rejects.toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
  });
});

test('a gateway fails to start if its HTTP port is in use', async () => {
  cluster = await TestCluster.start();
  const other = await TestCluster.create({ own: { brokers: 0 }, config: { 'http.port': cluster.gateway.httpPort } });
  await expect(other.startGateway()).rejects.toMatchObject({
    errorName: 'INVALID_CONFIG',
  });
  await other.close();
});

test('a gateway fails if its controllers report a different cluster id', async () => {
  cluster = await TestCluster.start({ own: { brokers: 0 } });
  cluster.controller.intercept(internal.ControllerServiceDefinition, () => ({
    followMetadata: ({ fromOffset: baseOffset }, stream) => {
      const records = [{ record: { $case: 'clusterId' as const, clusterId: { clusterId: 'another' } } }];
      const part = { $case: 'records' as const, records: { baseOffset, records, endOffset: baseOffset + 1, term: 1 } };
      stream.handle({ onMessage() {}, onClose() {} });
      stream.write({ clusterId: CLUSTER_ID, leaderId: 0, voters: [], part });
    },
  }));
  cluster.controller.disconnect();
  cluster.controller.connect();
  await expect(cluster.gateway.failed).rejects.toBeInstanceOf(Error);
});

test('a gateway counts successful and failed produce entries, without labels for unknown topics', async () => {
  cluster = await TestCluster.start();
  await cluster.controller.createTopic('clicks', [1]);
  await cluster.log.produce(request(batchEntry('clicks', 0, batchOf('x')), batchEntry('made-up', 0, batchOf('x'))));
  await settled();
  const page = await cluster.metrics.expose();
  expect(page).toContain('barnabas_gateway_produce_entries_total{topic="clicks"} 1');
  expect(page).toContain('barnabas_gateway_failed_produce_entries_total{error="UNKNOWN_TOPIC_OR_PARTITION"} 1');
  expect(page).not.toContain('made-up');
});

test('a gateway keeps serving produce requests when a front end fails', async () => {
  const execute = () => {
    throw new TypeError('a fault');
  };
  const failing: MakeEdge = ({ onFault }) => ({
    services: [service(v1.SqlServiceDefinition, { execute }, onFault)],
    stop: () => Promise.reject(new Error('it does not end')),
  });
  cluster = await TestCluster.start({ edges: [failing] });
  await cluster.controller.createTopic('clicks', [1]);
  const channel = cluster.connector.channel('gateway.invalid:7600');
  const closed = new Promise<unknown>((onClose) => {
    channel
      .client(v1.SqlServiceDefinition)
      .execute({ sql: 'SELECT 1', fromBeginning: false })
      .handle({ onMessage: () => undefined, onClose });
  });
  expect(await closed).toBeInstanceOf(BarnabasError);
  const { results } = await cluster.log.produce(request(batchEntry('clicks', 0, batchOf('a'))));
  expect(results[0]?.error).toBeUndefined();
  const outcome = await Promise.race([cluster.gateway.failed, Promise.resolve('it serves')]);
  expect(outcome).toBe('it serves');
});
