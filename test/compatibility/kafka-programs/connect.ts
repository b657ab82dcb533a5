/**
 * Kafka Connect: two workers move the lines of a file to a topic, and from there into files, while one worker is killed
 * and the group's coordinator moves. No line may be missing in the end.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '../../support/until.js';
import { reservePorts } from '../../support/ports.js';
import type { Cluster } from './cluster.js';
import { JavaProgram } from './java.js';

const GROUP = 'workers';
const LINES = 2_000;
const BATCH = 50;
const PAUSE_MS = 500;

export async function moveLines(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const { directory, kafka, client } = cluster;
  const [input, output] = [path.join(directory, 'lines'), path.join(directory, 'moved')];
  fs.writeFileSync(input, '');
  fs.mkdirSync(output);
  await client.admin().createTopics([{ name: 'lines', partitions: 4 }]);
  const ports = await reservePorts(2);
  const workers = ports.map((port) => {
    const storage = ['config', 'offset', 'status'].flatMap((kind) => [
      `${kind}.storage.topic=connect-${kind}`,
      `${kind}.storage.replication.factor=1`,
    ]);
    const converters = ['key', 'value'].map(
      (kind) => `${kind}.converter=org.apache.kafka.connect.storage.StringConverter`,
    );
    const settings = [
      ...[`bootstrap.servers=${kafka}`, `group.id=${GROUP}`, `listeners=http://127.0.0.1:${port}`],
      ...['offset.flush.interval.ms=500', 'scheduled.rebalance.max.delay.ms=1000'],
      ...['session.timeout.ms=6000', 'heartbeat.interval.ms=1000', 'plugin.discovery=only_scan'],
    ];
    const file = path.join(directory, `worker-${port}.properties`);
    fs.writeFileSync(file, [...settings, ...storage, ...converters, ''].join('\n'));
    return new JavaProgram('org.apache.kafka.connect.cli.ConnectDistributed', [file], `${file}.log`);
  });
  try {
    const [first = 0] = ports;
    await waitFor('a worker that answers', async () => (await query(first, 'connectors')) !== undefined);
    await create(first, 'source', { 'connector.class': 'LineSource', 'tasks.max': '1', file: input, topic: 'lines' });
    await create(first, 'sink', {
      'connector.class': 'LineSink',
      'tasks.max': '4',
      directory: output,
      topics: 'lines',
    });
    await waitFor('five tasks that run, at both workers', async () => {
      const tasks = await tasksAt(first);
      return tasks.length === 5 && new Set(tasks.map(({ worker_id: worker }) => worker)).size === 2;
    });
    step('Connect: two workers share five tasks');
    for (let line = 0; line < LINES; line += BATCH) {
      fs.appendFileSync(input, Array.from({ length: BATCH }, (_, index) => `line ${line + index}\n`).join(''));
      if (line === LINES * 0.3) await workers[1]?.end('SIGKILL');
      if (line === LINES * 0.7) await cluster.restartCoordinator(GROUP);
      await sleep(PAUSE_MS);
    }
    step(`Connect: ${LINES} lines are written, and one worker is gone`);
    const moved = (): ReadonlySet<string> =>
      new Set(fs.readdirSync(output).flatMap((name) => fs.readFileSync(path.join(output, name), 'utf8').split('\n')));
    const missingRecords = () => {
      const all = moved();
      return Array.from({ length: LINES }, (_, index) => `line ${index}`).filter((line) => !all.has(line));
    };
    await waitFor('all lines', async () => missingRecords().length === 0).catch(() => undefined);
    const lost = missingRecords();
    return lost.length === 0 ? [] : [`Connect: ${lost.length} lines are missing, such as ${lost[0]}`];
  } finally {
    await Promise.all(workers.map((worker) => worker.end('SIGTERM')));
  }
}

/** Returns undefined if there is no response or the worker is rebalancing. */
async function query(port: number, place: string): Promise<unknown> {
  const response = await fetch(`http://127.0.0.1:${port}/${place}`).catch(() => undefined);
  return response?.ok === true ? response.json() : undefined;
}

async function create(port: number, name: string, config: Readonly<Record<string, string>>): Promise<void> {
  await waitFor(`connector ${name}`, async () => {
    const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify(config) };
    return (await fetch(`http://127.0.0.1:${port}/connectors/${name}/config`, request)).ok;
  });
}

interface Task {
  readonly state: string;
  readonly worker_id: string;
}

async function tasksAt(port: number): Promise<readonly Task[]> {
  const statuses = await Promise.all(['source', 'sink'].map((name) => query(port, `connectors/${name}/status`)));
  const tasks = statuses.flatMap((status) => (status as { readonly tasks: readonly Task[] } | undefined)?.tasks ?? []);
  return tasks.filter(({ state }) => state === 'RUNNING');
}
