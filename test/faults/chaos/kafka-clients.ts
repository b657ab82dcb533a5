/**
 * Kafka clients in a chaos run, using kafkajs through gateways: an idempotent producer, and a consumer group that must
 * receive every record.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasError, ERRORS } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import type { Consumer, Producer, RetryOptions } from 'kafkajs';
import { Pace } from './pace.js';
import type { Writer, WriterOptions } from './producers.js';
import type { Reader, ReaderOptions } from './readers.js';
import { decodeValue, encodeValue } from './values.js';

const REQUEST_TIMEOUT_MS = 10_000;
const RETRY = { initialRetryTime: 50, maxRetryTime: 1_000, retries: Number.MAX_SAFE_INTEGER };
/** kafkajs may keep retrying a dead gateway, so consumers are replaced instead. */
const CONSUMER_RETRY = { initialRetryTime: 50, maxRetryTime: 500, retries: 4, restartOnFailure: async () => false };
const PAUSE_AFTER_ERROR_MS = 200;

function kafkaOf({ name, bootstrap }: Pick<WriterOptions, 'name' | 'bootstrap'>, retry: RetryOptions = RETRY): Kafka {
  return new Kafka({
    clientId: name,
    brokers: [...bootstrap],
    logLevel: logLevel.NOTHING,
    connectionTimeout: 3_000,
    requestTimeout: REQUEST_TIMEOUT_MS,
    enforceRequestTimeout: true,
    retry,
  });
}

/** kafkajs has errors of its own; those of the protocol have Kafka's names. */
function toNamedError(thrown: unknown): BarnabasError {
  const { type = '', message } = thrown as { type?: string; message: string };
  return new BarnabasError(type in ERRORS ? (type as ErrorName) : 'NETWORK_EXCEPTION', message);
}

/** Sends one batch at a time, because a kafkajs retry can give two in-flight batches the same sequence number. */
export class KafkaWriter implements Writer {
  readonly #pacer: Pace;
  #incarnations = 1;
  /** A run must not end before this, or it would not have tested a Kafka producer. */
  hasWritten = false;

  constructor(private readonly options: WriterOptions) {
    this.#pacer = new Pace(options.recordsPerSecond);
  }

  stop(): void {
    this.#pacer.stop();
  }

  async run(): Promise<void> {
    const { recorder } = this.options;
    let partition = 0;
    for (; this.#pacer.isRunning; this.#incarnations += 1) {
      const producer = kafkaOf(this.options).producer({
        idempotent: true,
        maxInFlightRequests: 1,
        retry: RETRY,
        createPartitioner: Partitioners.DefaultPartitioner,
      });
      let isUsable = await this.#connect(producer);
      while (isUsable && this.#pacer.isRunning) {
        const due = await this.#pacer.next();
        if (due === 0) continue;
        partition = (partition + 1) % recorder.partitions;
        // A failed send may still have been appended, so a new producer continues.
        isUsable = await this.#write(producer, partition, due);
      }
      await producer.disconnect().catch(() => undefined);
      if (!isUsable) await sleep(PAUSE_AFTER_ERROR_MS);
    }
  }

  /** Returns false on failure. kafkajs does not retry a request for a producer id that has timed out. */
  async #connect(producer: Producer): Promise<boolean> {
    try {
      await producer.connect();
      return true;
    } catch (error) {
      this.options.recorder.error(this.options.name, toNamedError(error));
      return false;
    }
  }

  /** Returns false if the producer cannot continue. */
  async #write(producer: Producer, partition: number, count: number): Promise<boolean> {
    const { name, recorder, topic } = this.options;
    const process = `${name}.${this.#incarnations}`;
    const send = recorder.send({ process, partition, mayDuplicate: false, isContiguous: true }, count);
    const messages = send.values.map((value) => ({ partition, value: encodeValue(value) }));
    try {
      const [response] = await producer.send({ topic, messages, timeout: REQUEST_TIMEOUT_MS });
      recorder.acknowledge(send, Number(response?.baseOffset ?? -1));
      this.hasWritten = true;
      return true;
    } catch (error) {
      recorder.fail(send, toNamedError(error));
      return false;
    }
  }
}

/** Members of one group. Together they receive every record, each in order while it owns its partitions. */
export class KafkaGroupReader implements Reader {
  readonly #consumers = new Set<Consumer>();
  readonly #next: number[];
  readonly #given = new Set<number>();
  readonly #deliveredAtMs = new Map<number, number>();
  /** The longest time in which no member received a partition's records while it was being written. */
  longestPauseMs = 0;
  #ends: readonly number[] | undefined;
  #finish: () => void = () => undefined;
  #isDone = false;

  constructor(
    private readonly options: ReaderOptions,
    private readonly members: number,
  ) {
    this.#next = new Array<number>(options.recorder.partitions).fill(0);
  }

  async run(): Promise<void> {
    const finished = new Promise<void>((resolve) => {
      this.#finish = resolve;
    });
    const names = Array.from({ length: this.members }, (_, index) => `${this.options.name}-${index + 1}`);
    await Promise.all(names.map((name) => this.#join(name)));
    await finished;
    this.#isDone = true;
    await Promise.all([...this.#consumers].map((consumer) => consumer.disconnect().catch(() => undefined)));
  }

  drain(ends: readonly number[]): void {
    this.#ends = ends;
    this.#poll();
  }

  stop(): void {
    this.#finish();
  }

  /** Acknowledged records that no member received. */
  get missing(): readonly number[] {
    const acknowledged = this.options.recorder.history.flatMap((item) =>
      item.kind === 'send' && item.outcome === 'ok' ? item.values : [],
    );
    return acknowledged.filter((value) => !this.#given.has(value));
  }

  #poll(): void {
    if (this.#ends?.every((end, partition) => (this.#next[partition] ?? 0) >= end) === true) this.#finish();
  }

  async #join(name: string): Promise<void> {
    const { recorder, topic, bootstrap } = this.options;
    const consumer = kafkaOf({ name, bootstrap }, CONSUMER_RETRY).consumer({
      groupId: this.options.name,
      heartbeatInterval: 500,
      maxWaitTimeInMs: 100,
      retry: CONSUMER_RETRY,
    });
    this.#consumers.add(consumer);
    consumer.on(consumer.events.GROUP_JOIN, () => recorder.assign(name));
    consumer.on(consumer.events.CRASH, ({ payload: { error } }) => {
      recorder.error(name, toNamedError(error));
      if (this.#isDone) return;
      // Replaces the consumer, like a restarted service.
      this.#consumers.delete(consumer);
      void consumer.disconnect().catch(() => undefined);
      const next = sleep(PAUSE_AFTER_ERROR_MS).then(() => this.#join(name));
      next.catch((error: unknown) => recorder.problem(`${name} cannot join again: ${String(error)}`));
    });
    for (let exists = false; !exists && !this.#isDone; ) {
      try {
        await consumer.connect();
        await consumer.subscribe({ topic, fromBeginning: true });
        exists = true;
      } catch {
        // kafkajs keeps a connection whose first request has timed out, and cannot use it.
        await consumer.disconnect().catch(() => undefined);
        await sleep(PAUSE_AFTER_ERROR_MS);
      }
    }
    if (this.#isDone) return;
    await consumer.run({
      eachBatch: async ({ batch: { partition, messages } }) => {
        const offsets = messages.map(({ offset }) => Number(offset));
        const values = messages.map(({ value }) => decodeValue(value));
        recorder.poll({ process: name, partition, offsets, values });
        for (const value of values) this.#given.add(value);
        const nowMs = performance.now();
        this.longestPauseMs = Math.max(this.longestPauseMs, nowMs - (this.#deliveredAtMs.get(partition) ?? nowMs));
        this.#deliveredAtMs.set(partition, nowMs);
        this.#next[partition] = Math.max(this.#next[partition] ?? 0, (offsets.at(-1) ?? -1) + 1);
        this.#poll();
      },
    });
  }
}
