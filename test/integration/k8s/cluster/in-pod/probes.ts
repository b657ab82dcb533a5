/**
 * Measures how long each kind of client pauses when a node fails. Each has its own connections, and repeats one
 * operation (operations.ts).
 *
 *   GET /report   waits until every client has continued, and returns the longest pauses since the previous report
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, serveReports } from './connection.js';
import { PARTITIONS, admin, calls, groups, queues, transactions, writes } from './operations.js';
import type { Operation, Setup } from './operations.js';
import { PauseMeter } from './pause-meter.js';
import type { Pause } from './pause-meter.js';

/** To the brokers, through a gateway on another node, or through the gateway on the failing node. */
export type Route = 'direct' | 'gateway' | 'lost gateway';

export interface ProbeReport extends Pause {
  readonly kind: string;
  readonly route: Route;
  readonly errors: readonly string[];
}

type Kinds = Readonly<Record<string, (setup: Setup) => Promise<Operation>>>;

const { SURVIVING_GATEWAY = '', LOST_GATEWAY = '', PREFIX = '', BROKER_ID = '' } = process.env;
const INTERVAL_MS = 500;
const REPORT_TIMEOUT_MS = 60_000;

const probes: { kind: string; route: Route; meter: PauseMeter; errors: string[] }[] = [];

async function start(kinds: Kinds, route: Route, host: string): Promise<void> {
  for (const [kind, prepare] of Object.entries(kinds)) {
    const client = connect(host, route === 'direct' ? {} : { route: 'bootstrap' });
    const topic = `${PREFIX}${route.replace(' ', '-')}-${kind}`;
    const errors: string[] = [];
    const onError = (error: unknown): void => {
      console.log(`${kind} (${route}) failed: ${String(error)}`);
      errors.push(String(error));
    };
    await client.admin().createTopics([{ name: topic, partitions: PARTITIONS.length }]);
    const operation = await prepare({ client, host, topic, brokerId: Number(BROKER_ID), onError });
    await operation();
    const meter = new PauseMeter(Date.now());
    probes.push({ kind, route, meter, errors });
    void (async () => {
      for (;;) {
        await sleep(INTERVAL_MS);
        await operation().then(() => meter.succeed(Date.now()), onError);
      }
    })();
  }
}

async function takeReport(): Promise<readonly ProbeReport[]> {
  const askedMs = Date.now();
  const isWaiting = () => probes.some(({ meter }) => meter.lastSuccessMs <= askedMs);
  while (isWaiting() && Date.now() < askedMs + REPORT_TIMEOUT_MS) await sleep(INTERVAL_MS);
  return probes.map(({ kind, route, meter, errors }) => ({
    kind,
    route,
    errors: errors.splice(0),
    ...meter.take(Date.now()),
  }));
}

async function main(): Promise<void> {
  await Promise.all([
    start({ writes, groups, queues, transactions, admin }, 'direct', SURVIVING_GATEWAY),
    start({ writes, groups, queues, transactions, admin, calls }, 'gateway', SURVIVING_GATEWAY),
    start(LOST_GATEWAY === '' ? {} : { writes, groups, queues }, 'lost gateway', LOST_GATEWAY),
  ]);
  await takeReport();
  serveReports(takeReport);
}

void main();
