/**
 * A program that writes transactions with the real producer. Some of its work fails. Occasionally it crashes, or is
 * only presumed dead and keeps running alongside its successor until it learns that it is fenced.
 */
import type { Producer } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { markOf } from '../cluster/truth/marks.js';
import type { Ledger, Producer as LedgerProducer, Transaction } from './ledger.js';
import type { TransactionsWorld } from './world.js';

class WorkFailed extends Error {}

export class TransactionalWriter {
  #lives = 0;
  #process: ClientProcess | undefined;
  #isDone = false;

  constructor(
    private readonly world: TransactionsWorld,
    private readonly ledger: Ledger,
    private readonly number: number,
  ) {
    this.#live();
    this.#dieNowAndThen();
  }

  /** Whether it has committed a transaction since all faults were healed. */
  get isDone(): boolean {
    return this.#isDone;
  }

  #live(): void {
    const process = new ClientProcess(this.world, `writer-${this.number}#${this.#lives++}`);
    this.#process = process;
    const { dice } = this.world;
    const producer = process.client.producer({
      transactionalId: `writer-${this.number}`,
      transactionTimeoutMs: dice.pick([1500, 10_000]),
      lingerMs: dice.pick([0, 5]),
      batchSize: dice.pick([1, 500, 500]),
      requestTimeoutMs: 1500,
      deliveryTimeoutMs: 6000,
      maxBlockMs: 8000,
      allowAutoCreateTopics: false,
    });
    this.#work(process, producer).catch((error: unknown) => this.world.fail(error));
  }

  #dieNowAndThen(): void {
    this.world.troubleAfter(this.world.dice.between(2000, 20_000), `writer-${this.number} dies`, () => {
      if (this.world.dice.chance(0.5)) {
        this.world.tally.count('writers that died');
        this.#process?.kill();
      } else this.world.tally.count('writers taken for dead');
      this.#live();
      this.#dieNowAndThen();
    });
  }

  async #work(process: ClientProcess, producer: Producer): Promise<void> {
    const { dice, tally, trace } = this.world;
    let begun: LedgerProducer | undefined;
    // Transactions that write only to this partition are committed by its leader.
    const home = dice.pick(this.world.transactional());
    while (!this.#isDone) {
      await process.scope.delay(dice.between(1, 200), 'thinks');
      if (!this.world.isReady) continue;
      if (this.world.isEnding && process !== this.#process) break;
      if (begun === undefined) {
        begun = await this.#begin(producer);
        continue;
      }
      const wasHealed = this.world.isEnding;
      const transaction = this.ledger.begin(this.number, begun);
      try {
        const isAtHome = dice.chance(0.7);
        const awaited = dice.pick([0, 0.3]);
        await producer.transaction(async (open) => {
          const count = dice.between(1, 5);
          for (let at = 0; at < count; at++) {
            const { topic, partition } = isAtHome ? home : dice.pick(this.world.transactional());
            const value = this.#mark(transaction, `${topic}-${partition}`);
            this.ledger.wrote(transaction, value);
            const sent = open.send({ topic, partition, value });
            if (dice.chance(awaited)) await sent;
          }
          if (!wasHealed && dice.chance(0.2)) throw new WorkFailed();
          transaction.fate = 'asked';
        });
        this.#ended(transaction, 'committed');
        if (wasHealed) this.#isDone = true;
      } catch (error) {
        if (!(error instanceof WorkFailed) && !(error instanceof BarnabasError)) throw error;
        const name = error instanceof BarnabasError ? error.errorName : 'its work';
        trace.note(`  writer-${this.number}: ${transaction.name} failed: ${name} ${error.message}`);
        tally.count(`transactions that failed by ${name}`);
        // A transaction whose commit was not requested is aborted by this producer, the next one, or a timeout.
        // Otherwise its outcome is unknown.
        this.#ended(transaction, transaction.fate === 'asked' ? 'unknown' : 'aborted');
        if (name === 'PRODUCER_FENCED') {
          // A delayed call from its previous incarnation may have fenced it. The error requires a new producer.
          if (process === this.#process) this.#live();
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
    return this.ledger.began(this.number, before, this.world.ends());
  }

  /** Each transaction is its own session. The ledger checks the order between transactions. */
  #mark({ number: transaction, marks }: Transaction, topicPartition: string): string {
    return markOf(100 * (transaction + 1) + this.number, true, topicPartition, marks.length);
  }

  #ended(transaction: Transaction, fate: 'committed' | 'aborted' | 'unknown'): void {
    this.world.tally.count(`transactions ${fate}`);
    this.world.judge(() => this.ledger.ended(transaction, fate));
  }
}
