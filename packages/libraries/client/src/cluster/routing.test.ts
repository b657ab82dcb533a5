/** Routing to leaders: directly, through a gateway, and around unreachable addresses. */
import type { Logger } from '@barnabas/common';
import { silentLogger } from '@barnabas/common';
import type { BarnabasError, v1 } from '@barnabas/protocol';
import { BarnabasClient } from '../client/barnabas-client.js';
import type { ClientOptions } from '../options/client-options.js';
import { GATEWAY_ID, Harness, settle } from '../testing/index.js';
import type { HarnessOptions } from '../testing/index.js';
import { callLeaders } from './leader-calls.js';

let harness: Harness;

afterEach(() => harness.close());

function start(options: HarnessOptions = {}): Harness {
  harness = new Harness({ brokers: 2, topics: { t: 2 }, ...options });
  return harness;
}

/** The nodes that have received produce and fetch messages. */
function nodesOf(...methods: string[]): Set<number> {
  const nodes = new Set<number>();
  harness.cluster.intercept(({ nodeId, method }) => {
    if (methods.includes(method)) nodes.add(nodeId);
    return undefined;
  });
  return nodes;
}

async function produceAndConsume(): Promise<void> {
  const producer = harness.client.producer({ lingerMs: 0 });
  const consumer = harness.client.consumer();
  const partitions = [0, 1].map((partition) => ({ topic: 't', partition }));
  await harness.run(Promise.all(partitions.map((partition) => producer.send({ ...partition, value: 'v' }))));
  const assigned = partitions.map((partition) => ({ ...partition, position: 'earliest' as const }));
  await harness.run(consumer.assign(assigned));
  const iterator = consumer[Symbol.asyncIterator]();
  for (const _ of partitions) expect((await harness.run(iterator.next())).done).toBe(false);
}

test('the client sends requests directly to the leaders even if the bootstrap address is a gateway', async () => {
  start({ bootstrap: 'gateway' });
  const nodes = nodesOf('ProduceStream', 'Fetch', 'ListOffsets');
  await produceAndConsume();
  expect(nodes).toEqual(new Set([1, 2]));
});

test('the client sends all requests through the gateway when the route option is "bootstrap"', async () => {
  start({ bootstrap: 'gateway', client: { route: 'bootstrap' } });
  const nodes = nodesOf('ProduceStream', 'Fetch', 'ListOffsets', 'GetMetadata', 'InitProducerId');
  await produceAndConsume();
  expect(nodes).toEqual(new Set([GATEWAY_ID]));
});

test('the client falls back to the gateway for unreachable brokers, and logs a warning', async () => {
  const warnings: string[] = [];
  const logger: Logger = { ...silentLogger, warn: (message) => warnings.push(message), child: () => logger };
  harness = new Harness({ brokers: 2, topics: { t: 2 } });
  const { cluster, environment } = harness;
  const options: ClientOptions = { bootstrap: cluster.gatewayAddress, connector: cluster.connector };
  const client = new BarnabasClient({ ...options, environment: { ...environment, logger } });
  cluster.setReachable(1, false);
  cluster.setReachable(2, false);
  const producer = client.producer({ lingerMs: 0 });
  const nodes = nodesOf('ProduceStream');
  await harness.run(producer.send({ topic: 't', partition: 0, value: '0' }));
  expect(nodes).toEqual(new Set([GATEWAY_ID]));
  expect(warnings).toContainEqual(expect.stringContaining('unreachable at its advertised address'));
  // The direct connection is retried after a delay.
  cluster.setReachable(1, true);
  environment.time.advance(60_000);
  await harness.run(producer.send({ topic: 't', partition: 0, value: '1' }));
  expect(nodes).toEqual(new Set([GATEWAY_ID, 1]));
  expect(cluster.records('t', 0)).toHaveLength(2);
  await harness.run(client.close());
});

test('the client waits for an unreachable leader if it bootstrapped from a broker, since brokers do not forward', async () => {
  start({ brokers: 2, topics: { t: 2 } });
  harness.cluster.setReachable(2, false);
  const producer = harness.client.producer({ lingerMs: 0 });
  const nodes = nodesOf('ProduceStream');
  const sent = producer.send({ topic: 't', partition: 1, value: 'v' });
  for (let round = 0; round < 20; round++) {
    await settle();
    harness.environment.time.advance(100);
  }
  expect(harness.cluster.records('t', 1)).toHaveLength(0);
  harness.cluster.setReachable(2, true);
  await harness.run(sent);
  expect(nodes.has(2)).toBe(true);
});

test('the client detects an unresponsive broker within the connection timeout, not the request timeout', async () => {
  start({ brokers: 1, client: { socketConnectionSetupTimeoutMs: 50 }, bootstrap: 'gateway' });
  harness.cluster.intercept((request) =>
    request.nodeId === 1 && request.method === 'GetMetadata' ? { kind: 'drop' } : undefined,
  );
  const nodes = nodesOf('ProduceStream');
  const producer = harness.client.producer({ lingerMs: 0 });
  await harness.run(producer.send({ topic: 't', partition: 0, value: 'v' }));
  expect(nodes).toEqual(new Set([GATEWAY_ID]));
});

describe('requests to partition leaders', () => {
  function offsetsOf(entries: readonly { topic: string; partition: number }[], timeoutMs = 5_000) {
    const { router } = harness.client;
    return harness.run(
      callLeaders(router, {
        entries,
        timeoutMs,
        send: (channel, requested) =>
          Promise.resolve(
            requested.map(({ partition }) => ({ address: channel.address, partition, error: undefined })),
          ),
      }),
    );
  }

  test('the client splits a request by partition leader, and returns the results in request order', async () => {
    start();
    const entries = [1, 0, 1].map((partition) => ({ topic: 't', partition }));
    expect(await offsetsOf(entries)).toMatchObject([
      { address: 'broker-2.fake:7700', partition: 1 },
      { address: 'broker-1.fake:7700', partition: 0 },
      { address: 'broker-2.fake:7700', partition: 1 },
    ]);
  });

  test('a request for several partitions reports a separate error for each partition', async () => {
    start();
    const entries = [
      { topic: 't', partition: 0 },
      { topic: 't', partition: 7 },
      { topic: 'none', partition: 0 },
    ];
    const [succeeded, noPartition, noTopic] = await offsetsOf(entries, 2_000);
    expect(succeeded).toMatchObject({ partition: 0 });
    expect((noPartition as BarnabasError).message).toContain('partition count is 2');
    expect((noTopic as BarnabasError).errorName).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  test('a request follows a leader change while the client’s metadata is stale', async () => {
    start();
    const admin = harness.client.admin();
    const question = { topic: 't', partition: 0, spec: 'latest' } as const;
    await harness.run(admin.listOffsets([question]));
    harness.cluster.freezeMetadata();
    harness.cluster.moveLeader('t', 0, 2);
    const pendingOffsets = admin.listOffsets([question]);
    await settle(20);
    harness.cluster.thawMetadata();
    expect((await harness.run(pendingOffsets))[0]?.offset).toBe(0);
  });

  test('the client sends the current leader epoch, and retries after UNKNOWN_LEADER_EPOCH', async () => {
    start();
    harness.cluster.moveLeader('t', 0, 2);
    const epochs: (number | undefined)[] = [];
    harness.cluster.intercept(({ method, message }) => {
      if (method !== 'ListOffsets') return undefined;
      epochs.push((message as v1.ListOffsetsRequest).entries[0]?.currentLeaderEpoch);
      return epochs.length === 1 ? { kind: 'error', error: 'UNKNOWN_LEADER_EPOCH' } : undefined;
    });
    const pendingOffsets = harness.client.admin().listOffsets([{ topic: 't', partition: 0, spec: 'latest' }]);
    expect((await harness.run(pendingOffsets))[0]?.offset).toBe(0);
    expect(epochs).toEqual([1, 1]);
  });

  test('a request to a partition leader fails at its timeout, without a further attempt', async () => {
    start();
    const { clock } = harness.environment;
    let requestedAtMs = 0;
    harness.cluster.intercept(({ method }) => {
      if (method !== 'ListOffsets') return undefined;
      requestedAtMs = clock.monotonic();
      return { kind: 'error', error: 'LEADER_NOT_AVAILABLE' };
    });
    const startedMs = clock.monotonic();
    const pendingOffsets = harness.client
      .admin()
      .listOffsets([{ topic: 't', partition: 0, spec: 'latest' }], { timeoutMs: 700 });
    await expect(harness.run(pendingOffsets)).rejects.toMatchObject({ errorName: 'LEADER_NOT_AVAILABLE' });
    expect(requestedAtMs - startedMs).toBeLessThan(700);
  });

  test('a request fails with a persistent storage error after five attempts, well before the timeout', async () => {
    start();
    let requested = 0;
    let isCorrupt = true;
    harness.cluster.intercept(({ method }) => {
      if (method !== 'ListOffsets') return undefined;
      requested += 1;
      return isCorrupt ? { kind: 'error', error: 'KAFKA_STORAGE_ERROR' } : undefined;
    });
    const { clock } = harness.environment;
    const startedMs = clock.monotonic();
    const listLatest = () => harness.client.admin().listOffsets([{ topic: 't', partition: 0, spec: 'latest' }]);
    await expect(harness.run(listLatest())).rejects.toMatchObject({ errorName: 'KAFKA_STORAGE_ERROR' });
    expect(requested).toBe(5);
    expect(clock.monotonic() - startedMs).toBeLessThan(10_000);
    // Another replica becomes the leader in the meantime.
    requested = 0;
    const pendingOffsets = listLatest();
    await settle(20);
    isCorrupt = false;
    expect(requested).toBeGreaterThan(0);
    expect((await harness.run(pendingOffsets))[0]?.offset).toBe(0);
  });
});

test('the client sends nothing to a fenced broker that the metadata still shows as the leader', async () => {
  const { router } = start().client;
  await produceAndConsume();
  const broker = router.view.broker(router.leader('t', 0)?.brokerId ?? -1);
  expect(broker).toMatchObject({ fenced: false });
  Object.assign(broker ?? {}, { fenced: true });
  expect(router.leader('t', 0)).toBeUndefined();
});
