/**
 * The compared cases: produce, consume, latency and startup. Each starts its own servers and measures its variants in
 * alternating rounds.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds, MiB, residentBytes } from '../measure.js';
import type { ClientPlan, Consumed, Latency, Produced } from './client.js';
import type { DriverName } from './drivers.js';
import { firstAcknowledgement } from './first-record.js';
import { keyedCase } from './keyed-records-benchmark.js';
import { classPath, goReader } from './external-dependencies.js';
import { runClient } from './processes.js';
import { format } from './results.js';
import type { Figure, Results, Variant } from './results.js';
import { BarnabasServer, KafkaServer } from './servers.js';
import type { Server } from './servers.js';

const KiB = 1024;
const SMALL_BATCH = 16 * KiB;
const LARGE_BATCH = 256 * KiB;
/** The target duration of a measurement. Its record count is derived from the previous measurement's rate. */
const TARGET_SECONDS = 12;

export interface Run {
  readonly results: Results;
  readonly directory: string;
  readonly rounds: number;
  /** A smoke run, which only checks that the benchmark works. */
  readonly isQuick: boolean;
}
type Client = DriverName | 'java' | 'go';
interface Measured {
  readonly figures: readonly Figure[];
  readonly note: string;
  readonly rate?: number;
}
type Servers = Readonly<Record<Server['name'], Server>>;

export const CASES: Readonly<
  Record<string, { readonly title: string; readonly run: (run: Run, name: string) => Promise<void> }>
> = {
  keyed: {
    title: "Keyed records with a consumer group, Java's client, one broker",
    run: (run, name) =>
      keyedCase(run, name, 1, [
        { partitions: 100, bytes: KiB, rate: 0 },
        { partitions: 100, bytes: 200, rate: 0 },
        { partitions: 1000, bytes: KiB, rate: 5000 },
      ]),
  },
  'keyed-rf3': {
    title: "Keyed records with a consumer group, Java's client, three brokers, RF 3",
    run: (run, name) =>
      keyedCase(run, name, 3, [
        { partitions: 100, bytes: KiB, rate: 0 },
        { partitions: 100, bytes: KiB, rate: 5000 },
      ]),
  },
  'produce-100': {
    title: 'Produce 100-byte records, one partition, RF 1',
    run: (run, name) => produceCase(run, name, 100, 1),
  },
  'produce-1k': {
    title: 'Produce 1 KiB records, one partition, RF 1',
    run: (run, name) => produceCase(run, name, KiB, 1),
  },
  'produce-rf3': {
    title: 'Produce 1 KiB records, one partition, RF 3, acks=all, min.insync.replicas=2',
    run: (run, name) => produceCase(run, name, KiB, 3),
  },
  consume: { title: 'Consume 1 KiB records from the beginning, one partition, RF 1', run: consumeCase },
  latency: { title: 'End to end at 1,000 records/s of 100 bytes, RF 1, acks=all', run: latencyCase },
  start: { title: 'Start of one node on existing data, and idle memory', run: startCase },
};

const makeServers = (run: Run, name: string, brokers = 1): Servers => ({
  kafka: new KafkaServer(path.join(run.directory, name, 'kafka'), brokers),
  barnabas: new BarnabasServer(path.join(run.directory, name, 'barnabas'), brokers),
});

async function withServers(servers: readonly Server[], work: () => Promise<void>): Promise<void> {
  try {
    for (const server of servers) {
      await server.launch();
      await server.serving();
    }
    await work();
  } finally {
    for (const server of servers) await server.stop();
  }
}

/** Alternates between the variants in each round. A variant that fails is skipped from then on. */
async function alternate<V extends Variant>(
  { results, rounds, isQuick }: Run,
  name: string,
  variants: readonly V[],
  measure: (variant: V, last: Measured | undefined) => Promise<Measured>,
  hasWarmUp = false,
): Promise<void> {
  const last = new Map<V, Measured>();
  const failed = new Set<V>();
  for (let round = hasWarmUp && !isQuick ? 0 : 1; round <= rounds; round++) {
    for (const variant of variants) {
      if (failed.has(variant)) continue;
      try {
        const measured = await measure(variant, last.get(variant));
        last.set(variant, measured);
        const figures = measured.figures.map(({ value, unit }) => `${format(value)} ${unit}`).join(', ');
        console.error(
          `  ${round === 0 ? 'warm-up' : `round ${round}`}  ${variant.label}: ${figures}  (${measured.note})`,
        );
        if (round > 0) for (const figure of measured.figures) results.add(name, variant, figure);
      } catch (error) {
        failed.add(variant);
        results.failures.push(`${name}: ${variant.label}: ${String(error)}`);
        console.error(`FAILED ${name}: ${variant.label}:`, error);
      }
    }
  }
}

const cpuOf = ({ pids }: Server): number => pids.reduce((sum, pid) => sum + (cpuSeconds(pid) ?? 0), 0);

/** The previous measurement must leave no background work: dirty pages, compactions or deletions. */
async function settle(run: Run, servers: Servers): Promise<void> {
  await runClient('sync', ['-f', run.directory], path.join(run.directory, 'clients.log'));
  if (run.isQuick) return;
  const cpu = (): number => cpuOf(servers.kafka) + cpuOf(servers.barnabas);
  for (let tries = 0; tries < 30; tries++) {
    const before = cpu();
    await sleep(1000);
    if (cpu() - before <= 0.15) return;
  }
  console.error('  the servers are still busy after 30 s; going on');
}

async function checkEnd(server: Server, topic: string, records: number): Promise<void> {
  let end = NaN;
  for (let tries = 0; tries < 20; tries++) {
    end = await server.endOffset(topic);
    if (end === records) return;
    await sleep(100);
  }
  throw new Error(`${server.name} has ${end} records in ${topic}, not ${records}`);
}

async function nodeClient<Result>(run: Run, plan: ClientPlan): Promise<Result> {
  const program = path.join(__dirname, 'client.js');
  const output = await runClient(
    process.execPath,
    [program, JSON.stringify(plan)],
    path.join(run.directory, 'clients.log'),
  );
  return JSON.parse(output.trim().split('\n').at(-1) ?? '') as Result;
}

const javaTool = (run: Run, tool: string, args: readonly string[]): Promise<string> =>
  runClient(
    'java',
    ['-Xmx512m', '-cp', classPath, `org.apache.kafka.tools.${tool}`, ...args],
    path.join(run.directory, 'clients.log'),
  );

// ---- produce

/** 256 payloads, the same for all clients. Otherwise ProducerPerformance would spend its time generating text. */
function payloadFile({ directory }: Run, size: number): string {
  const file = path.join(directory, `payload-${size}.txt`);
  if (!fs.existsSync(file)) {
    let seed = 1;
    const letter = (): string => String.fromCharCode(65 + ((seed = (seed * 48271) % 2147483647) % 26));
    fs.writeFileSync(
      file,
      Array.from({ length: 256 }, () => `${Array.from({ length: size }, letter).join('')}\n`).join(''),
    );
  }
  return file;
}

interface Writing {
  readonly client: Client;
  readonly batchBytes: number;
  readonly topic: string;
  readonly records: number;
  readonly size: number;
  readonly warmUp: number;
}

/**
 * The seconds from record number `warmUp`, when the client is compiled and connected, until all records are
 * acknowledged. ProducerPerformance calls this the steady state.
 */
async function write(run: Run, server: Server, writing: Writing): Promise<number> {
  const { client, batchBytes, topic, records, size, warmUp } = writing;
  const payload = payloadFile(run, size);
  const { bootstrap, kafkaBootstrap } = server;
  if (client === 'go') throw new Error('the Go client only reads');
  if (client !== 'java') {
    const plan = { mode: 'produce', driver: client, bootstrap, topic, payload, records, warmUp, batchBytes } as const;
    return (await nodeClient<Produced>(run, plan)).seconds;
  }
  const amount = [
    '--num-records',
    `${records}`,
    '--warmup-records',
    `${warmUp}`,
    '--throughput',
    '-1',
    '--payload-file',
    payload,
  ];
  const settings = ['--command-property', 'acks=all', `batch.size=${batchBytes}`];
  const output = await javaTool(run, 'ProducerPerformance', [
    '--bootstrap-server',
    kafkaBootstrap,
    '--topic',
    topic,
    ...amount,
    ...settings,
  ]);
  const [, sent, rate] = /^(\d+) steady state records sent, ([\d.]+) records\/sec/m.exec(output) ?? [];
  if (Number(sent) !== records - warmUp)
    throw new Error(`ProducerPerformance sent ${sent} of ${records - warmUp} records`);
  return (records - warmUp) / Number(rate);
}

async function produceCase(run: Run, name: string, size: number, brokers: number): Promise<void> {
  type Producing = Variant & { readonly client: Client; readonly isSynced: boolean; readonly batchBytes: number };
  const variants: Producing[] = [];
  for (const batchBytes of [SMALL_BATCH, LARGE_BATCH]) {
    const group = `${batchBytes / KiB} KiB batches`;
    const add = (server: Variant['server'], client: Client, who: string, isSynced: boolean): void => {
      const isDefault = isSynced === (server === 'barnabas');
      const sync = `${isSynced ? 'fsync per write' : 'no fsync'}${isDefault ? ' (default)' : ''}`;
      const label = `${who}, ${sync}, ${group}`;
      variants.push({ server, client, isSynced, batchBytes, group, isReference: client === 'barnabas', label });
    };
    for (const isSynced of [false, true]) add('kafka', 'java', 'Kafka, Java client', isSynced);
    add('barnabas', 'barnabas', 'Barnabas, TypeScript client', true);
    if (brokers === 1) add('barnabas', 'java', "Barnabas, Kafka's Java client", true);
    if (size !== 100 || batchBytes !== LARGE_BATCH) continue;
    for (const isSynced of [false, true]) {
      add('kafka', 'platformatic', 'Kafka, @platformatic/kafka', isSynced);
      add('kafka', 'kafkajs', 'Kafka, kafkajs', isSynced);
    }
  }
  const maxBytes = (brokers === 1 ? 4096 : 2048) * MiB;
  const first = run.isQuick ? 20_000 : size === 100 ? 500_000 : 150_000;
  const servers = makeServers(run, name, brokers);
  let topics = 0;
  const measure = async (variant: Producing, last: Measured | undefined): Promise<Measured> => {
    const server = servers[variant.server];
    const wanted = last?.rate === undefined ? first : Math.min(last.rate * TARGET_SECONDS, maxBytes / size);
    const records = Math.ceil(wanted / 1000) * 1000;
    const warmUp = records / 10;
    const topic = `${name}-${topics++}`;
    await server.createTopic(topic, variant.isSynced);
    await settle(run, servers);
    const cpu = cpuOf(server);
    const seconds = await write(run, server, { ...variant, topic, records: records + warmUp, size, warmUp });
    const used = ((cpuOf(server) - cpu) / (records + warmUp)) * 1e6;
    await checkEnd(server, topic, records + warmUp);
    await server.deleteTopic(topic);
    const rate = records / seconds;
    const mib = (rate * size) / MiB;
    const figure = size === 100 ? { unit: 'records/s', value: rate } : { unit: 'MiB/s', value: mib };
    const note = `${records} records in ${seconds.toFixed(1)} s, ${mib.toFixed(1)} MiB/s, server's CPU ${used.toFixed(2)} µs a record`;
    return { rate, figures: [figure], note };
  };
  await withServers(Object.values(servers), () => alternate(run, name, variants, measure, true));
}

// ---- consume

async function read(
  run: Run,
  client: Client,
  { bootstrap, kafkaBootstrap }: Server,
  topic: string,
  records: number,
): Promise<Consumed> {
  if (client === 'go') {
    const output = await runClient(goReader, [bootstrap, topic, `${records}`], path.join(run.directory, 'clients.log'));
    return JSON.parse(output) as Consumed;
  }
  if (client !== 'java') return nodeClient(run, { mode: 'consume', driver: client, bootstrap, topic, records });
  const amount = ['--num-records', `${records}`, '--hide-header', '--timeout', '30000'];
  const out = await javaTool(run, 'ConsumerPerformance', [
    '--bootstrap-server',
    kafkaBootstrap,
    '--topic',
    topic,
    ...amount,
  ]);
  // start, end, MB, MB/s, records, records/s, rebalance ms, fetch ms, MB/s, records/s. MB has only four digits.
  const fields = (out.trim().split('\n').at(-1) ?? '').split(',').map((field) => field.trim());
  if (fields.length !== 10) throw new Error(`ConsumerPerformance said ${out.slice(-500)}`);
  return { records: Number(fields[4]), bytes: Number(fields[4]) * KiB, seconds: Number(fields[7]) / 1000 };
}

async function consumeCase(run: Run, name: string): Promise<void> {
  const records = run.isQuick ? 50_000 : 1_000_000;
  const topic = 'to-read';
  const variants: readonly (Variant & { readonly client: Client })[] = [
    { server: 'kafka', client: 'java', label: 'Kafka, Java ConsumerPerformance' },
    { server: 'barnabas', client: 'barnabas', isReference: true, label: 'Barnabas, TypeScript client' },
    { server: 'barnabas', client: 'java', label: 'Barnabas, Java ConsumerPerformance' },
    { server: 'kafka', client: 'platformatic', label: 'Kafka, @platformatic/kafka' },
    { server: 'barnabas', client: 'go', label: 'Barnabas, plain gRPC Consume stream in Go' },
    { server: 'kafka', client: 'kafkajs', label: 'Kafka, kafkajs' },
  ];
  const servers = makeServers(run, name);
  await withServers(Object.values(servers), async () => {
    for (const server of Object.values(servers)) {
      await server.createTopic(topic, false);
      await fill(run, server, topic, records);
    }
    await alternate(run, name, variants, async ({ server: which, client }) => {
      const server = servers[which];
      await settle(run, servers);
      const cpu = cpuOf(server);
      const got = await read(run, client, server, topic, records);
      const used = ((cpuOf(server) - cpu) / records) * 1e6;
      if (got.records !== records || got.bytes !== records * KiB) {
        throw new Error(`received ${got.records} records of ${got.bytes} bytes, not ${records} of ${records * KiB}`);
      }
      const value = (records * KiB) / got.seconds / MiB;
      const note = `${records} records in ${got.seconds.toFixed(1)} s, server's CPU ${used.toFixed(2)} µs a record`;
      return { figures: [{ unit: 'MiB/s', value }], note };
    });
  });
}

async function fill(run: Run, server: Server, topic: string, records: number): Promise<void> {
  const client = server.name === 'kafka' ? 'java' : 'barnabas';
  await write(run, server, { client, batchBytes: SMALL_BATCH, topic, records, size: KiB, warmUp: records / 10 });
  await checkEnd(server, topic, records);
}

// ---- latency

async function latencyCase(run: Run, name: string): Promise<void> {
  const kafka = (driver: DriverName, who: string, isSynced: boolean) =>
    ({
      server: 'kafka',
      driver,
      isSynced,
      label: `Kafka, ${who}, ${isSynced ? 'fsync per write' : 'no fsync (default)'}`,
    }) as const;
  const variants: readonly (Variant & { readonly driver: DriverName; readonly isSynced: boolean })[] = [
    kafka('platformatic', '@platformatic/kafka', false),
    kafka('platformatic', '@platformatic/kafka', true),
    {
      server: 'barnabas',
      driver: 'barnabas',
      isSynced: true,
      isReference: true,
      label: 'Barnabas, TypeScript client, fsync per write (default)',
    },
    kafka('kafkajs', 'kafkajs', false),
    kafka('kafkajs', 'kafkajs', true),
  ];
  const loadOptions = { rate: 1000, seconds: run.isQuick ? 2 : 15, warmUpSeconds: run.isQuick ? 1 : 3 };
  const servers = makeServers(run, name);
  let topics = 0;
  await withServers(Object.values(servers), () =>
    alternate(run, name, variants, async ({ server: which, driver, isSynced }) => {
      const server = servers[which];
      const topic = `${name}-${topics++}`;
      await server.createTopic(topic, isSynced);
      await settle(run, servers);
      const plan = { mode: 'latency', ...loadOptions, driver, bootstrap: server.bootstrap, topic } as const;
      const { records, p50, p99, max } = await nodeClient<Latency>(run, plan);
      if (records !== loadOptions.rate * loadOptions.seconds)
        throw new Error(`measured ${records} records, not ${loadOptions.rate * loadOptions.seconds}`);
      await server.deleteTopic(topic);
      const figures = [
        { what: 'p50', value: p50, unit: 'ms' },
        { what: 'p99', value: p99, unit: 'ms' },
      ];
      return { figures, note: `${records} records, max ${max.toFixed(1)} ms` };
    }),
  );
}

// ---- start

async function startCase(run: Run, name: string): Promise<void> {
  const idleSeconds = run.isQuick ? 3 : 20;
  const records = run.isQuick ? 5000 : 200_000;
  const topic = 'existing';
  const servers = makeServers(run, name);
  for (const server of Object.values(servers)) {
    await withServers([server], async () => {
      await server.createTopic(topic, server.name === 'barnabas');
      await fill(run, server, topic, records);
    });
  }
  const variants: readonly Variant[] = [
    { server: 'kafka', label: 'Kafka' },
    { server: 'barnabas', isReference: true, label: 'Barnabas' },
  ];
  const starts = { kafka: 0, barnabas: 0 };
  await alternate(run, name, variants, async ({ server: which }) => {
    const server = servers[which];
    await server.launch();
    try {
      const seconds = ((await firstAcknowledgement(server, topic)) - server.spawnedAt) / 1000;
      starts[which] += 1;
      await sleep(idleSeconds * 1000);
      const resident = server.pids.reduce((sum, pid) => sum + (residentBytes(pid) ?? NaN), 0) / MiB;
      await server.serving();
      // The old records are still there, and one more for each start.
      await checkEnd(server, topic, records + starts[which]);
      const figures = [
        { what: 'start to first acknowledged record', unit: 's', value: seconds },
        { what: `resident memory after ${idleSeconds} s idle`, unit: 'MiB', value: resident },
      ];
      return { figures, note: `${records + starts[which]} records there` };
    } finally {
      await server.stop();
    }
  });
}
