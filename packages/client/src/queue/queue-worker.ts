/**
 * Runs a handler for each record of a queue, several at a time. A record is accepted when the handler returns, and
 * released when it throws; its lock is renewed for as long as the handler runs.
 */
import { deferred } from '@barnabas/common';
import type { Logger, Timer, Timers } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import { sleep } from '../cluster/backoff.js';
import { partitionName } from '../records.js';
import type { RecordBytes } from '../records.js';
import { withTraceContext } from '../trace-context.js';
import type { QueueConsumer } from './queue-consumer.js';
import type { QueueRecord } from './queue-records.js';

/** Thrown by a handler: the record can never be processed, and is not to be delivered again. */
export class RejectRecord extends Error {
  override readonly name = 'RejectRecord';
}

/** What it returns is the answer to a record that asks for one, and ignored otherwise. */
export type QueueHandler = (
  record: QueueRecord,
) => Promise<RecordBytes | undefined | void> | RecordBytes | undefined | void;

export interface QueueWorkerParts {
  readonly consumer: QueueConsumer;
  readonly handler: QueueHandler;
  readonly reply: (record: QueueRecord, answer: RecordBytes) => Promise<void>;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** A lock is renewed so many times before it ends. */
const RENEWALS = 3;
const FIRST_RENEWAL_MS = 1_000;

export class QueueWorker {
  readonly #running = new Map<string, { readonly record: QueueRecord; readonly handling: Promise<void> }>();
  readonly #done = deferred<void>();
  #renewal: Timer | undefined;
  #isClosing = false;

  /** Made by Queue.process. */
  constructor(private readonly parts: QueueWorkerParts) {
    this.#done.promise.catch(() => undefined);
    this.#run().then(this.#done.resolve, this.#done.reject);
    this.#renewLater();
  }

  /** Resolves when the worker is closed; rejects with what it cannot go on after. */
  get done(): Promise<void> {
    return this.#done.promise;
  }

  /** Takes no more records, and waits for the handlers that run: at most so long, where it is given. */
  async close(timeoutMs?: number): Promise<void> {
    this.#isClosing = true;
    const handled = Promise.allSettled([...this.#running.values()].map(({ handling }) => handling));
    await (timeoutMs === undefined ? handled : Promise.race([handled, sleep(this.parts.timers, timeoutMs)]));
    this.#renewal?.cancel();
    await this.parts.consumer.close(timeoutMs);
  }

  async #run(): Promise<void> {
    for await (const record of this.parts.consumer) {
      if (this.#isClosing) return;
      const key = `${partitionName(record.topic, record.partition)}/${record.offset}`;
      // After a broken stream it may come again while its handler runs: that one's acknowledgement counts.
      if (this.#running.has(key)) continue;
      const handling = this.#handle(record).finally(() => this.#running.delete(key));
      this.#running.set(key, { record, handling });
    }
  }

  async #handle(record: QueueRecord): Promise<void> {
    const { consumer, handler, reply, logger } = this.parts;
    const { topic, partition, offset } = record;
    try {
      try {
        const answer = await withTraceContext(record, () => handler(record));
        if (answer !== undefined) await withTraceContext(record, () => reply(record, answer as RecordBytes));
      } catch (error) {
        const reason = error instanceof Error ? error.message : String(error);
        await consumer.acknowledge(record, error instanceof RejectRecord ? 'REJECT' : 'RELEASE', reason);
        return;
      }
      await consumer.acknowledge(record, 'ACCEPT');
    } catch (thrown) {
      const error = toBarnabasError(thrown);
      logger.warn('A record could not be acknowledged', {
        action: 'none: it may be processed again',
        topic,
        partition,
        offset,
        error,
      });
    }
  }

  #renewLater(): void {
    const { consumer, timers } = this.parts;
    const everyMs = consumer.lockDurationMs === 0 ? FIRST_RENEWAL_MS : consumer.lockDurationMs / RENEWALS;
    this.#renewal = timers.after(everyMs, () => {
      for (const { record } of this.#running.values()) {
        consumer.acknowledge(record, 'RENEW').catch((error: unknown) => {
          if (!(error instanceof BarnabasError)) throw error;
        });
      }
      this.#renewLater();
    });
  }
}
