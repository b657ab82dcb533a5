/**
 * Conditional appends and key histories from a client's view: directly, through a gateway, in transactions, and
 * during leader changes.
 */
import { conflictOf } from '@barnabas/client';
import type { BarnabasClient, Producer } from '@barnabas/client';
import type { RunningNode } from '@barnabas/node';
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import { addressOf, Nodes } from '../support/nodes';

const INDEXED = { 'key.index.enable': 'true' };

const nodes = new Nodes();
afterAll(() => nodes.close(), 180_000);

async function historyOf(client: BarnabasClient, topic: string, key: string): Promise<string[]> {
  const results: string[] = [];
  for await (const { value, offset } of client.history(topic, key)) results.push(`${String(value)}@${offset}`);
  return results;
}

/** The conflicting offset that the error reports. */
async function conflictIn(appending: Promise<unknown>): Promise<number | undefined> {
  const error: unknown = await appending.then(
    () => new Error('it was appended'),
    (thrown: unknown) => thrown,
  );
  if (!(error instanceof BarnabasError)) throw error;
  expect(error.errorName).toBe('APPEND_CONFLICT');
  return conflictOf(error)?.actualOffset;
}

describe('on one node', () => {
  let node: RunningNode;
  let client: BarnabasClient;
  let events = '';
  beforeAll(async () => {
    node = await nodes.start({ name: 'one' });
    client = nodes.client(node);
  }, 180_000);
  beforeEach(async () => {
    events = `events-${events.length}`.padEnd(events.length + 1, '-');
    await client.admin().createTopics([{ name: events, partitions: 1, replicationFactor: 1, configs: INDEXED }]);
  });

  test('a conditional append succeeds at the expected offset, and otherwise reports the actual one', async () => {
    const producer = client.producer();
    const event = { topic: events, key: 'a', value: 'created' };
    await producer.send(event, { expectedLastOffset: -1 });
    expect(await conflictIn(producer.send(event, { expectedLastOffset: -1 }))).toBe(0);
    await producer.append([event, { ...event, value: 'changed' }], { expectedLastOffset: 0 });
    expect(await historyOf(client, events, 'a')).toEqual(['created@0', 'created@1', 'changed@2']);
    expect(await conflictIn(producer.send({ ...event, partition: 0 }, { expectedEndOffset: 2 }))).toBe(3);
    await producer.send({ topic: events, key: 'b', value: 'x' }, { expectedEndOffset: 3, expectedLastOffset: -1 });
    const both = { expectedKeys: [{ key: 'a', lastOffset: 2 }], expectedLastOffset: 2 };
    expect(await conflictIn(producer.send({ topic: events, key: 'b', value: 'y' }, both))).toBe(3);
    await expect(producer.send(event, {})).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
  });

  test('one of many concurrent conditional appends wins, and the other producers can continue', async () => {
    const producer = client.producer();
    const race = Array.from({ length: 40 }, (_, index) =>
      producer.send({ topic: events, key: `k${index % 4}`, value: `${index}` }, { expectedLastOffset: -1 }).then(
        () => 'won',
        (error: BarnabasError) => error.errorName,
      ),
    );
    const outcomes = await Promise.all(race);
    expect(outcomes.filter((outcome) => outcome === 'won')).toHaveLength(4);
    expect(outcomes.filter((outcome) => outcome === 'APPEND_CONFLICT')).toHaveLength(36);
  });

  test('a conflict forces a transaction to abort, and an aborted transaction blocks no other append', async () => {
    const producer = client.producer({ transactionalId: 'orders-1' });
    const event = { topic: events, key: 'a', value: 'created' };
    await producer.transaction(async (transaction) => {
      await transaction.send(event, { expectedLastOffset: -1 });
      await transaction.send({ ...event, key: 'b' }, { expectedLastOffset: -1 });
    });
    const failed = producer.transaction(async (transaction) => {
      void transaction.send({ ...event, key: 'c' });
      await transaction.send(event, { expectedLastOffset: -1 });
    });
    expect(await conflictIn(failed)).toBe(0);
    await client.producer().send({ ...event, key: 'c' }, { expectedLastOffset: -1 });
    expect(await historyOf(client, events, 'a')).toEqual(['created@0']);
    expect(await historyOf(client, events, 'c')).toHaveLength(1);
  });

  test('a plain gRPC client can append conditionally through a gateway, and retry safely', async () => {
    const gateway = nodes.client({ bootstrap: addressOf(node, 'gateway') }).router.channel(addressOf(node, 'gateway'));
    const log = gateway.client(v1.LogServiceDefinition);
    const key = Buffer.from('thin');
    const produce = async (value: string, lastOffset: number, requestId?: string) => {
      const records = { records: [{ key, value: Buffer.from(value), headers: [], timestampMs: undefined }] };
      const payload: v1.ConditionalAppend['payload'] = { $case: 'records', records };
      const conditional = { payload, expectedEndOffset: undefined, keys: [{ key, lastOffset }] };
      const entry: v1.ProduceEntry = { topic: events, payload: { $case: 'conditional', conditional } };
      const [result] = (await log.produce({ acks: v1.Acks.ALL, timeoutMs: 0, entries: [entry], requestId })).results;
      return result?.error === undefined ? result?.baseOffset : errorFromProto(result.error);
    };
    expect(await produce('one', -1)).toBe(0);
    expect(await produce('two', -1)).toMatchObject({ errorName: 'APPEND_CONFLICT', facts: { actualOffset: 0 } });
    expect(await produce('two', 0, 'request-2')).toBe(1);
    expect(await produce('two', 0, 'request-2')).toBe(1);
    const page = await log.readKey(v1.ReadKeyRequest.fromPartial({ topic: events, key, maxRecords: 1 }));
    expect(page).toMatchObject({ partition: 0, nextOffset: 1, endOffset: 2, error: undefined });
    expect(page.records.map(({ value }) => String(value))).toEqual(['one']);
  });

  test('a topic without a key index gives an error with a remedy, and works once the index is enabled', async () => {
    await client.admin().createTopics([{ name: 'plain', partitions: 1, replicationFactor: 1 }]);
    const producer = client.producer();
    await producer.send({ topic: 'plain', key: 'a', value: 'old' });
    await expect(historyOf(client, 'plain', 'a')).rejects.toThrow(/key\.index\.enable/);
    const conditional = () => producer.send({ topic: 'plain', key: 'a', value: 'new' }, { expectedLastOffset: 0 });
    await expect(conditional()).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    await client
      .admin()
      .incrementalAlterConfigs([
        { resource: { type: 'topic', name: 'plain' }, ops: [{ key: 'key.index.enable', op: 'set', value: 'true' }] },
      ]);
    await conditional();
    expect(await historyOf(client, 'plain', 'a')).toEqual(['old@0', 'new@1']);
  });
});

test('no update is lost during leader changes', async () => {
  const controller = await nodes.start({
    name: 'controller',
    roles: ['controller'],
  });
  const config = {
    'controller.quorum.voters': `1@${addressOf(controller, 'controller')}`,
    'broker.heartbeat.interval.ms': 100,
    'replica.lag.time.max.ms': 2_000,
  };
  const brokers = await Promise.all(
    [1, 2, 3].map((id) =>
      nodes.start({ name: `broker-${id}`, roles: ['broker'], config: { ...config, 'node.id': id } }),
    ),
  );
  const client = nodes.client({ bootstrap: brokers.map(({ bootstrap }) => bootstrap ?? '').join(',') });
  const configs = { ...INDEXED, 'min.insync.replicas': '2' };
  await client.admin().createTopics([{ name: 'counters', partitions: 1, replicationFactor: 3, configs }]);
  const rounds = 10;
  /** Reads the value, adds one, and writes it back only if there was no write in between. */
  const count = async (producer: Producer): Promise<void> => {
    for (let done = 0; done < rounds; ) {
      let last = { value: 0, offset: -1 };
      for await (const { value, offset } of client.history('counters', 'n')) last = { value: Number(value), offset };
      const next = { topic: 'counters', key: 'n', value: `${last.value + 1}` };
      const sent = await producer.send(next, { expectedLastOffset: last.offset }).catch((error: BarnabasError) => {
        if (error.errorName !== 'APPEND_CONFLICT') throw error;
      });
      if (sent !== undefined) done += 1;
      if (done === 5) await stopLeader();
    }
  };
  let stopped: Promise<void> | undefined;
  const stopLeader = (): Promise<void> => {
    const leader = client.router.view.topic('counters')?.partitions[0]?.leader ?? 1;
    stopped ??= nodes.stop(`broker-${leader}`);
    return stopped;
  };
  await Promise.all([count(client.producer()), count(client.producer()), count(client.producer())]);
  expect((await historyOf(client, 'counters', 'n')).map((item) => Number(item.split('@')[0]))).toEqual(
    Array.from({ length: 3 * rounds }, (_, index) => index + 1),
  );
}, 180_000);
