/**
 * A link to Apache Kafka, tested against responses recorded from Kafka 4.4 (test-kit/responses.json).
 * `npm run from-kafka` tests it against real clusters.
 */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { VirtualTime } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/node';
import { ERRORS, v1 } from '@barnabas/protocol';
import { KafkaCluster } from './cluster.js';
import { kafkaLink } from './kafka-cluster-link.js';
import type { KafkaLink } from './kafka-cluster-link.js';
import { LIST_GROUPS } from './requests.js';

const RESPONSES = JSON.parse(readFileSync(path.join(__dirname, 'test-kit/responses.json'), 'utf8')) as Record<
  string,
  string
>;
const NAMES: Readonly<Record<number, string>> = {
  1: 'Fetch',
  2: 'ListOffsets',
  3: 'Metadata',
  9: 'OffsetFetch',
  10: 'FindCoordinator',
  16: 'ListGroups',
  18: 'ApiVersions',
  29: 'DescribeAcls',
  32: 'DescribeConfigs',
};
/** The port of the broker from which the responses were recorded. */
const RECORDED_PORT = 46_669;

const sockets = new Set<Socket>();
let server: Server;
let port: number;
let link: KafkaLink;
let client: BarnabasClient;
let fetches = 0;
let responses = RESPONSES;

/** Splits the input into requests and replays the recorded responses, each in two pieces. */
function serve(): Server {
  return createServer((socket) => {
    let rest = Buffer.alloc(0);
    socket.on('data', (chunk) => {
      rest = Buffer.concat([rest, chunk]);
      while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
        const [key, id] = [rest.readInt16BE(4), rest.subarray(8, 12)];
        rest = rest.subarray(4 + rest.readInt32BE(0));
        const name = NAMES[key] ?? '';
        // There are no new records, so the leader holds the request.
        if (name === 'Fetch' && fetches++ > 0) continue;
        const [recorded, own] = [Buffer.alloc(4), Buffer.alloc(4)];
        recorded.writeInt32BE(RECORDED_PORT);
        own.writeInt32BE(port);
        const body = Buffer.from(
          (responses[name] ?? '').replaceAll(recorded.toString('hex'), own.toString('hex')),
          'hex',
        );
        const length = Buffer.alloc(4);
        length.writeInt32BE(id.length + body.length);
        const response = Buffer.concat([length, id, body]);
        socket.write(response.subarray(0, 7));
        socket.write(response.subarray(7));
      }
    });
  });
}

beforeEach(async () => {
  fetches = 0;
  responses = RESPONSES;
  server = serve();
  server.on('connection', (socket) => sockets.add(socket.on('error', () => {})));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  ({ port } = server.address() as AddressInfo);
  const onFault = (fault: Error): void => {
    throw fault;
  };
  const options = { clientId: 'mirror', security: {}, timers: systemTimers, onFault };
  link = kafkaLink({ ...options, servers: `127.0.0.1:${port}` });
  client = new BarnabasClient(link.reached);
});
afterEach(async () => {
  await client.close(100);
  link.close();
  for (const socket of sockets) socket.destroy();
  sockets.clear();
  await new Promise((resolve) => server.close(resolve));
});

test('a link to a Kafka cluster exposes its topics, configurations and committed offsets through the admin client', async () => {
  const admin = client.admin();
  expect((await admin.describeCluster()).clusterId).toBe('QmFybmFiYXNCZW5jaG1hcg');
  const topics = await admin.listTopics();
  expect(topics.map(({ name, partitions }) => [name, partitions.length])).toEqual([
    ['codecs', 1],
    ['orders', 3],
    ['table', 1],
  ]);
  expect(topics[1]?.topicId).toBe('oRqN6KOXT9KkwHfon6ZnlQ');
  expect((await admin.listGroups()).map(({ groupId }) => groupId)).toContain('billing');
  const offsets = await admin.listGroupOffsets('billing');
  expect(offsets.map(({ topic, topicId, partition, offset }) => [topic, topicId, partition, offset])).toEqual([
    ['orders', topics[1]?.topicId, 2, 9],
    ['orders', topics[1]?.topicId, 0, 20],
    ['orders', topics[1]?.topicId, 1, 11],
  ]);
  const [settings] = await admin.describeConfigs([{ type: 'topic', name: 'table' }]);
  const settingsFrom = (wanted: string) =>
    settings?.entries.filter(({ source }) => source === wanted).map(({ key, value }) => `${key}=${value}`);
  expect(settingsFrom('DEFAULT_CONFIG')).toContain('retention.ms=604800000');
  expect(settingsFrom('DYNAMIC_TOPIC_CONFIG')?.sort()).toEqual([
    'cleanup.policy=compact',
    'min.cleanable.dirty.ratio=0.01',
    'segment.ms=1000',
  ]);
});

test('a link to a Kafka cluster consumes records with their original offsets', async () => {
  const consumer = client.consumer();
  await consumer.assign([{ topic: 'codecs', partition: 0, position: { offset: 12_000 } }]);
  const read = [];
  for await (const { offset, value } of consumer) {
    if (read.push([offset, value?.length]) === 2) break;
  }
  expect(read).toEqual([
    [12_000, 200],
    [12_001, 200],
  ]);
  await consumer.close(100);
});

test('a link to a Kafka cluster skips an unresponsive broker after the first request to it times out', async () => {
  const silent = createServer((socket) => sockets.add(socket.on('error', () => {})));
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
  const addressOf = (one: Server) => ({ host: '127.0.0.1', port: (one.address() as AddressInfo).port });
  const time = new VirtualTime();
  const options = { clientId: 'mirror', security: {}, timers: time };
  const cluster = new KafkaCluster({ ...options, bootstrap: [addressOf(silent), addressOf(server)] });
  const billing = expect.objectContaining({ groupId: 'billing' });
  const first = cluster.any(LIST_GROUPS, {});
  time.advance(10_000);
  expect((await first).groups).toContainEqual(billing);
  // Time no longer advances, so this request must not wait for the silent broker.
  expect((await cluster.any(LIST_GROUPS, {})).groups).toContainEqual(billing);
  cluster.close();
  silent.close();
});

test('reading from a Kafka cluster fails with CORRUPT_MESSAGE if a batch has an invalid length', async () => {
  const damaged = Buffer.from(RESPONSES['Fetch'] ?? '', 'hex');
  const batchAt = damaged.indexOf(Buffer.from('0000000000002ee0', 'hex'));
  damaged.writeInt32BE(-12, batchAt + 8);
  responses = { ...RESPONSES, Fetch: damaged.toString('hex') };
  const endResponse = new Promise<v1.FetchResponse>((resolve) => {
    const stream = link.reached.connector.channel(link.reached.bootstrap).client(v1.LogServiceDefinition).fetch();
    stream.handle({ onMessage: (message) => (message.ended ? resolve(message) : undefined), onClose: () => {} });
    const subscribe = v1.FetchSubscribe.create({ subscriptionId: 1, topic: 'codecs', offset: 12_000 });
    stream.write({ request: { $case: 'subscribe', subscribe } });
    stream.write({ request: { $case: 'credit', credit: { bytes: 100_000 } } });
  });
  expect((await endResponse).error?.code).toBe(ERRORS.CORRUPT_MESSAGE.code);
});

test('a link to a Kafka cluster reports an error if the server does not speak the Kafka protocol', async () => {
  server.prependListener('connection', (socket) => {
    socket.write('HTTP/1.1 400 Bad Request\r\n\r\n');
  });
  // The backoff exceeds the timeout, so the call ends with its first error. A retry could be cut short by the deadline.
  await client.close();
  client = new BarnabasClient({ ...link.reached, retryBackoffMs: 60_000, retryBackoffMaxMs: 60_000 });
  await expect(client.admin().listTopics({ timeoutMs: 30_000 })).rejects.toMatchObject({
    message: expect.stringContaining('does not use the Kafka protocol'),
  });
});
