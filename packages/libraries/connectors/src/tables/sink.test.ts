import type { GivenPartition, SinkRecord } from '@barnabas/connect';
import { isDataError as isMysqlDataError } from '../mysql/sink';
import { isDataError } from '../postgres/connection';
import { postgres } from '../postgres/sql';
import { StatementTooLarge, TableSinkTask, sinkKeys } from './sink';
import type { SinkDatabase, TableColumn } from './sink';

const column = (name: string, more: Partial<TableColumn> = {}): TableColumn => ({
  name,
  type: 'text',
  cast: 'text',
  isNullable: true,
  ...more,
});

/**
 * A fake database that accepts statements with at most ten characters of values. It rejects `!` immediately, and `?`
 * only at commit unless configured otherwise. `#` shuts it down.
 */
function fakeDatabase(written: string[]): SinkDatabase {
  let checksImmediately = false;
  const change = (text: string, values: readonly unknown[] = []): Promise<number> => {
    if (!text.startsWith('INSERT INTO "t"')) return Promise.resolve(1);
    const all = values.join('');
    if (all.length > 10) return Promise.reject(new StatementTooLarge(`${all.length} letters`));
    if (all.includes('#')) return Promise.reject(Object.assign(new Error('shuts down'), { code: '57P01' }));
    if (all.includes('!') || (checksImmediately && all.includes('?')))
      return Promise.reject(Object.assign(new Error('refused'), { code: 'SHOP1' }));
    written.push(`${/\(.*?\)/.exec(text)?.[0]} ${values.join(' ')}`);
    return Promise.resolve(1);
  };
  const columns = [column('id'), column('v'), column('twice', { isGenerated: true }), column('b', { cast: 'bytea' })];
  return {
    dialect: postgres,
    change,
    isDataError,
    failure: () => undefined,
    query: () => Promise.resolve([]),
    define: () => Promise.resolve(),
    transaction: async (action) => {
      const before = written.length;
      checksImmediately = false;
      try {
        await action();
        if (written.slice(before).join('').includes('?')) throw Object.assign(new Error('refused'), { code: '23503' });
      } catch (error) {
        written.length = before;
        throw error;
      }
    },
    checkConstraintsImmediately: () => {
      checksImmediately = true;
      return Promise.resolve();
    },
    columnsOf: () => Promise.resolve(columns),
    end: () => Promise.resolve(),
  };
}

test('the table sink splits an oversized batch, and reports only the records that the database rejects', async () => {
  const [written, reported]: [string[], string[]] = [[], []];
  const task = new TableSinkTask(sinkKeys, () => Promise.resolve(fakeDatabase(written)));
  await task.start(
    { name: 'c', topics: 't' },
    {
      signal: new AbortController().signal,
      report: (record, error) => Promise.resolve(void reported.push(`${record.offset}: ${error.message}`)),
      seek: () => undefined,
      log: () => undefined,
    },
  );
  const records = (...values: readonly string[]): SinkRecord[] =>
    values.map((v, index) => ({
      topic: 't',
      partition: 0,
      original: { topic: 't', partition: 0 },
      offset: BigInt(index),
      timestampMs: 0,
      value: { id: index, v, twice: v + v },
      headers: [],
    }));
  await task.put(records('aaaa', 'bbbb', 'cccc', 'dd'));
  expect(written.splice(0)).toEqual(['("id", "v") 0 aaaa 1 bbbb', '("id", "v") 2 cccc 3 dd']);
  await task.put(records('aaaa', 'much too long', 'b!', 'c'));
  expect(written).toEqual(['("id", "v") 0 aaaa', '("id", "v") 3 c']);
  expect(reported.splice(0)).toEqual(['1: 14 letters', '2: refused']);
  written.length = 0;
  await task.put(records('a', 'b?', 'c'));
  expect([written.splice(0), reported.splice(0)]).toEqual([['("id", "v") 0 a', '("id", "v") 2 c'], ['1: refused']]);
  // The next run starts after the records that were written or reported.
  await expect(task.put(records('a', 'b!', 'c', 'd#', 'e'))).rejects.toThrow('shuts down');
  expect([written, reported]).toEqual([['("id", "v") 0 a', '("id", "v") 2 c'], ['1: refused']]);
  expect((await task.flush()).map(({ offset }) => offset)).toEqual([3n]);
});

test('the table sink does not apply the offset of a deleted topic to a recreated topic, but to a mirror', async () => {
  const rows = new Map([['t/0', '500']]);
  const database: SinkDatabase = {
    ...fakeDatabase([]),
    query: () => Promise.resolve([...rows].map(([key, next]) => [...key.split('/'), next])),
    change: (text, values = []) => {
      const all = values.map(String);
      const [next = '', topic, partition, from] = text.startsWith('UPDATE')
        ? [all[0], all[2], all[3], all[4]]
        : [all[3], all[1], all[2]];
      if (rows.get(`${topic}/${partition}`) !== from) return Promise.resolve(0);
      rows.set(`${topic}/${partition}`, next);
      return Promise.resolve(1);
    },
  };
  const begin = async (topicId: string, lineage?: GivenPartition['lineage']) => {
    const sought: number[] = [];
    const task = new TableSinkTask(sinkKeys, () => Promise.resolve(database));
    await task.start(
      { name: 'c', topics: 't' },
      {
        signal: new AbortController().signal,
        log: () => undefined,
        report: () => Promise.resolve(),
        seek: (to) => sought.push(...to.map(({ offset }) => Number(offset))),
      },
    );
    await task.open([{ topic: 't', partition: 0, topicId, ...(lineage && { lineage }) }]);
    return sought;
  };
  const [one, two] = ['kq3TBTI2S1-M_5z5d1ZIJA', 'x3bnM0oYQxqUAk6VJ9TbJQ'];
  expect([await begin(one), await begin(one), await begin(two), await begin(two)]).toEqual([[500], [500], [0], [0]]);
  expect([...rows.keys()]).toEqual(['t/0', 't/-1', 't/-1000000000']);
  // A failover, and then a failback that truncates the same topic.
  rows.set('t/0', '40');
  const continues = (topicId: string, version: number, endOffset: number) =>
    begin(one, { topicId: one, version, ancestors: [{ topicId, version: 0, endOffset }] });
  expect([await continues(two, 0, 40), await continues(one, 3, 30), await continues(one, 3, 20)]).toEqual([
    [40],
    [30],
    [30],
  ]);
});

test('the table sink warns once per binary column of text that looks like base64', async () => {
  const [written, warnings]: [string[], string[]] = [[], []];
  const task = new TableSinkTask(sinkKeys, () => Promise.resolve(fakeDatabase(written)));
  const log = (text: string) => void warnings.push(text);
  const report = () => Promise.reject(new Error('no record is at fault'));
  await task.start(
    { name: 'c', topics: 't' },
    { signal: new AbortController().signal, report, seek: () => undefined, log },
  );
  const topicPartition = { topic: 't', partition: 0 };
  const record = (offset: number, b: string): SinkRecord => ({
    ...topicPartition,
    original: topicPartition,
    offset: BigInt(offset),
    timestampMs: 0,
    value: { b },
    headers: [],
  });
  await task.put([record(0, 'no')]);
  expect(warnings).toEqual([]);
  await task.put([record(1, 'AP8='), record(2, 'AP8=')]);
  expect(warnings).toEqual([expect.stringContaining('Binary column b of "t" received text that looks like base64')]);
});

test('the table sink distinguishes record errors from database errors by error code', () => {
  const codes = ['22001', '23514', '54000', '44000', 'P0001', 'SHOP1', '42703'];
  expect(codes.map((code) => isDataError({ code }))).toEqual(codes.map(() => true));
  const others = ['42501', '57P01', '53300', '40P01', '08006', 'XX000', '25006', 'ECONNRESET', 'EPIPE', undefined];
  expect(others.map((code) => isDataError({ code }))).toEqual(others.map(() => false));
  const denied = (routine: string) => isDataError({ code: '42501', routine });
  expect([denied('ExecWithCheckOptions'), denied('aclcheck_error')]).toEqual([true, false]);
  const classifyMysql = (errno: number, sqlState: string) => isMysqlDataError({ errno, sqlState });
  expect([
    classifyMysql(1406, '22001'),
    classifyMysql(1644, '45000'),
    classifyMysql(1526, 'HY000'),
    classifyMysql(3105, 'HY000'),
  ]).toEqual([...[true, true, true, true]]);
  expect([
    classifyMysql(1142, '42000'),
    classifyMysql(1205, 'HY000'),
    classifyMysql(1114, 'HY000'),
    isMysqlDataError({ errno: -104 }),
  ]).toEqual([...[false, false, false, false]]);
});

test.each(['1', '10'])('the table sink creates a table from a row, not from a delete (batch.size=%s)', async (size) => {
  const [written, created]: [string[], string[]] = [[], []];
  const database = fakeDatabase(written);
  const task = new TableSinkTask(sinkKeys, () =>
    Promise.resolve({
      ...database,
      define: (text) => Promise.resolve(void created.push(text)),
      columnsOf: (table) =>
        table === '"t"' && created.length === 0 ? Promise.resolve(undefined) : database.columnsOf(table),
    }),
  );
  await task.start(
    { name: 'c', 'pk.mode': 'record_key', 'delete.enabled': 'true', 'auto.create': 'true', 'batch.size': size },
    { signal: new AbortController().signal, report: (_, error) => Promise.reject(error), seek() {}, log() {} },
  );
  const original = { topic: 't', partition: 0 };
  await task.put(
    [null, { v: 'a' }].map((value, id) => ({
      ...original,
      original,
      offset: BigInt(id),
      timestampMs: 0,
      key: { id },
      value,
      headers: [],
    })),
  );
  expect(created).toEqual([expect.stringContaining('"v"')]);
  expect(written).toHaveLength(1);
  expect(await task.flush()).toEqual([{ ...original, offset: 2n }]);
});
