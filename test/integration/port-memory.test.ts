/** The memory budget on the Kafka, HTTP and PostgreSQL ports of a real node, and what operators see of it. */
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { gzipSync } from 'node:zlib';
import { command } from '../support/command';
import { reservePort } from '../support/ports';
import { startTestNode } from '../support/test-node';
import type { RunningNode } from '../support/test-node';
import { until } from '../support/until';

const MiB = 1024 * 1024;
const ports = { kafka: 0, http: 0, postgres: 0 };
const sockets: Socket[] = [];
let node: RunningNode;

const run = (...argv: string[]) => command(argv, { bootstrap: node.bootstrap ?? '' });
const post = async (path: string, body: string | Buffer, headers = {}) => {
  const init = { method: 'POST', body, headers: { connection: 'close', ...headers } };
  const response = await fetch(`http://127.0.0.1:${ports.http}${path}`, init);
  return { status: response.status, text: await response.text() };
};

async function metric(name: string): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${ports.http}/metrics`, { headers: { connection: 'close' } });
  const line = (await response.text()).split('\n').find((each) => each.startsWith(`barnabas_memory_${name} `));
  return Number(line?.split(' ')[1]);
}
const used = (use: string) => metric(`used_bytes{use="${use}"}`);

/** Numbers are sent as int32. The socket does not read. */
function send(protocol: keyof typeof ports, ...parts: readonly (string | number | Buffer)[]): Socket {
  const socket = connect(ports[protocol], '127.0.0.1').on('error', () => undefined);
  for (const part of parts)
    socket.write(typeof part === 'number' ? Buffer.from(part.toString(16).padStart(8, '0'), 'hex') : part);
  sockets.push(socket);
  return socket;
}

const STARTUP = [16, 196_608, 'user\0u\0\0'];
const postHead = (path: string, bytes: number) =>
  `POST ${path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${bytes}\r\n\r\n`;

beforeAll(async () => {
  ports.kafka = await reservePort();
  node = await startTestNode({
    config: {
      'barnabas.memory.budget.bytes': 64 * MiB,
      'kafka.listener': `127.0.0.1:${ports.kafka}`,
      'postgres.listener': '127.0.0.1:0',
    },
  });
  Object.assign(ports, { http: node.http?.port, postgres: node.postgres?.port });
  await run('topics', 'create', 'events', '--partitions', '1');
});
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await until(async () => (await used('requests')) + (await used('responses')) < MiB / 4);
});
afterAll(() => node?.stop(0));

test.each([
  ['kafka', [15 * MiB]],
  ['http', [postHead('/v1/logs', 8 * MiB)]],
  ['postgres', [...STARTUP, 'Q', 12 * MiB]],
] as const)('a half-sent %s request is reserved, listed, and displaced by a complete one', async (protocol, head) => {
  const aborts = await metric('aborts_total');
  const stalled = send(protocol, ...head, Buffer.alloc(100_000)).resume();
  await until(async () => (await used('requests')) >= 45 * MiB);
  const { out } = await run('cluster', 'memory', '--top', '1');
  expect(out).toMatch(new RegExp(`127.0.0.1 +${protocol} +\\d+ +[\\d.]+ MB`));
  expect((await post('/v1/topics/events/records', 'small')).status).toBe(200);
  const compressed = gzipSync('x'.repeat(900_000));
  expect((await post('/v1/topics/events/records', compressed, { 'content-encoding': 'gzip' })).status).toBe(200);
  await until(() => stalled.destroyed);
  expect(await metric('aborts_total')).toBeGreaterThan(aborts);
});

test.each(['http', 'postgres'] as const)('rows that a %s client does not read are charged to it', async (protocol) => {
  const sql = "SELECT repeat('x', 500000) AS text FROM generate_series(1, 1000)";
  if (protocol === 'http') send(protocol, postHead('/v1/sql', sql.length), sql);
  else send(protocol, ...STARTUP, 'Q', sql.length + 5, `${sql}\0`);
  await until(async () => {
    const [{ clients }] = JSON.parse((await run('cluster', 'memory', '--json')).out) as [
      { clients: { protocol: string; responseBytes: number }[] },
    ];
    return clients.some((client) => client.protocol === protocol && client.responseBytes >= 500_000);
  });
  expect(await used('responses')).toBeLessThan(8 * MiB);
});

test('a query whose state exceeds the budget gets a retriable error', async () => {
  const sql = "SELECT n, repeat('x', 100000) AS text FROM generate_series(1, 1000) AS n ORDER BY n DESC";
  expect(await post('/v1/sql', sql)).toEqual({ status: 429, text: expect.stringContaining('short of memory') });
});

test('prepared statements that exceed the budget are rejected with out_of_memory', async () => {
  const sql = `SELECT '${'x'.repeat(900_000)}'`;
  const parses = Array.from({ length: 30 }, (_, index) => ['P', sql.length + 10, `${10 + index}\0${sql}\0\0\0`]);
  let received = '';
  send('postgres', ...STARTUP, ...parses.flat()).on('data', (data: Buffer) => (received += data.toString()));
  await until(() => received.includes('C53200'));
});

test('the console cuts a result of large rows', async () => {
  const body = JSON.stringify({ sql: "SELECT repeat('x', 500000) AS text FROM generate_series(1, 100)" });
  const { text } = await post('/console/api/sql', body, {
    'content-type': 'application/json',
    'x-barnabas-console': '1',
  });
  const { results, isCut } = JSON.parse(text) as { results: { rows: unknown[] }[]; isCut: boolean };
  expect([results[0]?.rows.length, isCut]).toEqual([5, true]);
});

test('columns are inferred from a sample that is larger than the budget allows', async () => {
  await run('topics', 'create', 'large', '--partitions', '1');
  for (let id = 0; id < 45; id++)
    await post('/v1/topics/large/records', JSON.stringify({ id, text: 'x'.repeat(900_000) }));
  expect(await post('/v1/sql', 'SELECT id FROM large LIMIT 1')).toEqual({ status: 200, text: '{"id":0}\n' });
});
