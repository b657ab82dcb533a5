/**
 * `npm run suite -- connect`: Connect workers are killed, stopped, and frozen for longer than their session timeout,
 * while a source writes numbers and a sink copies them to files. The results are then verified:
 *   source   each part's numbers are in the topic once, in order, without gaps (exactly-once)
 *   sink     every record of the topic is in a file (at-least-once), with its value
 *
 *   npm run suite -- connect --seconds 60 --workers 3 --parts 6 --seed 1
 *
 * Exits with status 0 if all records are present, or 1 if any is missing or duplicated.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { NodeProcess } from '../../support/node-process.js';
import { Server } from '../../support/server.js';
import { endWith, positive } from '../../support/suite-helpers.js';

const SESSION_MS = 2_000;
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
    await call(url(), 'PUT', '/connectors/count/config', { ...COUNT, ...size });
    await call(url(), 'PUT', '/connectors/files/config', {
      'connector.class': 'FileSink',
      topics: 'numbers',
      folder,
      ...size,
    });

    const random = randomOf(Number(values.seed));
    const endMs = Date.now() + positive(values.seconds, 'seconds') * 1_000;
    await sleep(3_000);
    while (Date.now() < endMs) {
      await injectFault(workers, random, bootstrap);
      await sleep(500 + random() * 4_000);
    }
    log('calm');
    await call(url(), 'PUT', '/connectors/count/stop');
    const records = await readNumbers(client);
    return await compare(records, folder);
  } finally {
    await Promise.all(workers.map(({ process }) => process.stop()));
    await client.close(1_000);
    await server.kill();
  }
}

/** Returns the values by partition and offset, once no new record has arrived for a while. */
async function readNumbers(client: BarnabasClient): Promise<ReadonlyMap<string, number>> {
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  const partitions = Array.from({ length: parts }, (_, partition) => ({ topic: 'numbers', partition }));
  await consumer.assign(partitions.map((partition) => ({ ...partition, position: 'earliest' })));
  const found = new Map<string, number>();
  for (let quiet = 0; quiet < 10; ) {
    const records = await consumer.poll(500);
    quiet = records.length === 0 ? quiet + 1 : 0;
    for (const { partition, offset, value } of records) found.set(`${partition} ${offset}`, Number(value));
  }
  return found;
}

async function compare(records: ReadonlyMap<string, number>, folder: string): Promise<number> {
  let wrong = 0;
  const last = new Map<string, number>();
  for (const [place, value] of records) {
    const [partition = ''] = place.split(' ');
    const before = last.get(partition) ?? 0;
    if (value !== before + 1 && wrong++ < 10) log(`WRONG partition ${partition}: ${value} follows ${before}`);
    last.set(partition, value);
  }
  const written = () => {
    const lines = readdirSync(folder).flatMap((file) => readFileSync(path.join(folder, file), 'utf8').split('\n'));
    return {
      lines: lines.length,
      places: new Map(lines.map((line) => [line.split(' ', 2).join(' '), Number(line.split(' ')[2])])),
    };
  };
  const missingRecords = () => {
    const { places } = written();
    return [...records].filter(([place, value]) => places.get(place) !== value);
  };
  for (let tries = 0; tries < 60 && missingRecords().length > 0; tries++) await sleep(1_000);
  const left = missingRecords();
  for (const [place, value] of left.slice(0, 10))
    log(`MISSING in files: partition and offset ${place}, value ${value}`);
  log(
    `${records.size} records, ${wrong} out of order; ${left.length} missing in files, ${written().lines} lines there`,
  );
  return wrong + left.length === 0 ? 0 : 1;
}

endWith(async () => {
  const code = await main();
  if (code === 0) rmSync(root, { recursive: true, force: true });
  else log(`see ${root}`);
  return code;
});
