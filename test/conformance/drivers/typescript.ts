/**
 * The conformance driver of the TypeScript client: reads one JSON command per line, and prints one JSON event per line.
 */
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient, BarnabasError, conflictOf, RejectRecord, RetryRecord } from '@barnabas/client';
import type { Consumer, ConsumerRecord, TopicPartition } from '@barnabas/client';
import { present } from '@barnabas/common';
import type { CompressionType } from '@barnabas/protocol';
import type { Outcome, ServiceCommand } from '../driver.js';
import { Service } from './typescript-service.js';

/** Each operation uses some of these fields. */
interface Command extends Omit<ServiceCommand, 'op'> {
  readonly id: number;
  readonly op: keyof typeof OPERATIONS;
  readonly addresses: readonly string[];
  readonly requestTimeoutMs: number;
  readonly mechanism?: string;
  readonly username: string;
  readonly password: string;
  readonly topic: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly first: number;
  readonly count: number;
  readonly keys: number;
  readonly padding: number;
  readonly intervalMs: number;
  readonly group?: string;
  readonly delayMs: number;
  readonly concurrency: number;
  readonly lockMs: number;
  readonly deliveryLimit: number;
  readonly failOn?: number;
  readonly rejectOn?: number;
  readonly keyPrefix?: string;
  readonly commitOn?: number;
  readonly maxRecords: number;
  readonly maxWaitMs: number;
  readonly to: string;
  readonly target: number;
  readonly compression?: CompressionType;
  readonly pattern?: string;
  readonly delivery: number;
  readonly outcome: Outcome;
  readonly n: number;
  readonly timeoutMs: number;
  readonly requireWorker?: boolean;
  readonly headers?: Record<string, string>;
  readonly key: string;
  readonly numbers: readonly number[];
  readonly lastOffset?: number;
  readonly endOffset?: number;
}

type Operation = (command: Command, stopped: AbortSignal) => Promise<void>;

const FROM_EARLIEST = { autoOffsetReset: 'earliest', isolationLevel: 'read_committed' } as const;
const running = new Map<number, { readonly stop: AbortController; readonly ended: Promise<void> }>();
const services = new Map<number, Service>();
let newClient: (() => BarnabasClient) | undefined;
let connected: BarnabasClient | undefined;

function client(): BarnabasClient {
  if (connected === undefined) throw new Error('The first command must be connect.');
  return connected;
}

const emit = (id: number, event: string, fields: object = {}): void =>
  console.log(JSON.stringify({ id, event, ...fields }));
const numberOf = ({ value }: Pick<ConsumerRecord, 'value'>): number => Number.parseInt(String(value), 10);

const connect: Operation = async ({ addresses, requestTimeoutMs, mechanism, username, password }) => {
  const login = { 'sasl.mechanism': mechanism ?? '', 'sasl.username': username, 'sasl.password': password };
  const security = mechanism === undefined ? {} : { security: { 'security.protocol': 'SASL_PLAINTEXT', ...login } };
  newClient = () => new BarnabasClient({ bootstrap: addresses, route: 'bootstrap', requestTimeoutMs, ...security });
  connected = newClient();
};

const ping: Operation = () => client().ping({ timeoutMs: 60_000 });

const createTopic: Operation = async ({ topic, partitions, replicationFactor }) => {
  await client()
    .admin()
    .createTopics([{ name: topic, partitions, replicationFactor }]);
};

const produce: Operation = async ({ topic, first, count, keys, padding, intervalMs, compression }, stopped) => {
  const producer = client().producer({ compressionType: compression ?? 'none' });
  const failures: unknown[] = [];
  for (let n = first; n < first + count && !stopped.aborted && failures.length === 0; n++) {
    if (!producer.writable) await producer.drained();
    producer
      .send({ topic, key: `k${n % keys}`, value: `${n}${' '.repeat(padding)}` })
      .catch((error) => failures.push(error));
    if (intervalMs > 0) await sleep(intervalMs);
  }
  await producer.flush();
  await producer.close();
  if (failures.length > 0) throw failures[0];
};

const stream: Operation = async ({ id, topic, first, count, keys, intervalMs, requestTimeoutMs }, stopped) => {
  const producer = client().producer();
  const failures: unknown[] = [];
  let n = first;
  const send = async (pauseMs: number): Promise<void> => {
    producer.send({ topic, key: `k${n % keys}`, value: `${n++}` }).catch((error) => failures.push(error));
    emit(id, 'backlog', { total: n - first - producer.metrics().recordSendTotal });
    await sleep(pauseMs);
  };
  while (!stopped.aborted) await send(intervalMs);
  emit(id, 'sent', { total: n - first + count });
  const overdue = setTimeout(() => emit(id, 'overdue'), requestTimeoutMs);
  // The pauses spread the records over several requests.
  for (let left = count; left > 0; left--) await send(10);
  await producer.flush().finally(() => clearTimeout(overdue));
  await producer.close();
  if (failures.length > 0) throw failures[0];
};

/** Runs `work` until the command is stopped, and then commits and leaves. */
async function withConsumer(consumer: Consumer, stopped: AbortSignal, work: () => Promise<void>): Promise<void> {
  stopped.addEventListener('abort', () => consumer.wakeup());
  try {
    await work();
  } finally {
    await consumer.close();
  }
}

const consume: Operation = ({ id, topic, group, delayMs, keyPrefix, commitOn, pattern }, stopped) => {
  const consumer = client().consumer({
    ...FROM_EARLIEST,
    groupId: group ?? '',
    filter: keyPrefix === undefined ? {} : { keyPrefix },
    enableAutoCommit: commitOn === undefined,
    autoCommitIntervalMs: 1_000,
  });
  const report = (event: string) => (partitions: readonly TopicPartition[]) =>
    emit(id, event, { partitions: partitions.map(({ partition }) => partition) });
  return withConsumer(consumer, stopped, async () => {
    if (group === undefined) {
      await consumer.assign((await consumer.partitionsFor(topic)).map((_, partition) => ({ topic, partition })));
    } else {
      consumer.subscribe(pattern === undefined ? [topic] : { pattern }, {
        onAssigned: report('assigned'),
        onRevoked: report('revoked'),
        onLost: report('lost'),
      });
    }
    for await (const record of consumer) {
      if (delayMs > 0) await sleep(delayMs);
      emit(id, 'record', { partition: record.partition, offset: record.offset, n: numberOf(record) });
      if (numberOf(record) === commitOn) await consumer.commitRecord(record);
    }
  });
};

const batches: Operation = ({ id, topic, group = topic, maxRecords, maxWaitMs, failOn }, stopped) => {
  const consumer = client().consumer({ ...FROM_EARLIEST, groupId: group });
  consumer.subscribe([topic]);
  return withConsumer(consumer, stopped, async () => {
    for await (const batch of consumer.recordBatches({ maxRecords, maxWaitMs })) {
      if (batch.some((record) => numberOf(record) === failOn)) throw new Error('failed as requested');
      for (const record of batch) emit(id, 'record', { n: numberOf(record) });
      emit(id, 'batch', { total: batch.length });
    }
  });
};

const work: Operation = async (command, stopped) => {
  const { id, topic, group = topic, concurrency, delayMs, lockMs, deliveryLimit, failOn, rejectOn } = command;
  const queue = client().queue(topic, {
    groupId: group,
    recordLockDurationMs: lockMs,
    deliveryCountLimit: deliveryLimit,
    retryBackoffMs: 50,
  });
  const worker = queue.process(
    async (record) => {
      const n = numberOf(record);
      emit(id, 'job', { n, deliveryCount: record.deliveryCount });
      if (delayMs > 0) await sleep(delayMs);
      if (n === failOn) throw new Error(`job ${n} fails`);
      if (n === rejectOn) throw new RejectRecord(`job ${n} is rejected`);
    },
    { concurrency },
  );
  await Promise.race([worker.done, once(stopped, 'abort')]).finally(() => queue.close());
};

const transform: Operation = async ({ id, topic, to, group = topic }, stopped) => {
  const producer = client().producer({ transactionalId: `${group}-${process.pid}-${id}` });
  const consumer = client().consumer({ ...FROM_EARLIEST, groupId: group, enableAutoCommit: false });
  consumer.subscribe([topic]);
  await withConsumer(consumer, stopped, async () => {
    for await (const batch of consumer.batches()) {
      await producer
        .transaction(async (transaction) => {
          await transaction.sendOffsets(consumer);
          for (const { key, value } of batch) void transaction.send({ topic: to, key, value });
        })
        .catch((error: unknown) => {
          // The transaction is aborted, and the consumer is back at its last commit.
          if (!(error instanceof BarnabasError)) throw error;
          // INVALID_TXN_STATE means that it timed out, which the Python and Go libraries also repeat.
          if (!error.retriable && error.action !== 'rejoin' && error.errorName !== 'INVALID_TXN_STATE') throw error;
          console.error(`transform ${id} repeats a batch: ${error.message}`);
        });
    }
  });
  await producer.close();
};

const service: Operation = (command, stopped) => {
  const own = present(newClient, 'the connect command')();
  const created = new Service(own, { ...command, op: 'service' }, (event, fields) => emit(command.id, event, fields));
  services.set(command.id, created);
  return created.run(stopped);
};

const finish: Operation = async ({ target, delivery, outcome }) =>
  present(services.get(target), 'the service').finish(delivery, outcome);

const commit: Operation = ({ target }) => present(services.get(target), 'the service').commit();

const serve: Operation = async ({ id, topic, keyPrefix }, stopped) => {
  const controls = keyPrefix === undefined ? {} : { filter: { keyPrefix }, maxRecordsPerSecond: 1_000 };
  const queue = client().queue(topic, { retryBackoffMs: 600_000, retryBackoffMaxMs: 600_000, ...controls });
  const worker = queue.process((record) => {
    const n = numberOf(record);
    emit(id, 'job', { n });
    if (n === 404) throw new RejectRecord('no such item', { code: 'NOT_FOUND' });
    if (n === 503) throw new RetryRecord('try later', { code: 'BUSY', delayMs: 10 });
    return n === 413 ? Buffer.alloc(2_000_000) : `${-n}`;
  });
  await Promise.race([worker.done, once(stopped, 'abort')]).finally(() => queue.close());
};

const request: Operation = async ({ id, topic, n, timeoutMs, headers = {}, requireWorker = false }) => {
  const reply = await client()
    .queue(topic)
    .request({ value: `${n}`, headers }, { timeoutMs, requireWorker });
  emit(id, 'record', { n: numberOf(reply) });
};

const append: Operation = async ({ id, topic, key, numbers, lastOffset, endOffset }) => {
  const producer = client().producer();
  const records = numbers.map((n) => ({ topic, key, value: `${n}` }));
  try {
    const written = await producer.append(records, {
      ...(lastOffset === undefined ? {} : { expectedLastOffset: lastOffset }),
      ...(endOffset === undefined ? {} : { expectedEndOffset: endOffset }),
    });
    emit(id, 'written', { offset: written.at(-1)?.offset });
  } catch (error) {
    const conflict = conflictOf(error as BarnabasError);
    if (conflict === undefined) throw error;
    emit(id, 'conflict', { offset: conflict.actualOffset });
  } finally {
    await producer.close();
  }
};

const history: Operation = async ({ id, topic, key }) => {
  for await (const record of client().history(topic, key)) emit(id, 'record', { n: numberOf(record) });
};

const stop: Operation = async ({ target }) => {
  running.get(target)?.stop.abort();
  await running.get(target)?.ended;
};

const lag: Operation = async ({ id, group = '' }) => {
  const [found] = await client().admin().groupLag([group]);
  emit(id, 'lag', { total: found?.partitions.reduce((sum, partition) => sum + (partition.lag ?? 0), 0) });
};

const OPERATIONS = {
  connect,
  ping,
  createTopic,
  produce,
  stream,
  consume,
  batches,
  work,
  transform,
  service,
  finish,
  commit,
  serve,
  request,
  append,
  history,
  stop,
  lag,
};

async function execute(command: Command, stopped: AbortSignal): Promise<void> {
  try {
    await OPERATIONS[command.op](command, stopped);
    emit(command.id, 'done');
  } catch (error) {
    const code = error instanceof BarnabasError ? error.errorName : 'UNKNOWN';
    emit(command.id, 'failed', { code, message: String(error) });
  }
}

async function main(): Promise<void> {
  const lines = createInterface({ input: process.stdin });
  process.once('SIGTERM', () => lines.close());
  for await (const line of lines) {
    const command = JSON.parse(line) as Command;
    const controller = new AbortController();
    running.set(command.id, { stop: controller, ended: execute(command, controller.signal) });
  }
  for (const one of running.values()) one.stop.abort();
  await Promise.all([...running.values()].map(({ ended }) => ended));
  await connected?.close();
  process.stdin.destroy();
}

void main();
