/**
 * The transactional writers of a chaos run. Some transactions are aborted because their work fails. Occasionally a
 * producer is replaced during an open transaction, like a service that is restarted while its old process still runs.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import type { Producer } from '@barnabas/client';
import type { Random } from '@barnabas/common';
import { toBarnabasError, v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import type { Send } from './history.js';
import { Pace } from './pace.js';
import type { Writer, WriterOptions } from './producers.js';
import { encodeValue } from './values.js';

export interface TransactionalWriterOptions extends WriterOptions {
  readonly random: Random;
}

const REQUEST_TIMEOUT_MS = 10_000;
const MAX_RECORDS = 10;
const TRANSACTION_TIMEOUT_MS = 15_000;
/** The transaction timeout. */
const FAILING = 0.15;
const REPLACED = 0.03;
const PAUSE_AFTER_ERROR_MS = 100;

class WorkFailed extends Error {}

/** Starts a send of one transactional record to a random partition. */
function record({ recorder, random }: TransactionalWriterOptions, process: string, transaction: number): Send {
  const partition = random.below(recorder.partitions);
  return recorder.send({ process, partition, mayDuplicate: false, isContiguous: true, transaction });
}

/** The TypeScript client. */
export class TransactionalWriter implements Writer {
  readonly #pacer: Pace;

  constructor(private readonly options: TransactionalWriterOptions) {
    this.#pacer = new Pace((options.recordsPerSecond * 2) / MAX_RECORDS);
  }

  stop(): void {
    this.#pacer.stop();
  }

  async run(): Promise<void> {
    const { bootstrap, name, random } = this.options;
    const client = new BarnabasClient({ bootstrap, clientId: name, requestTimeoutMs: REQUEST_TIMEOUT_MS });
    const open = () => client.producer({ transactionalId: name, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS });
    let producer = open();
    for (let due = 0; this.#pacer.isRunning; due = await this.#pacer.next()) {
      if (due === 0) continue;
      const next = random.float() < REPLACED ? open() : undefined;
      const error = await this.#transact(producer, () => next?.initTransactions());
      if (next === undefined && error?.errorName !== 'PRODUCER_FENCED') continue;
      void producer.close();
      producer = next ?? open();
    }
    await client.close();
  }

  async #transact(
    producer: Producer,
    replace: () => Promise<void> | undefined,
  ): Promise<ReturnType<typeof toBarnabasError> | undefined> {
    const { name, random, recorder, topic } = this.options;
    const transaction = recorder.begin(name);
    const sends: { readonly send: Send; offset?: number }[] = [];
    let isCommitRequested = false;
    try {
      await producer.transaction(async (open) => {
        for (let remaining = 1 + random.below(MAX_RECORDS); remaining > 0; remaining--) {
          const one: (typeof sends)[number] = { send: record(this.options, name, transaction) };
          const { partition, values } = one.send;
          sends.push(one);
          const sent = open.send({ topic, partition, value: encodeValue(values[0] ?? -1) });
          void sent.then(
            ({ offset }) => (one.offset = offset),
            () => undefined,
          );
        }
        await replace();
        if (random.float() < FAILING) throw new WorkFailed();
        recorder.requestCommit(transaction);
        isCommitRequested = true;
      });
      for (const { send, offset } of sends) recorder.acknowledge(send, offset ?? -1);
      return undefined;
    } catch (thrown) {
      // A transaction is aborted unless its commit was requested. In that case its outcome is unknown.
      if (!isCommitRequested) for (const { send } of sends) send.outcome = 'fail';
      if (thrown instanceof WorkFailed) return undefined;
      recorder.error(name, thrown);
      await sleep(PAUSE_AFTER_ERROR_MS);
      return toBarnabasError(thrown);
    }
  }
}

const THIN_TIMEOUT_MS = 60_000;

/** Any language with gRPC: whole transactions through a gateway, one after another. */
export class ThinTransactionalWriter implements Writer {
  readonly #pacer: Pace;

  constructor(private readonly options: TransactionalWriterOptions) {
    this.#pacer = new Pace((options.recordsPerSecond * 2) / MAX_RECORDS);
  }

  stop(): void {
    this.#pacer.stop();
  }

  async run(): Promise<void> {
    const { name, recorder, bootstrap } = this.options;
    const connector = createConnector({ clientId: name });
    let turn = 0;
    for (let due = 0; this.#pacer.isRunning; due = await this.#pacer.next()) {
      if (due === 0) continue;
      // An abandoned call may still arrive, and is then a separate transaction after later ones.
      const process = `${name}.${turn}`;
      const transaction = recorder.begin(process);
      const sends = this.#sends(process, transaction);
      recorder.requestCommit(transaction);
      const stub = connector.channel(bootstrap[turn % bootstrap.length] ?? '').client(v1.TransactionServiceDefinition);
      try {
        await stub.transact(this.#request(sends), { timeoutMs: THIN_TIMEOUT_MS });
        for (const send of sends) recorder.acknowledge(send, -1);
      } catch (error) {
        turn++;
        recorder.error(name, error);
        await sleep(PAUSE_AFTER_ERROR_MS);
      }
    }
    connector.close();
  }

  #sends(process: string, transaction: number): readonly Send[] {
    const length = 1 + this.options.random.below(MAX_RECORDS);
    return Array.from({ length }, () => record(this.options, process, transaction));
  }

  #request(sends: readonly Send[]): v1.TransactRequest {
    const { name, topic } = this.options;
    const records = sends.map(({ partition, values }) =>
      v1.TransactRecords.create({
        topic,
        partition,
        records: [v1.Record.create({ value: Buffer.from(encodeValue(values[0] ?? -1)) })],
      }),
    );
    return v1.TransactRequest.create({
      transactionalId: name,
      transactionTimeoutMs: TRANSACTION_TIMEOUT_MS,
      records,
      commit: true,
    });
  }
}
