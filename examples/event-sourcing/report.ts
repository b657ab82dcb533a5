// A read model with the stock of each item and the total quantity picked. It is derived entirely from the events, so it
// can be rebuilt at any time.
import type { BarnabasClient } from '@barnabas/client';
import { NEW_ITEM, apply } from './item.js';
import type { Item, ItemEvent } from './item.js';
import { EVENTS } from './warehouse.js';

export interface Report {
  readonly items: Readonly<Record<string, Item>>;
  readonly picked: number;
}

/** Builds the report from all events up to the current end offsets. */
export async function buildReport(client: BarnabasClient): Promise<Report> {
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  const partitions = (await consumer.partitionsFor(EVENTS)).map((_, partition) => ({ topic: EVENTS, partition }));
  const ends = await consumer.endOffsets(partitions);
  const remaining = new Map(
    ends.filter(({ offset }) => offset > 0).map(({ partition, offset }) => [partition, offset]),
  );
  const items: Record<string, Item> = {};
  let picked = 0;
  await consumer.assign(partitions.map((topicPartition) => ({ ...topicPartition, position: 'earliest' as const })));
  if (remaining.size > 0) {
    for await (const batch of consumer.batches()) {
      for (const { key, value } of batch) {
        const id = String(key);
        const event = JSON.parse(String(value)) as ItemEvent;
        items[id] = apply(items[id] ?? NEW_ITEM, event);
        if (event.type === 'picked') picked += event.quantity;
      }
      if (batch.nextOffset >= (remaining.get(batch.partition) ?? Infinity)) remaining.delete(batch.partition);
      if (remaining.size === 0) break;
    }
  }
  await consumer.close();
  return { items, picked };
}
