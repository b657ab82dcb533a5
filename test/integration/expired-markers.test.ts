/** A mirror and a backup that stop inside transactions, whose markers the source then removes. */
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import { FetchSession } from '@barnabas/client/internals';
import { splitBatches, v1 } from '@barnabas/protocol';
import { command } from '../support/command';
import { endOf, link } from '../support/mirrors';
import { Nodes, until } from '../support/nodes';

const CONFIG = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 };
const TOPIC = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1', 'delete.retention.ms': '0' };

const nodes = new Nodes();
afterAll(() => nodes.close(), 180_000);

/** The offsets of the records and markers that a read_committed reader receives. Waits for open transactions. */
async function committed(client: BarnabasClient, topic: string, endOffset: number) {
  await client.router.view.ensureTopic(topic, { timeoutMs: 45_000, allowAutoTopicCreation: false });
  const limits = { windowBytes: 1e6, maxBytes: 1e6, minBytes: 1, maxWaitMs: 0 };
  const session = new FetchSession(client.router, { ...limits, isolationLevel: v1.IsolationLevel.READ_COMMITTED });
  const found = { records: [] as number[], markers: [] as number[] };
  return new Promise<typeof found>((resolve, onError) => {
    session.subscribe(
      { topic, partition: 0 },
      { offset: 0, lastEpoch: -1 },
      {
        onError,
        onData: ({ batches, nextOffset }) => {
          for (const { header } of splitBatches(batches)) {
            if (header.recordCount > 0) found[header.isControl ? 'markers' : 'records'].push(header.baseOffset);
          }
          if (nextOffset >= endOffset) resolve(found);
        },
      },
    );
  }).finally(() => session.close());
}

test('neither a mirror nor a backup commits an aborted record whose marker has expired', async () => {
  const source = await nodes.start({ name: 'source', config: { ...CONFIG, 'log.cleaner.backoff.ms': 20 } });
  const uncleaned = { ...CONFIG, 'log.cleaner.enable': false };
  const west = nodes.client(source);
  const east = nodes.client(await nodes.start({ name: 'mirror', config: uncleaned }));
  const backup = async (action: string, { bootstrap = '' }: typeof source): Promise<void> => {
    expect(await command(['backup', action, path.join(nodes.root, 'backup')], { bootstrap })).toMatchObject({
      code: 0,
    });
  };
  // In "narrow", the first gap has room for only one of the two missing markers.
  const topics = ['wide', 'narrow'];
  await west
    .admin()
    .createTopics(topics.map((name) => ({ name, partitions: 1, replicationFactor: 1, configs: TOPIC })));
  await link(east, 'to-west', source.bootstrap ?? '');
  const producers = ['first', 'second', 'third'].map((transactionalId) => west.producer({ transactionalId }));
  const begin = async (producer: (typeof producers)[number], key: string): Promise<void> => {
    producer.beginTransaction();
    for (const topic of topics) await producer.send({ topic, key, value: 'v' });
  };
  for (const [index, producer] of producers.entries()) {
    await producer.initTransactions();
    await begin(producer, `early-${index}`);
  }
  for (const topic of topics) await until(async () => (await endOf(east, topic)) === 3);
  await east.admin().alterMirrors('to-west', 'pause');
  await backup('create', source);

  const plain = west.producer();
  await producers[0]?.abortTransaction();
  await until(async () => (await endOf(west, 'narrow')) === 4);
  await plain.send({ topic: 'narrow', key: 'plain', value: 'v' });
  await producers[1]?.abortTransaction();
  await producers[2]?.commitTransaction();
  await plain.send({ topic: 'wide', key: 'plain', value: 'v' });
  for (const [index, producer] of producers.entries()) {
    await begin(producer, `late-${index}`);
    await producer.commitTransaction();
  }
  for (const topic of topics) await until(async () => (await committed(west, topic, 13)).markers.length === 4);

  await east.admin().alterMirrors('to-west', 'resume');
  // The age of the first backup no longer suggests that anything has expired.
  const ops = [{ key: 'delete.retention.ms', value: '86400000' }];
  await west.admin().incrementalAlterConfigs(topics.map((name) => ({ resource: { type: 'topic', name }, ops })));
  await backup('create', source);
  const restored = await nodes.start({ name: 'restored', config: uncleaned });
  await backup('restore', restored);
  for (const topic of topics) {
    const { records } = await committed(west, topic, 13);
    expect(records).toHaveLength(5);
    await until(async () => (await endOf(east, topic)) === 13);
    for (const copy of [east, nodes.client(restored)])
      expect((await committed(copy, topic, 13)).records).toEqual(records);
  }
}, 180_000);
