/**
 * Keyed records over many partitions, from Kafka's Java producer to its consumer (Keyed.java). Kafka keeps its default
 * and never syncs; Barnabas syncs every write. The servers run one after the other, because six brokers would not fit.
 */
import fs from 'node:fs';
import path from 'node:path';
import { program, repository } from '../../support/node-process.js';
import { reservePorts } from '../../support/ports.js';
import type { Run } from './cases.js';
import { classPath, log4jFile } from './external-dependencies.js';
import { runClient, ServerProcess } from './processes.js';
import type { Variant } from './results.js';
import { KafkaServer } from './servers.js';

/** `rate` is in records per second; 0 means full speed. */
export interface KeyedLoad {
  readonly partitions: number;
  readonly bytes: number;
  readonly rate: number;
}

/** For each load in each round. The measurement is long enough for the journal to be flushed at 5,000 records/s. */
const [WARM_UP_SECONDS, MEASURED_SECONDS] = [3, 12];
const CLIENT_TIMEOUT_MS = 3_600_000;

interface Brokers {
  readonly bootstrap: string;
  stop(): Promise<unknown>;
}

export async function keyedCase(run: Run, name: string, brokers: number, loads: readonly KeyedLoad[]): Promise<void> {
  const { rounds, isQuick } = run;
  for (const server of ['kafka', 'barnabas'] as const) {
    const directory = path.join(run.directory, name, server);
    fs.mkdirSync(directory, { recursive: true });
    const cluster = await (server === 'kafka' ? startKafka : startBarnabas)(directory, brokers);
    try {
      const variants = loads.map((load) => ({ ...load, variant: variantOf(server, load) }));
      const measured = Array.from({ length: rounds }, () => variants).flat();
      const warmUp = isQuick ? [] : [...loads, ...loads.slice(0, 1)];
      const args = [...warmUp, ...measured].map(({ partitions, bytes, rate }) => `${partitions}:${bytes}:${rate}`);
      const seconds = isQuick ? [1, 2] : [WARM_UP_SECONDS, MEASURED_SECONDS];
      const output = await runJava(directory, [cluster.bootstrap, ...[brokers, ...seconds].map(String), ...args]);
      const lines = output.trim().split('\n').slice(warmUp.length);
      for (const [index, { variant, rate }] of measured.entries()) record(run, name, variant, rate, lines[index] ?? '');
    } finally {
      await cluster.stop();
    }
    await runClient('sync', ['-f', directory], path.join(directory, 'clients.log'));
  }
}

function variantOf(server: 'kafka' | 'barnabas', load: KeyedLoad): Variant {
  const group = `${load.partitions} partitions, ${load.bytes} B, ${load.rate === 0 ? 'full speed' : `${load.rate}/s`}`;
  const label = `${server === 'kafka' ? 'Kafka' : 'Barnabas'}, ${group}`;
  return { server, label, group, client: 'java', isReference: server === 'barnabas' };
}

/** Adds a line of Keyed.java's output to the results. */
function record({ results }: Run, name: string, variant: Variant, rate: number, line: string): void {
  console.error(`  ${variant.label}: ${line}`);
  const { written, read, p50, p99 } = JSON.parse(line) as Record<'written' | 'read' | 'p50' | 'p99', number>;
  const [unit, figures] = rate === 0 ? ['records/s', { written, read }] : ['ms', { p50, p99 }];
  for (const [what, value] of Object.entries(figures)) results.add(name, variant, { what, unit, value });
}

function runJava(directory: string, args: readonly string[]): Promise<string> {
  const logging = [`-Dlog4j2.configurationFile=${log4jFile}`, `-Dbench.log=${path.join(directory, 'keyed.log')}`];
  const source = path.join(repository, 'test/bench/kafka/Keyed.java');
  return runClient(
    'java',
    ['-Xmx1g', ...logging, '-cp', classPath, source, ...args],
    path.join(directory, 'clients.log'),
    CLIENT_TIMEOUT_MS,
  );
}

async function startKafka(directory: string, brokers: number): Promise<Brokers> {
  const server = new KafkaServer(directory, brokers);
  await server.launch();
  await server.serving();
  return server;
}

/** One process for each broker, with Kafka's port. The first also runs the controller. */
async function startBarnabas(directory: string, brokers: number): Promise<Brokers> {
  const [controllerPort, ...kafkaPorts] = await reservePorts(1 + brokers);
  const processes = kafkaPorts.map((port, index) => {
    const id = `${index + 1}`;
    const roles = index === 0 ? ['--role', 'controller', '--controller-port', `${controllerPort}`] : [];
    const settings = [
      `controller.quorum.voters=1@127.0.0.1:${controllerPort}`,
      `kafka.listener=PLAINTEXT://127.0.0.1:${port}`,
    ];
    const node = ['--node-id', id, '--data-dir', path.join(directory, id), '--broker-port', '0', '--http-port', '0'];
    const args = [
      'start',
      '--json',
      '--role',
      'broker',
      ...roles,
      ...node,
      ...settings.flatMap((setting) => ['--set', setting]),
    ];
    return new ServerProcess(process.execPath, [program, ...args], {
      log: path.join(directory, `${id}.out`),
      ready: '"ready":true',
    });
  });
  await Promise.all(processes.map(({ ready }) => ready));
  const stop = async (): Promise<void> => {
    for (const child of processes.reverse()) await child.stop();
  };
  return { bootstrap: kafkaPorts.map((port) => `127.0.0.1:${port}`).join(','), stop };
}
