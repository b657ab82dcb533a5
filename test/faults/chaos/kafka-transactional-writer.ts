/**
 * Runs transactions with a Kafka client, and records them. Each writes to a few partitions in two rounds, may commit an
 * offset, and is committed or aborted at random. After an error the producer aborts and continues, and it is replaced
 * only if that fails too.
 *
 * The offset that a transaction commits is its number, so a committed offset identifies the transaction that set it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '@barnabas/common';
import type { Send } from './history.js';
import type { KafkaProducer } from './kafka-producers.js';
import type { Writer } from './producers.js';
import type { Recorder } from './recorder.js';
import { encodeValue } from './values.js';

export interface KafkaTransactionalWriterOptions {
  readonly name: string;
  readonly open: () => KafkaProducer;
  readonly recorder: Recorder;
  readonly random: Random;
  readonly transactionsPerSecond: number;
}

const ABORTED = 0.5;
const WITH_OFFSET = 0.3;
const MAX_RECORDS_PER_ROUND = 5;
const PAUSE_AFTER_ERROR_MS = 200;

export class KafkaTransactionalWriter implements Writer {
  readonly counts = { committed: 0, aborted: 0, failed: 0, producers: 0 };
  /** The client's errors, by its name for them. */
  readonly errors = new Map<string, number>();
  /** The last offset of a transaction that is known to be committed, or -1. */
  committedOffset = -1;
  /** The offsets of transactions whose commit was requested. No other may ever be read. */
  readonly requestedOffsets = new Set<number>();
  #lastPartition = 0;
  #isRunning = true;

  constructor(private readonly options: KafkaTransactionalWriterOptions) {}

  get name(): string {
    return this.options.name;
  }

  stop(): void {
    this.#isRunning = false;
  }

  /** Continues after `stop` until the last transaction has ended, so that none stays open. */
  async run(): Promise<void> {
    for (let isDone = false; !isDone; ) {
      const producer = this.options.open();
      this.counts.producers += 1;
      try {
        await producer.init();
        do {
          const pause = sleep(1_000 / this.options.transactionsPerSecond);
          await this.#transact(producer);
          await pause;
        } while (this.#isRunning);
        isDone = true;
      } catch (error) {
        this.#recordError(error);
        await sleep(PAUSE_AFTER_ERROR_MS);
      }
      await producer.close();
    }
  }

  /** Rejects if the producer cannot continue. */
  async #transact(producer: KafkaProducer): Promise<void> {
    const { name, recorder, random } = this.options;
    await producer.begin();
    const transaction = recorder.begin(name);
    const sends: Send[] = [];
    const hasOffset = random.float() < WITH_OFFSET;
    let commits = random.float() >= ABORTED;
    try {
      // The previous transaction's marker may still be in flight to the first partition.
      // The second round often returns to the partitions of the first, which may have moved in between.
      const partitions = [this.#lastPartition, random.below(recorder.partitions)];
      for (let round = 0; round < 2; round++) {
        const added = Array.from({ length: 1 + random.below(MAX_RECORDS_PER_ROUND) }, () => {
          const partition = partitions[random.below(partitions.length)] ?? 0;
          this.#lastPartition = partition;
          return recorder.send({ process: name, partition, mayDuplicate: false, isContiguous: true, transaction });
        });
        sends.push(...added);
        await producer.send(added.map(({ partition, values }) => ({ partition, value: encodeValue(values[0] ?? -1) })));
      }
      if (hasOffset) await producer.sendOffset(transaction);
    } catch (error) {
      this.#recordError(error);
      commits = false;
    }
    if (!commits) {
      for (const send of sends) send.outcome = 'fail';
      await producer.end('abort');
      this.counts.aborted += 1;
      return;
    }
    recorder.requestCommit(transaction);
    if (hasOffset) this.requestedOffsets.add(transaction);
    await producer.end('commit');
    for (const send of sends) recorder.acknowledge(send, -1);
    if (hasOffset) this.committedOffset = transaction;
    this.counts.committed += 1;
  }

  #recordError(error: unknown): void {
    const { type, name, cause } = error as { type?: string; name: string; cause?: { type?: string } };
    const kind = type ?? cause?.type ?? name;
    if (!this.errors.has(kind)) console.log(`  ${this.name}: first ${kind}: ${(error as Error).message}`);
    this.errors.set(kind, (this.errors.get(kind) ?? 0) + 1);
    this.counts.failed += 1;
  }
}
