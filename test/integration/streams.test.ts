/**
 * Streams on a real node: an instance is disconnected mid-processing, as if it were killed, and another takes over.
 * With exactly-once semantics, every record is counted once.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { systemClock, systemTimers } from '@barnabas/common/node';
import { createConnector } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import { Serdes, Streams, StreamsBuilder } from '@barnabas/streams';
import type { Topology } from '@barnabas/streams';
import { FaultyNetwork } from '../support/faulty-network';
import { addressOf, Nodes, until } from '../support/nodes';

const KEYS = 7;
const RECORDS = 1_400;
const text = Serdes.string;

let nodes: Nodes;
let bootstrap: string;
let directory: string;

beforeEach(async () => {
  directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-streams-'));
  nodes = new Nodes();
  const node = await nodes.start({
    name: 'node',
    config: {
      'offsets.topic.num.partitions': 2,
      'group.consumer.session.timeout.ms': 1_000,
      'group.consumer.heartbeat.interval.ms': 200,
    },
  });
  bootstrap = addressOf(node, 'broker');
}, 180_000);
afterEach(async () => {
  await nodes?.close();
  fs.rmSync(directory, { recursive: true, force: true });
}, 180_000);

function countingTopology(): Topology {
  const builder = new StreamsBuilder();
  builder
    .stream('in')
    .groupBy((_key, value) => value, { key: text, value: text })
    .count({ name: 'counts' })
    .toStream()
    .to('out', { key: text, value: Serdes.long });
  return builder.build();
}

/** The first instance connects through a network that can be cut. */
async function silenceable(network: FaultyNetwork): Promise<Connector> {
  const way = `127.0.0.1:${await network.open('node', Number(bootstrap.split(':')[1]))}`;
  const inner = createConnector();
  return { channel: (address) => inner.channel(address === bootstrap ? way : address), close: () => inner.close() };
}

test.each(['dies', 'falls silent, and comes back'])(
  'a streams application counts each record once even if an instance %s',
  async (how) => {
    const client = nodes.client({ bootstrap });
    await client.admin().createTopics([
      { name: 'in', partitions: 2 },
      { name: 'out', partitions: 1 },
    ]);
    const producer = client.producer();
    const write = (from: number, to: number) =>
      Promise.all(
        Array.from({ length: to - from }, (_, index) =>
          producer.send({ topic: 'in', partition: index % 2, value: `k${(from + index) % KEYS}` }),
        ),
      );
    const reader = client.consumer({ isolationLevel: 'read_committed' });
    await reader.assign([{ topic: 'out', partition: 0, position: 'earliest' }]);
    const newest = new Map<string, number>();
    /** Collects every update of every key in order, which reveals duplicated or missing counts. */
    const updates: string[] = [];
    const readLoop = (async () => {
      for await (const { key, value } of reader) {
        const count = Number(value?.readBigInt64BE());
        const name = String(key);
        if (count !== (newest.get(name) ?? 0) + 1) updates.push(`${name}: ${newest.get(name)} then ${count}`);
        newest.set(name, count);
      }
    })();
    const total = () => [...newest.values()].reduce((sum, count) => sum + count, 0);

    const start = async (instance: string, connector = createConnector()) => {
      const streams = new Streams(countingTopology(), {
        applicationId: 'counter',
        client: { bootstrap, connector },
        stateDir: path.join(directory, instance),
        processingGuarantee: 'exactly_once_v2',
      });
      await streams.start();
      return { streams, connector };
    };
    const network = new FaultyNetwork({ clock: systemClock, timers: systemTimers, identifyCaller: () => 'first' });
    const links = [network.link('first', 'node'), network.link('node', 'first')];
    const first = await start('a', await silenceable(network));
    await write(0, RECORDS / 2);
    await until(async () => total() > 0);
    // Abruptly disconnects the instance from the cluster.
    if (how === 'dies') first.connector.close();
    else for (const link of links) link.cut();
    const second = await start('b');
    await write(RECORDS / 2, RECORDS - KEYS);
    await until(async () => total() >= RECORDS - KEYS);
    if (how !== 'dies') {
      for (const link of links) link.restore();
      await until(async () => first.streams.keyValueStore('counts').length > 0);
    }
    await write(RECORDS - KEYS, RECORDS);
    await until(async () => total() >= RECORDS);
    expect(updates).toEqual([]);
    expect([...newest.values()]).toEqual(Array.from({ length: KEYS }, () => RECORDS / KEYS));

    await second.streams.close(5_000);
    second.connector.close();
    await first.streams.close(500);
    first.connector.close();
    await network.close();
    reader.wakeup();
    await readLoop;
  },
  120_000,
);

test('a streams application resumes after the cluster aborts its transaction and fences its producer', async () => {
  const client = nodes.client({ bootstrap });
  await client.admin().createTopics(['in', 'out'].map((name) => ({ name, partitions: 1 })));
  const streams = new Streams(countingTopology(), {
    applicationId: 'counter',
    client: { bootstrap },
    stateDir: directory,
    processingGuarantee: 'exactly_once_v2',
  });
  await streams.start();
  const producer = client.producer();
  const reader = client.consumer({ isolationLevel: 'read_committed' });
  await reader.assign([{ topic: 'out', partition: 0, position: 'earliest' }]);
  const counts: number[] = [];
  const count = async () => {
    await producer.send({ topic: 'in', value: 'k' });
    const before = counts.length;
    while (counts.length === before) {
      for (const { value } of await reader.poll(100)) counts.push(Number(value?.readBigInt64BE()));
      if (streams.state === 'ERROR') await streams.failed;
    }
  };
  await count();
  const id = fs.readFileSync(path.join(directory, 'counter', 'instance-id'), 'utf8');
  const other = client.producer({ transactionalId: `counter-${id}` });
  await other.initTransactions();
  await count();
  await count();
  expect(counts).toEqual([1, 2, 3]);
  await streams.close(5_000);
}, 180_000);

test('a streams application starts with a global table whose topic ends with a transaction', async () => {
  const client = nodes.client({ bootstrap });
  await client.admin().createTopics(['in', 'rates', 'out'].map((name) => ({ name, partitions: 1 })));
  const producer = client.producer({ transactionalId: 'rates' });
  await producer.initTransactions();
  for (const [value, isRight] of [
    ['7', true],
    ['8', false],
  ] as const) {
    producer.beginTransaction();
    await producer.send({ topic: 'rates', key: 'eur', value });
    await (isRight ? producer.commitTransaction() : producer.abortTransaction());
  }
  const builder = new StreamsBuilder();
  builder
    .stream('in')
    .join(
      builder.globalTable('rates'),
      (_key, currency) => currency,
      (currency, rate) => `${currency} ${rate}`,
    )
    .to('out');
  const streams = new Streams(builder.build(), {
    applicationId: 'exchange',
    client: { bootstrap },
    stateDir: directory,
    processingGuarantee: 'exactly_once_v2',
  });
  await streams.start();
  await client.producer().send({ topic: 'in', value: 'eur' });
  const reader = client.consumer({ isolationLevel: 'read_committed' });
  await reader.assign([{ topic: 'out', partition: 0, position: 'earliest' }]);
  for await (const { value } of reader) {
    expect(String(value)).toBe('eur 7');
    break;
  }
  await streams.close(5_000);
}, 180_000);
