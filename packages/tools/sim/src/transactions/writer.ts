/**
 * A program that writes transactions with the real producer. Some of its work fails. Occasionally it crashes, or is
 * only presumed dead and keeps running alongside its successor until it learns that it is fenced.
 */
import type { Producer } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { tagOf } from '../cluster/truth/record-tags.js';
import type { Ledger, Producer as LedgerProducer, Transaction } from './ledger.js';
import type { TransactionsWorld } from './world.js';

class WorkFailed extends Error {}

export class TransactionalWriter {
  #incarnationCount = 0;
  #process: ClientProcess | undefined;
  #isDone = false;

  constructor(
    private readonly world: TransactionsWorld,
    private readonly ledger: Ledger,
    private readonly number: number,
  ) {
    this.#startProcess();
    this.#scheduleCrash();
  }

  /** Whether it has committed a transaction since all faults were healed. */
  get isDone(): boolean {
    return this.#isDone;
  }

  #startProcess(): void {
    const process = new ClientProcess(this.world, `writer-${this.number}#${this.#incarnationCount++}`);
    this.#process = process;
    const { rng } = this.world;
    const producer = process.client.producer({
      transactionalId: `writer-${this.number}`,
      transactionTimeoutMs: rng.pick([1500, 10_000]),
      lingerMs: rng.pick([0, 5]),
      batchSize: rng.pick([1, 500, 500]),
      requestTimeoutMs: 1500,
      deliveryTimeoutMs: 6000,
      maxBlockMs: 8000,
      allowAutoCreateTopics: false,
    });
    this.#work(process, producer).catch((error: unknown) => this.world.fail(error));
  }

  #scheduleCrash(): void {
    this.world.scheduleFault(this.world.rng.between(2000, 20_000), `writer-${this.number} dies`, () => {
      if (this.world.rng.chance(0.5)) {
        this.world.counters.count('writers that died');
        this.#process?.kill();
      } else this.world.counters.count('writers replaced while still running');
      this.#startProcess();
      this.#scheduleCrash();
    });
  }

  async #work(process: ClientProcess, producer: Producer): Promise<void> {
    const { rng, counters, trace } = this.world;
    let started: LedgerProducer | undefined;
    // Transactions that write only to this partition are committed by its leader.
    const home = rng.pick(this.world.transactional());
    while (!this.#isDone) {
      await process.scope.delay(rng.between(1, 200), 'idles');
      if (!this.world.isReady) continue;
      if (this.world.isWindingDown && process !== this.#process) break;
      if (started === undefined) {
        started = await this.#begin(producer);
        continue;
      }
      const wasHealed = this.world.isWindingDown;
      const transaction = this.ledger.begin(this.number, started);
      try {
        const usesOnePartition = rng.chance(0.7);
        const awaited = rng.pick([0, 0.3]);
        await producer.transaction(async (open) => {
          const count = rng.between(1, 5);
          for (let index = 0; index < count; index++) {
            const { topic, partition } = usesOnePartition ? home : rng.pick(this.world.transactional());
            const value = this.#tag(transaction, `${topic}-${partition}`);
            this.ledger.wrote(transaction, value);
            const sent = open.send({ topic, partition, value });
            if (rng.chance(awaited)) await sent;
          }
          if (!wasHealed && rng.chance(0.2)) throw new WorkFailed();
          transaction.outcome = 'asked';
        });
        this.#onEnded(transaction, 'committed');
        if (wasHealed) this.#isDone = true;
      } catch (error) {
        if (!(error instanceof WorkFailed) && !(error instanceof BarnabasError)) throw error;
        const name = error instanceof BarnabasError ? error.errorName : 'its work';
        trace.note(`  writer-${this.number}: ${transaction.name} failed: ${name} ${error.message}`);
        counters.count(`transactions that failed with ${name}`);
        // A transaction whose commit was not requested is aborted by this producer, the next one, or a timeout.
        // Otherwise its outcome is unknown.
        this.#onEnded(transaction, transaction.outcome === 'asked' ? 'unknown' : 'aborted');
        if (name === 'PRODUCER_FENCED') {
          // A delayed call from its previous incarnation may have fenced it. The error requires a new producer.
          if (process === this.#process) this.#startProcess();
          break;
        }
      }
    }
    if (process !== this.#process) process.kill();
  }

  async #begin(producer: Producer): Promise<LedgerProducer | undefined> {
    const before = this.ledger.producersOf(this.number);
    try {
      await producer.initTransactions();
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      return undefined;
    }
    return this.ledger.producerStarted(this.number, before, this.world.ends());
  }

  /** Each transaction is its own session. The ledger checks the order between transactions. */
  #tag({ number: transaction, tags }: Transaction, topicPartition: string): string {
    return tagOf(100 * (transaction + 1) + this.number, true, topicPartition, tags.length);
  }

  #onEnded(transaction: Transaction, outcome: 'committed' | 'aborted' | 'unknown'): void {
    this.world.counters.count(`transactions ${outcome}`);
    this.world.runCheck(() => this.ledger.ended(transaction, outcome));
  }
}
