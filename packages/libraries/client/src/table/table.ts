/**
 * An in-memory table of the latest value of each key in a topic. It reads only committed records. There is no ordering
 * across partitions: each row is determined by its own partition.
 */
import { BarnabasError, conflictOf, v1 } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { existingTopic } from '../cluster/topic-lookup.js';
import { partitionForKey } from '../producer/murmur2.js';
import { Producer } from '../producer/producer.js';
import type { AppendCondition, ConsumerRecord, RecordBytes, RecordMetadata } from '../records.js';
import { TopicFollower } from './topic-follower.js';

/** The latest value of a key, and the position of its record. */
export interface TableRow {
  /** The row's key. */
  readonly key: Buffer;
  /** The row's current value. */
  readonly value: Buffer;
  /** The partition number, starting at 0. */
  readonly partition: number;
  /** The offset of the record that wrote the row. Use it as the expected offset of a conditional write. */
  readonly offset: number;
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: number;
}

/** A row that was written or deleted. `value` is null for a deletion. */
export interface TableChange extends Omit<TableRow, 'value'> {
  /** The new value, or null if the row was deleted. */
  readonly value: Buffer | null;
}

/** Options of `BarnabasClient.table`. */
export interface TableOptions {
  /**
   * How long to wait for the table to catch up, and for each write to appear in it. ms, default 30,000. If set, it also
   * limits the wait for a missing topic, which is otherwise 5,000 ms.
   */
  readonly timeoutMs?: number;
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
  readonly #producer: Producer;
  /** The rows of each partition, by `rowName`. */
  readonly #partitions: Map<string, TableRow>[] = [];
  readonly #listeners = new Set<(change: TableChange) => void>();
  readonly #stopListening: () => void;
  readonly #onClosed: () => void;

  /** Use BarnabasClient.table, which creates and opens the table. */
  constructor(
    router: ClusterRouter,
    readonly name: string,
    { timeoutMs }: TableOptions,
    onClosed: () => void,
  ) {
    this.#router = router;
    this.#timeoutMs = timeoutMs ?? 30_000;
    this.#topicTimeoutMs = timeoutMs;
    this.#onClosed = onClosed;
    this.#follower = new TopicFollower({
      router,
      topic: name,
      apply: (record) => this.#apply(record),
      reset: (partition) => this.#reset(partition),
      onError: (error) => this.#logFailure(error),
      timeout: { ms: this.#timeoutMs, error: () => this.#timeoutError() },
      isQuiet: true,
    });
    this.#producer = new Producer(router, { lingerMs: 0 });
    this.#stopListening = router.onChange(() => {
      if (this.#partitions.length > 0) this.#follow(router.view.topic(name)?.partitions.length ?? 0);
    });
  }

  /** Loads the table, and resolves when it contains every record acknowledged before the call. */
  async open(): Promise<void> {
    const { partitions } = await existingTopic(this.#router, this.name, this.#topicTimeoutMs);
    this.#follow(partitions.length);
    await this.current();
  }

  // --- reads: synchronous, from memory ---

  /** Returns the key's row, including its offset, or undefined if there is none. */
  row(key: RecordBytes): TableRow | undefined {
    this.#follower.checkRunning();
    const bytes = Buffer.from(key as string);
    return this.#partitions[this.#partitionOf(bytes)]?.get(rowName(bytes));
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
    return this.#partitions.reduce((sum, rows) => sum + rows.size, 0);
  }

  /** Yields all rows, in unspecified order. */
  *rows(): Generator<TableRow, void, undefined> {
    this.#follower.checkRunning();
    for (const rows of this.#partitions) yield* rows.values();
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
    if (this.#partitions[partition] === undefined)
      throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `Table ${this.name} has no partition ${partition}`);
    await this.#follower.reach([{ partition, offset: offset + 1 }]);
  }

  /** Resolves when the table contains every record acknowledged to any producer before the call. */
  async current(): Promise<void> {
    await this.#follower.reachEnd(v1.IsolationLevel.READ_COMMITTED);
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
    const partition = this.#partitionOf(Buffer.from(key as string));
    for (let seen = -1; ; ) {
      const row = this.row(key);
      const value = change(row?.value);
      if (value === undefined) return undefined;
      try {
        // An offset that was seen but has no row is a tombstone or an aborted record.
        return await this.#write(key, value, { expectedLastOffset: Math.max(seen, row?.offset ?? -1) });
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
    this.#stopListening();
    this.#onClosed();
    await this.#producer.close(timeoutMs);
  }

  async #write(key: RecordBytes, value: RecordBytes | null, condition?: AppendCondition): Promise<RecordMetadata> {
    this.#follower.checkRunning();
    const partition = this.#partitionOf(Buffer.from(key as string));
    const written = await this.#producer.send({ topic: this.name, partition, key, value }, condition);
    await this.waitFor(written);
    return written;
  }

  #partitionOf(key: Buffer): number {
    return partitionForKey(key, this.#partitions.length);
  }

  /** Partitions are only ever added. */
  #follow(count: number): void {
    while (this.#partitions.length < count) this.#partitions.push(new Map());
    this.#follower.follow(count);
  }

  #apply({ key, value: stored, partition, offset, timestamp }: Omit<ConsumerRecord, 'topic' | 'headers'>): void {
    if (key === null) return;
    // Copy the bytes, because a view would retain its whole batch.
    const row = { key: Buffer.from(key), partition, offset, timestamp };
    const value = stored === null ? null : Buffer.from(stored);
    if (value === null) this.#partitions[partition]?.delete(rowName(key));
    else this.#partitions[partition]?.set(rowName(key), { ...row, value });
    for (const listener of this.#listeners) listener({ ...row, value });
  }

  #reset(partition: number): void {
    for (const row of this.#partitions[partition]?.values() ?? []) this.#apply({ ...row, value: null });
  }

  #timeoutError(): BarnabasError {
    const reason = `Table ${this.name} did not catch up within ${this.#timeoutMs} ms. Check for a partition without a leader, or an open transaction.`;
    return new BarnabasError('REQUEST_TIMED_OUT', reason, { timeoutMs: this.#timeoutMs });
  }

  /** An application that only listens for changes makes no call that could throw the error. */
  #logFailure(error: Error): undefined {
    this.#router.environment.logger.error(`Table ${this.name} has stopped updating`, {
      error,
      action: 'fix the cause, which may be an onChange listener, and open the table again',
    });
  }
}

/** Converts a key to a string for use in a Map. */
const rowName = (key: Buffer): string => key.toString('latin1');
