/**
 * Writes tagged records with acks=all. It often replaces its producer, so that producer ids keep being assigned.
 * In some runs, another producer writes transactions.
 */
import type { Producer, TopicPartition } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { writeTransactions } from '../cluster/clients/transactional-writer.js';
import type { CarelessWorld } from './world.js';

const MAX_PENDING = 8;
/** On small disks, logs must grow beyond the 1 MiB up to which a copy may use the reserve. */
const PADDING_BYTES = [0, 0, 20_000, 150_000];
const KEYS = 4;

interface Session {
  readonly process: ClientProcess;
  readonly producer: Producer;
  pending: number;
}

export class CarelessWriter {
  #sessions = 0;
  #records = 0;
  #session: Session;
  #isInTransaction = false;

  constructor(private readonly world: CarelessWorld) {
    this.#session = this.#open();
    this.#scheduleSend();
    if (world.features.includes('transactions')) this.#writeTransactions().catch((error: unknown) => world.fail(error));
  }

  /** Whether the transactional producer has finished, as it does once the faults have ended. */
  get isIdle(): boolean {
    return !this.#isInTransaction;
  }

  restart(): void {
    this.#session.process.kill();
    this.#session = this.#open();
  }

  /** Resolves with the record's tag if it was acknowledged. */
  async send(target: TopicPartition): Promise<string | undefined> {
    const { world } = this;
    const session = this.#session;
    const tag = `${session.process.name}/${this.#records++}`;
    session.pending += 1;
    try {
      await this.#produce(session.producer, target, tag);
      return tag;
    } catch (error) {
      if (error instanceof BarnabasError) world.trace.note(`  ${tag} failed: ${error.message}`);
      else world.fail(error);
      return undefined;
    } finally {
      session.pending -= 1;
    }
  }

  async #produce(producer: Pick<Producer, 'send'>, { topic, partition }: TopicPartition, tag: string): Promise<void> {
    const { rng, features, trace, counters, ledger } = this.world;
    const value = features.includes('smallDisks') ? tag.padEnd(rng.pick(PADDING_BYTES)) : tag;
    const keyed = features.includes('compaction') && { key: `key-${rng.below(KEYS)}` };
    const { offset } = await producer.send({ topic, partition, value, ...keyed });
    trace.note(`  ${tag} is acknowledged at ${offset} of ${topic}-${partition}`);
    counters.count('records acknowledged');
    this.world.runCheck(() => ledger.onAcknowledged(tag, offset));
  }

  async #writeTransactions(): Promise<void> {
    const { world } = this;
    this.#isInTransaction = true;
    await writeTransactions(world, {
      transactionalId: 'transactor',
      isReady: () => world.partitions().length > 0,
      send: async (open, attempt) => {
        const partitions = world.partitions();
        if (partitions.length === 0) return;
        const tag = `transactor/${this.#records++}`;
        world.ledger.transactions.set(tag, attempt);
        await this.#produce(open, world.rng.pick(partitions), tag);
      },
    });
    this.#isInTransaction = false;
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
