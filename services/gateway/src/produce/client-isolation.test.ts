/** Isolation between the clients of a gateway: one client's load and errors do not affect the others. */
import { VirtualTime } from '@barnabas/common';
import { ERRORS, v1 } from '@barnabas/protocol';
import type { BarnabasError, ErrorName } from '@barnabas/protocol';
import { until } from '../../../../test/support/until.js';
import { recordsEntry, request, settled, TestCluster } from '../test-kit/index.js';

const code = (name: ErrorName) => ERRORS[name].code;
const codes = (response: v1.ProduceResponse) => response.results.map(({ error }) => error?.code ?? 0);
const KiB = 1024;
const YEAR_MS = 365 * 86_400_000;

let cluster: TestCluster;
afterEach(() => cluster.close());

async function start(config: Record<string, unknown> = {}, time?: VirtualTime): Promise<void> {
  cluster = await TestCluster.start({ config, time });
  await cluster.controller.createTopic('alive', [1]);
}

describe('a topic without a leader', () => {
  test('a leaderless topic exhausts the buffer memory of only those clients that produce to it', async () => {
    await start({ 'queued.max.request.bytes': 3000 * KiB, 'buffer.memory': 1024 * KiB });
    await cluster.controller.createTopic('dead', [2]);
    await cluster.moveLeader('dead', 0, -1);
    const [greedy, other] = [cluster.client('greedy'), cluster.client('other')];
    const large = request(recordsEntry('dead', ['x'.repeat(100 * KiB)]));
    const outcomes = Array.from({ length: 60 }, () =>
      greedy.produce(large).then(
        (response) => codes(response)[0],
        (error: BarnabasError) => error.errorName,
      ),
    );
    await settled();
    // These records would fill the gateway twice. Some are rejected and some wait, within the client's own limit.
    const queued = Number(/barnabas_gateway_queued_request_bytes (\d+)/.exec(await cluster.metrics.expose())?.[1]);
    expect(queued).toBeGreaterThan(900 * KiB);
    expect(queued).toBeLessThanOrEqual(1024 * KiB);
    for (const value of ['a', 'b']) {
      expect(codes(await other.produce(request(recordsEntry('alive', [value.repeat(50 * KiB)]))))).toEqual([0]);
    }
    await cluster.moveLeader('dead', 0, 2);
    const results = await Promise.all(outcomes);
    expect(new Set(results)).toEqual(new Set([0, 'THROTTLING_QUOTA_EXCEEDED']));
    expect(await cluster.broker(2).values('dead', 0)).toHaveLength(results.filter((outcome) => outcome === 0).length);
  });
});

describe('a record that its topic rejects', () => {
  const now = Date.now();
  const cases: readonly [string, Record<string, string>, Partial<v1.Record>, ErrorName][] = [
    ['without a key', { 'cleanup.policy': 'compact' }, { key: undefined }, 'INVALID_RECORD'],
    [
      'from the past',
      { 'message.timestamp.type': 'CreateTime', 'message.timestamp.before.max.ms': '60000' },
      { timestampMs: now - 3_600_000 },
      'INVALID_TIMESTAMP',
    ],
    [
      'from the future',
      { 'message.timestamp.type': 'CreateTime', 'message.timestamp.after.max.ms': '60000' },
      { timestampMs: now + 3_600_000 },
      'INVALID_TIMESTAMP',
    ],
    ['that is too large', { 'max.message.bytes': '1000' }, { value: Buffer.alloc(2000) }, 'MESSAGE_TOO_LARGE'],
  ];

  test.each(cases)(
    'a gateway rejects only the record %s, and writes the other records of its request entry and batch',
    async (...each) => {
      const [, config, defect, name] = each;
      await start({ 'linger.ms': 20 }, new VirtualTime(now));
      for (const [key, value] of Object.entries(config)) await cluster.controller.setConfig('alive', key, value);
      const record = (value: string) => v1.Record.create({ key: Buffer.from('k'), value: Buffer.from(value) });
      const entry = (records: v1.Record[]) => ({
        topic: 'alive',
        partition: 0,
        payload: { $case: 'records' as const, records: { records } },
      });
      const client = cluster.client('one');
      const responses = await cluster.run(
        Promise.all([
          client.produce(request(entry([record('a')]))),
          client.produce(request(entry([record('b'), { ...record('bad'), ...defect }, record('c')]))),
          client.produce(request(entry([record('d')]))),
        ]),
      );
      expect(responses.map(codes)).toEqual([[0], [0, code(name)], [0]]);
      expect(responses[1]?.results.map(({ recordIndexes }) => recordIndexes)).toEqual([[0, 2], [1]]);
      expect(await cluster.broker(1).values('alive', 0)).toEqual(['a', 'b', 'c', 'd']);
      expect(await cluster.broker(1).batches('alive', 0)).toHaveLength(1);
    },
  );

  test('a gateway isolates the record that a broker rejects, and writes the rest of its batch', async () => {
    cluster = await TestCluster.start({ own: { brokers: 1 }, config: { 'linger.ms': 20 }, time: new VirtualTime() });
    await cluster.controller.createTopic('alive', [1]);
    // The gateway does not know the broker's default for this rule.
    await cluster.controller.setBrokerConfig('1', 'log.message.timestamp.before.max.ms', String(10 * YEAR_MS));
    const client = cluster.client('one');
    const values = ['a', 'b', 'bad', 'c', 'd', 'e', 'f'];
    const write = (value: string) =>
      client.produce(
        request(recordsEntry('alive', [value], { partition: 0, timestampMs: value === 'bad' ? 1 : Date.now() })),
      );
    const results = (await cluster.run(Promise.all(values.map(write)))).flatMap((response) => response.results);
    expect(results.map(({ error }) => error?.code)).toEqual(
      values.map((value) => (value === 'bad' ? code('INVALID_TIMESTAMP') : undefined)),
    );
    expect(results.map(({ baseOffset }) => baseOffset)).toEqual([0, 1, -1, 2, 3, 4, 5]);
    expect(await cluster.broker(1).values('alive', 0)).toEqual(['a', 'b', 'c', 'd', 'e', 'f']);
  });
});

describe('records from many clients', () => {
  test('each client of a gateway gets its own batches, and batches of different clients share requests to the leader', async () => {
    await start();
    const clients = Array.from({ length: 40 }, (_, index) => cluster.client(`${index}`));
    const write = () =>
      Promise.all(
        clients.map((client, index) => client.produce(request(recordsEntry('alive', [`${index}`], { partition: 0 })))),
      );
    await write();
    const { produceRequests } = cluster.broker(1);
    expect((await write()).flatMap(codes)).toEqual(clients.map(() => 0));
    expect(cluster.broker(1).produceRequests - produceRequests).toBeLessThan(10);
    expect(await cluster.broker(1).batches('alive', 0)).toHaveLength(80);
  });

  test('clients that produce through a gateway one after another reuse one producer id', async () => {
    await start();
    for (let index = 0; index < 10; index += 1) {
      const response = await cluster.client(`${index}`).produce(request(recordsEntry('alive', [`${index}`])));
      expect(codes(response)).toEqual([0]);
    }
    expect(cluster.brokers.flatMap(({ producerIdRequests }) => producerIdRequests)).toHaveLength(1);
  });
});

describe('record size limits', () => {
  test.each([
    ['of the topic', '3000000', 4_000_000, "topic alive's max.message.bytes (3000000 bytes)"],
    ['of the gateway', undefined, 1_100_000, "this gateway's message.max.bytes (1048588 bytes)"],
  ])(
    'the error for an oversized record states the record size and the limit %s',
    async (_name, topicLimit, size, limit) => {
      await start();
      if (topicLimit !== undefined) await cluster.controller.setConfig('alive', 'max.message.bytes', topicLimit);
      const { results } = await cluster.log.produce(request(recordsEntry('alive', ['x'.repeat(size)])));
      expect(results[0]?.error?.message).toContain(limit);
      expect(results[0]?.error?.message).toMatch(new RegExp(`A record of ${String(size).slice(0, 4)}\\d+ bytes`));
    },
  );

  test('a topic’s max.message.bytes may exceed the gateway’s default limit', async () => {
    await start();
    await cluster.controller.setConfig('alive', 'max.message.bytes', '3000000');
    expect(codes(await cluster.log.produce(request(recordsEntry('alive', ['x'.repeat(2_000_000)]))))).toEqual([0]);
  });
});

test('in-flight records count against queued bytes even after their request has timed out', async () => {
  await start({}, new VirtualTime());
  cluster.broker(1).hold();
  const lateRequest = { ...request(recordsEntry('alive', ['late'.repeat(1000)])), timeoutMs: 20 };
  expect(codes(await cluster.run(cluster.client('one').produce(lateRequest)))).toEqual([code('REQUEST_TIMED_OUT')]);
  const queuedBytes = async () =>
    Number(/barnabas_gateway_queued_request_bytes (\d+)/.exec(await cluster.metrics.expose())?.[1]);
  expect(await queuedBytes()).toBeGreaterThan(4000);
  cluster.broker(1).release();
  await until(async () => (await cluster.broker(1).values('alive', 0)).length === 1);
  await until(async () => (await queuedBytes()) <= 0);
});
