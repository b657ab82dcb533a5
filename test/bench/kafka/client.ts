/** Runs a measured client in its own process: `client.js PLAN`, with the plan as JSON. Prints one line of JSON. */
import fs from 'node:fs';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { DRIVERS } from './drivers.js';
import type { Driver, DriverName } from './drivers.js';

export type ClientPlan = { readonly driver: DriverName; readonly bootstrap: string; readonly topic: string } & (
  | {
      readonly mode: 'produce';
      /** A file with 256 lines. */
      readonly payload: string;
      readonly records: number;
      readonly warmUp: number;
      readonly batchBytes: number;
    }
  | { readonly mode: 'consume'; readonly records: number }
  | { readonly mode: 'latency'; readonly rate: number; readonly seconds: number; readonly warmUpSeconds: number }
);
type Plan<Mode extends ClientPlan['mode']> = Extract<ClientPlan, { mode: Mode }>;

export interface Produced {
  readonly seconds: number;
}
export interface Consumed {
  readonly records: number;
  readonly bytes: number;
  readonly seconds: number;
}
/** Milliseconds from when a record was due to be sent until the consumer had it. */
export interface Latency {
  readonly records: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

async function produce(driver: Driver, plan: Plan<'produce'>): Promise<Produced> {
  const lines = fs.readFileSync(plan.payload, 'latin1').trimEnd().split('\n');
  const values = lines.map((line) => Buffer.from(line, 'latin1'));
  let started = 0;
  await driver.produce({ ...plan, values, warm: () => (started = performance.now()) });
  return { seconds: (performance.now() - started) / 1000 };
}

/** The clock starts at the first records, so joining a group is excluded, as in ConsumerPerformance's fetch time. */
async function consume(driver: Driver, plan: Plan<'consume'>): Promise<Consumed> {
  let records = 0;
  let bytes = 0;
  let started: number | undefined;
  await driver.consume(plan.topic, (values) => {
    started ??= performance.now();
    for (const value of values) bytes += value.length;
    records += values.length;
    return records < plan.records;
  });
  return { records, bytes, seconds: (performance.now() - (started ?? 0)) / 1000 };
}

async function latency(driver: Driver, { topic, rate, seconds, warmUpSeconds }: Plan<'latency'>): Promise<Latency> {
  const total = rate * (seconds + warmUpSeconds);
  const latencies: number[] = [];
  let seen = 0;
  let startedAt = Number.POSITIVE_INFINITY;
  let sending: NodeJS.Timeout | undefined;
  await new Promise<void>((resolve, reject) => {
    const start = (): void => {
      startedAt = performance.now() + 50;
      let sent = 0;
      sending = setInterval(() => {
        // The first record is sent immediately.
        const due = Math.min(total, Math.floor(((performance.now() - startedAt) / 1000) * rate) + 1);
        for (; sent < due; sent++) driver.sendNow(topic, Buffer.from(`${sent}`.padEnd(100))).catch(reject);
        if (sent === total) clearInterval(sending);
      }, 1);
    };
    const onRecords = (values: readonly Buffer[]): boolean => {
      const now = performance.now();
      for (const value of values) {
        const number = Number(value.toString('latin1'));
        // Both directions are open before the clock starts: the first record has come through.
        if (number < 0) start();
        else if (number === seen) {
          seen += 1;
          if (number >= rate * warmUpSeconds) latencies.push(now - startedAt - (number * 1000) / rate);
        } else reject(new Error(`record ${number} came where ${seen} was due`));
      }
      if (seen === total) resolve();
      return seen < total;
    };
    driver.consume(topic, onRecords).catch(reject);
    driver.sendNow(topic, Buffer.from('-1'.padEnd(100))).catch(reject);
  });
  latencies.sort((a, b) => a - b);
  const percentileOf = (share: number): number =>
    latencies[Math.min(latencies.length - 1, Math.floor(latencies.length * share))] ?? NaN;
  return { records: latencies.length, p50: percentileOf(0.5), p99: percentileOf(0.99), max: percentileOf(1) };
}

function measure(driver: Driver, plan: ClientPlan): Promise<Produced | Consumed | Latency> {
  switch (plan.mode) {
    case 'produce':
      return produce(driver, plan);
    case 'consume':
      return consume(driver, plan);
    case 'latency':
      return latency(driver, plan);
  }
}

async function main(): Promise<void> {
  const plan = JSON.parse(process.argv[2] ?? '') as ClientPlan;
  const driver = await DRIVERS[plan.driver](plan.bootstrap);
  process.stdout.write(`${JSON.stringify(await measure(driver, plan))}\n`);
  // A client that does not close in time has still been measured.
  await Promise.race([driver.close().catch(() => undefined), sleep(5000)]);
}

main().then(
  () => process.exit(0),
  (error: unknown) => {
    console.error(error);
    process.exit(1);
  },
);
