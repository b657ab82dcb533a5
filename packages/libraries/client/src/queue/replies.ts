/** Waits for replies in a reply topic that all requesters share. A correlation id matches each reply to its request. */
import { deferred } from '@barnabas/common';
import type { Deferred, Timer } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { Consumer } from '../consumer/consumer.js';
import type { ConsumerRecord } from '../records.js';
import { QUEUE_HEADERS, headerOf } from './queue-records.js';

interface PendingReply {
  readonly reply: Deferred<ConsumerRecord>;
  readonly timer: Timer;
}

export interface ExpectedReply {
  readonly topic: string;
  readonly correlationId: string;
  readonly reply: Promise<ConsumerRecord>;
}

export class Replies {
  readonly #waiting = new Map<string, PendingReply>();
  readonly #consumer: Consumer;
  #ready: Promise<void> | undefined;

  constructor(
    private readonly router: ClusterRouter,
    private readonly topic: string,
  ) {
    this.#consumer = new Consumer(router, {});
  }

  /** Resolves once the consumer is positioned to receive the reply. */
  async expect(timeoutMs: number): Promise<ExpectedReply> {
    const { timers, random } = this.router.environment;
    this.#ready ??= this.#begin(timeoutMs);
    try {
      await this.#ready;
    } catch (error) {
      this.#ready = undefined;
      throw error;
    }
    const correlationId = Array.from({ length: 4 }, () => random.below(2 ** 32).toString(36)).join('-');
    const response = deferred<ConsumerRecord>();
    const timer = timers.after(timeoutMs, () => {
      this.#waiting.delete(correlationId);
      response.reject(new BarnabasError('REQUEST_TIMED_OUT', `No reply was received within ${timeoutMs} ms`));
    });
    response.promise.catch(() => undefined);
    this.#waiting.set(correlationId, { reply: response, timer });
    return { topic: this.topic, correlationId, reply: response.promise };
  }

  async close(): Promise<void> {
    this.#fail(new BarnabasError('INVALID_REQUEST', 'The queue is closed'));
    await this.#consumer.close();
  }

  async #begin(timeoutMs: number): Promise<void> {
    const { topic } = this;
    const { partitions } = await this.router.view.ensureTopic(topic, { timeoutMs, allowAutoTopicCreation: true });
    const all = partitions.map(({ partition }) => ({ topic, partition }));
    const ends = await this.#consumer.endOffsets(all);
    await this.#consumer.assign(
      all.map((item, index) => ({ ...item, position: { offset: ends[index]?.offset ?? 0 } })),
    );
    void this.#read();
  }

  async #read(): Promise<void> {
    try {
      for await (const record of this.#consumer) {
        const correlationId = headerOf(record, QUEUE_HEADERS.correlationId) ?? '';
        const waiting = this.#waiting.get(correlationId);
        if (waiting === undefined) continue;
        this.#waiting.delete(correlationId);
        waiting.timer.cancel();
        waiting.reply.resolve(record);
      }
    } catch (error) {
      this.#fail(toBarnabasError(error));
      this.#ready = undefined;
    }
  }

  #fail(error: BarnabasError): void {
    for (const { reply, timer } of this.#waiting.values()) {
      timer.cancel();
      reply.reject(error);
    }
    this.#waiting.clear();
  }
}
