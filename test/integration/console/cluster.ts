/** The console suite's fixture: a node with passwords, a node that it mirrors, a Connect worker, and sample data. */
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { RunningNode } from '@barnabas/cli/node';
import type { BarnabasClient } from '@barnabas/client';
import { ConnectWorker } from '@barnabas/connect';
import type { Connector, SourceTask } from '@barnabas/connect';
import { Serdes, Streams, StreamsBuilder } from '@barnabas/streams';
import { reservePorts, Nodes, until } from '../../support/nodes.js';

/** Executes if it is treated as HTML. The browser then shows a dialog, and the test fails. */
export const HTML = '<img src=x onerror=alert(1)>';
/** Quotation marks, and a character that reverses the text direction. */
export const ODD = 'a"b\'c\u202Ed';
export const PASSWORDS = { admin: 'admin-secret', ann: 'ann-secret' };
export const BIG = 'clicks';

const SMALL = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
};

export interface Cluster {
  readonly client: BarnabasClient;
  /** The gateway's gRPC address, and a client that has signed in there as admin. */
  readonly gateway: string;
  readonly gatewayClient: BarnabasClient;
  /** The URL of the console. */
  readonly url: string;
  close(): Promise<void>;
}

/** `isHostile`: with names and values that try to break the page. */
export async function startCluster(bigRecords: number, isHostile: boolean): Promise<Cluster> {
  const nodes = new Nodes({ productDefaults: true });
  const [connectPort = 0] = await reservePorts(1);
  const source = await nodes.start({ name: 'source', config: SMALL });
  const node = await nodes.start({
    name: 'main',
    config: {
      ...SMALL,
      'gateway.listeners': 'GATE://127.0.0.1:0',
      'listener.security.protocol.map': 'GATE:SASL_PLAINTEXT',
      'barnabas.sasl.plain.users': Object.entries(PASSWORDS)
        .map((pair) => pair.join(':'))
        .join(','),
      'authorizer.class.name': 'StandardAuthorizer',
      // The broker's own listener needs no credentials, so the test creates its data there.
      'super.users': 'User:admin;User:ANONYMOUS',
      'push.allowed.destinations': '127.0.0.1',
      'console.allowed.hosts': 'listed.test',
      'console.connect.url': `http://127.0.0.1:${connectPort}`,
    },
  });
  const broker = node.addresses.get('broker');
  const bootstrap = `${broker?.host}:${broker?.port}`;
  const client = nodes.client({ bootstrap });
  await fill(client, bigRecords, isHostile);
  await mirror(client, nodes.client(source), source);
  const traffic = startTraffic(client);
  const connect = await startConnect(bootstrap, connectPort);
  const streams = await startStreams(bootstrap, path.join(nodes.root, 'streams'));
  const gateway = node.bootstrap ?? '';
  const security = {
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.username': 'admin',
    'sasl.password': PASSWORDS.admin,
  } as const;
  return {
    client,
    gateway,
    gatewayClient: nodes.client({ bootstrap: gateway }, { route: 'bootstrap', security }),
    url: `http://127.0.0.1:${node.http?.port}/console/`,
    async close() {
      clearInterval(traffic);
      await streams.close();
      await connect.close();
      await nodes.close();
    },
  };
}

async function fill(client: BarnabasClient, bigRecords: number, isHostile: boolean): Promise<void> {
  const admin = client.admin();
  await admin.createTopics([
    { name: 'orders', partitions: 6, configs: { 'retention.ms': '604800000' } },
    { name: BIG, partitions: 2 },
    { name: 'payments', partitions: 3 },
    { name: 'mail' },
    { name: 'mail.dead' },
    { name: 'lines' },
  ]);
  const producer = client.producer();
  const cities = ['Praha', 'Brno', 'Wien', 'Kraków'];
  for (let position = 0; position < 240; position += 1) {
    const value = JSON.stringify({
      order: 1000 + position,
      city: cities[position % 4],
      items: [{ sku: `B-${position % 17}`, count: 1 + (position % 3) }],
    });
    void producer.send({ topic: 'orders', key: `customer-${position % 40}`, value, headers: { source: 'shop' } });
  }
  if (isHostile) {
    await producer.send({ topic: 'orders', key: HTML, value: HTML, headers: { [HTML]: HTML } });
    await producer.send({ topic: 'orders', key: '=1+1', value: '@SUM(1)', headers: {} });
  }
  await producer.flush();
  const sent: Promise<unknown>[] = [];
  for (let position = 0; position < bigRecords; position += 1) {
    sent.push(producer.send({ topic: BIG, value: `click ${position}` }));
    if (sent.length === 10_000) await Promise.all(sent.splice(0));
  }
  await Promise.all(sent);

  for (const groupId of isHostile ? ['billing', HTML, ODD] : ['billing']) {
    const partitions = Array.from({ length: 6 }, (_, partition) => ({ topic: 'orders', partition, offset: 5 }));
    await admin.alterGroupOffsets(groupId, partitions);
  }
  const queue = client.queue('mail', { deadLetterTopic: 'mail.dead', deliveryCountLimit: 1 });
  for (const value of ['to ann', 'to nobody', HTML]) await queue.send({ value });
  const consumer = queue.consumer();
  let rejected = 0;
  for await (const record of consumer) {
    await consumer.acknowledge(record, 'REJECT', 'no such address');
    if ((rejected += 1) === 3) break;
  }
  await queue.close();
  const writer = client.producer({ transactionalId: 'payments-1' });
  await writer.transaction(async (transaction) => void (await transaction.send({ topic: 'lines', value: 'paid' })));
  await client.admin().alterClientQuotas([{ entity: { user: HTML }, quotas: { producer_byte_rate: 1_000_000 } }]);
}

/** Background traffic: payments arrive in waves, and a group reads them too slowly. */
function startTraffic(client: BarnabasClient): NodeJS.Timeout {
  const producer = client.producer();
  let second = 0;
  const read = async () => {
    const consumer = client.consumer({ groupId: 'receipts' });
    consumer.subscribe(['payments']);
    let records = 0;
    for await (const _ of consumer) if ((records += 1) % 20 === 0) await setTimeout(250);
  };
  // Stops when the client closes.
  read().catch(() => undefined);
  return setInterval(() => {
    second += 1;
    const count = Math.round(120 + 60 * Math.sin(second / 9) + 25 * Math.sin(second / 2));
    for (let position = 0; position < count; position += 1) {
      const value = JSON.stringify({
        amount: (position * 37) % 500,
        currency: 'CZK',
        method: position % 3 === 0 ? 'card' : 'transfer',
      });
      producer.send({ topic: 'payments', key: `customer-${position}`, value }).catch(() => undefined);
    }
  }, 1_000);
}

async function mirror(client: BarnabasClient, from: BarnabasClient, source: RunningNode): Promise<void> {
  await from.admin().createTopics([{ name: 'invoices' }]);
  await from.producer().send({ topic: 'invoices', value: 'one' });
  const settings = { 'bootstrap.servers': source.bootstrap ?? '', topics: 'invoices', 'refresh.interval.ms': '100' };
  const ops = Object.entries(settings).map(([key, value]) => ({ key, value }));
  await client.admin().incrementalAlterConfigs([{ resource: { type: 'mirror', name: 'dc-west' }, ops }]);
  await until(async () => (await client.admin().describeMirrors()).topics.length === 1);
}

/** Two tasks, one of which fails. */
const ticker: Connector = {
  type: 'source',
  version: '1.0.0',
  config: [{ name: 'topic', type: 'string', importance: 'high', documentation: 'Where ticks go.' }],
  taskConfigs: async (config) => [config, { ...config, fails: 'true' }],
  createTask: (): SourceTask => {
    let signal: AbortSignal | undefined;
    return {
      async start(config, context) {
        if (config['fails'] === 'true') throw new Error(`no clock ${HTML}`);
        ({ signal } = context);
      },
      poll: () => new Promise((resolve) => signal?.addEventListener('abort', () => resolve([]))),
      async stop() {},
    };
  },
};

async function startConnect(bootstrap: string, port: number): Promise<ConnectWorker> {
  const worker = await ConnectWorker.start({
    config: { 'bootstrap.servers': bootstrap, listeners: `http://127.0.0.1:${port}` },
    connectors: { TickerSourceConnector: ticker },
  });
  const config = { 'connector.class': 'TickerSourceConnector', 'tasks.max': '2', topic: 'ticks' };
  await worker.operations.create('ticker', config);
  return worker;
}

async function startStreams(bootstrap: string, stateDir: string): Promise<Streams> {
  const builder = new StreamsBuilder();
  builder
    .stream('lines')
    .groupBy((_key, line) => line, { key: Serdes.string, value: Serdes.string })
    .count({ name: 'counts' });
  const streams = new Streams(builder.build(), {
    applicationId: 'word-count',
    stateDir,
    applicationServer: '127.0.0.1:8080',
    client: { bootstrap },
  });
  await streams.start();
  return streams;
}
