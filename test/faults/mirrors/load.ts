/** Producers and groups that run at one site until stopped, and their observations. */
import type { BarnabasClient, Consumer } from '@barnabas/client';
import { Pace } from '../chaos/pace.js';
import { positionOf } from '../../support/read-log.js';
import type { Acknowledged, Commit, LoggedRecord } from './checker.js';
import { API_TIMEOUT_MS, loggedRecordOf, placesOf } from './datacenter.js';
import type { Site } from './datacenter.js';

/** Records per transaction. Every fourth transaction is aborted. */
const TRANSACTION_RECORDS = 4;

export interface LoadOptions {
  readonly site: Site;
  /** Topics with their partitions. */
  readonly topics: Readonly<Record<string, number>>;
  readonly recordsPerSecond: number;
}

/** One idempotent producer, and one that always has a transaction open. */
export class Producers {
  readonly sent: Acknowledged[] = [];
  readonly #client: BarnabasClient;
  readonly #paces: readonly Pace[];
  readonly #work: Promise<unknown>;
  #number = 0;

  constructor(private readonly options: LoadOptions) {
    const { site, recordsPerSecond } = options;
    this.#client = site.client(`producers-${site.name}`);
    this.#paces = [new Pace(recordsPerSecond * 0.8), new Pace(recordsPerSecond * 0.2)];
    this.#work = Promise.allSettled([this.#stream(), this.#transact()]);
  }

  /** Resolves when everything sent is acknowledged. */
  async stop(): Promise<void> {
    for (const pacer of this.#paces) pacer.stop();
    await this.#work;
    await this.options.site.closeClient(this.#client);
  }

  /** Abandons the pending sends, because their cluster is gone. */
  async abandon(): Promise<void> {
    for (const pacer of this.#paces) pacer.stop();
    // Does not wait for the work, whose transaction retries until max.block.ms.
    await this.options.site.closeClient(this.#client, 0);
  }

  async #stream(): Promise<void> {
    const [pace] = this.#paces;
    const producer = this.#client.producer({ lingerMs: 5 });
    while (pace?.isRunning === true) {
      for (let due = await pace.next(); due > 0; due--) void this.#send((record) => producer.send(record));
      if (!producer.writable) await producer.drained();
    }
    await producer.close();
  }

  async #transact(): Promise<void> {
    const [, pace] = this.#paces;
    const producer = this.#client.producer({ transactionalId: `drill-${this.options.site.name}` });
    for (let number = 1; pace?.isRunning === true; number++) {
      const transaction = await producer.transaction();
      for (let remaining = TRANSACTION_RECORDS; remaining > 0 && pace.isRunning; remaining--) {
        for (let due = 0; due === 0 && pace.isRunning; ) due = await pace.next();
        await this.#send((record) => transaction.send(record));
      }
      await (number % 4 === 0 ? transaction.abort() : transaction.commit());
    }
    await producer.close();
  }

  async #send(
    send: (record: { topic: string; partition: number; key: string; value: string }) => Promise<{ offset: number }>,
  ) {
    const topicPartitions = placesOf(this.options.topics);
    const number = this.#number++;
    const place = topicPartitions[number % topicPartitions.length] ?? { topic: '', partition: 0 };
    const value = `${this.options.site.name} ${number}`;
    try {
      const { offset } = await send({ ...place, key: `key ${number % 100}`, value });
      this.sent.push({ ...place, offset, value, at: performance.now() });
    } catch {
      // The drill checks only acknowledged records.
    }
  }
}

/** The only member of a group: commits after each batch. */
export class Member {
  readonly reads: LoggedRecord[] = [];
  readonly commits: Commit[] = [];
  readonly #client: BarnabasClient;
  readonly #consumer: Consumer;
  readonly #work: Promise<void>;
  #isStopping = false;
  fault: unknown;

  constructor(
    private readonly site: Site,
    readonly groupId: string,
    topics: readonly string[],
  ) {
    this.#client = site.client(`${groupId}-${site.name}`);
    this.#consumer = this.#client.consumer({
      groupId,
      autoOffsetReset: 'earliest',
      enableAutoCommit: false,
      isolationLevel: 'read_committed',
      fetchMaxWaitMs: 50,
      defaultApiTimeoutMs: API_TIMEOUT_MS,
    });
    this.#consumer.subscribe([...topics]);
    this.#work = this.#read().catch((error: unknown) => {
      if (!this.#isStopping) this.fault = error;
    });
  }

  /** Stops after the current batch. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#consumer.wakeup();
    await this.#work;
    await this.site.closeClient(this.#client);
  }

  /** Abandons the member, because its cluster is gone. */
  async abandon(): Promise<void> {
    this.#isStopping = true;
    // Does not wait for the work, whose last commit retries until its timeout.
    await this.site.closeClient(this.#client, 0);
  }

  async #read(): Promise<void> {
    while (!this.#isStopping) {
      const records = await this.#consumer.poll(200);
      for (const record of records) this.reads.push(loggedRecordOf(record));
      if (records.length === 0) continue;
      const offsets = this.#consumer
        .assignment()
        .map((place) => ({ ...place, offset: positionOf(this.#consumer, place) }))
        .filter(({ offset }) => offset >= 0);
      this.commits.push(...offsets.map((offset) => ({ ...offset, at: undefined })));
      await this.#consumer.commit(offsets);
      const at = performance.now();
      this.commits.push(...offsets.map((offset) => ({ ...offset, at })));
    }
  }
}
