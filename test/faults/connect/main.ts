/**
 * `npm run suite -- connect`: Connect workers are killed, stopped, and frozen for longer than their session timeout,
 * while a source writes numbers and a sink copies them to files. The results are then verified:
 *   source   each part's numbers are in the topic once, in order, without gaps (exactly-once)
 *   sink     every record of the topic is in a file (at-least-once), with its value
 *
 *   npm run suite -- connect --seconds 60 --workers 3 --parts 6 --seed 1
 *
 * One fault is injected for every five of --seconds, however long they take. Exits with status 0 if all records are present, or 1 if any is missing or duplicated.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import type { ConsumerRecord } from '@barnabas/client';
import { NodeProcess } from '../../support/node-process.js';
import { Server } from '../../support/server.js';
import { endWith, positive } from '../../support/suite-helpers.js';
import { readLog } from '../../support/read-log.js';
import { waitFor } from '../../support/until.js';
import { checkDelivery } from '../../support/delivery.js';

const SESSION_MS = 2_000;
const SECONDS_PER_FAULT = 5;
const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '60' },
    workers: { type: 'string', default: '3' },
    parts: { type: 'string', default: '6' },
    seed: { type: 'string', default: '1' },
  },
});
const parts = Number(values.parts);

/** Mulberry32: the same faults for the same seed. */
function randomOf(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

interface RunningWorker {
  readonly process: NodeProcess;
  readonly url: string;
}

const root = mkdtempSync(path.join(os.tmpdir(), 'barnabas-connect-'));
const log = (text: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);

async function startWorker(bootstrap: string): Promise<RunningWorker> {
  const settings = ['listeners=http://127.0.0.1:0', 'offset.flush.interval.ms=200', 'task.restart.backoff.ms=200'];
  const process = new NodeProcess({
    args: [
      ...['--json', '--bootstrap', bootstrap, 'connect', 'start', '--stop-with-stdin'],
      ...['--plugin', path.join(__dirname, 'chaos-connectors.js')],
      ...settings.flatMap((setting) => ['--set', setting]),
    ],
    logFile: path.join(root, 'workers.log'),
  });
  const startMs = performance.now();
  const { url } = (await process.ready) as unknown as { readonly url: string };
  log(`${url} started in ${Math.round(performance.now() - startMs)} ms`);
  return { process, url };
}

async function call(url: string, method: string, where: string, body?: object): Promise<string> {
  const init =
    body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
  const response = await fetch(url + where, { method, ...init });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${where}: ${response.status} ${text}`);
  return text;
}

/** Retries, because a worker rejects changes during a rebalance, which a busy machine can cause at any time. */
function put(url: string, where: string, body?: object): Promise<void> {
  return waitFor(`PUT ${where}`, () => call(url, 'PUT', where, body).then(() => true), { retryErrors: true });
}

const COUNT = { 'connector.class': 'CountSource', topic: 'numbers', parts: `${parts}` };

/** Injects one fault, and returns its repair. */
async function injectFault(workers: RunningWorker[], random: () => number, bootstrap: string): Promise<void> {
  const workerIndex = Math.floor(random() * workers.length);
  const victim = workers[workerIndex];
  if (victim === undefined) return;
  const kind =
    ['kill', 'stop', 'freeze', 'restart tasks', 'divide again', 'divide again'][Math.floor(random() * 6)] ?? '';
  log(`${kind} ${victim.url}`);
  if (kind === 'freeze') {
    victim.process.signal('SIGSTOP');
    await sleep(SESSION_MS * (0.5 + random() * 2));
    victim.process.signal('SIGCONT');
    return;
  }
  if (kind === 'restart tasks') {
    await call(victim.url, 'POST', '/connectors/count/restart?includeTasks=true').catch((error) => log(String(error)));
    return;
  }
  if (kind === 'divide again') {
    const size = { 'tasks.max': `${1 + Math.floor(random() * parts)}` };
    await call(victim.url, 'PATCH', '/connectors/count/config', size).catch((error) => log(String(error)));
    return;
  }
  if (kind === 'kill') await victim.process.kill();
  else await victim.process.stop();
  await sleep(random() * SESSION_MS * 2);
  workers[workerIndex] = await startWorker(bootstrap);
}

async function main(): Promise<number> {
  const server = await Server.start({
    dataDir: path.join(root, 'data'),
    set: { 'group.consumer.session.timeout.ms': SESSION_MS, 'group.consumer.heartbeat.interval.ms': 500 },
  });
  const { bootstrap } = server;
  const client = new BarnabasClient({ bootstrap });
  const workers: RunningWorker[] = [];
  try {
    await client.admin().createTopics([{ name: 'numbers', partitions: parts }]);
    for (let n = 0; n < Number(values.workers); n++) workers.push(await startWorker(bootstrap));
    const url = () => workers[0]?.url ?? '';
    const folder = path.join(root, 'files');
    mkdirSync(folder);
    const size = { 'tasks.max': '3' };
    await put(url(), '/connectors/count/config', { ...COUNT, ...size });
    await put(url(), '/connectors/files/config', {
      'connector.class': 'FileSink',
      topics: 'numbers',
      folder,
      ...size,
    });

    const random = randomOf(Number(values.seed));
    const faults = Math.ceil(positive(values.seconds, 'seconds') / SECONDS_PER_FAULT);
    await waitForNewNumbers(client);
    for (let fault = 0; fault < faults; fault++) {
      await injectFault(workers, random, bootstrap);
      await sleep(500 + random() * 4_000);
    }
    log('calm');
    await waitForNewNumbers(client);
    await put(url(), '/connectors/count/stop');
    return await compare(client, folder);
  } finally {
    await Promise.all(workers.map(({ process }) => process.stop()));
    await client.close(1_000);
    await server.kill();
  }
}

/** Waits until the source has committed a new number in every partition. */
async function waitForNewNumbers(client: BarnabasClient): Promise<void> {
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  const places = Array.from({ length: parts }, (_, partition) => ({ topic: 'numbers', partition }));
  await consumer.assign(places.map((place) => ({ ...place, position: 'latest' })));
  const advanced = new Set<number>();
  await waitFor('new numbers in every partition', async () => {
    for (const { partition } of await consumer.poll(200)) advanced.add(partition);
    return advanced.size === parts;
  });
  await consumer.close();
}

async function compare(client: BarnabasClient, folder: string): Promise<number> {
  const records = await readLog(client, 'numbers', 'read_committed');
  let wrong = 0;
  const last = new Map<number, number>();
  for (const { partition, value } of records) {
    const [before, number] = [last.get(partition) ?? 0, Number(value)];
    if (number !== before + 1 && wrong++ < 10) log(`WRONG partition ${partition}: ${number} follows ${before}`);
    last.set(partition, number);
  }
  const lineOf = ({ partition, offset, value }: ConsumerRecord) => `${partition} ${offset} ${Number(value)}`;
  const placeOf = (line: string) => line.split(' ', 2).join(' ');
  const expected = records.map(lineOf);
  const written = () =>
    readdirSync(folder).flatMap((file) => readFileSync(path.join(folder, file), 'utf8').split('\n'));
  const problems = await checkDelivery({
    receiver: 'the sink (partition, offset and value)',
    missing: () => {
      const latest = new Map(written().map((line) => [placeOf(line), line]));
      return expected.filter((line) => latest.get(placeOf(line)) !== line);
    },
    stored: async () => (await readLog(client, 'numbers', 'read_committed')).map(lineOf),
  });
  for (const problem of problems) log(problem);
  log(`${records.length} records, ${wrong} out of order; ${written().length} lines in files`);
  if (wrong + problems.length > 0) return 1;
  // The source's tasks may have committed more records before they stopped.
  return (await readLog(client, 'numbers', 'read_committed')).length === records.length ? 0 : compare(client, folder);
}

endWith(async () => {
  const code = await main();
  if (code === 0) rmSync(root, { recursive: true, force: true });
  else log(`see ${root}`);
  return code;
});
