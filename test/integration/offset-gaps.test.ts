/** Every reader crosses every kind of offset gap, and no lag counts one. The `gaps` suite adds more Kafka clients. */
import path from 'node:path';
import { totalRecords } from '@barnabas/client/internals';
import { Kafka, logLevel } from 'kafkajs';
import { command } from '../support/command';
import { ISOLATION_LEVELS, startGappedCluster } from '../support/gapped-topics';
import type { GappedCluster, IsolationLevel } from '../support/gapped-topics';
import { endOf, link, progressOf } from '../support/mirrors';
import { Nodes, until } from '../support/nodes';

const nodes = new Nodes();
let cluster: GappedCluster;
beforeAll(async () => {
  cluster = await startGappedCluster(nodes);
}, 300_000);
afterAll(() => nodes.close(), 180_000);

async function run(args: readonly string[], { bootstrap = '' }: { readonly bootstrap?: string | undefined } = cluster) {
  const result = await command(args, { bootstrap });
  if (result.code !== 0) throw new Error(`barnabas ${args.join(' ')} failed: ${result.err}`);
  return result.out;
}

const offsetsIn = (json: string): number[] => [...json.matchAll(/"offset": ?"?(\d+)/g)].map(([, text]) => Number(text));

/** Compares a result for each topic with the value that `expected` derives from the offsets of its records. */
async function expectEach(
  actual: (topic: string) => unknown,
  expected: (offsets: number[]) => unknown = (offsets) => offsets,
  level: IsolationLevel = 'read_committed',
): Promise<void> {
  for (const { topic, offsets } of cluster.topics)
    expect([topic, await actual(topic)]).toEqual([topic, expected(offsets[level])]);
}

const consume = async (topic: string, level: IsolationLevel, node?: Parameters<typeof run>[1]) =>
  offsetsIn(
    await run(['consume', topic, '--from-beginning', '--exit-at-end', '--isolation-level', level, '--json'], node),
  );

test('the restored disk has skipped billions of offsets', async () => {
  for (const place of ['start', 'middle', 'end'])
    expect(await endOf(cluster.client, `skipped-${place}`)).toBeGreaterThan(2 ** 32);
});

describe.each(ISOLATION_LEVELS)('with %s', (level) => {
  test('a consumer reads to the end', () => expectEach((topic) => consume(topic, level), undefined, level));

  test.each([1, 10_000_000])('currentLag counts records, with a fetch window of %d bytes', async (fetchMaxBytes) => {
    for (const { topic, offsets } of cluster.topics) {
      const partition = { topic, partition: 0 };
      const consumer = cluster.client.consumer({ isolationLevel: level, fetchMaxBytes });
      await consumer.assign([{ ...partition, position: 'earliest' }]);
      await consumer[Symbol.asyncIterator]().next();
      await until(() => consumer.currentLag(partition) === offsets[level].length - 1);
      await consumer.close();
    }
  });

  test('the leader counts the records of a range', () =>
    expectEach(
      (topic) =>
        totalRecords(cluster.client.admin(), [
          { topic, partition: 0, offset: 1, to: 6, includesAborted: level === 'read_uncommitted' },
        ]),
      (offsets) => offsets.filter((offset) => offset >= 1 && offset < 6).length,
      level,
    ));

  test('consume --last finds the records before a gap', () =>
    expectEach(
      async (topic) =>
        offsetsIn(await run(['consume', topic, '--last', '3', '--exit-at-end', '--isolation-level', level, '--json'])),
      (offsets) => offsets.slice(-3),
      level,
    ));

  test.each(['broker', 'gateway'] as const)('kafkajs reads to the end at a %s', async (role) => {
    const kafka = new Kafka({ brokers: [cluster.kafka[role]], logLevel: logLevel.NOTHING, retry: { retries: 10 } });
    const readUncommitted = level === 'read_uncommitted';
    const consumer = kafka.consumer({ groupId: `${role}-${level}`, readUncommitted, maxWaitTimeInMs: 100 });
    const found = new Map(cluster.topics.map(({ topic }) => [topic, [] as number[]]));
    try {
      await consumer.subscribe({ topics: [...found.keys()], fromBeginning: true });
      await consumer.run({
        eachMessage: async ({ topic, message }) => void found.get(topic)?.push(Number(message.offset)),
      });
      await until(() =>
        cluster.topics.every(({ topic, offsets }) => found.get(topic)?.at(-1) === offsets[level].at(-1)),
      );
    } finally {
      await consumer.disconnect();
    }
    await expectEach((topic) => found.get(topic), undefined, level);
  });
});

test('the lag of a group is the number of records after its offset', async () => {
  const admin = cluster.client.admin();
  for (const offset of [0, 2, 3]) {
    await admin.alterGroupOffsets(
      'lagging',
      cluster.topics.map(({ topic }) => ({ topic, partition: 0, offset })),
    );
    const [group] = await admin.groupLag(['lagging']);
    await expectEach(
      (topic) => group?.partitions.find((one) => one.topic === topic)?.lag,
      (offsets) => offsets.filter((one) => one >= offset).length,
    );
  }
});

test.each([['delete'], ['delete-records', '--all']])('topics %s warns of records, not offsets', async (...args) => {
  const { err } = await command(['topics', ...args, 'skipped-middle'], {
    bootstrap: cluster.bootstrap,
    isInteractive: true,
  });
  expect(err).toContain(' 4 records');
});

test('the consumer benchmark ends', async () => {
  expect(JSON.parse(await run(['bench', 'consume', '--topic', 'skipped-end', '--json']))).toMatchObject({ records: 2 });
});

test('a mirror and a restored backup have the same records at the same offsets', async () => {
  const config = { 'log.cleaner.enable': false };
  const [mirror, restored] = [
    await nodes.start({ name: 'mirror', config }),
    await nodes.start({ name: 'restored', config }),
  ];
  const client = nodes.client(mirror);
  await link(client, 'source', cluster.bootstrap);
  await run(['backup', 'create', path.join(nodes.root, 'backup')]);
  await run(['backup', 'restore', path.join(nodes.root, 'backup')], restored);
  for (const { topic } of cluster.topics) {
    await until(async () => (await endOf(client, topic)) === (await endOf(cluster.client, topic)));
    expect(await progressOf(client, topic)).toMatchObject({ lag: 0 });
  }
  for (const copy of [mirror, restored]) await expectEach((topic) => consume(topic, 'read_committed', copy));
}, 180_000);

test('SQL counts the records', () =>
  expectEach(
    async (topic) => JSON.parse(await run(['sql', `SELECT count(*) AS records FROM "${topic}"`, '--json'])),
    (offsets) => ({ records: offsets.length }),
  ));

test('a queue delivers the records, and its depth counts nothing else', async () => {
  const groups = cluster.client.admin().shareGroups();
  for (const { topic, offsets } of cluster.topics) {
    const depth = async () => (await groups.describe([topic]))[0]?.partitions[0]?.depth;
    await groups.alterOffsets(topic, [{ topic, partition: 0, startOffset: 0 }]);
    expect([topic, await depth()]).toEqual([topic, offsets.read_committed.length]);
    const found: number[] = [];
    cluster.client.queue(topic, { groupId: topic }).process(async ({ offset }) => void found.push(offset));
    await until(async () => (await depth()) === 0);
    expect(found.toSorted((one, other) => one - other)).toEqual(offsets.read_committed);
  }
});
