/**
 * A program that writes to a table of the TypeScript client, and sometimes opens it again.
 *
 *   table   after each write, and after opening, the table has the latest value of every key
 */
import { partitionForKey } from '@barnabas/client';
import type { Table } from '@barnabas/client';
import { Violation } from '../../kernel/violation.js';
import type { Results, Workload } from '../../life/checks.js';
import { STOCK } from '../plan.js';
import type { GatewayBug, GatewaysWorld } from '../world.js';
import { ThinClient } from './thin-client.js';

const KEYS = Array.from({ length: 6 }, (_, index) => `item-${index}`);

export class Inventory implements Workload {
  readonly name = 'table';
  /** The partitions to which the program has written nothing for longer than producer.id.expiration.ms. */
  #idlePartitions = new Set<number>();
  /** Whether the write in flight may be the first one to an idle partition. */
  #mayBeForgotten = false;
  readonly #client: ThinClient;
  readonly #values = new Map<string, string>();
  #table: Table | undefined;

  constructor(
    private readonly world: GatewaysWorld,
    private readonly bug: GatewayBug,
  ) {
    this.#client = new ThinClient(world, 'inventory');
    this.#client.repeat(800, (number) => this.#step(number));
  }

  /** Call it when the topic has been recreated, while no write is in flight. */
  recreated(): void {
    this.#values.clear();
  }

  /** Call it when producer ids are about to expire, while no write is in flight. */
  becomesIdle(): void {
    this.#idlePartitions = new Set(Array(this.world.partitionCount(STOCK)).keys());
  }

  /** Whether the program's client knows the current topic. Until then, its table rightly shows the deleted one. */
  get knowsTopic(): boolean {
    const known = this.#client.process.client.router.view.topic(STOCK)?.topicId;
    return this.#table === undefined || known === this.world.image?.topics.named(STOCK)?.id;
  }

  pending(): string | undefined {
    return this.#client.pending;
  }

  reportedError(): string | undefined {
    return this.#client.error;
  }

  causes(): readonly RegExp[] {
    // A partition forgets an idle producer, so it cannot tell whether a write whose response was lost is a retry.
    return this.#mayBeForgotten ? [/^UNKNOWN_PRODUCER_ID: An earlier attempt had an unknown outcome/] : [];
  }

  expected(): Results {
    return this.#values;
  }

  actual(): Results {
    const rows = KEYS.map((key) => [key, this.#table?.get(key)?.toString()] as const);
    return new Map(rows.flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])));
  }

  async #step(number: number): Promise<void> {
    const { rng, counters } = this.world;
    const table = this.#table === undefined || rng.chance(0.15) ? await this.#open() : this.#table;
    const key = rng.pick(KEYS);
    const value = rng.chance(0.2) ? undefined : `${number}`;
    // A write also removes the key's row from the partition that it had before partitions were added.
    const counts = Array.from({ length: this.world.partitionCount(STOCK) }, (_, index) => index + 1);
    this.#mayBeForgotten = counts.some((count) => this.#idlePartitions.has(partitionForKey(Buffer.from(key), count)));
    await this.#client.retry(() => (value === undefined ? table.delete(key) : table.set(key, value)));
    this.#mayBeForgotten = false;
    this.#idlePartitions.delete(table.row(key)?.partition ?? -1);
    if (value === undefined) this.#values.delete(key);
    else this.#values.set(key, value);
    counters.count('rows written');
    const actual = this.actual();
    const wrong = KEYS.find((one) => actual.get(one) !== this.#values.get(one));
    if (wrong === undefined && table.size === this.#values.size) return;
    const facts = {
      key: wrong,
      value: actual.get(wrong ?? ''),
      expected: this.#values.get(wrong ?? ''),
      size: table.size,
    };
    throw new Violation('table', 'a table does not have the latest values', facts);
  }

  async #open(): Promise<Table> {
    await this.#table?.close();
    const table = await this.#client.retry(() => this.#client.process.client.table(STOCK));
    return (this.#table = this.bug.table?.(table, this.world) ?? table);
  }
}
