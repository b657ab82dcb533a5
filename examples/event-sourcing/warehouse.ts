// Stores each item as a sequence of events with the item's id as the key. If two commands run against the same state,
// only one append succeeds. The other command gets a conflict error and is retried against the new state.
import { conflictOf } from '@barnabas/client';
import type { BarnabasClient, Producer, Table } from '@barnabas/client';
import type { BarnabasError } from '@barnabas/protocol';
import { NEW_ITEM, apply } from './item.js';
import type { Command, Item, ItemEvent } from './item.js';

export const EVENTS = 'warehouse';
const SNAPSHOTS = 'warehouse-snapshots';
const EVENTS_PER_SNAPSHOT = 10;

/** An item's state, and the offset of the last event applied to it (-1 if there is none). */
export interface Version {
  readonly item: Item;
  readonly lastOffset: number;
  /** The number of events read after the snapshot. */
  readonly events: number;
}

export class Warehouse {
  static async open(client: BarnabasClient): Promise<Warehouse> {
    const forever = { 'retention.ms': '-1', 'key.index.enable': 'true' };
    const compacted = { 'cleanup.policy': 'compact' };
    const topics = [
      { name: EVENTS, partitions: 3, configs: forever },
      { name: SNAPSHOTS, partitions: 3, configs: compacted },
    ];
    for (const topic of topics) {
      await client
        .admin()
        .createTopics([topic])
        .catch((error: BarnabasError) => {
          if (error.errorName !== 'TOPIC_ALREADY_EXISTS') throw error;
        });
    }
    return new Warehouse(client, client.producer(), await client.table(SNAPSHOTS));
  }

  private constructor(
    private readonly client: BarnabasClient,
    private readonly producer: Producer,
    private readonly snapshots: Table,
  ) {}

  /** Loads the latest snapshot and applies the events after it. */
  async load(id: string): Promise<Version> {
    const snapshot = this.snapshots.get(id);
    let { item, lastOffset }: Omit<Version, 'events'> =
      snapshot === undefined ? { item: NEW_ITEM, lastOffset: -1 } : JSON.parse(String(snapshot));
    let events = 0;
    for await (const { value, offset } of this.client.history(EVENTS, id, { from: lastOffset + 1 })) {
      item = apply(item, JSON.parse(String(value)) as ItemEvent);
      lastOffset = offset;
      events += 1;
    }
    return { item, lastOffset, events };
  }

  async execute(id: string, command: Command): Promise<Item> {
    for (;;) {
      const { item, lastOffset, events } = await this.load(id);
      const newEvents = command(item);
      const records = newEvents.map((event) => ({ topic: EVENTS, key: id, value: JSON.stringify(event) }));
      try {
        const written = await this.producer.append(records, { expectedLastOffset: lastOffset });
        const now = { item: newEvents.reduce(apply, item), lastOffset: written.at(-1)?.offset ?? lastOffset };
        if (events + newEvents.length >= EVENTS_PER_SNAPSHOT) await this.snapshots.set(id, JSON.stringify(now));
        return now.item;
      } catch (error) {
        // Retry after a conflict with another command. Propagate all other errors.
        if (conflictOf(error as BarnabasError) === undefined) throw error;
      }
    }
  }
}
