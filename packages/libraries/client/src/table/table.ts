/**
 * An in-memory table of the latest value of each key in a topic. It reads only committed records. A row survives added
 * partitions (table-rows.ts), and the table is reloaded if its topic is recreated.
 */
import { BarnabasError, conflictOf, v1 } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import type { TopicMetadata } from '../cluster/cluster-view.js';
import { existingTopic } from '../cluster/topic-lookup.js';
import { partitionForKey } from '../records/murmur2.js';
import { PRODUCER_OPTIONS } from '../options/producer-options.js';
import type { ProducerOptions } from '../options/producer-options.js';
import { Producer } from '../producer/producer.js';
import type {
  AppendCondition,
  ConsumerRecord,
  ProducerRecord,
  RecordBytes,
  RecordMetadata,
} from '../records/records.js';
import type { TableRetention } from './table-retention.js';
import { TableRows } from './table-rows.js';
import type { TableChange, TableRow } from './table-rows.js';
import { TopicFollower } from '../reading/topic-follower.js';

export type { TableChange, TableRow };

const RETRY_MS = 1_000;
const WARN_INTERVAL_MS = 60_000;

/** Options of `BarnabasClient.table`. */
export interface TableOptions {
  /**
   * How long to wait for the table to catch up, and for each write to appear in it. ms, default 30,000. If set, it also
   * limits the wait for a missing topic, which is otherwise 5,000 ms, and for the acknowledgement of a write.
   */
  readonly timeoutMs?: number;
  /**
   * Accepts that the topic's retention deletes rows. By default, the table warns of that, and its first write removes
   * the limits that an uncompacted topic inherits from the cluster. With `false`, it also removes those set on the topic.
   */
  readonly allowsExpiry?: boolean;
}

/**
 * An in-memory view of the latest value of each key in a topic, kept up to date. Use it with cleanup.policy=compact,
 * which retains those values indefinitely. Any number of processes may open and write to the same table.
 *
 * @example
 * await client.admin().createTopics([{ name: 'prices', configs: { 'cleanup.policy': 'compact' } }]);
 * const prices = await client.table('prices');
 * await prices.set('apple', '0.50');
 * console.log(prices.get('apple')?.toString());
 */
export class Table {
  readonly #router: ClusterRouter;
  readonly #timeoutMs: number;
  readonly #topicTimeoutMs: number | undefined;
  readonly #follower: TopicFollower;
  #producer: Producer;
  readonly #rows = new TableRows((key) => this.#partitionOf(key));
  readonly #retention: TableRetention | undefined;
  #topicId = '';
  #partitionCount = 0;
  readonly #listeners = new Set<(change: TableChange) => void>();
  readonly #stopListening: () => void;
  readonly #onClosed: () => void;
  #warnedAtMs = -Infinity;

  /** @internal Use BarnabasClient.table, which creates and opens the table. */
  constructor(
    router: ClusterRouter,
    readonly name: string,
    { timeoutMs }: TableOptions,
    onClosed: () => void,
    retention?: TableRetention,
  ) {
    this.#retention = retention;
    this.#router = router;
    this.#timeoutMs = timeoutMs ?? 30_000;
    this.#topicTimeoutMs = timeoutMs;
    this.#onClosed = onClosed;
    this.#follower = new TopicFollower({
      router,
      topic: name,
      apply: (record) => this.#apply(record),
      reset: (partition) => this.#reset(partition),
      onError: (error) => this.#onReadFailed(error),
      timeout: { ms: this.#timeoutMs, error: () => this.#timeoutError() },
      isQuiet: true,
      waitsForTopic: true,
    });
    this.#producer = new Producer(router, { lingerMs: 0, ...writeTimeouts(timeoutMs) });
    this.#stopListening = router.onChange(() => {
      const topic = router.view.topic(name);
      if (this.#partitionCount > 0 && topic !== undefined) this.#follow(topic);
    });
  }

  /** @internal Loads the table, and resolves when it contains every record acknowledged before the call. */
  async open(): Promise<void> {
    this.#follow(await existingTopic(this.#router, this.name, this.#topicTimeoutMs));
    await Promise.all([this.current(), this.#retention?.watch()]);
    this.#rows.loaded();
  }

  // --- reads: synchronous, from memory ---

  /** Returns the key's row, including its offset, or undefined if there is none. */
  row(key: RecordBytes): TableRow | undefined {
    this.#follower.checkRunning();
    return this.#rows.get(Buffer.from(key as string));
  }

  /** Returns the key's value from memory, or undefined if there is none. */
  get(key: RecordBytes): Buffer | undefined {
    return this.row(key)?.value;
  }

  /** Whether the key has a value. */
  has(key: RecordBytes): boolean {
    return this.row(key) !== undefined;
  }

  /** The number of rows. */
  get size(): number {
    return this.#rows.size;
  }

  /** Yields all rows, in unspecified order. */
  *rows(): Generator<TableRow, void, undefined> {
    this.#follower.checkRunning();
    yield* this.#rows.values();
  }

  /** Calls the listener for every later change. Returns a function that removes the listener. */
  onChange(listener: (change: TableChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  // --- waiting ---

  /**
   * Resolves when the table has read the partition up to and including this offset. Accepts the RecordMetadata of any
   * write.
   */
  async waitFor({ partition, offset }: Pick<RecordMetadata, 'partition' | 'offset'>): Promise<void> {
    if (!(partition >= 0 && partition < this.#partitionCount))
      throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `Table ${this.name} has no partition ${partition}`);
    await this.#follower.reach([{ partition, offset: offset + 1 }]);
  }

  /** Resolves when the table contains every record acknowledged to any producer before the call. */
  async current(): Promise<void> {
    const reachEnd = (): Promise<void> => this.#follower.reachEnd(v1.IsolationLevel.READ_COMMITTED);
    const [topicId, count] = [this.#topicId, this.#partitionCount];
    // Partitions may have been added. If no node responds, the lookup of the end offsets reports that.
    await Promise.all([reachEnd(), this.#router.view.refresh?.().catch(() => undefined)]);
    if (topicId !== this.#topicId || count !== this.#partitionCount) await reachEnd();
  }

  // --- writes: resolve when visible in this table ---

  /** Writes a value, if the optional condition holds. Resolves once this table reflects the write. */
  set(key: RecordBytes, value: RecordBytes, condition?: AppendCondition): Promise<RecordMetadata> {
    return this.#write(key, value, condition);
  }

  /** Deletes a row, if the optional condition holds. Resolves once this table reflects the deletion. */
  delete(key: RecordBytes, condition?: AppendCondition): Promise<RecordMetadata> {
    return this.#write(key, null, condition);
  }

  /**
   * Updates a row atomically. `change` receives the current value, and is called again if another write came first. It
   * returns the new value, null to delete the row, or undefined to leave it unchanged. Requires key.index.enable on the
   * topic.
   */
  async update(
    key: RecordBytes,
    change: (value: Buffer | undefined) => RecordBytes | null | undefined,
  ): Promise<RecordMetadata | undefined> {
    const bytes = Buffer.from(key as string);
    const partition = this.#partitionOf(bytes);
    for (let seen = -1; ; ) {
      const last = this.#rows.copiesOf(bytes).find((copy) => copy.partition === partition);
      const value = change(this.get(key));
      if (value === undefined) return undefined;
      try {
        // An offset that was seen but has no row is a tombstone or an aborted record.
        return await this.#write(key, value, { expectedLastOffset: Math.max(seen, last?.offset ?? -1) }, partition);
      } catch (error) {
        const actual = error instanceof BarnabasError ? conflictOf(error)?.actualOffset : undefined;
        if (actual === undefined) throw error;
        await this.waitFor({ partition, offset: actual });
        seen = actual;
      }
    }
  }

  /** Stops reading the topic. The rows are no longer updated. */
  async close(timeoutMs?: number): Promise<void> {
    this.#follower.stop();
    this.#retention?.stop();
    this.#stopListening();
    this.#onClosed();
    await this.#producer.close(timeoutMs);
  }

  async #write(
    key: RecordBytes,
    value: RecordBytes | null,
    condition?: AppendCondition,
    at?: number,
  ): Promise<RecordMetadata> {
    this.#follower.checkRunning();
    const bytes = Buffer.from(key as string);
    const partition = at ?? this.#partitionOf(bytes);
    const elsewhere = this.#rows.copiesOf(bytes).filter((copy) => copy.partition !== partition);
    // The record must supersede those in the key's earlier partitions, even if their writer's clock was ahead.
    const timestamp = Math.max(this.#router.environment.clock.now(), ...elsewhere.map((copy) => copy.timestamp + 1));
    const written = await this.#send({ partition, key, value, ...(elsewhere.length > 0 && { timestamp }) }, condition);
    await this.#retention?.onWritten();
    if (value !== null) return written;
    // Otherwise an earlier value would return once compaction has removed the tombstone.
    const earlier = elsewhere.filter((copy) => copy.value !== null);
    await Promise.all(
      earlier.map((copy) => this.#send({ partition: copy.partition, key, value, timestamp: copy.timestamp })),
    );
    return written;
  }

  async #send(record: Omit<ProducerRecord, 'topic'>, condition?: AppendCondition): Promise<RecordMetadata> {
    const written = await this.#producer.send({ ...record, topic: this.name }, condition);
    await this.waitFor(written);
    return written;
  }

  #partitionOf(key: Buffer): number {
    return partitionForKey(key, this.#partitionCount);
  }

  #follow({ topicId, partitions }: TopicMetadata): void {
    if (topicId !== this.#topicId) {
      this.#follower.unfollow();
      if (this.#topicId !== '') this.#replaceProducer();
      try {
        for (let partition = 0; partition < this.#partitionCount; partition++) this.#reset(partition);
      } catch (error) {
        this.#logFailure(error as Error);
        this.#follower.stop(error as Error);
      }
    }
    this.#topicId = topicId;
    this.#partitionCount = partitions.length;
    this.#follower.follow(partitions.length);
  }

  /** The new topic does not know the old producer's sequence numbers. Its pending writes fail with the old topic. */
  #replaceProducer(): void {
    void this.#producer.close(0).catch(() => undefined);
    this.#producer = new Producer(this.#router, { lingerMs: 0 });
  }

  #apply({ key, value: stored, partition, offset, timestamp }: Omit<ConsumerRecord, 'topic' | 'headers'>): void {
    if (key === null) return;
    // Copy the bytes, because a view would retain its whole batch.
    const row = { key: Buffer.from(key), partition, offset, timestamp };
    const value = stored === null ? null : Buffer.from(stored);
    const change = this.#rows.apply({ ...row, value });
    if (change !== undefined) this.#notify(change);
  }

  #notify(change: TableChange): void {
    for (const listener of this.#listeners) listener({ ...change });
  }

  #reset(partition: number): void {
    for (const change of this.#rows.clear(partition)) this.#notify(change);
  }

  #timeoutError(): BarnabasError {
    const reason = `Table ${this.name} did not catch up within ${this.#timeoutMs} ms. Check for a partition without a leader, or an open transaction.`;
    return new BarnabasError('REQUEST_TIMED_OUT', reason, { timeoutMs: this.#timeoutMs });
  }

  /** An offline log usually returns or gets another leader, so it does not end the table. */
  #onReadFailed(error: Error): number | undefined {
    if (!(error instanceof BarnabasError) || error.errorName !== 'KAFKA_STORAGE_ERROR') return this.#logFailure(error);
    const { clock, logger } = this.#router.environment;
    if (clock.monotonic() - this.#warnedAtMs >= WARN_INTERVAL_MS) {
      this.#warnedAtMs = clock.monotonic();
      const action = 'check "barnabas cluster health"; the table resumes when the partition is available';
      logger.warn(`Table ${this.name} cannot read a partition, so its rows may be outdated`, { error, action });
    }
    return RETRY_MS;
  }

  /** An application that only listens for changes makes no call that could throw the error. */
  #logFailure(error: Error): undefined {
    this.#router.environment.logger.error(`Table ${this.name} has stopped updating`, {
      error,
      action: 'fix the cause, which may be an onChange listener, and open the table again',
    });
  }
}

/** Shortens the producer's timeouts to that of the table. */
function writeTimeouts(timeoutMs = Number.POSITIVE_INFINITY): ProducerOptions {
  const limit = (name: 'deliveryTimeoutMs' | 'requestTimeoutMs' | 'maxBlockMs'): number =>
    Math.min(PRODUCER_OPTIONS[name].default, Math.max(1, Math.ceil(timeoutMs)));
  return {
    deliveryTimeoutMs: limit('deliveryTimeoutMs'),
    requestTimeoutMs: limit('requestTimeoutMs'),
    maxBlockMs: limit('maxBlockMs'),
  };
}
