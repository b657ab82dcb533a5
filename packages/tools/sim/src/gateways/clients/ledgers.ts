/**
 * Programs that compete to number the entries of accounts. Each reads an account by ReadKey, and appends the next number
 * on the condition that nothing has been written since. Each number must be taken once.
 */
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { Results, Workload } from '../../life/checks.js';
import { once } from '../../life/committed-records.js';
import { ACCOUNTS } from '../plan.js';
import type { GatewaysWorld } from '../world.js';
import { CALL, checkResults, ThinClient } from './thin-client.js';

const KEYS = 3;

export class Ledgers implements Workload {
  readonly name = 'conditional appends';
  /** Whether an operator has tried to turn the key index off. */
  mayLackIndex = false;
  /** The number of successful appends, by key. */
  readonly #appends = new Map<string, number>();
  /** The key of each client's append whose outcome it does not know. */
  readonly #unsettled = new Map<ThinClient, string>();
  readonly #clients: readonly ThinClient[];

  constructor(private readonly world: GatewaysWorld) {
    this.#clients = ['bank-a', 'bank-b'].map((name) => new ThinClient(world, name));
    for (const client of this.#clients) client.repeat(1500, (number) => this.#append(client, number));
  }

  get hasAppended(): boolean {
    return this.#appends.size > 0;
  }

  pending(): string | undefined {
    return this.#clients.find(({ pending }) => pending !== undefined)?.pending;
  }

  /** A missing index may end a client, but excuses neither the other one nor a number that is taken twice. */
  reportedError(): string | undefined {
    const isCaused = (error: string): boolean => this.mayLackIndex && error.includes('has no key index');
    return this.#clients.find(({ error }) => error !== undefined && !isCaused(error))?.error;
  }

  causes(): readonly RegExp[] {
    return [];
  }

  expected(): Results {
    const [actual, lengths] = [this.actual(), new Map(this.#appends)];
    for (const key of this.#unsettled.values()) {
      const length = lengths.get(key) ?? 0;
      if (actual.has(`${key}#${length}`)) lengths.set(key, length + 1);
    }
    return once([...lengths].flatMap(([key, length]) => Array.from({ length }, (_, index) => `${key}#${index}`)));
  }

  actual(): Results {
    return this.world.countsIn(ACCOUNTS);
  }

  async #append(client: ThinClient, number: number): Promise<void> {
    const { rng, counters } = this.world;
    const name = `account-${rng.below(KEYS)}`;
    const key = Buffer.from(name);
    const { records: history } = await client.retry(async (gateway) => {
      const page = await gateway
        .client(v1.LogServiceDefinition)
        .readKey(v1.ReadKeyRequest.create({ topic: ACCOUNTS, key }), CALL);
      checkResults([page]);
      return page;
    });
    await client.sleep(500);
    const records = [{ key, value: Buffer.from(`${name}#${history.length}`) }];
    const conditional = {
      payload: { $case: 'records' as const, records: { records } },
      keys: [{ key, lastOffset: history.at(-1)?.offset ?? -1 }],
    };
    const request = v1.ProduceRequest.create({
      requestId: `${client.name}-${number}`,
      timeoutMs: 2000,
      entries: [{ topic: ACCOUNTS, payload: { $case: 'conditional', conditional } }],
    });
    this.#unsettled.set(client, name);
    try {
      await client.retryWithLoss(async (gateway) =>
        checkResults((await gateway.client(v1.LogServiceDefinition).produce(request, CALL)).results),
      );
      this.#appends.set(name, (this.#appends.get(name) ?? 0) + 1);
      counters.count('conditional appends');
    } catch (error) {
      if (!(error instanceof BarnabasError && error.errorName === 'APPEND_CONFLICT')) throw error;
      counters.count('append conflicts');
    }
    this.#unsettled.delete(client);
  }
}
