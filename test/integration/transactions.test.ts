/**
 * Transactions of the TypeScript client on three brokers: a consume-transform-produce pipeline, while its coordinator
 * and leaders stop and its processing sometimes fails. Each input has one committed output.
 */
import type { BarnabasClient, Consumer } from '@barnabas/client';
import { addressOf, Nodes } from '../support/nodes';

let nodes: Nodes;
let client: BarnabasClient;

beforeEach(async () => {
  nodes = new Nodes();
  const controller = await nodes.start({
    name: 'controller',
    roles: ['controller'],
  });
  const config = {
    'controller.quorum.voters': `1@${addressOf(controller, 'controller')}`,
    'broker.heartbeat.interval.ms': 100,
    'replica.lag.time.max.ms': 2_000,
    'offsets.topic.num.partitions': 4,
    'transaction.state.log.num.partitions': 4,
    'transaction.two.phase.commit.enable': true,
  };
  const brokers = await Promise.all(
    [1, 2, 3].map((id) =>
      nodes.start({ name: `broker-${id}`, roles: ['broker'], config: { ...config, 'node.id': id } }),
    ),
  );
  client = nodes.client({ bootstrap: brokers.map(({ bootstrap }) => bootstrap ?? '').join(',') });
  const configs = { 'min.insync.replicas': '2' };
  await client.admin().createTopics([
    { name: 'in', partitions: 3, replicationFactor: 3, configs },
    { name: 'out', partitions: 3, replicationFactor: 3, configs },
  ]);
}, 180_000);
afterEach(() => nodes?.close(), 180_000);

/** Reads all committed records, up to a final record in each partition. */
async function committedIn(topic: string): Promise<string[]> {
  const ends = [0, 1, 2].map((partition) => ({ topic, partition, value: 'the end' }));
  const last = client.producer();
  await Promise.all(ends.map((record) => last.send(record)));
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  await consumer.assign(ends.map(({ partition }) => ({ topic, partition, position: 'earliest' as const })));
  const values: string[] = [];
  let remaining = ends.length;
  for await (const record of consumer) {
    const value = Buffer.from(record.value ?? '').toString();
    if (value === 'the end') remaining -= 1;
    else values.push(value);
    if (remaining === 0) break;
  }
  await consumer.close();
  return values.sort();
}

test('a transactional processor writes exactly one output for each input despite failures', async () => {
  const inputs = Array.from({ length: 300 }, (_, index) => `${index}`);
  const source = client.producer({ lingerMs: 0, batchSize: 200 });
  await Promise.all(inputs.map((value) => source.send({ topic: 'in', key: value, value })));
  const consumer: Consumer = client.consumer({
    groupId: 'pipeline',
    autoOffsetReset: 'earliest',
    enableAutoCommit: false,
    isolationLevel: 'read_committed',
    maxPartitionFetchBytes: 1_000,
  });
  consumer.subscribe(['in']);
  const producer = client.producer({ transactionalId: 'pipeline-1', lingerMs: 0 });
  let done = 0;
  let turns = 0;
  for await (const batch of consumer.batches()) {
    const values = [...batch].map(({ value }) => Buffer.from(value ?? '').toString());
    const turn = ++turns;
    if (turn === 3) await nodes.stop('broker-2');
    const work = producer.transaction(async (transaction) => {
      await transaction.sendOffsets(consumer);
      for (const value of values) void transaction.send({ topic: 'out', key: value, value });
      if (turn % 4 === 2) throw new Error('the work fails');
    });
    done += await work.then(
      () => values.length,
      () => 0,
    );
    if (done >= inputs.length) break;
  }
  await consumer.close();
  expect(await committedIn('out')).toEqual([...inputs].sort());
  expect(turns).toBeGreaterThan(4);
}, 240_000);

test('a transaction becomes visible atomically, and a fenced producer cannot write', async () => {
  const first = client.producer({ transactionalId: 'one', lingerMs: 0 });
  const open = await first.transaction();
  await open.send({ topic: 'out', partition: 0, value: 'left open' });
  const second = client.producer({ transactionalId: 'one', lingerMs: 0 });
  await second.transaction(async (transaction) => {
    void transaction.send({ topic: 'out', partition: 0, value: 'a' });
    void transaction.send({ topic: 'out', partition: 1, value: 'b' });
  });
  await expect(open.commit()).rejects.toMatchObject({ errorName: 'PRODUCER_FENCED' });
  expect(await committedIn('out')).toEqual(['a', 'b']);
}, 180_000);

test('a prepared transaction follows the database outcome after its producer and coordinator die', async () => {
  const prepare = async (value: string): Promise<string> => {
    const producer = client.producer({ transactionalId: 'shop', lingerMs: 0 });
    const transaction = await producer.transaction();
    void transaction.send({ topic: 'out', partition: 0, value });
    const preparing = transaction.prepare();
    const lateRecord = { topic: 'out', partition: 0, value: 'late' };
    await expect(transaction.send(lateRecord)).rejects.toMatchObject({ errorName: 'INVALID_TXN_STATE' });
    const closing = producer.close(5_000);
    const state = await preparing;
    await closing;
    return state;
  };
  const database = await prepare('paid');
  const { coordinatorId, isPrepared } = await client.admin().transactions().describe('shop');
  expect(isPrepared).toBe(true);
  await nodes.stop(`broker-${coordinatorId}`);
  const next = client.producer({ transactionalId: 'shop' });
  expect(await next.completeTransaction(database)).toBe(true);
  await prepare('never paid');
  expect(await next.completeTransaction(database)).toBe(false);
  expect(await next.completeTransaction(database)).toBeUndefined();
  await next.transaction(async (transaction) => void transaction.send({ topic: 'out', partition: 1, value: 'sent' }));
  expect(await committedIn('out')).toEqual(['paid', 'sent']);
}, 180_000);
