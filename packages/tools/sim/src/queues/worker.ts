/**
 * A worker slot, in which successive programs consume the queue with the real client. They accept, release, reject,
 * renew and ignore records, and they close or crash.
 */
import type { AcknowledgeType, Queue, QueueConsumer, QueueRecord } from '@barnabas/client';
import { RejectRecord } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { QUEUE } from './plan.js';
import type { QueueGroupPlan } from './plan.js';
import type { QueuesWorld } from './world.js';

type Deed = AcknowledgeType | 'forget';

export class WorkerSlot {
  #lives = 0;

  constructor(
    private readonly world: QueuesWorld,
    private readonly group: QueueGroupPlan,
    private readonly name: string,
  ) {
    this.#live();
  }

  #live(): void {
    const { world, group } = this;
    const process = new ClientProcess(world, `${this.name}#${this.#lives++}`);
    const queue = process.client.queue(QUEUE, {
      groupId: group.groupId,
      allowAutoCreateTopics: false,
      ...group.options,
    });
    this.#work(process, queue).catch((error: unknown) => world.fail(error));
    world.troubleAfter(world.dice.between(1000, 20_000), `${this.name} dies`, () => {
      world.tally.count('workers that died');
      process.kill();
      this.#live();
    });
  }

  async #work(process: ClientProcess, queue: Queue): Promise<void> {
    const { dice, tally, trace } = this.world;
    for (;;) {
      await process.scope.delay(dice.between(1, 300), 'begins');
      if (!this.world.isReady) continue;
      try {
        if (dice.chance(0.3)) await this.#handle(process, queue);
        else await this.#consume(process, queue);
        tally.count('workers that closed');
      } catch (error) {
        if (!(error instanceof BarnabasError)) throw error;
        trace.note(`  ${this.name} failed: ${error.errorName} ${error.message}`);
        tally.count(`workers failed with ${error.errorName}`);
      }
    }
  }

  /** Consumes with a handler, whose records are acknowledged automatically. */
  async #handle(process: ClientProcess, queue: Queue): Promise<void> {
    const { dice, ledger } = this.world;
    const worker = queue.process(
      async (record) => {
        this.#received(record);
        await process.scope.delay(dice.between(0, this.world.isEnding ? 50 : 1500), 'works');
        const deed = this.#choose();
        if (deed === 'RELEASE' || deed === 'REJECT') {
          ledger.asked(this.group, record, deed);
          throw deed === 'REJECT' ? new RejectRecord('it is wrong') : new Error('not now');
        }
        ledger.asked(this.group, record, 'ACCEPT');
      },
      { concurrency: dice.between(1, 10) },
    );
    this.#closeLater(() => worker.close(2000));
    await worker.done;
  }

  async #consume(process: ClientProcess, queue: Queue): Promise<void> {
    const consumer = queue.consumer({ maxRecords: this.world.dice.pick([1, 5, 50]) });
    this.#closeLater(() => consumer.close(1000));
    for await (const record of consumer) {
      this.#received(record);
      this.#finish(process, consumer, record).catch((error: unknown) => this.world.fail(error));
    }
  }

  #closeLater(close: () => Promise<void>): void {
    const { world } = this;
    world.troubleAfter(world.dice.between(500, 15_000), `${this.name} closes`, () => {
      close().catch((error: unknown) => world.fail(error));
    });
  }

  #received(record: QueueRecord): void {
    const { world, group } = this;
    const { partition, offset, deliveryCount } = record;
    world.trace.note(`  ${this.name} has ${partition}/${offset}, delivery ${deliveryCount}`);
    world.tally.count(deliveryCount === 1 ? 'records delivered' : 'records delivered again');
    world.judge(() => world.ledger.received(group, record));
  }

  #choose(): Deed {
    const { dice, isEnding } = this.world;
    if (isEnding || dice.chance(0.75)) return 'ACCEPT';
    return dice.pick(['RELEASE', 'RELEASE', 'REJECT', 'RENEW', 'forget'] as const);
  }

  async #finish(process: ClientProcess, consumer: QueueConsumer, record: QueueRecord): Promise<void> {
    const { world, group } = this;
    const { dice, tally, trace, ledger } = world;
    for (;;) {
      await process.scope.delay(world.isEnding ? 1 : dice.pick([0, 20, 100, 1000]), 'works');
      const deed = this.#choose();
      if (deed === 'forget') return;
      ledger.asked(group, record, deed);
      try {
        await consumer.acknowledge(record, deed, 'as it happens');
        trace.note(`  ${this.name}: ${deed} of ${record.partition}/${record.offset} holds`);
        tally.count(`records with ${deed}`);
        world.judge(() => ledger.answered(group, record, deed));
      } catch (error) {
        if (!(error instanceof BarnabasError)) throw error;
        tally.count(`${deed} refused with ${error.errorName}`);
        return;
      }
      if (deed !== 'RENEW') return;
    }
  }
}
