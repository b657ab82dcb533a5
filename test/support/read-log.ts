/** Reads what a topic's log holds, independently of the consumers under test. */
import type { BarnabasClient, Consumer, ConsumerRecord } from '@barnabas/client';
import { waitFor } from './until.js';

const METADATA_TIMEOUT_MS = 180_000;
const POLL_MS = 50;

/** The records from the start of each partition to at least its current end offset, in order within a partition. */
export async function readLog(
  client: BarnabasClient,
  topic: string,
  isolationLevel: 'read_committed' | 'read_uncommitted' = 'read_uncommitted',
): Promise<ConsumerRecord[]> {
  const { partitions } = await client.router.view.ensureTopic(topic, {
    timeoutMs: METADATA_TIMEOUT_MS,
    allowAutoTopicCreation: false,
  });
  const all = partitions.map((_, partition) => ({ topic, partition }));
  const consumer = client.consumer({ isolationLevel, autoOffsetReset: 'earliest', fetchMaxWaitMs: POLL_MS });
  const records: ConsumerRecord[] = [];
  try {
    const ends = await consumer.endOffsets(all);
    await consumer.assign(all.map((place) => ({ ...place, position: 'earliest' as const })));
    const isRead = async (): Promise<boolean> => {
      for (const record of await consumer.poll(POLL_MS)) records.push(record);
      // Transaction markers advance the position without delivering a record.
      return ends.every((end) => end.offset === 0 || positionOf(consumer, end) >= end.offset);
    };
    await waitFor(`the end of topic ${topic}`, isRead, { intervalMs: 0, progress: () => records.length });
  } finally {
    await consumer.close();
  }
  return records;
}

/** The consumer's position, or -1 while it is being looked up. */
export function positionOf(consumer: Consumer, place: { readonly topic: string; readonly partition: number }): number {
  try {
    return consumer.position(place);
  } catch {
    return -1;
  }
}
