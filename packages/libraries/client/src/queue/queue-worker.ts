/**
 * Runs a handler concurrently for the records of a queue. A record is accepted when the handler returns and released
 * when it throws. Its lock is renewed while the handler runs.
 */
import { deferred, messageOf } from '@barnabas/common';
import type { Clock, Logger, Timer, Timers } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import { countdown } from '../cluster/backoff.js';
import { waitForApplication, internalLoop } from '../loops/loop-body.js';
import { partitionName } from '../records/records.js';
import type { RecordBytes } from '../records/records.js';
import { checkHandlerResult } from '../loops/handler-result.js';
import { inProcessSpan, withTraceContext } from '../observability/trace-context.js';
import type { QueueConsumer } from './queue-consumer.js';
import { RejectRecord, RetryRecord } from './queue-errors.js';
import type { QueueRecord } from './queue-records.js';

/** Processes one record. The return value is sent as the reply if the record requests one, and is ignored otherwise. */
export type QueueHandler = (
  record: QueueRecord,
) => Promise<RecordBytes | undefined | void> | RecordBytes | undefined | void;

export interface QueueWorkerParts {
  readonly name?: string;
  readonly onClosed?: () => void;
  readonly consumer: QueueConsumer;
  readonly handler: QueueHandler;
  /** Never rejects, even if a handler has returned something other than its type allows. */
  readonly reply: (record: QueueRecord, response: RecordBytes) => Promise<void>;
  /** Without it, each step of `close` gets the whole timeout. */
  readonly clock?: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** Renewals per lock duration. */
const RENEWALS = 3;
const FIRST_RENEWAL_MS = 1_000;
const LEAVE_MS = 500;

/** Runs a handler for each record of a queue, and renews the record's lock while the handler runs. */
export class QueueWorker {
  readonly #running = new Map<string, { readonly record: QueueRecord; readonly handling: Promise<void> }>();
  /** Records whose handlers have succeeded, and whose replies are being sent. */
  readonly #replying = new Set<QueueRecord>();
  readonly #done = deferred<void>();
  #renewal: Timer | undefined;
  #isClosing = false;

  /** @internal Use Queue.process to create a worker. */
  constructor(private readonly parts: QueueWorkerParts) {
    this.#done.promise.catch(() => undefined);
    this.#run().catch((error: unknown) => this.#fail(error));
    this.#renewLater();
  }

  /** Resolves when the worker is closed, and rejects on an unrecoverable error, which is also logged. */
  get done(): Promise<void> {
    return this.#done.promise;
  }

  /** Stops taking records and waits for running handlers, for at most `timeoutMs` if given. */
  async close(timeoutMs?: number): Promise<void> {
    this.#isClosing = true;
    const { clock } = this.parts;
    const remainingMs = clock && timeoutMs !== undefined ? countdown(clock, timeoutMs) : undefined;
    const handled = Promise.allSettled([...this.#running.values()].map(({ handling }) => handling));
    await waitForApplication(this.parts, handled, timeoutMs ?? Number.POSITIVE_INFINITY);
    this.#renewal?.cancel();
    for (const record of this.#replying) void this.#acknowledge(record, 'ACCEPT');
    this.#replying.clear();
    // Returning the records gracefully saves each of them an attempt, so it gets a moment even after the timeout.
    await this.parts.consumer.close(
      remainingMs ? Math.max(remainingMs(), Math.min(LEAVE_MS, timeoutMs ?? 0)) : timeoutMs,
    );
    this.parts.onClosed?.();
    this.#done.resolve();
  }

  async #fail(error: unknown): Promise<void> {
    this.parts.logger.error(`The worker of queue ${this.parts.name ?? '(unnamed)'} has stopped`, {
      error,
      action: 'fix the cause and call process() again; await worker.done to handle this error',
    });
    this.#done.reject(error as Error);
    await this.close();
  }

  async #run(): Promise<void> {
    for await (const record of internalLoop(this.parts.consumer)) {
      if (this.#isClosing) return;
      const key = `${partitionName(record.topic, record.partition)}/${record.offset}`;
      // After a broken stream, a record may be redelivered while its handler is running. That handler acknowledges it.
      if (this.#running.has(key)) continue;
      const handling = this.#handle(record).finally(() => this.#running.delete(key));
      this.#running.set(key, { record, handling });
    }
  }

  async #handle(record: QueueRecord): Promise<void> {
    const { handler, reply } = this.parts;
    let result: unknown;
    try {
      result = await inProcessSpan([record], () => handler(record));
      checkHandlerResult(result);
    } catch (error) {
      return this.#handlerFailed(record, error);
    }
    if (result !== undefined) {
      this.#replying.add(record);
      await withTraceContext(record, () => reply(record, result as RecordBytes));
      if (!this.#replying.delete(record)) return;
    }
    await this.#acknowledge(record, 'ACCEPT');
  }

  #handlerFailed(record: QueueRecord, error: unknown): Promise<void> {
    const { topic, partition, offset, deliveryCount } = record;
    const isRejected = error instanceof RejectRecord;
    this.parts.logger.warn(`A handler failed for queue ${topic}`, {
      partition,
      offset,
      deliveryCount,
      error,
      action: isRejected
        ? 'check the record; it was rejected and is not redelivered'
        : 'check the handler; the record is redelivered until it reaches deliveryCountLimit',
    });
    const retry = error instanceof RetryRecord ? error : undefined;
    const details = { failureCode: (isRejected ? error : retry)?.failureCode, retryDelayMs: retry?.delayMs };
    return this.#acknowledge(record, isRejected ? 'REJECT' : 'RELEASE', messageOf(error), details);
  }

  async #acknowledge(...request: Parameters<QueueConsumer['acknowledge']>): Promise<void> {
    try {
      await this.parts.consumer.acknowledge(...request);
    } catch (thrown) {
      const [{ topic, partition, offset }] = request;
      this.parts.logger.warn('Failed to acknowledge record', {
        action: 'no action is needed; the record may be processed again',
        topic,
        partition,
        offset,
        error: toBarnabasError(thrown),
      });
    }
  }

  #renewLater(): void {
    const { consumer, timers } = this.parts;
    const intervalMs = consumer.lockDurationMs === 0 ? FIRST_RENEWAL_MS : consumer.lockDurationMs / RENEWALS;
    this.#renewal = timers.after(intervalMs, () => {
      for (const { record } of this.#running.values()) {
        consumer.acknowledge(record, 'RENEW').catch((error: unknown) => {
          if (!(error instanceof BarnabasError)) throw error;
        });
      }
      this.#renewLater();
    });
  }
}
