/** Writes orders by Produce with request ids. Each must be stored once. A key's orders are written one after another. */
import { v1 } from '@barnabas/protocol';
import type { Results, Workload } from '../../life/checks.js';
import { once } from '../committed-records.js';
import { ORDERS } from '../plan.js';
import type { GatewaysWorld } from '../world.js';
import { CALL, checkResults, ThinClient } from './thin-client.js';

const KEYS = 4;

export class OrderProducers implements Workload {
  readonly name = 'Produce';
  /** The values that have been sent, by key, oldest first. */
  readonly sent = new Map<string, string[]>();
  readonly #clients: readonly ThinClient[];

  constructor(private readonly world: GatewaysWorld) {
    this.#clients = ['shop-a', 'shop-b'].map((name) => new ThinClient(world, name));
    for (const client of this.#clients) client.repeat(1000, (number) => this.#send(client, number));
  }

  get values(): string[] {
    return [...this.sent.values()].flat();
  }

  pending(): string | undefined {
    return this.#clients.find(({ pending }) => pending !== undefined)?.pending;
  }

  reportedError(): string | undefined {
    return this.#clients.find(({ error }) => error !== undefined)?.error;
  }

  causes(): readonly RegExp[] {
    return [];
  }

  expected(): Results {
    return once(this.values);
  }

  actual(): Results {
    return this.world.committed.counts(ORDERS);
  }

  async #send(client: ThinClient, number: number): Promise<void> {
    const { rng, counters, scheduler } = this.world;
    const requestId = `${client.name}-${number}`;
    const records = Array.from({ length: rng.between(1, 3) }, (_, index) => {
      const [key, value] = [`${client.name}/${rng.below(KEYS)}`, `${requestId}.${index}`];
      this.sent.set(key, [...(this.sent.get(key) ?? []), value]);
      return { key: Buffer.from(key), value: Buffer.from(value), timestampMs: scheduler.clock().now() };
    });
    const request = v1.ProduceRequest.create({
      requestId,
      timeoutMs: 2000,
      series: client.name === 'shop-b' ? { id: client.name, number } : undefined,
      entries: [{ topic: ORDERS, payload: { $case: 'records', records: { records } } }],
    });
    await client.retryWithLoss(async (gateway) =>
      checkResults((await gateway.client(v1.LogServiceDefinition).produce(request, CALL)).results),
    );
    counters.count('requests produced');
  }
}
