/** A persistent query keeps its position and its state together while it is paused, on a standby, and as topics grow. */
import type { BarnabasClient } from '@barnabas/client';
import { isRetainedOffset } from '@barnabas/protocol';
import { endOf, link, problemsOf } from '../support/mirrors';
import { Nodes, until } from '../support/nodes';

const CONFIG = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 };

let nodes: Nodes;
let west: BarnabasClient;
let east: BarnabasClient;
let westBootstrap: string;
let clicks = 0;

async function sql<Row = Record<string, unknown>>(client: BarnabasClient, text: string): Promise<Row[]> {
  const rows: Row[] = [];
  for await (const row of client.sql<Row>(text)) rows.push(row);
  return rows;
}

async function click(client: BarnabasClient): Promise<void> {
  await client.producer().send({ topic: 'clicks', value: `{"n":${++clicks}}` });
}

async function expectExactCount(client: BarnabasClient): Promise<void> {
  await until(async () => (await sql(client, 'SELECT last FROM totals'))[0]?.['last'] === clicks);
  expect(await sql(client, 'SELECT c FROM totals')).toEqual([{ c: clicks }]);
}

const queryOf = async (client: BarnabasClient) => JSON.stringify(await sql(client, 'SHOW QUERIES'));

beforeAll(async () => {
  nodes = new Nodes();
  const started = await Promise.all(['west', 'east'].map((name) => nodes.start({ name, config: CONFIG })));
  [west, east] = started.map((node) => nodes.client(node)) as [BarnabasClient, BarnabasClient];
  westBootstrap = started[0]?.bootstrap ?? '';
  await west.admin().createTopics([{ name: 'clicks', partitions: 1 }]);
  await click(west);
  await sql(west, 'CREATE STREAM clicks (n BIGINT)');
  await sql(west, 'CREATE TABLE totals AS SELECT n > 0 AS k, count(*) AS c, max(n) AS last FROM clicks GROUP BY n > 0');
  await expectExactCount(west);
}, 180_000);
afterAll(() => nodes?.close(), 180_000);

async function groupOf(name: string): Promise<string> {
  const groups = await west.admin().listGroups();
  return groups.find(({ groupId }) => groupId.startsWith(`sql-${name}-`))?.groupId ?? '';
}

/** Returns the query's group once it is empty. */
async function pause(name: string): Promise<string> {
  await sql(west, `PAUSE ${name}`);
  await until(async () => (await groupOf(name)) !== '');
  const groupId = await groupOf(name);
  await until(async () => (await west.admin().describeGroups([groupId]))[0]?.members.length === 0);
  return groupId;
}

const isRetained = async (groupId: string): Promise<boolean> =>
  (await west.admin().listGroupOffsets(groupId)).some(({ metadata }) => isRetainedOffset(metadata));

test('a paused query processes nothing, and leaves its group, whose offsets do not expire', async () => {
  expect(await isRetained(await pause('totals'))).toBe(true);
  await click(west);
  expect(await sql(west, 'SELECT c FROM totals')).toEqual([{ c: clicks - 1 }]);
  await sql(west, 'RESUME totals');
  await expectExactCount(west);
});

test('a paused query resumes from the offsets to which it was reset', async () => {
  const seen = async () => (await sql(west, 'SELECT c FROM recount'))[0]?.['c'];
  await sql(west, 'CREATE TABLE recount AS SELECT n > 0 AS k, count(*) AS c FROM clicks GROUP BY n > 0');
  await until(async () => (await seen()) === clicks);
  await west.admin().alterGroupOffsets(await pause('recount'), [{ topic: 'clicks', partition: 0, offset: 0 }]);
  await sql(west, 'RESUME recount');
  await until(async () => (await seen()) === 2 * clicks);
  await sql(west, 'TERMINATE recount');
});

test('the offsets that an earlier release committed for a paused query are retained', async () => {
  const groupId = await pause('totals');
  const committed = await west.admin().listGroupOffsets(groupId);
  const unmarked = committed.map(({ topic, partition, offset }) => ({ topic, partition, offset, metadata: 'old' }));
  await west.admin().alterGroupOffsets(groupId, unmarked);
  await sql(west, 'RESUME totals');
  await until(async () => (await queryOf(west)).includes('RUNNING'));
  await pause('totals');
  await until(() => isRetained(groupId));
  await sql(west, 'RESUME totals');
  await click(west);
  await expectExactCount(west);
});

test('a standby does not run a query whose results it mirrors, and continues it after a promotion', async () => {
  await link(east, 'to-west', westBootstrap, { topics: '_sql|clicks|totals' });
  for (const topic of ['_sql', 'clicks', 'totals'])
    await until(async () => (await endOf(east, topic)) === (await endOf(west, topic)));
  expect(await queryOf(east)).toContain('topic totals is mirrored from another cluster');

  await link(east, 'to-west', westBootstrap, { topics: '.*' });
  const topics = (await west.admin().listTopics()).map(({ name }) => name);
  const group =
    (await west.admin().listGroups()).find(({ groupId }) => groupId.startsWith('sql-totals'))?.groupId ?? '';
  const stateOf = async (client: BarnabasClient) => {
    const offsets = await client
      .admin()
      .listGroupOffsets(group)
      .catch(() => []);
    const ends = await Promise.all(topics.map((topic) => endOf(client, topic)));
    return JSON.stringify([ends, offsets.map(({ topic, offset }) => `${topic} ${offset}`).sort()]);
  };
  await until(async () => (await stateOf(east)) === (await stateOf(west)));
  expect(await problemsOf(east, 'to-west')).toBe('');
  await east.admin().alterMirrors('to-west', 'promote');
  await click(east);
  await expectExactCount(east);
});

describe('after partitions were added', () => {
  const grow = (name: string) => west.admin().createPartitions([{ name, totalCount: 2 }]);

  test('SELECT and EMIT CHANGES read them', async () => {
    await sql(west, 'CREATE STREAM views (n BIGINT) WITH (partitions=1)');
    await sql(west, 'INSERT INTO views VALUES (1)');
    const changes = west.sql('SELECT n FROM views EMIT CHANGES LIMIT 2', { fromBeginning: true });
    expect((await changes.next()).value).toEqual({ n: 1 });
    await grow('views');
    await west.producer().send({ topic: 'views', partition: 1, value: '{"n":2}' });
    expect(await sql(west, 'SELECT sum(n) AS total FROM views')).toEqual([{ total: 3 }]);
    expect((await changes.next()).value).toEqual({ n: 2 });
    await changes.return();
  });

  test('a join of two streams, a join with a table and a window stay exact, also after a restart', async () => {
    const ids = ['a', 'b', 'c', 'd', 'e', 'f'];
    for (const name of ['bills', 'pays'])
      await sql(west, `CREATE STREAM ${name} (id VARCHAR KEY, n BIGINT) WITH (partitions=1)`);
    await sql(west, 'CREATE TABLE payers (id VARCHAR PRIMARY KEY, n BIGINT) WITH (partitions=1)');
    const insert = (name: string) => sql(west, `INSERT INTO ${name} VALUES ${ids.map((id) => `('${id}', 1)`).join()}`);
    const expectRows = async (name: string, expected: number) => {
      const total = async () => Number((await sql(west, `SELECT sum(n) AS total FROM ${name}`))[0]?.['total']);
      await until(async () => (await total()) >= expected);
      expect([name, await total()]).toEqual([name, expected]);
    };
    await insert('payers');
    await sql(west, 'CREATE STREAM paid AS SELECT b.id, p.n FROM bills b JOIN pays p WITHIN 1 HOUR ON b.id = p.id');
    await sql(west, 'CREATE STREAM named AS SELECT p.id, u.n FROM pays p JOIN payers u ON p.id = u.id');
    await sql(
      west,
      'CREATE TABLE sums AS SELECT id, window_start, count(*) AS n FROM pays WINDOW TUMBLING (SIZE 100000 DAYS) GROUP BY id',
    );
    await insert('bills');
    await insert('pays');
    await expectRows('paid', ids.length);
    await grow('pays');
    const send = async () => {
      // A new client knows the current partition count.
      const producer = nodes.client({ bootstrap: westBootstrap }).producer();
      await Promise.all(ids.map((key) => producer.send({ topic: 'pays', key, value: '{"n":1}' })));
    };
    await send();
    for (const name of ['paid', 'named', 'sums']) await expectRows(name, 2 * ids.length);
    await nodes.stop('west');
    const restarted = await nodes.start({ name: 'west', config: CONFIG });
    [west, westBootstrap] = [nodes.client(restarted), restarted.bootstrap ?? ''];
    await send();
    for (const name of ['paid', 'named', 'sums']) await expectRows(name, 3 * ids.length);
    expect(await sql(west, 'SELECT DISTINCT n FROM sums')).toEqual([{ n: 3 }]);
  }, 180_000);

  test('a query that keeps the rows of a table fails with the reason and a remedy', async () => {
    await west.admin().createTopics([{ name: 'users', partitions: 1 }]);
    await sql(west, 'CREATE TABLE users (id VARCHAR PRIMARY KEY, city VARCHAR)');
    await sql(west, "INSERT INTO users VALUES ('ann', 'Oslo')");
    await sql(west, 'CREATE TABLE cities AS SELECT city, count(*) AS c FROM users GROUP BY city');
    await until(async () => (await sql(west, 'SELECT c FROM cities')).length === 1);
    await grow('users');
    await until(async () => /changed from 1 to 2.*rows to a new topic/.test(await queryOf(west)));
  });
});
