/** MetadataService and AdminService on a broker and a gateway, over an in-process network. */
import { MemoryBudget, VirtualTime } from '@barnabas/common';
import { BarnabasError, internal, v1 } from '@barnabas/protocol';
import { rejectAll, service } from '@barnabas/rpc';
import { forControllerCalls } from '@barnabas/metadata/admin';
import { configuredBroker, dynamicBrokerConfig } from '@barnabas/metadata';
import type { AdminController } from '@barnabas/metadata/follower';
import { broker, ScriptedSource, smallCluster, TestNetwork, topic } from '@barnabas/metadata/testing';
import { adminForwarder } from './admin/admin-forwarder.js';
import type { AdminForwarderOptions } from './admin/admin-forwarder.js';
import { createMetadataService } from './metadata/metadata-service.js';

const { ErrorCode, ConfigResourceType, ConfigSource } = v1;
const notImplemented = () => Promise.reject(new BarnabasError('UNSUPPORTED_VERSION', 'not in this test'));
const noController = forControllerCalls<AdminController>(() => notImplemented);
const voters = [{ id: 1, host: 'controller', port: 7800 }];

let network: TestNetwork;
let source: ScriptedSource;

beforeEach(() => {
  network = new TestNetwork();
  source = smallCluster();
});
afterEach(() => network.close());

function metadata(
  autoCreateTopics: (
    request: internal.AutoCreateTopicsRequest,
  ) => Promise<internal.AutoCreateTopicsResponse> = notImplemented,
) {
  const { registration } = createMetadataService({ source, controllers: { voters }, controller: { autoCreateTopics } });
  network.serve('node:1', registration);
  return network.connector.channel('node:1').client(v1.MetadataServiceDefinition);
}

const metadataRequest = (change: Partial<v1.GetMetadataRequest>) => v1.GetMetadataRequest.create(change);

describe('metadata', () => {
  test('a node returns metadata for all topics, for selected topics, or for brokers only', async () => {
    const client = metadata();
    const all = await client.getMetadata(metadataRequest({}));
    expect(all).toMatchObject({ clusterId: 'cluster', controllerId: 1, metadataOffset: source.image.offset });
    expect(all.topics.map(({ name, partitions }) => [name, partitions.length])).toEqual([
      ['a', 1],
      ['b', 2],
    ]);
    expect(all.brokers.map(({ id, fenced }) => [id, fenced])).toEqual([
      [1, false],
      [2, true],
    ]);

    const some = await client.getMetadata(metadataRequest({ topics: ['b', 'nothing', '..', 'b'] }));
    expect(some.topics.map(({ name, error }) => [name, error?.code ?? 0])).toEqual([
      ['b', 0],
      ['nothing', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
      ['..', ErrorCode.INVALID_TOPIC_EXCEPTION],
    ]);
    expect((await client.getMetadata(metadataRequest({ brokersOnly: true, topics: ['b'] }))).topics).toEqual([]);
  });

  test('DescribeCluster returns the cluster id, the active controller, the brokers and the controllers', async () => {
    expect(await metadata().describeCluster({})).toMatchObject({
      clusterId: 'cluster',
      controllerId: 1,
      brokers: [{ id: 1 }, { id: 2 }],
      controllers: voters,
    });
  });

  test('a node auto-creates a requested topic, and responds once this node has its metadata', async () => {
    const requested: string[][] = [];
    const client = metadata(async ({ names }) => {
      requested.push(names);
      const rejected = { code: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message: 'not allowed', currentLeader: undefined };
      const result = { topicId: '', partitions: 1, replicationFactor: 1 };
      const results = names.map((name) => ({ ...result, name, error: name === 'no' ? rejected : undefined }));
      return { results, metadataOffset: source.image.offset + 2 };
    });
    const response = client.getMetadata(
      metadataRequest({ topics: ['a', 'new', 'no', '/'], allowAutoTopicCreation: true }),
    );
    let hasResponded = false;
    response.then(
      () => (hasResponded = true),
      () => {},
    );
    await network.settle();
    expect([requested, hasResponded]).toEqual([[['new', 'no']], false]);
    source.write(...topic('new', 1));
    expect((await response).topics).toMatchObject([
      { name: 'a', error: undefined },
      { name: 'new', partitions: [{ leader: 1 }], error: undefined },
      { name: 'no', error: { code: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message: 'not allowed' } },
      { name: '/', error: { code: ErrorCode.INVALID_TOPIC_EXCEPTION } },
    ]);
  });

  test('a node reports why a topic could not be auto-created', async () => {
    const client = metadata(() => Promise.reject(new BarnabasError('NOT_CONTROLLER', 'no controller leads')));
    const { topics } = await client.getMetadata(
      metadataRequest({ topics: ['a', 'new'], allowAutoTopicCreation: true }),
    );
    expect(topics.map(({ error }) => error?.code ?? 0)).toEqual([0, ErrorCode.NOT_CONTROLLER]);
  });

  test('rejects a metadata request for too many topics, or on a node without metadata', async () => {
    const client = metadata();
    const topics = Array.from({ length: 10_001 }, (_, index) => `t${index}`);
    await expect(client.getMetadata(metadataRequest({ topics }))).rejects.toMatchObject({
      errorName: 'INVALID_REQUEST',
    });
    source.image = new ScriptedSource().image;
    const notYet = { errorName: 'BROKER_NOT_AVAILABLE', retriable: true };
    await expect(client.getMetadata(metadataRequest({}))).rejects.toMatchObject(notYet);
    await expect(client.describeCluster({})).rejects.toMatchObject(notYet);
    const watch = client.watchMetadata({ topics: [] });
    const closed = new Promise((resolve) => watch.handle({ onMessage() {}, onClose: resolve }));
    expect(await closed).toMatchObject(notYet);
  });
});

function admin(address: string, options: Partial<AdminForwarderOptions> = {}) {
  network.serve(
    address,
    adminForwarder({
      memory: MemoryBudget.unlimited(new VirtualTime()),
      source,
      controller: noController,
      connector: network.connector,
      ...options,
    }),
  );
  return network.connector.channel(address).client(v1.AdminServiceDefinition);
}

/** Broker 1, started with some static settings. */
function brokerOne() {
  const entries = dynamicBrokerConfig.entries(dynamicBrokerConfig.parse({ 'log.retention.ms': '5' }));
  return admin('broker-1:7701', { broker: configuredBroker(1, entries) });
}

function describeConfigsRequest(
  type: v1.ConfigResourceType,
  name: string,
  ...keys: string[]
): v1.DescribeConfigsRequest {
  return { resources: [{ type, name }], keys };
}

describe('administration', () => {
  test('a node responds to an admin request only after this node has applied the metadata change', async () => {
    const client = admin('node:1', {
      controller: {
        ...noController,
        createTopics: async () => ({ results: [], metadataOffset: source.image.offset + 2 }),
      },
    });
    const response = client.createTopics(v1.CreateTopicsRequest.create({}));
    let hasResponded = false;
    response.then(
      () => (hasResponded = true),
      () => {},
    );
    await network.settle();
    expect(hasResponded).toBe(false);
    source.write(...topic('new', 1));
    await response;
  });

  test('a forwarded admin request carries the caller’s timeout to the controller', async () => {
    const requested: (number | undefined)[] = [];
    const deleteTopics = async (_request: v1.DeleteTopicsRequest, options?: { timeoutMs?: number }) => {
      requested.push(options?.timeoutMs);
      return { results: [], metadataOffset: 0 };
    };
    const client = admin('node:1', { controller: { ...noController, deleteTopics } });
    await client.deleteTopics({ names: [], timeoutMs: 70 });
    await client.deleteTopics({ names: [], timeoutMs: 0 });
    await client.deleteTopics({ names: [], timeoutMs: 90_000 }, { timeoutMs: 100 });
    expect(requested[0]).toBe(70);
    expect(requested[1]).toBeLessThanOrEqual(30_000);
    expect(requested[2]).toBeLessThanOrEqual(100);
  });

  test('a gateway fetches static broker settings from an available broker', async () => {
    brokerOne();
    const gateway = admin('node:1');
    const { results } = await gateway.describeConfigs(
      describeConfigsRequest(ConfigResourceType.TOPIC, 'a', 'retention.ms'),
    );
    expect(results[0]?.entries).toMatchObject([
      { key: 'retention.ms', value: '5', source: ConfigSource.STATIC_BROKER_CONFIG },
    ]);
    const response = await gateway.describeConfigs(
      describeConfigsRequest(ConfigResourceType.BROKER, '1', 'log.retention.ms'),
    );
    expect(response.results[0]?.entries).toMatchObject([{ value: '5', source: ConfigSource.STATIC_BROKER_CONFIG }]);
  });

  test('reads the cluster-wide broker defaults from the metadata log', async () => {
    source.write({
      $case: 'config',
      config: { resourceType: 2, resourceName: '', key: 'log.retention.ms', value: '8' },
    });
    const { results } = await admin('node:1').describeConfigs(
      describeConfigsRequest(ConfigResourceType.BROKER, '', 'log.retention.ms'),
    );
    expect(results[0]?.entries).toMatchObject([{ value: '8', source: ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG }]);
  });

  test('describeConfigs reports a separate error for each resource', async () => {
    const client = brokerOne();
    const failWithNetworkError = () => Promise.reject(new BarnabasError('NETWORK_EXCEPTION', 'down'));
    network.serve(
      'broker-2:7701',
      service(v1.AdminServiceDefinition, {
        ...rejectAll(v1.AdminServiceDefinition),
        describeConfigs: failWithNetworkError,
      }),
    );
    const kinds = ConfigResourceType;
    const resources = [
      { type: kinds.TOPIC, name: 'a' },
      { type: kinds.TOPIC, name: 'nothing' },
      { type: kinds.TOPIC, name: '/' },
      { type: kinds.BROKER, name: '9' },
      { type: kinds.BROKER, name: 'x' },
      { type: kinds.BROKER, name: '2' },
      { type: kinds.UNSPECIFIED, name: '' },
    ];
    const { results } = await client.describeConfigs({ resources, keys: [] });
    expect(results.map(({ error }) => error?.code ?? 0)).toEqual([
      0,
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      ErrorCode.INVALID_TOPIC_EXCEPTION,
      ErrorCode.BROKER_ID_NOT_REGISTERED,
      ErrorCode.BROKER_ID_NOT_REGISTERED,
      ErrorCode.NETWORK_EXCEPTION,
      ErrorCode.INVALID_REQUEST,
    ]);
    expect(results[0]?.entries.map(({ key }) => key)).toEqual(
      expect.arrayContaining(['retention.ms', 'flush.messages']),
    );
  });

  test('does not forward a call in a loop when a broker address leads to the wrong node', async () => {
    source.write(broker(3, false));
    const calls: string[] = [];
    // Another node listens at broker 3's address, and would forward the call to broker 3 again.
    const handlers = adminForwarder({
      memory: MemoryBudget.unlimited(new VirtualTime()),
      source,
      controller: noController,
      connector: network.connector,
    });
    const { describeConfigs } = handlers.handlers as {
      describeConfigs: (...args: unknown[]) => Promise<v1.DescribeConfigsResponse>;
    };
    const counted = (...args: unknown[]) => {
      calls.push('broker-3');
      return describeConfigs(...args);
    };
    const impostor = service(v1.AdminServiceDefinition, {
      ...rejectAll(v1.AdminServiceDefinition),
      describeConfigs: counted,
    });
    network.serve('broker-3:7701', impostor);
    const { results } = await admin('node:1').describeConfigs(describeConfigsRequest(ConfigResourceType.BROKER, '3'));
    expect(results[0]?.error?.code).toBe(ErrorCode.BROKER_NOT_AVAILABLE);
    expect(calls).toEqual(['broker-3']);
  });

  test('rejects an admin request with too many resources', async () => {
    const resources = Array.from({ length: 10_001 }, () => ({ type: ConfigResourceType.TOPIC, name: 'a' }));
    await expect(admin('node:1').describeConfigs({ resources, keys: [] })).rejects.toMatchObject({
      errorName: 'INVALID_REQUEST',
    });
  });
});

describe('forwarding to the controller', () => {
  const request = { timeoutMs: 70 };

  test.each([
    ['alterPartitionReassignments', { partitions: [], forbidReplicationFactorChange: false, ...request }],
    ['electLeaders', { type: v1.ElectionType.PREFERRED, topics: [], ...request }],
    ['decommissionBroker', { brokerId: 1, cancel: false, ...request }],
    ['unregisterBroker', { brokerId: 1, ...request }],
    ['updateFeatures', { updates: [], validateOnly: false, ...request }],
  ] as const)(
    'a node returns the controller’s response to %s after this node has applied the change',
    async (method, message) => {
      const requested: unknown[] = [];
      const change = async (given: unknown, options?: { timeoutMs?: number }) => {
        requested.push(given, options?.timeoutMs);
        return { results: [], stuck: [], remainingPartitions: 0, metadataOffset: source.image.offset + 2 };
      };
      const client = admin('node:1', { controller: { ...noController, [method]: change } });
      const response = (client[method] as (given: unknown) => Promise<unknown>)(message);
      let hasResponded = false;
      response.then(
        () => (hasResponded = true),
        () => {},
      );
      await network.settle();
      expect([requested, hasResponded]).toEqual([[message, 70], false]);
      source.write(...topic('new', 1));
      await response;
    },
  );

  test.each([
    ['addVoter', { id: 1, directoryId: '', host: '', port: 0, ...request }, 70],
    ['removeVoter', { id: 1, directoryId: '', ...request }, 70],
    ['transferQuorumLeadership', { to: 2, ...request }, 70],
    ['listPartitionReassignments', { topics: [] }, 30_000],
    ['describeQuorum', {}, 30_000],
    ['describeFeatures', {}, 30_000],
  ] as const)('a node returns the controller’s response to %s immediately', async (method, message, limitMs) => {
    const requested: unknown[] = [];
    const response = async (given: unknown, options?: { timeoutMs?: number }) => {
      requested.push(given, options?.timeoutMs);
      return {};
    };
    const client = admin('node:1', { controller: { ...noController, [method]: response } });
    await (client[method] as (given: unknown) => Promise<unknown>)(message);
    expect(requested).toEqual([message, limitMs]);
  });
});

test('a topic can become a mirror only after the other cluster has promoted its own copy', async () => {
  const config = { resourceName: 'to-west', key: 'bootstrap.servers', value: 'west:7600' };
  source.write({ $case: 'config', config: { resourceType: internal.ConfigRecordResourceType.MIRROR, ...config } });
  const changed: string[][] = [];
  const alterMirrors = async ({ topics }: v1.AlterMirrorsRequest) => {
    changed.push(topics);
    return { results: topics.map((name) => ({ topic: name, error: undefined })), metadataOffset: 0 };
  };
  const cannotFollow = async () => new Map([['b', new BarnabasError('INVALID_REQUEST', 'not promoted')]]);
  const links = { brokerId: 1, status: () => ({ sourceClusterId: '', problems: [] }), cannotFollow };
  const controller = { ...noController, alterMirrors };
  admin('broker-1:7701', { controller, links });
  const gateway = admin('node:1');
  const request = { link: 'to-west', topics: ['b', 'a'], action: v1.MirrorAction.FOLLOW, timeoutMs: 0 };
  const { results } = await gateway.alterMirrors(request);
  expect(results.map(({ topic: name, error }) => [name, error?.message])).toEqual([
    ['b', 'not promoted'],
    ['a', undefined],
  ]);
  expect(changed).toEqual([['a']]);
});
