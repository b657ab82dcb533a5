/**
 * The load, which runs in a pod: a producer and a consumer group that connect to the brokers, the same through the
 * gateways, a queue, and new connections to the gateways' Service. All clients have the default timeouts.
 *
 *   GET /report          checks every record so far, and returns the measurements since the previous report
 *   GET /copy?host=HOST  checks that another cluster has the records that the previous report covered
 *
 * Files in this folder may import only each other and the packages in the image.
 */
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BarnabasClient, ConsumerRecord } from '@barnabas/client';
import { connect, serveReports } from './connection.js';
import { Ledger } from './ledger.js';
import type { StoredRecord } from './ledger.js';

export interface LoadReport {
  readonly problems: string[];
  /** The errors of new connections to the gateways' Service. */
  readonly connectionErrors: string[];
  /** The time from sending to acknowledgement, for each write. */
  readonly latenciesMs: number[];
  /** The longest time between two acknowledgements of one partition. It includes the interval between writes. */
  pauseMs: number;
  /** The longest time from sending a record to its first delivery. */
  deliveryMs: number;
}

const { GATEWAY = '', PREFIX = '' } = process.env;
const PARTITIONS = [0, 1, 2];
const WRITE_INTERVAL_MS = Number(process.env['WRITE_INTERVAL_MS']);
const CHECK_TIMEOUT_MS = 120_000;
const CONNECT_TIMEOUT_MS = 10_000;
const LOGGED_DELAY_MS = 1_000;

const emptyReport = (): LoadReport => ({
  problems: [],
  connectionErrors: [],
  latenciesMs: [],
  pauseMs: 0,
  deliveryMs: 0,
});
const now = (): number => Math.round(performance.now());
const parse = ({ value }: Pick<ConsumerRecord, 'value'>) =>
  JSON.parse(String(value)) as { sequence: number; sentMs: number };

let report = emptyReport();
const inFlight = new Set<Promise<void>>();
/** `covered` is the number of records that the latest report covers. */
const partitions: { topic: string; partition: number; ledger: Ledger; covered: number }[] = [];

function fail(problem: string): void {
  console.log(problem);
  report.problems.push(problem);
}

/** Writes to every partition at a fixed rate, without waiting for responses. Returns the handler for deliveries. */
async function produce(client: BarnabasClient, topic: string) {
  await client.admin().createTopics([{ name: topic, partitions: PARTITIONS.length }]);
  const producer = client.producer();
  const own = PARTITIONS.map((partition) => ({ topic, partition, ledger: new Ledger(), covered: 0 }));
  partitions.push(...own);
  const write = async (partition: number, ledger: Ledger): Promise<void> => {
    const [sequence, sentMs] = [ledger.nextSequence(), now()];
    const { offset } = await producer.send({ topic, partition, value: JSON.stringify({ sequence, sentMs }) });
    const pauseMs = ledger.acknowledge({ sequence, offset }, now());
    if (pauseMs > LOGGED_DELAY_MS) console.log(`Writes to ${topic}-${partition} paused for ${pauseMs} ms`);
    report.pauseMs = Math.max(report.pauseMs, pauseMs);
    report.latenciesMs.push(now() - sentMs);
  };
  setInterval(() => {
    for (const { partition, ledger } of own) {
      const written: Promise<void> = write(partition, ledger)
        .catch((error: unknown) => fail(`A write to ${topic}-${partition} failed: ${String(error)}`))
        .finally(() => inFlight.delete(written));
      inFlight.add(written);
    }
  }, WRITE_INTERVAL_MS);
  return (record: Pick<ConsumerRecord, 'partition' | 'value'>): void => {
    const { sequence, sentMs } = parse(record);
    if (own[record.partition]?.ledger.deliver(sequence) !== true) return;
    const delayMs = now() - sentMs;
    if (delayMs > Math.max(LOGGED_DELAY_MS, report.deliveryMs))
      console.log(`A delivery from ${topic}-${record.partition} took ${delayMs} ms`);
    report.deliveryMs = Math.max(report.deliveryMs, delayMs);
  };
}

async function startGroup(client: BarnabasClient, topic: string): Promise<void> {
  const eachRecord = await produce(client, topic);
  const consumer = client.consumer({ groupId: topic, autoOffsetReset: 'earliest' });
  consumer.subscribe([topic]);
  consumer.run({ eachRecord }).catch((error: unknown) => fail(`The consumer of ${topic} failed: ${String(error)}`));
}

/** The client library would retry a refused connection, and so hide a gateway that stops too early. */
function probeService(): void {
  const socket = net.connect({ host: `${GATEWAY}.`, port: 7600, timeout: CONNECT_TIMEOUT_MS }, () => socket.destroy());
  socket.on('timeout', () => socket.destroy(new Error(`no response within ${CONNECT_TIMEOUT_MS} ms`)));
  socket.on('error', (error) => {
    console.log(`A connection to the gateways failed: ${String(error)}`);
    report.connectionErrors.push(String(error));
  });
}

async function readLog(client: BarnabasClient, topic: string, partition: number): Promise<readonly StoredRecord[]> {
  const consumer = client.consumer();
  const [end] = await consumer.endOffsets([{ topic, partition }]);
  await consumer.assign([{ topic, partition, position: 'earliest' }]);
  const log: StoredRecord[] = [];
  const deadline = now() + CHECK_TIMEOUT_MS;
  while ((log.at(-1)?.offset ?? -1) + 1 < (end?.offset ?? 0)) {
    if (now() > deadline) throw new Error(`Timed out reading ${topic}-${partition} after ${log.length} records`);
    for (const record of await consumer.poll(1_000))
      log.push({ offset: record.offset, sequence: parse(record).sequence });
  }
  await consumer.close();
  return log;
}

async function checkLogs(host: string): Promise<readonly string[]> {
  const client = connect(host);
  const problems: string[] = [];
  try {
    for (const { topic, partition, ledger, covered } of partitions) {
      const found = ledger.checkLog(await readLog(client, topic, partition), covered);
      problems.push(...found.map((problem) => `${topic}-${partition}: ${problem}`));
    }
  } finally {
    await client.close();
  }
  return problems;
}

async function takeReport(): Promise<LoadReport> {
  for (const entry of partitions) entry.covered = entry.ledger.sent;
  await Promise.all(inFlight);
  const deadline = now() + CHECK_TIMEOUT_MS;
  for (const { topic, partition, ledger, covered } of partitions) {
    while (ledger.undelivered(covered).length > 0 && now() < deadline) await sleep(WRITE_INTERVAL_MS);
    const { length } = ledger.undelivered(covered);
    if (length > 0) fail(`${topic}-${partition}: ${length} acknowledged records were not delivered`);
  }
  for (const problem of await checkLogs(GATEWAY)) fail(problem);
  const finished = report;
  report = emptyReport();
  return finished;
}

async function main(): Promise<void> {
  const [direct, proxied] = [connect(GATEWAY), connect(GATEWAY, { route: 'bootstrap' })];
  await startGroup(direct, `${PREFIX}direct`);
  await startGroup(proxied, `${PREFIX}gateway`);
  const onDelivery = await produce(proxied, `${PREFIX}queue`);
  await proxied.admin().createTopics([{ name: `${PREFIX}queue.dead`, partitions: 1 }]);
  const worker = proxied.queue(`${PREFIX}queue`).process(onDelivery);
  worker.done.catch((error: unknown) => fail(`The queue worker failed: ${String(error)}`));
  setInterval(probeService, WRITE_INTERVAL_MS);
  while (partitions.some(({ ledger }) => ledger.sent === 0)) await sleep(WRITE_INTERVAL_MS);
  serveReports((query) => {
    const host = query.get('host');
    return host === null ? takeReport() : checkLogs(host);
  });
}

void main();
