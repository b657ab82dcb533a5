/**
 * The transactional workload of a chaos run: a separate topic, its writers, readers of committed records, and the check
 * of their history. It is subject to the same faults as the rest of the run.
 */
import { BarnabasClient } from '@barnabas/client';
import type { Random } from '@barnabas/common';
import { check } from './checker.js';
import type { Writer } from './producers.js';
import { DirectReader, endOffsets, readEverything, ThinReader } from './readers.js';
import type { Reader } from './readers.js';
import { Recorder } from './recorder.js';
import { checkTransactions } from './transaction-checker.js';
import { ThinTransactionalWriter, TransactionalWriter } from './transactional-writers.js';
import { encodeValue } from './values.js';

export interface LoadOptions {
  readonly bootstrap: readonly string[];
  readonly partitions: number;
  readonly recordsPerSecond: number;
  readonly random: Random;
  /** Replaces the default writers, which use the TypeScript client and Transact. */
  readonly writers?: (recorder: Recorder) => readonly Writer[];
}

export const TRANSACTIONS_TOPIC = 'chaos-transactions';
const WRITERS = 3;

export class TransactionsLoad {
  readonly recorder: Recorder;
  readonly #options: LoadOptions;
  readonly #writers: readonly Writer[];
  readonly #readers: readonly Reader[];
  #writing: Promise<unknown> = Promise.resolve();
  #pendingRead: Promise<unknown> = Promise.resolve();

  constructor(options: LoadOptions) {
    const { bootstrap, random, partitions, recordsPerSecond } = options;
    this.#options = options;
    const recorder = new Recorder(partitions);
    this.recorder = recorder;
    const common = { recorder, bootstrap, topic: TRANSACTIONS_TOPIC, isCommittedOnly: true, random };
    const writer = { ...common, recordsPerSecond: recordsPerSecond / WRITERS };
    this.#writers = options.writers?.(recorder) ?? [
      new TransactionalWriter({ ...writer, name: 'transactional-1' }),
      new TransactionalWriter({ ...writer, name: 'transactional-2' }),
      new ThinTransactionalWriter({ ...writer, name: 'thin-transactional' }),
    ];
    this.#readers = [
      new DirectReader({ ...common, name: 'committed-reader' }, random),
      new ThinReader({ ...common, name: 'thin-committed-reader' }),
    ];
  }

  begin(): void {
    this.#writing = Promise.all(this.#writers.map((writer) => writer.run()));
    this.#pendingRead = Promise.all(this.#readers.map((reader) => reader.run()));
  }

  /** Resolves when each transaction has its outcome, and each partition a last record. */
  async stopWriting(): Promise<void> {
    for (const writer of this.#writers) writer.stop();
    await this.#writing;
    await this.#writeLast();
  }

  /** Resolves when the readers have reached the end, and everything has been reread from the beginning. */
  async readToEnd(): Promise<void> {
    const { bootstrap, partitions } = this.#options;
    const ends = await endOffsets(bootstrap, TRANSACTIONS_TOPIC, partitions);
    for (const reader of this.#readers) reader.drain(ends);
    await this.#pendingRead;
    const { recorder } = this;
    await readEverything({ bootstrap, recorder, topic: TRANSACTIONS_TOPIC, isCommittedOnly: true }, ends);
  }

  stop(): void {
    for (const reader of this.#readers) reader.stop();
  }

  checkResults() {
    const { history } = this.recorder;
    const { anomalies, declared } = check(history);
    return { anomalies: [...anomalies, ...checkTransactions(history)], declared };
  }

  /** Readers do not receive markers, so they need a final record to detect the end. */
  async #writeLast(): Promise<void> {
    const { recorder } = this;
    const client = new BarnabasClient({ bootstrap: this.#options.bootstrap, clientId: 'last' });
    const producer = client.producer();
    for (let partition = 0; partition < recorder.partitions; partition++) {
      const send = recorder.send({ process: 'last', partition, mayDuplicate: false, isContiguous: true });
      const value = encodeValue(send.values[0] ?? -1);
      const { offset } = await producer.send({ topic: TRANSACTIONS_TOPIC, partition, value });
      recorder.acknowledge(send, offset);
    }
    await client.close();
  }
}
