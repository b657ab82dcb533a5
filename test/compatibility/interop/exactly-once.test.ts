/**
 * Thin clients that consume, transform and produce exactly once. Each input has one committed output, even though the
 * client is killed and restarted.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { example } from '../../support/examples';
import type { Program } from '../../support/examples';
import { Server } from '../../support/server';

const RECORDS = 400;
const BUILD_MS = 600_000;

let server: Server;
let dataDir: string;
let client: BarnabasClient;
const running = new Set<ChildProcess>();

beforeAll(async () => {
  dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-once-'));
  const set = { 'group.consumer.session.timeout.ms': 2_000, 'group.consumer.heartbeat.interval.ms': 500 };
  server = await Server.start({ dataDir, set: { 'num.partitions': 2, ...set } });
  client = new BarnabasClient({ bootstrap: server.bootstrap });
}, 180_000);
afterAll(async () => {
  for (const child of running) child.kill('SIGKILL');
  await client?.close(1_000);
  await server?.stop();
  fs.rmSync(dataDir, { recursive: true, force: true });
}, 180_000);

function start({ command, args, environment }: Program, from: string, to: string): ChildProcess {
  const env = { ...process.env, ...environment };
  const child = spawn(command, [...args, server.bootstrap, `${to}-1`, from, to], { env, stdio: 'ignore' });
  running.add(child);
  child.on('exit', () => running.delete(child));
  return child;
}

/** Reads until there are this many outputs, and returns them. */
async function outputs(to: string, count: number): Promise<string[]> {
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  await consumer.assign([0, 1].map((partition) => ({ topic: to, partition, position: 'earliest' as const })));
  const values: string[] = [];
  for await (const { value } of consumer) {
    values.push(String(value));
    if (values.length >= count) break;
  }
  await consumer.close();
  return values;
}

test.each(['python', 'go'] as const)(
  'the %s exactly-once example writes one result per input record',
  async (language) => {
    const [from, to] = [`${language}-in`, `${language}-out`];
    await client.admin().createTopics([from, to].map((name) => ({ name, partitions: 2 })));
    const program = await example(language, language === 'python' ? 'exactly_once' : 'exactly-once');
    const producer = client.producer({ lingerMs: 0, batchSize: 200 });
    const inputs = Array.from({ length: RECORDS }, (_, index) => `record ${index}`);
    const send = (values: readonly string[]) =>
      Promise.all(values.map((value) => producer.send({ topic: from, key: value, value })));
    await send(inputs.slice(0, RECORDS / 2));
    const first = start(program, from, to);
    await outputs(to, 1);
    first.kill('SIGKILL');
    start(program, from, to);
    await send(inputs.slice(RECORDS / 2));
    await outputs(to, RECORDS);
    // Any duplicate would appear before this record.
    await send(['last']);
    const result = await outputs(to, RECORDS + 1);
    expect(result.sort()).toEqual([...inputs, 'last'].map((value) => value.toUpperCase()).sort());
  },
  BUILD_MS,
);
