/** The `service` command of the TypeScript driver: a consumer whose handlers wait for the scenario's instructions. */
import { once } from 'node:events';
import { BarnabasError } from '@barnabas/client';
import type { BarnabasClient, Consumer, ConsumerRecord, TopicPartition } from '@barnabas/client';
import { present } from '@barnabas/common';
import type { Outcome, ServiceCommand } from '../driver.js';

type Item = Pick<ConsumerRecord, 'value'>;

class RequestedFailure extends Error {}

export class Service {
  readonly #waiting: ((outcome: Outcome) => void)[] = [];
  #consumer: Consumer | undefined;

  constructor(
    private readonly client: BarnabasClient,
    private readonly command: ServiceCommand,
    private readonly emit: (event: string, fields?: object) => void,
  ) {}

  async run(stopped: AbortSignal): Promise<void> {
    const closed = once(stopped, 'abort').then(async () => {
      this.emit('closing');
      await this.client.close();
      this.emit('closed');
    });
    this.emit('started');
    await (this.command.style === 'queue' ? this.#work() : this.#consume(stopped));
    await closed;
  }

  finish(delivery: number, outcome: Outcome): void {
    present(this.#waiting[delivery], 'the delivery')(outcome);
  }

  async commit(): Promise<void> {
    try {
      await present(this.#consumer, 'the consumer').commit();
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      this.emit('commitFailed', { code: error.errorName, message: error.message });
    }
  }

  #work(): Promise<void> {
    const { topic, limit } = this.command;
    const queue = this.client.queue(topic, { deliveryCountLimit: 1_000, retryBackoffMs: 10, retryBackoffMaxMs: 10 });
    return queue.process((record) => this.#handle([record]), { concurrency: limit }).done;
  }

  async #consume(stopped: AbortSignal): Promise<void> {
    const { topic, keyPrefix, autoCommit, commitInCallbacks, commitAfterFailure } = this.command;
    const consumer = this.client.consumer({
      groupId: topic,
      autoOffsetReset: 'earliest',
      filter: keyPrefix === undefined ? {} : { keyPrefix },
      enableAutoCommit: autoCommit,
      autoCommitIntervalMs: 50,
      maxPollRecords: this.command.limit,
    });
    this.#consumer = consumer;
    const report = (event: string) => async (partitions: readonly TopicPartition[]) => {
      if (commitInCallbacks) await this.commit();
      this.emit(event, { partitions: partitions.map(({ partition }) => partition) });
    };
    consumer.subscribe(topic, { onAssigned: report('assigned'), onRevoked: report('revoked'), onLost: report('lost') });
    while (!stopped.aborted) {
      try {
        await this.#read(consumer);
      } catch (error) {
        if (!(error instanceof RequestedFailure)) throw error;
        if (commitAfterFailure) await this.commit();
        this.emit('interrupted');
      }
    }
  }

  async #read(consumer: Consumer): Promise<void> {
    const { style, limit, maxWaitMs } = this.command;
    const eachRecord = (record: Item): Promise<void> => this.#handle([record]);
    if (style === 'records') {
      for await (const record of consumer) await eachRecord(record);
    } else if (style === 'batches') {
      for await (const batch of consumer.recordBatches({ maxRecords: limit, maxWaitMs })) await this.#handle(batch);
    } else if (style === 'stored-batches') {
      for await (const batch of consumer.batches()) await this.#handle(batch.records);
    } else if (style === 'poll') {
      await this.#handle(await consumer.poll(1_000));
    } else if (style === 'run-batches') {
      await consumer.run({ eachBatch: (batch) => this.#handle(batch.records), concurrency: limit });
    } else {
      await consumer.run({ eachRecord, concurrency: limit, orderBy: style === 'run' ? 'key' : 'partition' });
    }
  }

  async #handle(items: readonly Item[]): Promise<void> {
    if (items.length === 0) return;
    const numbers = items.map(({ value }) => Number(String(value)));
    const outcome = await new Promise<Outcome>((resolve) => {
      this.emit('delivered', { delivery: this.#waiting.push(resolve) - 1, numbers });
    });
    if (outcome === 'fail') throw new RequestedFailure('failed as requested');
    if (outcome === 'commit') await this.commit();
    if (outcome === 'send') void this.client.producer().send({ topic: `${this.command.topic}.out`, value: 'sent' });
  }
}
