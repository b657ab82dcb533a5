/** Queue workers in several languages share the records. Records that fail go to the dead-letter topic. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { BarnabasClient } from '@barnabas/client';
import { waitFor } from '../../support/until.js';
import { example, leftOut } from '../../support/examples';
import type { Language } from '../../support/examples';
import { Server } from '../../support/server';

// Only ends a test that hangs.
jest.setTimeout(600_000);

/** Several minutes, for languages that download and build their dependencies. */
const BUILD_MS = 900_000;
const WITH_WORKER = ['python', 'go', 'java'] as const;
const LANGUAGES = WITH_WORKER.filter((language) => leftOut(language) === undefined);

let server: Server;
let dataDir: string;
let client: BarnabasClient;
const workers: ChildProcess[] = [];

beforeAll(async () => {
  dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-workers-'));
  server = await Server.start({ dataDir, set: { 'num.partitions': 2 } });
  client = new BarnabasClient({ bootstrap: server.bootstrap });
});
afterAll(async () => {
  for (const worker of workers) worker.kill();
  await client?.close(1_000);
  await server?.stop();
  fs.rmSync(dataDir, { recursive: true, force: true });
});

/** The records that the worker has printed as processed. */
async function start(language: Language): Promise<string[]> {
  const { command, args, environment } = await example(language, 'worker');
  const worker = spawn(command, [...args, server.bootstrap, 'jobs'], { env: { ...process.env, ...environment } });
  workers.push(worker);
  const lines: string[] = [];
  createInterface({ input: worker.stdout }).on('line', (line) => void lines.push(line.split(' ')[2] ?? ''));
  return lines;
}

// Reports the other languages as skipped.
for (const language of WITH_WORKER.filter((item) => !LANGUAGES.includes(item))) {
  test.skip(`${language}: ${leftOut(language)}`, () => {});
}

test(
  'queue workers in every language share the records and process each once',
  async () => {
    const settings = { deliveryCountLimit: 2, retryBackoffMs: 1 };
    const jobs = client.queue('jobs', settings);
    // The group's configuration overrides the defaults that the example workers send.
    await client.admin().shareGroups().alterConfig('jobs', settings);
    const first = jobs.consumer({ maxRecords: 1 });
    await jobs.send({ value: 'first' });
    for await (const record of first) {
      await first.acknowledge(record);
      break;
    }
    await first.close();
    const lines = await Promise.all(LANGUAGES.map(start));
    const members = async (): Promise<number> => {
      const [group] = await client.admin().shareGroups().describe(['jobs']);
      return group?.members.length ?? 0;
    };
    await waitFor('every worker', async () => (await members()) >= LANGUAGES.length);
    const values = Array.from({ length: 100 }, (_, index) => `job-${index}`);
    await Promise.all(['bad-1', ...values].map((value) => jobs.send({ value })));
    const depth = async (): Promise<number> => {
      const [group] = await client.admin().shareGroups().describe(['jobs']);
      return group?.partitions.reduce((sum, one) => sum + one.depth, 0) ?? -1;
    };
    await waitFor('an empty queue', async () => (await depth()) === 0);
    expect(lines.flat().sort()).toEqual([...values].sort());
    for (const some of lines) expect(some.length).toBeGreaterThan(0);
    expect(await client.admin().shareGroups().redrive('jobs')).toBe(1);
  },
  BUILD_MS,
);
