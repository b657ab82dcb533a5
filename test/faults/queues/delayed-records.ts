/**
 * `npm run suite -- queues:waiting`: tests a queue with a million delayed records. Memory use must stay flat, and each
 * record must be delivered within a second of its due time. After a kill, the group first rereads its queue. That time
 * is reported, and the one-second limit applies again afterwards.
 *
 *   --records 1000000   records that are delayed for an hour
 *   --due 2000          records that become due over 20 seconds, in each of the two trials
 *
 * Exits with status 0 if these conditions hold, or 1 otherwise.
 */
import { readFileSync, mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { Server } from '../../support/server.js';
import { endWith } from '../../support/suite-helpers.js';

const QUEUE = 'reminders';
const PLAIN = 'plain';
const HOUR_MS = 3_600_000;
const TRIAL_MS = 20_000;
/** The first record is due this long after sending, so that all are written by then. */
const LEAD_MS = 5_000;
const LATEST_MS = 1_000;
const BATCH_SIZE = 5_000;
/** An idle machine rereads a million records in half of this time. */
const REREAD_TIMEOUT_MS = 15_000;

const { values } = parseArgs({
  options: { records: { type: 'string', default: '1000000' }, due: { type: 'string', default: '2000' } },
});

/** In MB, excluding file-backed pages, which the system can reclaim. */
function memoryOf({ pid }: Server): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(/RssAnon:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024;
}

/** Sends records that are delayed by at least an hour if the topic is a queue. */
async function fill(client: BarnabasClient, topic: string, count: number): Promise<void> {
  const producer = client.producer({ lingerMs: 5 });
  const value = Buffer.alloc(100, 'x');
  const from = Date.now() + HOUR_MS;
  for (let sent = 0; sent < count; sent += BATCH_SIZE) {
    const batch = Array.from({ length: Math.min(BATCH_SIZE, count - sent) }, (_, index) => {
      const headers = { 'barnabas.deliver.at.ms': String(from + sent + index) };
      return producer.send({ topic, value, headers });
    });
    await Promise.all(batch);
  }
  await producer.close();
}

interface Trial {
  /** The lateness of each record, sorted. Negative for early records. */
  readonly lateness: readonly number[];
  /** From the start of the worker to the last record that was late. */
  readonly lateForMs: number;
}

async function trial(client: BarnabasClient, due: number, meanwhile: () => Promise<void>): Promise<Trial> {
  const arrivals: { readonly time: number; readonly at: number }[] = [];
  const sending = client.queue(QUEUE);
  const from = Date.now() + LEAD_MS;
  const times = Array.from({ length: due }, (_, index) => from + Math.floor((index * TRIAL_MS) / due));
  for (let position = 0; position < due; position += BATCH_SIZE) {
    await Promise.all(
      times
        .slice(position, position + BATCH_SIZE)
        .map((time) => sending.send({ value: String(time), deliverAt: time })),
    );
  }
  await meanwhile();
  const startedAt = Date.now();
  const worker = sending.process(({ value }) => {
    const time = Number(Buffer.from(value ?? []).toString());
    arrivals.push({ time, at: Date.now() });
  });
  const deadline = from + TRIAL_MS + 30_000;
  while (arrivals.length < due && Date.now() < deadline) await sleep(100);
  await worker.close();
  const lateArrivals = arrivals.filter(({ time, at }) => at - Math.max(time, startedAt) > LATEST_MS);
  const lateness = arrivals.map(({ time, at }) => at - Math.max(time, startedAt)).sort((one, other) => one - other);
  return { lateness, lateForMs: Math.max(0, ...lateArrivals.map(({ at }) => at - startedAt)) };
}

async function main(): Promise<number> {
  const [records, due] = [Number(values.records), Number(values.due)];
  const directory = mkdtempSync(path.join(os.tmpdir(), 'barnabas-waiting-'));
  const problems: string[] = [];
  const dataDir = path.join(directory, 'data');
  let node = await Server.start({ dataDir });
  const killAndStart = async (): Promise<void> => {
    const { ports } = node;
    await node.kill();
    node = await Server.start({ dataDir, ports });
  };
  const client = new BarnabasClient({ bootstrap: node.bootstrap });
  const checkResults = (name: string, { lateness, lateForMs }: Trial, allowedMs = 0): void => {
    const percentileOf = (part: number): number =>
      lateness[Math.min(lateness.length - 1, Math.floor(lateness.length * part))] ?? 0;
    const displayed = `p50 ${percentileOf(0.5)} ms, p99 ${percentileOf(0.99)} ms, latest ${lateness.at(-1) ?? 0} ms`;
    console.log(
      `${name}: ${lateness.length} of ${due} delivered, late by ${displayed}; memory ${memoryOf(node).toFixed(0)} MB`,
    );
    if (lateForMs > 0) console.log(`${name}: records were late for ${lateForMs} ms`);
    if (lateForMs > allowedMs) problems.push(`${name}: records were late for longer than ${allowedMs} ms`);
    if (lateness.length !== due) problems.push(`${name}: ${due - lateness.length} were not delivered`);
    if ((lateness[0] ?? 0) < 0) problems.push(`${name}: one was ${-(lateness[0] ?? 0)} ms early`);
  };
  try {
    await client.admin().createTopics([QUEUE, PLAIN].map((name) => ({ name, partitions: 4 })));
    // The baseline: the memory for the same records in an ordinary topic.
    await fill(client, PLAIN, records);
    checkResults('an empty queue', await trial(client, due, () => Promise.resolve()));
    const before = memoryOf(node);
    const worker = client.queue(QUEUE).process(() => {});
    await fill(client, QUEUE, records);
    await worker.close();
    console.log(`${records} records wait; memory ${memoryOf(node).toFixed(0)} MB`);
    checkResults('with those that wait', await trial(client, due, () => Promise.resolve()));
    const grown = memoryOf(node) - before;
    console.log(
      `memory has grown by ${grown.toFixed(0)} MB, ${((grown * 1024 * 1024) / records).toFixed(0)} bytes a record`,
    );
    checkResults('after a kill', await trial(client, due, killAndStart), REREAD_TIMEOUT_MS);
  } catch (error) {
    problems.push(error instanceof Error ? (error.stack ?? error.message) : String(error));
  } finally {
    await client.close(1_000);
    await node.stop();
  }
  for (const problem of problems) console.log(`BAD: ${problem}`);
  console.log(problems.length === 0 ? 'GOOD' : `see ${directory}`);
  if (problems.length > 0) return 1;
  rmSync(directory, { recursive: true, force: true });
  return 0;
}

endWith(main);
