/**
 * Holds records that cannot enter a batch yet, because their topic is unknown or buffer.memory is full. They wait in
 * arrival order for at most max.block.ms.
 */
import type { Timer } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { Record as BatchRecord } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import type { TopicMetadata } from '../cluster/cluster-view.js';
import type { ProducerRecord } from '../records/records.js';
import type { WireCondition } from '../dispatch/outbound.js';
import type { FlushToken, Resolve } from './producer-batch.js';

/** A record that has not entered a batch yet. */
export interface PendingRecord {
  readonly source: ProducerRecord;
  readonly record: BatchRecord;
  readonly resolve: Resolve;
  /** A record with a condition forms its own batch. */
  readonly condition?: WireCondition | undefined;
}

export interface WaitingRecord extends PendingRecord {
  readonly deadlineMs: number;
  readonly flushTokens: FlushToken[];
}

/**
 * The bytes that may wait for topic metadata before the producer signals backpressure. This is enough to cover the
 * lookup; without a limit, a tight send loop would queue all its records here.
 */
const TOPIC_WAIT_BYTES = 1024 * 1024;
/** The approximate size of a record apart from its key and value. */
const RECORD_OVERHEAD_BYTES = 64;

export interface PendingRecordsParts {
  readonly router: ClusterRouter;
  readonly maxBlockMs: number;
  readonly allowAutoCreateTopics: boolean;
  readonly bufferMemory: number;
  readonly onTopicKnown: (metadata: TopicMetadata) => void;
  /** Adds the record to a batch. Returns false if there is no memory, and throws if no batch could hold it. */
  readonly tryPlace: (record: WaitingRecord) => boolean;
  /** Called when a record has failed and been removed. */
  readonly onRefused: (record: WaitingRecord, error: BarnabasError) => void;
  /** Called when a record starts waiting for memory, so the batches that hold memory must not linger. */
  readonly onMemoryAwaited: () => void;
  /** Called when the number of records waiting for topics has decreased. */
  readonly onTopicsServed: () => void;
}

export class PendingRecords {
  readonly #parts: PendingRecordsParts;
  readonly #byTopic = new Map<string, WaitingRecord[]>();
  #forMemory: WaitingRecord[] = [];
  #memoryTimer: Timer | undefined;
  #topicBytes = 0;

  constructor(parts: PendingRecordsParts) {
    this.#parts = parts;
  }

  /** Whether records are waiting for memory. New records must queue behind them. */
  get isMemoryAwaited(): boolean {
    return this.#forMemory.length > 0;
  }

  /** Whether the records waiting for topics have reached the limit. */
  get isTopicAwaited(): boolean {
    return this.#topicBytes >= TOPIC_WAIT_BYTES;
  }

  hasTopic(topic: string): boolean {
    return this.#byTopic.has(topic);
  }

  get all(): readonly WaitingRecord[] {
    return [...this.#forMemory, ...[...this.#byTopic.values()].flat()];
  }

  waitForTopic(pending: PendingRecord): void {
    const { topic } = pending.source;
    const entry = this.#enter(pending);
    this.#topicBytes += sizeOf(entry);
    const others = this.#byTopic.get(topic);
    if (others !== undefined) {
      others.push(entry);
      return;
    }
    this.#byTopic.set(topic, [entry]);
    void this.#requestTopic(topic);
  }

  waitForMemory(pending: PendingRecord): void {
    this.#awaitMemory(this.#enter(pending));
  }

  /** Places as many waiting records as possible, in order. Call it when memory may have been freed. */
  placeAll(): void {
    let placed = 0;
    for (const entry of this.#forMemory) {
      if (!this.#tryPlace(entry)) break;
      placed++;
    }
    if (placed === 0) return;
    this.#forMemory = this.#forMemory.slice(placed);
    this.#memoryTimer?.cancel();
    this.#memoryTimer = undefined;
    this.#armMemoryTimer();
  }

  /** Fails the record with this resolve function, if it is waiting here. */
  withdraw(resolve: Resolve, error: BarnabasError): void {
    for (const entries of [this.#forMemory, ...this.#byTopic.values()]) {
      const index = entries.findIndex((entry) => entry.resolve === resolve);
      const [entry] = index === -1 ? [] : entries.splice(index, 1);
      if (entry === undefined) continue;
      if (entries !== this.#forMemory) this.#topicBytes -= sizeOf(entry);
      this.#parts.onRefused(entry, error);
      return;
    }
  }

  /** Fails all waiting records. */
  abort(error: BarnabasError): void {
    const entries = this.all;
    this.#memoryTimer?.cancel();
    this.#forMemory = [];
    this.#byTopic.clear();
    this.#topicBytes = 0;
    for (const entry of entries) this.#parts.onRefused(entry, error);
  }

  #awaitMemory(entry: WaitingRecord): void {
    this.#forMemory.push(entry);
    this.#armMemoryTimer();
    this.#parts.onMemoryAwaited();
  }

  #enter(pending: PendingRecord): WaitingRecord {
    return { deadlineMs: this.#now() + this.#parts.maxBlockMs, flushTokens: [], ...pending };
  }

  /** Each lookup lasts until the first record's deadline, and is repeated for later records. */
  async #requestTopic(topic: string): Promise<void> {
    const { router, allowAutoCreateTopics } = this.#parts;
    for (let first = this.#byTopic.get(topic)?.[0]; first !== undefined; first = this.#byTopic.get(topic)?.[0]) {
      const timeoutMs = Math.max(1, first.deadlineMs - this.#now());
      try {
        const options = { timeoutMs, allowAutoTopicCreation: allowAutoCreateTopics };
        this.#topicKnown(topic, await router.view.ensureTopic(topic, options));
      } catch (error) {
        this.#topicFailed(topic, toBarnabasError(error));
      }
    }
    this.#byTopic.delete(topic);
  }

  #topicKnown(topic: string, metadata: TopicMetadata): void {
    const entries = this.#byTopic.get(topic) ?? [];
    this.#byTopic.delete(topic);
    this.#parts.onTopicKnown(metadata);
    for (const entry of entries) {
      this.#topicBytes -= sizeOf(entry);
      if (this.#forMemory.length === 0 && this.#tryPlace(entry)) continue;
      this.#awaitMemory(entry);
    }
    this.#parts.onTopicsServed();
  }

  #topicFailed(topic: string, error: BarnabasError): void {
    const entries = this.#byTopic.get(topic) ?? [];
    const isOver = ({ deadlineMs }: WaitingRecord): boolean => !error.retriable || deadlineMs <= this.#now() + 1;
    const left = entries.filter((entry) => !isOver(entry));
    // Always fail at least the first record, or the lookup would repeat forever.
    const failed = left.length === entries.length ? entries.slice(0, 1) : entries.filter(isOver);
    const waiting = entries.filter((entry) => !failed.includes(entry));
    if (waiting.length > 0) this.#byTopic.set(topic, waiting);
    else this.#byTopic.delete(topic);
    for (const entry of failed) {
      this.#topicBytes -= sizeOf(entry);
      this.#parts.onRefused(entry, error);
    }
    this.#parts.onTopicsServed();
  }

  #tryPlace(entry: WaitingRecord): boolean {
    try {
      return this.#parts.tryPlace(entry);
    } catch (error) {
      this.#parts.onRefused(entry, toBarnabasError(error));
      return true;
    }
  }

  #armMemoryTimer(): void {
    const [first] = this.#forMemory;
    if (first === undefined || this.#memoryTimer !== undefined) return;
    this.#memoryTimer = this.#parts.router.environment.timers.after(first.deadlineMs - this.#now(), () => {
      this.#memoryTimer = undefined;
      this.#expireMemory();
      this.#armMemoryTimer();
    });
  }

  #expireMemory(): void {
    const nowMs = this.#now();
    const firstLeft = this.#forMemory.findIndex(({ deadlineMs }) => deadlineMs > nowMs);
    const over = firstLeft === -1 ? this.#forMemory : this.#forMemory.slice(0, firstLeft);
    this.#forMemory = firstLeft === -1 ? [] : this.#forMemory.slice(firstLeft);
    for (const entry of over) this.#parts.onRefused(entry, this.#noMemory());
  }

  #noMemory(): BarnabasError {
    const { maxBlockMs, bufferMemory } = this.#parts;
    return new BarnabasError(
      'REQUEST_TIMED_OUT',
      `buffer.memory (${bufferMemory} bytes) was full for max.block.ms (${maxBlockMs} ms). Await drained() before sending more records.`,
      { bufferMemory, maxBlockMs },
    );
  }

  #now(): number {
    return this.#parts.router.environment.clock.monotonic();
  }
}

function sizeOf({ record: { key, value } }: WaitingRecord): number {
  return RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
}
