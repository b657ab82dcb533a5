/** Writes tagged records with acks=all. It often replaces its producer, so that producer ids keep being assigned. */
import type { Producer, TopicPartition } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import type { CarelessWorld } from './world.js';

const MAX_PENDING = 8;

interface Session {
  readonly process: ClientProcess;
  readonly producer: Producer;
  pending: number;
}

export class CarelessWriter {
  #sessions = 0;
  #records = 0;
  #session: Session;

  constructor(private readonly world: CarelessWorld) {
    this.#session = this.#open();
    this.#scheduleSend();
  }

  restart(): void {
    this.#session.process.kill();
    this.#session = this.#open();
  }

  /** Resolves with whether the record was acknowledged. */
  async send({ topic, partition }: TopicPartition): Promise<boolean> {
    const { world } = this;
    const session = this.#session;
    const tag = `${session.process.name}/${this.#records++}`;
    session.pending += 1;
    try {
      const { offset } = await session.producer.send({ topic, partition, value: tag });
      world.trace.note(`  ${tag} is acknowledged at ${offset} of ${topic}-${partition}`);
      world.counters.count('records acknowledged');
      world.ledger.onAcknowledged(tag, offset);
      return true;
    } catch (error) {
      if (error instanceof BarnabasError) world.trace.note(`  ${tag} failed: ${error.message}`);
      else world.fail(error);
      return false;
    } finally {
      session.pending -= 1;
    }
  }

  #open(): Session {
    const process = new ClientProcess(this.world, `writer-${this.#sessions++}`);
    const timeouts = { requestTimeoutMs: 2000, deliveryTimeoutMs: 4000, maxBlockMs: 2000 };
    return { process, producer: process.client.producer({ allowAutoCreateTopics: false, ...timeouts }), pending: 0 };
  }

  #scheduleSend(): void {
    const { world } = this;
    world.scheduleFault(world.rng.between(1, 800), 'writer', () => {
      const partitions = world.partitions();
      if (world.rng.chance(0.05)) this.restart();
      if (partitions.length > 0 && this.#session.pending < MAX_PENDING) void this.send(world.rng.pick(partitions));
      this.#scheduleSend();
    });
  }
}
