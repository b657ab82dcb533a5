/** Tables on a fake cluster: their contents, when updates appear, and concurrent writes. */
import type { BarnabasError } from '@barnabas/protocol';
import { Harness, onMethod, refuseEntries } from '../testing/index.js';
import type { Table, TableChange } from './table.js';

let harness: Harness;
beforeEach(() => {
  harness = new Harness({ topics: { stock: 3 }, brokers: 3 });
});
afterEach(() => harness.close());

const open = (timeoutMs = 30_000): Promise<Table> => harness.run(harness.client.table('stock', { timeoutMs }));
const rowsOf = (table: Table): string[] =>
  [...table.rows()].map(({ key, value }) => `${String(key)}=${String(value)}`).sort();

test('a table loads existing rows, and reflects later writes and deletions', async () => {
  const producer = harness.client.producer();
  const records = ['a', 'b', 'c', 'a'].map((key, index) => ({ topic: 'stock', key, value: `${index}` }));
  await harness.run(Promise.all(records.map((record) => producer.send(record))));
  const table = await open();
  expect(rowsOf(table)).toEqual(['a=3', 'b=1', 'c=2']);
  await harness.run(table.set('d', 'new'));
  await harness.run(table.delete('b'));
  expect(rowsOf(table)).toEqual(['a=3', 'c=2', 'd=new']);
  expect([table.has('b'), String(table.get('d')), table.size]).toEqual([false, 'new', 3]);
});

test('a table resumes after a log was offline', async () => {
  await harness.run(harness.client.producer().send({ topic: 'stock', key: 'a', value: '1' }));
  const { clock } = harness.environment;
  const onlineAtMs = clock.monotonic() + 10_000;
  harness.cluster.intercept(({ method, message }) =>
    method === 'ListOffsets' && /earliest/.test(JSON.stringify(message)) && clock.monotonic() < onlineAtMs
      ? { kind: 'error', error: 'KAFKA_STORAGE_ERROR' }
      : undefined,
  );
  expect(rowsOf(await open())).toEqual(['a=1']);
  expect(clock.monotonic()).toBeGreaterThanOrEqual(onlineAtMs);
});

test('opening a table on a missing topic fails within seconds, unless a timeout is given', async () => {
  const { client, environment } = harness;
  const opening = client.table('later', { timeoutMs: 20_000 });
  const startedMs = environment.time.monotonic();
  const missing = { errorName: 'UNKNOWN_TOPIC_OR_PARTITION', message: expect.stringContaining('later') as string };
  await expect(harness.run(client.table('later'))).rejects.toMatchObject(missing);
  await expect(harness.run(client.history('later', 'key').next())).rejects.toMatchObject(missing);
  expect(environment.time.monotonic() - startedMs).toBeLessThanOrEqual(10_000);
  harness.cluster.createTopic('later', 1);
  expect((await harness.run(opening)).size).toBe(0);
});

test('two table views of one topic converge and report changes', async () => {
  const [one, other] = [await open(), await open()];
  const changes: string[] = [];
  const unlisten = other.onChange(({ key, value }: TableChange) => changes.push(`${String(key)}=${String(value)}`));
  const written = await harness.run(one.set('a', '1'));
  await harness.run(other.waitFor(written));
  expect(String(other.get('a'))).toBe('1');
  await harness.run(one.delete('a'));
  await harness.run(other.current());
  unlisten();
  await harness.run(one.set('a', '2'));
  await harness.run(other.current());
  expect(changes).toEqual(['a=1', 'a=null']);
});

test('a table applies all concurrent updates of a row, even after the row was deleted', async () => {
  const tables = [await open(), await open()];
  const [first] = tables as [Table];
  await harness.run(first.set('n', 'gone'));
  await harness.run(first.delete('n'));
  const addOne = (value: Buffer | undefined): string => `${Number(value ?? 0) + 1}`;
  const updates = Array.from({ length: 10 }, (_, index) => (tables[index % 2] as Table).update('n', addOne));
  await harness.run(Promise.all(updates));
  expect(String(first.get('n'))).toBe('10');
  expect(await harness.run(first.update('n', () => undefined))).toBeUndefined();
});

test('a table reloads its topic from the start after log truncation', async () => {
  const table = await open();
  await harness.run(table.set('a', '1'));
  const { partition } = await harness.run(table.set('a', '2'));
  const log = harness.cluster.partition('stock', partition);
  log.truncateTo(1);
  harness.cluster.moveLeader('stock', partition, (log.leader % 3) + 1);
  await harness.until(() => String(table.get('a')) === '1');
});

test('table.waitFor() fails on a timeout, an unknown partition or a closed table', async () => {
  const table = await open(1_000);
  const outcome = (waiting: Promise<unknown>): Promise<string> =>
    waiting.then(
      () => 'reached',
      (error: BarnabasError) => error.errorName,
    );
  expect(await harness.run(outcome(table.waitFor({ partition: 0, offset: 9 })))).toBe('REQUEST_TIMED_OUT');
  expect(await harness.run(outcome(table.waitFor({ partition: 7, offset: 9 })))).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  const waiting = outcome(table.waitFor({ partition: 0, offset: 9 }));
  await harness.run(table.close());
  expect(await waiting).toBe('INVALID_REQUEST');
  expect(() => table.get('a')).toThrow(/closed/);
  expect(await harness.run(outcome(harness.client.table('missing', { timeoutMs: 1_000 })))).toBe(
    'UNKNOWN_TOPIC_OR_PARTITION',
  );
});

const KEYS = Array.from({ length: 20 }, (_, index) => `item-${index}`);

test('rows keep their latest values while partitions are added twice, also for a table that opens later', async () => {
  const table = await open();
  const expected = new Map<string, string>();
  for (const [round, count] of [4, 6, 6].entries()) {
    for (const [index, key] of KEYS.entries()) {
      if (round > 0 && index % 3 === round) continue;
      const isDeleted = round > 0 && index % 5 === round;
      await harness.run(isDeleted ? table.delete(key) : table.set(key, `${round}`));
      if (isDeleted) expected.delete(key);
      else expected.set(key, `${key}=${round}`);
    }
    if (round < 2) harness.cluster.addPartitions('stock', count);
    await harness.run(table.current());
    for (const one of [table, await open()]) {
      expect(rowsOf(one)).toEqual([...expected.values()].sort());
      expect(KEYS.filter((key) => one.has(key))).toEqual(KEYS.filter((key) => expected.has(key)));
    }
  }
});

test('a write supersedes a row in an earlier partition whose timestamp is ahead', async () => {
  const producer = harness.client.producer();
  const timestamp = harness.environment.clock.now() + 60_000;
  await harness.run(Promise.all(KEYS.map((key) => producer.send({ topic: 'stock', key, value: '40', timestamp }))));
  harness.cluster.addPartitions('stock', 5);
  const table = await open();
  for (const key of KEYS) await harness.run(table.update(key, (value) => `${Number(value) + 1}`));
  expect(rowsOf(await open())).toEqual(KEYS.map((key) => `${key}=41`).sort());
});

test('a table drops its rows when its topic is recreated with fewer partitions', async () => {
  const table = await open();
  for (const key of KEYS) await harness.run(table.set(key, 'old'));
  await harness.run(harness.client.admin().deleteTopics(['stock']));
  harness.cluster.createTopic('stock', 1);
  await harness.until(() => table.size === 0);
  for (const key of KEYS) await harness.run(table.set(key, 'new'));
  await harness.run(table.current());
  expect(rowsOf(table)).toEqual(KEYS.map((key) => `${key}=new`).sort());
});

test('only a table that writes, and does not allow expiry, removes the retention limit of its topic', async () => {
  const resource = { type: 'topic', name: 'stock' } as const;
  const admin = harness.client.admin();
  const limit = () =>
    harness.run(
      admin.incrementalAlterConfigs([
        {
          resource,
          ops: [
            { key: 'cleanup.policy', value: 'delete' },
            { key: 'retention.ms', value: '1000' },
          ],
        },
      ]),
    );
  const retention = async () =>
    (await harness.run(admin.describeConfigs([resource], { keys: ['retention.ms'] })))[0]?.entries[0]?.value;
  const warn = jest.spyOn(harness.client.router.environment.logger, 'warn');
  await limit();
  await harness.run((await harness.run(harness.client.table('stock', { allowsExpiry: true }))).set('a', '1'));
  expect(warn).not.toHaveBeenCalled();
  const table = await harness.run(harness.client.table('stock', { allowsExpiry: false }));
  expect(warn.mock.calls[0]?.[0]).toContain('retention deletes');
  expect(await retention()).toBe('1000');
  await harness.run(table.set('a', '2'));
  expect(await retention()).toBe('-1');
  await limit();
  await harness.run(new Promise<void>((resolve) => harness.environment.timers.after(10_000, resolve)));
  expect(await retention()).toBe('-1');
  expect(warn.mock.calls.filter(([message]) => message.includes('set retention.ms to -1'))).toHaveLength(2);
});

describe('on a topic with a retention limit', () => {
  const resource = { type: 'topic', name: 'expiring' } as const;
  let table: Table;
  beforeEach(async () => {
    const configs = { 'cleanup.policy': 'delete', 'retention.ms': '1000' };
    await harness.run(harness.client.admin().createTopics([{ name: 'expiring', partitions: 1, configs }]));
    table = await harness.run(harness.client.table('expiring', { allowsExpiry: false }));
  });

  test('a rejected write leaves the limit', async () => {
    harness.cluster.intercept(refuseEntries(Infinity, 'TOPIC_AUTHORIZATION_FAILED'));
    await expect(harness.run(table.set('a', '1'))).rejects.toMatchObject({ errorName: 'TOPIC_AUTHORIZATION_FAILED' });
    await harness.pass(10_000);
    const [described] = await harness.run(
      harness.client.admin().describeConfigs([resource], { keys: ['retention.ms'] }),
    );
    expect(described?.entries[0]?.value).toBe('1000');
  });

  test.each([{ kind: 'drop' }, { kind: 'error', error: 'TOPIC_AUTHORIZATION_FAILED' }] as const)(
    'a write succeeds promptly with a warning if the limit cannot be removed ($kind)',
    async (action) => {
      const { logger, clock } = harness.client.router.environment;
      const [warn, beganMs] = [jest.spyOn(logger, 'warn'), clock.monotonic()];
      harness.cluster.intercept(onMethod('IncrementalAlterConfigs', action));
      await harness.run(table.set('a', '1'));
      expect(clock.monotonic() - beganMs).toBeLessThan(5_000);
      expect(warn).toHaveBeenCalledWith(expect.stringContaining('Altering it failed'), expect.anything());
    },
  );
});

test.each(['learns of it', 'has the topic again'])(
  'a table keeps following an added partition that is unknown to its leader, until that %s',
  async (event) => {
    const table = await open();
    let isBehind = true;
    harness.cluster.intercept(({ method }) =>
      method === 'ListOffsets' && isBehind ? { kind: 'error', error: 'UNKNOWN_TOPIC_OR_PARTITION' } : undefined,
    );
    harness.cluster.addPartitions('stock', 4);
    await harness.run(harness.client.router.view.refresh?.() as Promise<void>);
    await harness.pass(60_000);
    if (event === 'has the topic again') {
      await harness.run(harness.client.admin().deleteTopics(['stock']));
      await harness.pass(20_000);
      harness.cluster.createTopic('stock', 4);
      await harness.pass(10_000);
    }
    isBehind = false;
    for (const key of KEYS) await harness.run(table.set(key, 'new'));
    expect(table.size).toBe(KEYS.length);
  },
);
