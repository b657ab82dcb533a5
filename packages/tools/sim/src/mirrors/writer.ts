/** Writes to the primary's topics, and enters the acknowledged records in their ledgers. */
import { ClientProcess } from '../cluster/clients/client-process.js';
import type { OrdinaryLife } from '../life/ordinary-life.js';
import type { TopicLedger } from './ledger.js';
import { USERS } from './plan.js';
import type { MirrorsWorld } from './world.js';

const KEYS = 8;
const TOMBSTONE_CHANCE = 0.35;
/** No send fails, so that every record is either acknowledged or was in flight in a disaster. */
const DELIVERY_TIMEOUT_MS = 100_000_000;

export class Writer {
  #process: ClientProcess | undefined;
  #isPausing = false;
  #written = 0;
  /** The ledger of each record in flight, by its number. */
  readonly #inFlight = new Map<number, { readonly ledger: TopicLedger; readonly value: string | null }>();

  constructor(
    private readonly world: MirrorsWorld,
    private readonly ledgers: readonly TopicLedger[],
  ) {}

  start(): void {
    const { world } = this;
    const process = new ClientProcess(world.primary.env, 'writer');
    this.#process = process;
    this.#isPausing = false;
    this.#write(process).catch((error: unknown) => world.fail(error));
  }

  /** Waits for the records in flight. */
  async stop(life: OrdinaryLife): Promise<void> {
    this.#isPausing = true;
    await life.until(() => this.#inFlight.size === 0);
    this.kill();
  }

  kill(): void {
    for (const { ledger, value } of this.#inFlight.values()) ledger.lost.add(value);
    this.#inFlight.clear();
    this.#process?.kill();
    this.#process = undefined;
  }

  async #write({ client, scope }: ClientProcess): Promise<void> {
    const { rng, scheduler, counters } = this.world;
    const producer = client.producer({
      lingerMs: 0,
      deliveryTimeoutMs: DELIVERY_TIMEOUT_MS,
      maxBlockMs: DELIVERY_TIMEOUT_MS,
    });
    const send = async (ledger: TopicLedger): Promise<void> => {
      const number = this.#written++;
      const value = ledger.name === USERS && rng.chance(TOMBSTONE_CHANCE) ? null : `v${number}`;
      const record = {
        partition: rng.below(ledger.partitions),
        key: `k${rng.below(KEYS)}`,
        value,
        timestamp: scheduler.clock().now(),
      };
      this.#inFlight.set(number, { ledger, value });
      const { offset } = await producer.send({ topic: ledger.name, ...record });
      if (!this.#inFlight.delete(number)) return;
      ledger.add({ ...record, offset });
      counters.count('records acknowledged');
    };
    while (!this.#isPausing) {
      const sends = this.ledgers.flatMap((ledger) => Array.from({ length: rng.between(0, 3) }, () => send(ledger)));
      await Promise.all(sends);
      await scope.delay(rng.between(200, 2000), 'pauses');
    }
  }
}
