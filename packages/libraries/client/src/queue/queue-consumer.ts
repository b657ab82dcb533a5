/**
 * A queue consumer with explicit acknowledgement: `for await (const record of consumer)`. Unacknowledged records are
 * redelivered to other consumers when their locks expire, or immediately when this consumer closes.
 */
import { deferred } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { countdown } from '../cluster/backoff.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { CLOSE_TIMEOUT_MS, LoopBody, waitForApplication, watchClose } from '../loops/loop-body.js';
import { invalidDetails } from './queue-errors.js';
import { toQueueRecord } from './queue-records.js';
import type { QueueRecord } from './queue-records.js';
import { ShareLink } from './share-link.js';

/**
 * ACCEPT marks the record as processed. RELEASE redelivers it after a backoff. REJECT never delivers it again. RENEW
 * restarts its lock timeout.
 */
export type AcknowledgeType = 'ACCEPT' | 'RELEASE' | 'REJECT' | 'RENEW';

/** Details of a RELEASE or REJECT. */
export interface AcknowledgeOptions {
  /** With RELEASE: redeliver after this delay instead of the group's backoff. ms, at most 7 days. */
  readonly retryDelayMs?: number | undefined;
  /** If the record is a request and is not delivered again, its caller receives this as `failureCode`. */
  readonly failureCode?: string | undefined;
}

export interface QueueConsumerParts {
  readonly start: v1.ShareStart;
  readonly topics: readonly string[];
  readonly allowAutoTopicCreation: boolean;
  readonly onClosed: () => void;
}

const CLOSE_MS = 5_000;

/** An async iterable of queue records, each of which the application must acknowledge. */
export class QueueConsumer implements AsyncIterable<QueueRecord> {
  readonly #link: ShareLink;
  readonly #bodies = new Set<LoopBody>();
  #records: QueueRecord[] = [];
  /** The buffer may hold a redelivery of a finished record, after a lock expiry or a broken stream. */
  #mayHaveDuplicates = false;
  #wakeup = deferred<void>();
  #failure: BarnabasError | undefined;
  #closing: Promise<void> | undefined;

  /** @internal Use Queue.consumer to create a queue consumer. */
  constructor(
    private readonly router: ClusterRouter,
    private readonly parts: QueueConsumerParts,
  ) {
    this.#link = new ShareLink(router, {
      ...parts,
      onRecords: (records) => {
        for (const shared of records) {
          const record = toQueueRecord(shared);
          if (record === undefined) continue;
          this.#mayHaveDuplicates ||= record.deliveryCount > 1;
          this.#records.push(record);
        }
        this.#notify();
      },
      onDone: ({ topic, partition, offset }) => {
        if (!this.#mayHaveDuplicates) return;
        const isMatch = (record: QueueRecord): boolean =>
          record.offset === offset && record.partition === partition && record.topic === topic;
        if (this.#records.some(isMatch)) this.#records = this.#records.filter((record) => !isMatch(record));
      },
      onBroken: () => {
        this.#mayHaveDuplicates = true;
        this.#records = [];
      },
      onFailed: (error) => {
        this.#failure = error;
        this.#notify();
      },
    });
  }

  /** How long this consumer holds a record's lock without RENEW; 0 before the first record. */
  get lockDurationMs(): number {
    return this.#link.lockDurationMs;
  }

  /** Yields records until the consumer closes. Throws on an unrecoverable error. */
  [Symbol.asyncIterator](): AsyncGenerator<QueueRecord, void, undefined> {
    const body = new LoopBody(this.router.environment);
    const records = this.#iterate(body);
    const next = records.next.bind(records);
    let isStarted = false;
    records.next = (argument?: unknown) => {
      if (isStarted) return next();
      isStarted = true;
      return body.begin(next, argument);
    };
    return records;
  }

  async *#iterate(body: LoopBody): AsyncGenerator<QueueRecord, void, undefined> {
    this.#bodies.add(body);
    try {
      for (;;) {
        if (this.#closing !== undefined) return;
        if (this.#failure !== undefined) throw this.#failure;
        const record = this.#records.shift();
        if (record === undefined) {
          await this.#wakeup.promise;
          continue;
        }
        body.enter();
        yield record;
        body.leave();
      }
    } finally {
      body.end();
      this.#bodies.delete(body);
    }
  }

  /**
   * Acknowledges a record, and resolves once the acknowledgement is durable. Rejects with INVALID_RECORD_STATE if this
   * consumer no longer holds the record, which may then be processed again. `reason` is added to the headers of a dead
   * letter.
   */
  acknowledge(
    { topic, partition, offset }: Pick<QueueRecord, 'topic' | 'partition' | 'offset'>,
    type: AcknowledgeType = 'ACCEPT',
    reason = '',
    options: AcknowledgeOptions = {},
  ): Promise<void> {
    const invalid = invalidDetails(options);
    if (invalid !== undefined) return Promise.reject(invalid);
    const { failureCode, retryDelayMs: delayMs } = options;
    const retryDelayMs = delayMs === undefined || type !== 'RELEASE' ? undefined : Math.ceil(delayMs);
    return this.#link.acknowledge({
      topic,
      partition,
      offset,
      type: v1.AcknowledgeType[type],
      reason,
      retryDelayMs,
      failureCode,
    });
  }

  /**
   * Waits for running loop bodies and pending acknowledgements, then returns the remaining records without counting
   * them as delivered. Without `timeoutMs`, it waits 30 s for the bodies and 5 s for the acknowledgements.
   */
  close(timeoutMs?: number): Promise<void> {
    const closing = watchClose(this.router.environment, () => (this.#closing ??= this.#close(timeoutMs)));
    this.#notify();
    return closing;
  }

  async #close(timeoutMs: number | undefined): Promise<void> {
    const { environment } = this.router;
    const remainingMs = timeoutMs === undefined ? () => CLOSE_MS : countdown(environment.clock, timeoutMs);
    try {
      const waitMs = timeoutMs ?? CLOSE_TIMEOUT_MS;
      const finished = Promise.all([...this.#bodies].map((body) => body.finished(waitMs)));
      await waitForApplication(environment, finished, waitMs);
      for (const body of this.#bodies) body.end();
      await this.#link.close(remainingMs());
    } finally {
      this.parts.onClosed();
    }
  }

  #notify(): void {
    const wakeup = this.#wakeup;
    this.#wakeup = deferred<void>();
    wakeup.resolve();
  }
}
