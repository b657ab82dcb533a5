/**
 * Moves data through the bundled connectors while their workers, tasks and targets are killed, and compares both ends:
 *
 *   npm run suite -- connectors --minutes 10 --seed 1 [--only files,tables,mysql,bucket,lake,devices,jobs,entries,web]
 *     [--faults kill,restart,crash,freeze,sleep,stall] [--settle 90] [--keep]
 *
 * The external systems are real: files; PostgreSQL, MariaDB, Redis, Mosquitto and RabbitMQ from Debian's packages; an
 * S3-compatible store from PyPI; Iceberg's catalog from Maven Central; and HTTP servers. Each sink also receives a
 * record that its target rejects (see poison-records.ts).
 *
 * Data must flow again within --settle seconds of a fault. After the last write, a difference between the ends is final
 * once nothing has changed for the same period. Both periods are longer on an overloaded machine.
 *
 * Exits with status 0 if both ends are equal, or 1 if they differ or the data stalled. On failure the log directory is
 * kept, as with --keep.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { SeededRandom } from '@barnabas/common';
import { Server } from '../../support/server.js';
import { chosen, endWith, positive } from '../../support/suite-helpers.js';
import { requireTools } from '../../support/tools.js';
import { isMetInTime } from '../../support/until.js';
import { MosquittoServer, RabbitServer } from './brokers.js';
import { Faults, FAULTS } from './faults.js';
import { IcebergCatalog, IcebergScenario } from './iceberg.js';
import { MqttScenario, RabbitMqScenario } from './message-brokers.js';
import { PoisonRecords, toleranceOf } from './poison-records.js';
import { MysqlScenario } from './mysql.js';
import { MysqlServer } from './mysql-server.js';
import { PostgresServer } from './postgres-server.js';
import { S3Server, WorkerProcess } from './processes.js';
import { RedisScenario, RedisServer } from './redis.js';
import { S3Scenario, FilesScenario, PostgresScenario, HttpScenario } from './scenarios.js';
import type { Scenario } from './scenarios.js';

/** A killed worker's tasks go to the other one when its session is over: 45 seconds by default. */
const SETTINGS = {
  'offsets.topic.num.partitions': 2,
  'transaction.state.log.num.partitions': 2,
  'group.consumer.session.timeout.ms': 10_000,
  'group.consumer.heartbeat.interval.ms': 500,
};

/** How often the remaining differences are printed. */
const REPORT_INTERVAL_MS = 10_000;

/** Returns the scenarios that make no progress within the time limit. */
async function stalledScenarios(scenarios: readonly Scenario[], timeoutMs: number): Promise<string[]> {
  const movesOn = async (scenario: Scenario): Promise<string[]> => {
    const before = await scenario.arrived();
    const hasMoved = async () => ![undefined, before].includes(await scenario.arrived());
    return (await isMetInTime(hasMoved, { timeoutMs })) ? [] : [scenario.name];
  };
  return (await Promise.all(scenarios.map(movesOn))).flat();
}

const SCENARIOS = ['files', 'tables', 'mysql', 'bucket', 'lake', 'devices', 'jobs', 'entries', 'web'];

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '1' },
      seed: { type: 'string', default: '1' },
      only: { type: 'string', default: SCENARIOS.join(',') },
      faults: { type: 'string', default: FAULTS.join(',') },
      settle: { type: 'string', default: '90' },
      keep: { type: 'boolean', default: false },
    },
  });
  const faultMs = positive(values.minutes, 'minutes') * 60_000;
  const random = new SeededRandom(Number(values.seed));
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-connectors-'));
  const log = path.join(folder, 'workers.log');
  const selectedNames = chosen(values.only, SCENARIOS, 'scenario');
  const faultNames = chosen(values.faults, FAULTS, 'fault');
  const isAnySelected = (...names: readonly string[]): boolean => names.some((name) => selectedNames.includes(name));
  if (isAnySelected('lake')) requireTools('java', 'maven', 'python');
  const postgres = isAnySelected('tables', 'bucket') ? await PostgresServer.start() : undefined;
  const mysql = isAnySelected('mysql') ? await MysqlServer.start() : undefined;
  const mosquitto = isAnySelected('devices') ? await MosquittoServer.start() : undefined;
  const rabbit = isAnySelected('jobs') ? await RabbitServer.start() : undefined;
  const redis = isAnySelected('entries') ? await RedisServer.start() : undefined;
  const store = isAnySelected('bucket') ? await S3Server.start() : undefined;
  const server = await Server.start({ dataDir: path.join(folder, 'node'), set: SETTINGS });
  const scenarios: Scenario[] = [
    ...(isAnySelected('files') ? [new FilesScenario(folder)] : []),
    ...(postgres !== undefined && isAnySelected('tables') ? [new PostgresScenario(postgres)] : []),
    ...(mosquitto !== undefined ? [new MqttScenario(folder, mosquitto)] : []),
    ...(rabbit !== undefined ? [new RabbitMqScenario(folder, rabbit)] : []),
    ...(redis !== undefined ? [new RedisScenario(redis)] : []),
    ...(mysql !== undefined ? [new MysqlScenario(folder, mysql)] : []),
    ...(postgres !== undefined && store !== undefined ? [new S3Scenario(postgres, store)] : []),
    ...(isAnySelected('lake') ? [new IcebergScenario(folder, await IcebergCatalog.start(folder))] : []),
    ...(isAnySelected('web') ? [new HttpScenario()] : []),
  ];
  const startWorker = (): Promise<WorkerProcess> => WorkerProcess.start(server.bootstrap, log);
  const workers = [await startWorker(), await startWorker()];

  const request = async (method: string, place: string, body?: unknown): Promise<unknown> => {
    const init =
      body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
    const response = await fetch(`${workers[0]?.url}${place}`, { method, ...init });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${place}: ${response.status} ${text}`);
    return text === '' ? undefined : JSON.parse(text);
  };

  const connectors: string[] = [];
  for (const scenario of scenarios) {
    await scenario.prepare();
    for (const [name, config] of Object.entries(scenario.connectors())) {
      await request('PUT', `/connectors/${name}/config`, { ...config, ...toleranceOf(scenario, name) });
      connectors.push(name);
    }
  }

  const faults = new Faults(faultNames, {
    random,
    server,
    workers,
    startWorker,
    store,
    crashing: [postgres, mysql, redis].filter((item) => item !== undefined),
    restartTask: async () => {
      const name = connectors[random.below(connectors.length)];
      // A task that moves at this moment cannot be restarted.
      await request('POST', `/connectors/${name}/tasks/0/restart`).catch(() => undefined);
    },
  });
  const poisonRecords = new PoisonRecords(server.bootstrap, scenarios);
  const startMs = Date.now();
  const endMs = startMs + faultMs;
  const settleMs = Number(values.settle) * 1_000;
  const seconds = (): string => ((Date.now() - startMs) / 1_000).toFixed(1);
  let isWriting = true;
  const writers = scenarios.map(async (scenario) => {
    const own = new SeededRandom(Number(values.seed) + scenario.name.length);
    while (isWriting) {
      await scenario.write(own);
      await sleep(own.below(40));
    }
  });
  // Waits for progress between faults, or they would prove nothing. Every fourth fault overlaps the previous one.
  let stuck: string[] = [];
  while (Date.now() < endMs && stuck.length === 0) {
    await sleep(1_000 + random.below(4_000));
    const fault = faults.next();
    console.log(`${seconds()} s: ${fault}`);
    await faults.inject(fault);
    if (random.below(4) > 0) stuck = await stalledScenarios(scenarios, settleMs);
  }
  await poisonRecords.write();
  isWriting = false;
  await Promise.all(writers);

  for (const name of stuck) console.log(`${seconds()} s: ${name}: nothing has arrived for ${values.settle} s or more`);
  let differences: string[] = [];
  let nextReportMs = 0;
  const areEqual = async (): Promise<boolean> => {
    const results = await Promise.all(
      scenarios.map(async (scenario) => {
        const difference = await scenario.difference();
        return difference === undefined ? [] : [`${scenario.name}: ${difference}`];
      }),
    );
    results.push(await poisonRecords.missing());
    if (results.flat().join() !== differences.join() && Date.now() > nextReportMs) {
      for (const difference of results.flat()) console.log(`${seconds()} s: ${difference}`);
      nextReportMs = Date.now() + REPORT_INTERVAL_MS;
    }
    differences = results.flat();
    return differences.length === 0;
  };
  if (!(await isMetInTime(areEqual, { timeoutMs: settleMs, intervalMs: 1_000, progress: () => differences.join() }))) {
    differences.push('the ends have stopped changing');
  }

  if (differences.length + stuck.length > 0) {
    for (const difference of differences) console.log(difference);
    for (const name of connectors) console.log(JSON.stringify(await request('GET', `/connectors/${name}/status`)));
  }
  await poisonRecords.close();
  for (const scenario of scenarios) await scenario.close();
  for (const worker of workers) await worker.end('SIGTERM');
  await server.stop();
  await store?.stop();
  await postgres?.stop();
  await mysql?.stop();
  await redis?.stop();
  await mosquitto?.stop();
  await rabbit?.stop();
  if (differences.length + stuck.length > 0) {
    console.log(`the ends differ, or data stalled; logs are in ${folder}`);
    return 1;
  }
  if (values.keep) console.log(`logs are in ${folder}`);
  else fs.rmSync(folder, { recursive: true });
  console.log(`${scenarios.map(({ name }) => name).join(', ')}: both ends are equal`);
  return 0;
}

endWith(main);
