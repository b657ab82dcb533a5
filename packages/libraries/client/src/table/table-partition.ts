/**
 * One partition of a table: its rows and read position. It reloads from the start if the log no longer contains the
 * position (after record deletion, an unclean election or topic recreation).
 *
 * Invariant: the rows are the result of applying the records below `position`, excluding aborted transactions.
 */
import { decodeRecords, splitBatches, v1 } from '@barnabas/protocol';
import type { StoredRecord, BarnabasError } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { listOffsets } from '../consumer/list-offsets.js';
import type { FetchSession, FetchSubscription } from '../fetch/fetch-session.js';
import type { FetchedData } from '../fetch/partition-fetcher.js';
import type { TopicPartition } from '../records.js';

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

export interface TablePartitionParts {
  readonly router: ClusterRouter;
  readonly session: FetchSession;
  readonly at: TopicPartition;
  readonly timeoutMs: number;
  readonly onChange: (change: TableChange) => void;
  /** Called when the partition can no longer be read. */
  readonly onFailure: (error: BarnabasError) => void;
}

interface Waiter {
  readonly position: number;
  readonly resolve: () => void;
}

export class TablePartition {
  readonly rows = new Map<string, TableRow>();
  readonly #parts: TablePartitionParts;
  #subscription: FetchSubscription | undefined;
  #position = 0;
  #waiters: Waiter[] = [];
  #isClosed = false;

  constructor(parts: TablePartitionParts) {
    this.#parts = parts;
  }

  /** Starts reading at the oldest available record. */
  async start(): Promise<void> {
    const { router, session, at, timeoutMs } = this.#parts;
    const options = { isolationLevel: v1.IsolationLevel.READ_COMMITTED, timeoutMs };
    const [first] = await listOffsets(router, [{ ...at, spec: 'earliest' }], options);
    if (this.#isClosed) return;
    this.#subscription = session.subscribe(
      at,
      { offset: first?.offset ?? 0 },
      { onData: (data) => this.#receive(data), onError: (error) => this.#onEnded(error) },
    );
    this.#advance(first?.offset ?? 0);
  }

  /** Resolves when everything below the offset has been read. */
  reached(position: number): Promise<void> {
    if (position <= this.#position) return Promise.resolve();
    return new Promise((resolve) => this.#waiters.push({ position, resolve }));
  }

  close(): void {
    this.#isClosed = true;
    this.#subscription?.close();
  }

  #receive(data: FetchedData): void {
    try {
      for (const { header, at } of splitBatches(data.batches)) {
        if (header.isControl) continue;
        for (const record of decodeRecords(data.batches, at)) if (record.offset >= this.#position) this.#apply(record);
      }
      this.#advance(data.nextOffset);
    } catch (error) {
      this.close();
      this.#parts.onFailure(error as BarnabasError);
    } finally {
      data.release();
    }
  }

  #apply({ key: given, value: stored, offset, timestamp }: StoredRecord): void {
    if (given === null) return;
    // Copy the bytes, because a view would retain its whole batch.
    const key = Buffer.from(given);
    const name = rowName(key);
    const row = { key, partition: this.#parts.at.partition, offset, timestamp };
    const value = stored === null ? null : Buffer.from(stored);
    if (value === null) this.rows.delete(name);
    else this.rows.set(name, { ...row, value });
    this.#parts.onChange({ ...row, value });
  }

  #advance(position: number): void {
    this.#position = Math.max(this.#position, position);
    const isReached = (waiter: Waiter): boolean => waiter.position <= this.#position;
    const ready = this.#waiters.filter(isReached);
    if (ready.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => !isReached(waiter));
    for (const { resolve } of ready) resolve();
  }

  #onEnded(error: BarnabasError): void {
    if (this.#isClosed) return;
    if (error.errorName !== 'OFFSET_OUT_OF_RANGE') {
      this.#parts.onFailure(error);
      return;
    }
    const { partition } = this.#parts.at;
    for (const { key, offset, timestamp } of this.rows.values()) {
      this.#parts.onChange({ key, value: null, partition, offset, timestamp });
    }
    this.rows.clear();
    this.#position = 0;
    this.start().catch(this.#parts.onFailure);
  }
}

/** Converts a key to a string for use in a Map. */
export function rowName(key: Buffer): string {
  return key.toString('latin1');
}
