/**
 * An in-memory table of the latest value of each key in a topic. It reads only committed records. There is no ordering
 * across partitions: each row is determined by its own partition.
 */
import { deferred } from '@barnabas/common';
import { BarnabasError, conflictOf, v1 } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { existingTopic } from '../cluster/topic-lookup.js';
import { listOffsets } from '../consumer/list-offsets.js';
import { FetchSession } from '../fetch/fetch-session.js';
import { partitionForKey } from '../producer/murmur2.js';
import { Producer } from '../producer/producer.js';
import type { AppendCondition, RecordBytes, RecordMetadata } from '../records.js';
import { TablePartition, rowName } from './table-partition.js';
import type { TableChange, TableRow } from './table-partition.js';

/** Options of `BarnabasClient.table`. */
export interface TableOptions {
  /**
   * How long to wait for the table to catch up, and for each write to appear in it. ms, default 30,000. If set, it also
   * limits the wait for a missing topic, which is otherwise 5,000 ms.
   */
  readonly timeoutMs?: number;
}

const WINDOW_BYTES = 16 * 1024 * 1024;
const FETCH = { maxBytes: 1024 * 1024, minBytes: 1, maxWaitMs: 500, isolationLevel: v1.IsolationLevel.READ_COMMITTED };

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
  readonly #session: FetchSession;
  readonly #producer: Producer;
  readonly #partitions: TablePartition[] = [];
  readonly #listeners = new Set<(change: TableChange) => void>();
  readonly #stopListening: () => void;
  readonly #onClosed: () => void;
  #failure: BarnabasError | undefined;
  /** The reject functions of pending waits, called if the table fails. */
  readonly #waiting = new Set<(error: BarnabasError) => void>();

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
    this.#session = new FetchSession(router, { ...FETCH, windowBytes: WINDOW_BYTES });
    this.#producer = new Producer(router, { lingerMs: 0 });
    this.#stopListening = router.onChange(() => this.#followPartitions());
  }

  /** Loads the table, and resolves when it contains every record acknowledged before the call. */
  async open(): Promise<void> {
    const { partitions } = await existingTopic(this.#router, this.name, this.#topicTimeoutMs);
    await Promise.all(partitions.map((_, partition) => this.#begin(partition)));
    await this.current();
  }

  // --- reads: synchronous, from memory ---

  /** Returns the key's row, including its offset, or undefined if there is none. */
  row(key: RecordBytes): TableRow | undefined {
    this.#checkHealthy();
    const bytes = Buffer.from(key as string);
    return this.#partitions[this.#partitionOf(bytes)]?.rows.get(rowName(bytes));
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
    return this.#partitions.reduce((sum, { rows }) => sum + rows.size, 0);
  }

  /** Yields all rows, in unspecified order. */
  *rows(): Generator<TableRow, void, undefined> {
    this.#checkHealthy();
    for (const { rows } of this.#partitions) yield* rows.values();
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
    const at = this.#partitions[partition];
    if (at === undefined)
      throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `Table ${this.name} has no partition ${partition}`);
    await this.#withTimeout(at.reached(offset + 1));
  }

  /** Resolves when the table contains every record acknowledged to any producer before the call. */
  async current(): Promise<void> {
    this.#checkHealthy();
    const queries = this.#partitions.map((_, partition) => ({
      topic: this.name,
      partition,
      spec: 'latest' as const,
    }));
    const options = { isolationLevel: v1.IsolationLevel.READ_COMMITTED, timeoutMs: this.#timeoutMs };
    const ends = await listOffsets(this.#router, queries, options);
    await this.#withTimeout(
      Promise.all(ends.map(async ({ partition, offset }) => this.#partitions[partition]?.reached(offset))),
    );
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
    if (this.#failure === undefined) this.#fail(new BarnabasError('INVALID_REQUEST', `Table ${this.name} is closed`));
    this.#stopListening();
    for (const partition of this.#partitions) partition.close();
    this.#session.close();
    this.#onClosed();
    await this.#producer.close(timeoutMs);
  }

  async #write(key: RecordBytes, value: RecordBytes | null, condition?: AppendCondition): Promise<RecordMetadata> {
    this.#checkHealthy();
    const partition = this.#partitionOf(Buffer.from(key as string));
    const written = await this.#producer.send({ topic: this.name, partition, key, value }, condition);
    await this.waitFor(written);
    return written;
  }

  #partitionOf(key: Buffer): number {
    return partitionForKey(key, this.#partitions.length);
  }

  #begin(partition: number): Promise<void> {
    const created = new TablePartition({
      router: this.#router,
      session: this.#session,
      at: { topic: this.name, partition },
      timeoutMs: this.#timeoutMs,
      onChange: (change) => {
        for (const listener of this.#listeners) listener(change);
      },
      onFailure: (error) => this.#onReadFailed(error),
    });
    this.#partitions[partition] = created;
    return created.start();
  }

  /** Partitions are only ever added. */
  #followPartitions(): void {
    const count = this.#router.view.topic(this.name)?.partitions.length ?? 0;
    if (this.#partitions.length === 0 || this.#failure !== undefined) return;
    for (let partition = this.#partitions.length; partition < count; partition++) {
      this.#begin(partition).catch((error: BarnabasError) => this.#onReadFailed(error));
    }
  }

  /** Rejects when the table fails or is closed, or after `timeoutMs`. */
  async #withTimeout(waiting: Promise<unknown>): Promise<void> {
    this.#checkHealthy();
    const { promise, resolve, reject } = deferred<void>();
    const timer = this.#router.environment.timers.after(this.#timeoutMs, () => reject(this.#timeoutError()));
    this.#waiting.add(reject);
    try {
      waiting.then(() => resolve(), reject);
      await promise;
    } finally {
      timer.cancel();
      this.#waiting.delete(reject);
    }
  }

  #timeoutError(): BarnabasError {
    const reason = `Table ${this.name} did not catch up within ${this.#timeoutMs} ms. Check for a partition without a leader, or an open transaction.`;
    return new BarnabasError('REQUEST_TIMED_OUT', reason, { timeoutMs: this.#timeoutMs });
  }

  #checkHealthy(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** An application that only listens for changes makes no call that could throw the error. */
  #onReadFailed(error: BarnabasError): void {
    if (this.#failure === undefined) {
      this.#router.environment.logger.error(`Table ${this.name} has stopped updating`, {
        error,
        action: 'fix the cause, which may be an onChange listener, and open the table again',
      });
    }
    this.#fail(error);
  }

  #fail(error: BarnabasError): void {
    this.#failure ??= error;
    for (const reject of this.#waiting) reject(this.#failure);
  }
}
