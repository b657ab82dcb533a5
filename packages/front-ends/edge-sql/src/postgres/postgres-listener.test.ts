/** Tests the PostgreSQL listener against a stub SQL engine. */
import { silentLogger, VirtualTime } from '@barnabas/common';
import { PrometheusMetrics, systemClock, systemRandom, systemTimers } from '@barnabas/common/node';
import { serverEnvironment } from '@barnabas/rpc';
import type { Answer, ExecuteOptions } from '@barnabas/sql';
import { until } from '../../../../../test/support/until.js';
import type { SqlSession } from '../sql-service.js';
import { flushEventLoop } from '../test-kit/flush-event-loop.js';
import { errorOf, int16, PostgresClient, valuesOf } from '../test-kit/postgres-client.js';
import { PostgresListener } from './postgres-listener.js';

const clients: PostgresClient[] = [];
let [listener, port]: [PostgresListener | undefined, number] = [undefined, 0];
/** The results that the stub engine yields. The signal is aborted when the statement is cancelled. */
let results: (signal: AbortSignal) => AsyncGenerator<Answer, void> = () => list([]);
/** The parameter values of the last statement. */
let values: readonly unknown[] = [];
let input = 0;
let endedCount = 0;

const COLUMNS: Answer = {
  kind: 'columns',
  columns: [
    { name: 'user', type: { kind: 'VARCHAR' } },
    { name: 'ms', type: { kind: 'BIGINT' } },
  ],
};
const rowOf = (...row: readonly unknown[]): Answer => ({ kind: 'row', row, isGone: false });

async function* list(rows: readonly (readonly unknown[])[]): AsyncGenerator<Answer, void> {
  yield COLUMNS;
  for (const row of rows) yield rowOf(...row);
}

/** Yields rows for as long as they are consumed. */
async function* endless(): AsyncGenerator<Answer, void> {
  try {
    yield COLUMNS;
    for (;;) {
      input += 1;
      yield rowOf('x'.repeat(20_000), input);
      if (input % 10 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
  } finally {
    endedCount += 1;
  }
}

/** Yields the columns, and then blocks until the statement is cancelled. */
async function* silent(signal: AbortSignal): AsyncGenerator<Answer, void> {
  yield COLUMNS;
  await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
  endedCount += 1;
}

const environment = {
  random: systemRandom,
  logger: silentLogger,
  metrics: new PrometheusMetrics({ processMetrics: false }),
};

beforeAll(async () => {
  const session = {
    engine: {
      execute(_: string, { signal }: { signal: AbortSignal }, { parameters = [] }: ExecuteOptions) {
        values = parameters.map(({ value }) => value);
        return results(signal);
      },
    },
    caller: (signal: AbortSignal) => ({ signal }),
    close: () => Promise.resolve(),
  } as unknown as SqlSession;
  listener = new PostgresListener({
    listener: { host: '127.0.0.1', port: 0 },
    access: { mechanisms: [], principalOf: () => 'User:CN=ann', isOpen: true },
    environment: serverEnvironment({ ...environment, clock: systemClock, timers: systemTimers }),
    sql: { open: () => Promise.resolve(session) },
  });
  port = await listener.start();
});
afterEach(() => {
  for (const { socket } of clients.splice(0)) socket.destroy();
  [input, endedCount] = [0, 0];
});
afterAll(() => listener?.close());

async function ready(): Promise<PostgresClient> {
  const client = await PostgresClient.ready(port);
  clients.push(client);
  return client;
}

const linesOf = (messages: Awaited<ReturnType<PostgresClient['query']>>): string =>
  messages.flatMap(({ type, body }) => (type === 'd' ? [body.toString()] : [])).join('');

test('COPY TO STDOUT writes rows in text or CSV format', async () => {
  const client = await ready();
  results = () =>
    list([
      ['a\tb\\', 1],
      [null, null],
      ['say "hi", you', 3],
      ['', 4],
    ]);
  const text = await client.query('COPY (SELECT user, ms FROM clicks) TO STDOUT');
  expect(text.map(({ type }) => type).join('')).toBe('HddddcCZ');
  expect(linesOf(text)).toBe('a\\tb\\\\\t1\n\\N\t\\N\nsay "hi", you\t3\n\t4\n');
  const csv = await client.query("COPY clicks (user, ms) TO STDOUT WITH (FORMAT csv, HEADER true, DELIMITER ';')");
  expect(linesOf(csv)).toBe('user;ms\na\tb\\;1\n;\n"say ""hi"", you";3\n"";4\n');
  expect(linesOf(await client.query("copy clicks to stdout csv header null 'none'"))).toContain('none,none');
  expect(csv.find(({ type }) => type === 'C')?.body.toString()).toBe('COPY 4\0');
});

test('binary COPY sends its header with the first row, and CSV COPY uses the given escape character', async () => {
  const client = await ready();
  const binary = await client.query('COPY (SELECT 7::int, NULL) TO STDOUT (FORMAT "binary")');
  expect(binary.flatMap(({ type, body }) => (type === 'd' ? [body.toString('hex')] : []))).toEqual([
    '5047434f50590aff0d0a00000000000000000000020000000400000007ffffffff',
    'ffff',
  ]);
  expect(linesOf(await client.query(`COPY (SELECT 'a"!') TO STDOUT (FORMAT csv, ESCAPE '!')`))).toBe('"a!"!!"\n');
});

test('SET TIME ZONE takes effect, is reported to the client, and is reverted by ROLLBACK', async () => {
  const client = await ready();
  const time = async () =>
    linesOf(await client.query("COPY (SELECT TIMESTAMPTZ '2026-01-02 03:00Z') TO STDOUT")).trim();
  const set = await client.query("SET TIMEZONE TO 'America/New_York'");
  expect(set.find(({ type }) => type === 'S')?.body.toString()).toBe('TimeZone\0America/New_York\0');
  await client.query("BEGIN; SET LOCAL TIME ZONE 'Asia/Kolkata'");
  expect(await time()).toBe('2026-01-02 08:30:00+05:30');
  await client.query('COMMIT; BEGIN; SET TIME ZONE 1; ROLLBACK');
  expect(errorOf(await client.query("SET TIME ZONE 'Mars/Olympus'"))['C']).toBe('22023');
  expect(await time()).toBe('2026-01-01 22:00:00-05');
  await client.query('SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL');
  expect(await time()).toBe('2026-01-02 03:00:00+00');
});

test('a read-only session rejects writes, and setting an ignored parameter sends a notice', async () => {
  const client = await ready();
  await client.query('SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY');
  expect(errorOf(await client.query('DROP STREAM clicks'))['C']).toBe('25006');
  const set = await client.query("SET DateStyle = 'ISO, DMY'");
  expect(set.find(({ type }) => type === 'N')?.body.toString()).toContain('has no effect');
});

test.each([
  ['COPY clicks FROM STDIN', '0A000', undefined],
  ["COPY clicks TO '/tmp/x'", '0A000', '16'],
  ['COPY (SELECT 1 TO STDOUT', '42601', '25'],
  ['COPY (SELECT 1) TO STDOUT (FORMAT binary, HEADER)', '0A000', undefined],
  ["COPY (SELECT 1) TO STDOUT (ENCODING 'latin1')", '0A000', undefined],
  ['COPY (SELECT 1) TO STDOUT (SPEED 3)', '42601', undefined],
  ["COPY (SELECT 1) TO STDOUT CSV DELIMITER 'ab'", '22023', undefined],
  ['COPY (DROP STREAM a) TO STDOUT', '42601', '7'],
])('the PostgreSQL listener rejects %s, and the connection stays usable', async (text, state, position) => {
  const client = await ready();
  const { C, P } = errorOf(await client.query(text));
  expect([C, position === undefined ? undefined : P]).toEqual([state, position]);
  expect((await client.query('SELECT 1')).map(({ type }) => type).join('')).toBe('TDCZ');
});

test('negotiates PostgreSQL protocol version 3.0 with a client that requests a newer minor version', async () => {
  const client = new PostgresClient(port);
  clients.push(client);
  client.first((3 << 16) | 2, Buffer.from('user\0ann\0_pq_.more\x001\0\0'));
  const negotiation = (await client.until('Z')).find(({ type }) => type === 'v')?.body;
  expect([negotiation?.readInt32BE(0), negotiation?.readInt32BE(4), negotiation?.toString('utf8', 8)]).toEqual([
    3 << 16,
    1,
    '_pq_.more\0',
  ]);
});

test('a PostgreSQL portal suspends after the requested number of rows, and resumes on the next Execute', async () => {
  const client = await ready();
  results = () => list([1, 2, 3].map((ms) => ['ann', ms]));
  client.send('P', '', 'SELECT user, ms FROM clicks', int16(0));
  client.send('B', '', '', int16(0, 0, 1, 1));
  client.send('E', '', 2);
  client.send('E', '', 2);
  client.send('S');
  const messages = await client.until('Z');
  expect(messages.map(({ type }) => type).join('')).toBe('12DDsDCZ');
  // In binary: a BIGINT has eight bytes.
  expect(messages[2]?.body.subarray(-12).toString('hex')).toBe('000000080000000000000001');
});

test('DECLARE CURSOR passes bound parameters to its query', async () => {
  const client = await ready();
  results = () => list([['ann', 1]]);
  await client.query('BEGIN');
  client.send('P', '', 'DECLARE c CURSOR FOR SELECT user, ms FROM clicks WHERE ms < $1', int16(0));
  client.send('B', '', '', int16(0, 1), 1, Buffer.from('3'), int16(0));
  client.send('E', '', 0);
  client.send('S');
  expect((await client.until('Z')).map(({ type }) => type).join('')).toBe('12CZ');
  expect(values).toEqual(['3']);
  expect((await client.query('FETCH ALL FROM c')).map(({ type }) => type).join('')).toBe('TDCZ');
});

test('a streaming query pauses while the client does not read, and ends when it disconnects', async () => {
  const client = await ready();
  results = endless;
  client.socket.pause();
  client.send('Q', 'SELECT * FROM clicks EMIT CHANGES');
  await until(() => input > 0);
  for (let before = -1; before < input; await flushEventLoop()) before = input;
  const waiting = input;
  // The operating system buffers a few megabytes per connection.
  expect(waiting).toBeLessThan(1_500);
  client.socket.resume();
  await until(() => input > waiting + 100);
  client.socket.destroy();
  await until(() => endedCount === 1);
});

test('a client disconnect cancels a query that has returned no rows yet', async () => {
  const client = await ready();
  results = silent;
  client.send('Q', 'SELECT * FROM clicks EMIT CHANGES');
  await client.until('T');
  client.socket.destroy();
  await until(() => endedCount === 1);
});

test('a CancelRequest cancels the running statement only if it has the connection’s secret key', async () => {
  const client = new PostgresClient(port);
  clients.push(client);
  client.start('ann');
  const key = (await client.until('Z')).find(({ type }) => type === 'K')?.body ?? Buffer.alloc(0);
  results = silent;
  client.send('Q', 'SELECT * FROM clicks EMIT CHANGES');
  await client.until('T');
  const cancel = async (cancelKey: Buffer): Promise<void> => {
    const other = new PostgresClient(port);
    other.first(80_877_102, cancelKey);
    expect(await other.next()).toBeUndefined();
  };
  const wrong = Buffer.from(key);
  wrong.writeUInt8(wrong.readUInt8(7) ^ 1, 7);
  await cancel(wrong);
  await flushEventLoop();
  expect(endedCount).toBe(0);
  await cancel(key);
  expect(errorOf(await client.until('Z')).C).toBe('57014');
  results = () => list([['ann', 1]]);
  const row = (await client.query('SELECT * FROM clicks')).find(({ type }) => type === 'D');
  expect(row && valuesOf(row)).toEqual(['ann', '1']);
});

test('closes a PostgreSQL connection when its authentication expires or is revoked', async () => {
  const time = new VirtualTime();
  let isValid = true;
  const identity = { principal: 'User:bob', isValid: () => isValid };
  /** A SASL mechanism that accepts any credentials, in two steps. */
  const begin = () => {
    let steps = 0;
    const evaluate = () => Promise.resolve({ message: Buffer.from('x'), isDone: ++steps === 2, identity });
    return { evaluate };
  };
  const reject = (): never => {
    throw new Error('the client has not logged in');
  };
  const strict = new PostgresListener({
    listener: { host: '127.0.0.1', port: 0 },
    access: { mechanisms: [{ name: 'SCRAM-SHA-256', begin }], principalOf: reject, isOpen: false, maxReauthMs: 60_000 },
    environment: serverEnvironment({ ...environment, clock: time, timers: time }),
    sql: { open: () => Promise.reject(new Error('no topic is read here')) },
  });
  const at = await strict.start();
  const logIn = async (): Promise<PostgresClient> => {
    const client = new PostgresClient(at);
    clients.push(client);
    client.start('bob');
    await client.until('R');
    client.send('p', 'SCRAM-SHA-256', 1, Buffer.from('n'));
    await client.until('R');
    client.send('p', Buffer.from('c'));
    await client.until('Z');
    return client;
  };
  const [first, second] = [await logIn(), await logIn()];
  time.advance(50_000);
  const row = (await first.query('SELECT current_user')).find(({ type }) => type === 'D');
  expect(row && valuesOf(row)).toEqual(['bob']);
  // Exceed connections.max.reauth.ms.
  time.advance(15_000);
  expect(errorOf(await first.until('never'))).toMatchObject({ C: '28000', S: 'FATAL' });
  expect(errorOf(await second.until('never')).C).toBe('28000');
  const third = await logIn();
  isValid = false;
  time.advance(5_000);
  expect(errorOf(await third.until('never')).M).toContain('no longer valid');
  strict.close();
});

test('current_user is the principal from the client certificate', async () => {
  const client = await ready();
  const row = (await client.query('SELECT current_user, session_user')).find(({ type }) => type === 'D');
  expect(row && valuesOf(row)).toEqual(['CN=ann', 'CN=ann']);
});

test('cursors count towards the limit on portals', async () => {
  const client = await ready();
  const cursors = Array.from({ length: 1_001 }, (_, index) => `DECLARE c${index} CURSOR FOR SELECT 1;`);
  const messages = await client.query(`BEGIN; ${cursors.join('')}`);
  expect(messages.find(({ type }) => type === 'E')?.body.toString()).toContain('too many portals');
});
