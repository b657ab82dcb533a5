/** Reads a topic from its beginning to its current end. */
import type { BarnabasClient, ConsumerRecord } from '@barnabas/client';

const KNOWN_MS = 60_000;

export async function* readAll(client: BarnabasClient, topic: string): AsyncGenerator<ConsumerRecord> {
  const { partitions: known } = await client.router.view.ensureTopic(topic, {
    timeoutMs: KNOWN_MS,
    allowAutoTopicCreation: false,
  });
  const partitions = known.map((_, partition) => ({ topic, partition }));
  const consumer = client.consumer({ autoOffsetReset: 'earliest' });
  const ends = await consumer.endOffsets(partitions);
  const remaining = new Map(
    ends.flatMap(({ partition, offset }) => (offset > 0 ? [[partition, offset] as const] : [])),
  );
  await consumer.assign(partitions.map((partition) => ({ ...partition, position: 'earliest' as const })));
  if (remaining.size > 0) {
    for await (const record of consumer) {
      yield record;
      if (record.offset + 1 >= (remaining.get(record.partition) ?? Infinity)) remaining.delete(record.partition);
      if (remaining.size === 0) break;
    }
  }
  await consumer.close();
}
