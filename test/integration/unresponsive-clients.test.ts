/**
 * Members whose hosts go silent: packets are dropped, but no connection closes. Each leaves its group about one
 * session timeout after its last message, whether a node sends its heartbeats or it sends them itself.
 * Real processes. Needs a build.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import type { Consumer } from '@barnabas/client';
import { systemClock, systemTimers } from '@barnabas/common/node';
import { v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import { ProcessCluster } from '../support/process-cluster';
import { FaultyNetwork } from '../support/faulty-network';
import { until } from '../support/nodes';

const TOPIC = 'shared';
const PARTITIONS = 4;
const SESSION_MS = 5_000;
/** Slack for a busy machine. Far less than the 30 s that a server needs to detect a dead connection. */
const SLACK_MS = 10_000;
const [LOST, LOCAL] = ['the lost machine', 'here'];

let dataDir: string;
let cluster: ProcessCluster | undefined;
let network: FaultyNetwork;
const closing: (() => Promise<void> | void)[] = [];

beforeEach(() => {
  dataDir = mkdtempSync(path.join(tmpdir(), 'barnabas-silent-'));
  network = new FaultyNetwork({ clock: systemClock, timers: systemTimers, identifyCaller: () => LOST });
});
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
  await network.close();
  await cluster?.close();
  rmSync(dataDir, { recursive: true, force: true });
});

/** Connects to every node through the network that will be cut. */
function lostConnector(proxies: ReadonlyMap<string, string>): Connector {
  const inner = createConnector();
  closing.push(() => inner.close());
  return {
    channel: (address) => inner.channel(proxies.get(address) ?? address),
    close: () => inner.close(),
  };
}

/** A thin client, whose membership is tied to its stream. Reads and acknowledges records. */
function subscribe(connector: Connector, address: string): () => number {
  const owned = new Set<number>();
  const stream = connector.channel(address).client(v1.GroupServiceDefinition).subscribe();
  stream.handle({
    onMessage: ({ response }) => {
      if (response?.$case === 'assigned') for (const { partition } of response.assigned.positions) owned.add(partition);
      if (response?.$case === 'revoked')
        for (const { partition } of response.revoked.partitions) owned.delete(partition);
      if (response?.$case !== 'records') return;
      const { position } = response.records;
      if (position !== undefined) stream.write({ request: { $case: 'ack', ack: { positions: [position] } } });
    },
    onClose: () => owned.clear(),
  });
  const autoOffsetReset = v1.AutoOffsetReset.EARLIEST;
  const start = v1.SubscribeStart.create({ groupId: 'g', topics: [TOPIC], autoOffsetReset });
  stream.write({ request: { $case: 'start', start } });
  closing.push(() => stream.cancel());
  return () => owned.size;
}

function consume(client: BarnabasClient): Consumer {
  const consumer = client.consumer({ groupId: 'g', autoOffsetReset: 'earliest' });
  consumer.subscribe(TOPIC);
  const readLoop = (async () => {
    for await (const record of consumer) void record;
  })().catch(() => undefined);
  closing.push(async () => {
    await consumer.close(0);
    await readLoop;
  });
  return consumer;
}

function clientOf(options: ConstructorParameters<typeof BarnabasClient>[0]): BarnabasClient {
  const client = new BarnabasClient(options);
  closing.push(() => client.close(0));
  return client;
}

test.each([
  ['a Subscribe stream through a gateway', 'gateway'],
  ['a Subscribe stream through a broker', 'broker'],
  ['a member that sends its own heartbeats', 'direct'],
] as const)(
  '%s is removed from its group after the session timeout if it stops responding',
  async (_, how) => {
    const nodes = await ProcessCluster.start({
      shape: { controllers: 1, brokers: 1, gateways: 1 },
      dataDir,
      set: {
        'offsets.topic.num.partitions': 1,
        'offsets.topic.replication.factor': 1,
        'group.consumer.session.timeout.ms': SESSION_MS,
        'group.consumer.heartbeat.interval.ms': 500,
      },
      logLevel: 'warn',
      isDirect: true,
      onUnexpectedExit: () => undefined,
    });
    cluster = nodes;
    const proxies = new Map<string, string>();
    for (const node of [...nodes.of('broker'), ...nodes.of('gateway')]) {
      proxies.set(node.address, `127.0.0.1:${await network.open(LOCAL, node.port)}`);
    }
    const survivor = clientOf({ bootstrap: nodes.bootstrap });
    await survivor.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS, replicationFactor: 1 }]);
    const producer = survivor.producer();
    for (let index = 0; index < 40; index++)
      await producer.send({ topic: TOPIC, partition: index % PARTITIONS, value: `${index}` });

    const connector = lostConnector(proxies);
    const [node] = nodes.of(how === 'direct' ? 'broker' : how);
    const owned = how === 'direct' ? () => lost?.assignment().length ?? 0 : subscribe(connector, node?.address ?? '');
    const lost = how === 'direct' ? consume(clientOf({ bootstrap: nodes.bootstrap, connector })) : undefined;
    const other = consume(survivor);
    await until(() => Promise.resolve(owned() === 2 && other.assignment().length === 2));

    network.link(LOST, LOCAL).cut();
    network.link(LOCAL, LOST).cut();
    const begun = performance.now();
    await until(() => Promise.resolve(other.assignment().length === PARTITIONS));
    const elapsedMs = performance.now() - begun;
    expect(elapsedMs).toBeGreaterThan(SESSION_MS / 2);
    expect(elapsedMs).toBeLessThan(SESSION_MS + SLACK_MS);
  },
  180_000,
);
