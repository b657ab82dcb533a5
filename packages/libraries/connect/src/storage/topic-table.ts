/**
 * A table stored in a compacted topic that every worker consumes.
 *
 * `update` uses optimistic concurrency control. All workers write with the same transactional id, and initializing a
 * producer fences the earlier ones:
 *   1. The worker initializes its producer, unless it still has one, and reads the topic to the end.
 *   2. It computes the changes and writes them in a transaction.
 *   3. If another worker has initialized a producer since, or the id has expired, the commit is rejected and the
 *      worker returns to step 1.
 * A successful commit is therefore always based on the latest state.
 */
import type { BarnabasClient, ConsumerRecord, Producer, ProducerRecord } from '@barnabas/client';
import type { TopicFollower } from '@barnabas/client/follower';
import { isProducerReplaced } from '@barnabas/client/internals';
import { sleep } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { toBarnabasError, parseJson, stringifyJson } from '@barnabas/protocol';
import type { StorageTopic } from '../config/worker-keys.js';
import { KeyPartitions } from './key-partitions.js';
import type { Changes, Table } from './table.js';
import { catchUp, followerOf, prepareStorageTopic, TRANSACTION_MS } from './topics.js';

const MAX_ATTEMPTS = 20;
const BACKOFF_MS = 50;
const RETRY_DELAY_MS = 1_000;

export interface TopicTableOptions {
  readonly client: BarnabasClient;
  readonly topic: StorageTopic;
  /** Rejects a topic with more than one partition. */
  readonly isOrdered?: boolean;
  /** Shared by all workers. */
  readonly transactionalId: string;
  readonly logger: Logger;
}

export class TopicTable implements Table {
  readonly #options: TopicTableOptions;
  readonly #values = new Map<string, unknown>();
  readonly #keys: KeyPartitions;
  readonly #stopWatching: () => void;
  readonly #writer: Producer;
  readonly #follower: TopicFollower;
  #listener: () => void = () => undefined;
  #locked: Producer | undefined;
  #updates: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  private constructor(options: TopicTableOptions, partitions: number) {
    this.#options = options;
    this.#keys = new KeyPartitions(partitions);
    this.#writer = options.client.producer({ lingerMs: 0 });
    this.#follower = followerOf(options.client, {
      topic: options.topic.name,
      apply: (record) => this.#applyRecord(record),
      onError: (error) => this.#onReadFailed(error),
    });
    // A worker that starts after partitions were added writes its new keys to those too.
    const { router } = options.client;
    this.#stopWatching = router.onChange(() => {
      if (options.isOrdered !== true)
        this.#follower.follow(router.view.topic(options.topic.name)?.partitions.length ?? 0);
    });
  }

  /** Creates the topic if it does not exist. Resolves once it has been read to the end. */
  static async open(options: TopicTableOptions): Promise<TopicTable> {
    const { client, topic, logger, isOrdered } = options;
    const partitions = await prepareStorageTopic(client, topic, logger, isOrdered);
    const table = new TopicTable(options, partitions);
    table.#follower.follow(partitions);
    await table.refresh();
    return table;
  }

  get(key: string): unknown {
    return this.#values.get(key);
  }

  keys(): readonly string[] {
    return [...this.#values.keys()];
  }

  update(decide: () => Changes): Promise<void> {
    const queued = this.#updates.then(() => this.#update(decide));
    this.#updates = queued.catch(() => undefined);
    return queued;
  }

  async put(changes: Changes): Promise<void> {
    await Promise.all(this.#toRecords(changes).map((record) => this.#writer.send(record)));
  }

  refresh(): Promise<void> {
    return catchUp(this.#follower).catch((error: unknown) => {
      if (!this.#isClosed) throw error;
    });
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopWatching();
    this.#follower.stop();
    await Promise.all([this.#writer.close(1_000), this.#locked?.close(1_000)]);
  }

  async #update(decide: () => Changes): Promise<void> {
    for (let tries = 1; ; tries++) {
      const producer = this.#locked ?? this.#lock();
      this.#locked = producer;
      try {
        await producer.initTransactions();
        await this.refresh();
        const records = this.#toRecords(decide());
        if (records.length > 0) {
          producer.beginTransaction();
          for (const record of records) void producer.send(record).catch(() => undefined);
          await producer.commitTransaction();
        }
        break;
      } catch (error) {
        this.#locked = undefined;
        await producer.close(1_000);
        if (!isProducerReplaced(error) || tries === MAX_ATTEMPTS) throw error;
        // Add jitter, because two workers that retry at the same time would fence each other again.
        const { timers, random } = this.#options.client.router.environment;
        await sleep(timers, random.float() * BACKOFF_MS * tries);
      }
    }
    await this.refresh();
  }

  #lock(): Producer {
    const { client, transactionalId } = this.#options;
    return client.producer({ transactionalId, transactionTimeoutMs: TRANSACTION_MS, lingerMs: 0 });
  }

  #toRecords(changes: Changes): readonly ProducerRecord[] {
    return Object.entries(changes).map(([key, value]) => ({
      topic: this.#options.topic.name,
      partition: this.#keys.partitionOf(key),
      key,
      value: value === null ? null : stringifyJson(value),
    }));
  }

  /** Reading resumes at its position, because starting over would expose stale connectors, tasks and plans. */
  #onReadFailed(error: Error): number {
    this.#options.logger.warn('Failed to read internal Connect topic', {
      topic: this.#options.topic.name,
      error: toBarnabasError(error).message,
      action: 'none: reading resumes in one second',
    });
    return RETRY_DELAY_MS;
  }

  #applyRecord(record: ConsumerRecord): void {
    const [key, value] = [record.key?.toString('utf8') ?? '', record.value];
    if (!this.#keys.accept(key, record)) return;
    if (value === null) this.#values.delete(key);
    else {
      try {
        this.#values.set(key, parseJson(value.toString('utf8')));
      } catch {
        this.#options.logger.warn('Skipped a record that is not valid JSON in an internal Connect topic', {
          topic: this.#options.topic.name,
          key,
          action: 'allow only Connect workers to write to this topic',
        });
      }
    }
    this.#listener();
  }
}
