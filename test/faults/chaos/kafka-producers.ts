/**
 * Transactional producers of kafkajs and librdkafka behind one interface. Both keep their epoch across transactions.
 */
import { execFileSync, spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import type { Transaction } from 'kafkajs';
import { repository } from '../../support/server.js';

export interface KafkaRecord {
  readonly partition: number;
  readonly value: string;
}

/** Errors have the client's name for them in `type`. */
export interface KafkaProducer {
  init(): Promise<void>;
  begin(): Promise<void>;
  send(records: readonly KafkaRecord[]): Promise<void>;
  /** Commits an offset of partition 0 in the group that is named like the producer. */
  sendOffset(offset: number): Promise<void>;
  end(outcome: 'commit' | 'abort'): Promise<void>;
  close(): Promise<void>;
}

export interface KafkaProducerOptions {
  /** The transactional id. */
  readonly name: string;
  readonly bootstrap: readonly string[];
  readonly topic: string;
}

export const KAFKA_CLIENTS = ['kafkajs', 'librdkafka'] as const;
export type KafkaClient = (typeof KAFKA_CLIENTS)[number];

const TRANSACTION_TIMEOUT_MS = 60_000;
/** send_offsets_to_transaction has been seen to block for minutes beyond its own timeout after a broker had stopped. */
const COMMAND_TIMEOUT_MS = 100_000;
const PYTHON_PACKAGE = 'confluent-kafka==2.16.2';

/** Installs the client if necessary, and returns a function that creates its producers. */
export function producersOf(client: KafkaClient): (options: KafkaProducerOptions) => KafkaProducer {
  if (client === 'kafkajs') return kafkajsProducer;
  const python = installLibrdkafka();
  return (options) => librdkafkaProducer(python, options);
}

function kafkajsProducer({ name, bootstrap, topic }: KafkaProducerOptions): KafkaProducer {
  const retry = { initialRetryTime: 50, maxRetryTime: 1_000, retries: 15 };
  const producer = new Kafka({ clientId: name, brokers: [...bootstrap], logLevel: logLevel.NOTHING, retry }).producer({
    transactionalId: name,
    transactionTimeout: TRANSACTION_TIMEOUT_MS,
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
    retry,
  });
  let transaction: Transaction | undefined;
  return {
    init: () => producer.connect(),
    async begin() {
      transaction = await producer.transaction();
    },
    // One partition per call: when kafkajs retries, it skips partitions that have moved to a broker that has responded.
    async send(records) {
      for (const partition of new Set(records.map((record) => record.partition))) {
        await transaction?.send({ topic, messages: records.filter((record) => record.partition === partition) });
      }
    },
    async sendOffset(offset) {
      const topics = [{ topic, partitions: [{ partition: 0, offset: String(offset) }] }];
      await transaction?.sendOffsets({ consumerGroupId: name, topics });
    },
    end: async (outcome) => transaction?.[outcome](),
    close: () => producer.disconnect().catch(() => undefined),
  };
}

function librdkafkaProducer(python: string, { name, bootstrap, topic }: KafkaProducerOptions): KafkaProducer {
  const script = path.join(repository, 'test/faults/chaos/librdkafka-producer.py');
  const args = [script, bootstrap.join(','), name, topic, String(TRANSACTION_TIMEOUT_MS)];
  const child = spawn(python, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  child.stdin.on('error', () => undefined);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const run = async (command: string, argument: unknown = null): Promise<void> => {
    child.stdin.write(`${JSON.stringify([command, argument])}\n`);
    const watchdog = setTimeout(() => child.kill('SIGKILL'), COMMAND_TIMEOUT_MS);
    const line = await lines.next();
    clearTimeout(watchdog);
    if (line.done === true) {
      throw Object.assign(new Error(`The librdkafka producer exited or hung in "${command}"`), { type: 'EXITED' });
    }
    const { type, message } = JSON.parse(line.value) as { type?: string; message?: string };
    if (type !== undefined) throw Object.assign(new Error(message), { type });
  };
  return {
    init: () => run('init'),
    begin: () => run('begin'),
    send: (records) => run('send', records),
    sendOffset: (offset) => run('offset', offset),
    end: (outcome) => run(outcome),
    close: async () => void child.kill('SIGKILL'),
  };
}

/** Returns the interpreter of a virtual environment that has Confluent's Python client, which bundles librdkafka. */
function installLibrdkafka(): string {
  const environment = path.join(repository, '.cache', 'chaos-python');
  const python = path.join(environment, 'bin', 'python');
  const stamp = path.join(environment, PYTHON_PACKAGE.replaceAll(/\W+/g, '-'));
  if (!fs.existsSync(stamp)) {
    execFileSync('python3', ['-m', 'venv', '--clear', environment], { stdio: 'inherit' });
    execFileSync(python, ['-m', 'pip', 'install', '--quiet', PYTHON_PACKAGE], { stdio: 'inherit' });
    fs.writeFileSync(stamp, '');
  }
  return python;
}
