/** Reads up to the end offsets that the partitions had when reading began. */
import type { Consumer, ConsumerBatch, TopicPartition } from '@barnabas/client';

const LOOK_MS = 50;

/** The batches that are there; of partitions assigned to the consumer. The last offsets may have none: see below. */
export async function* batchesToEnds(
  consumer: Consumer,
  partitions: readonly TopicPartition[],
): AsyncGenerator<ConsumerBatch, void, undefined> {
  const ends = await consumer.endOffsets(partitions);
  const isAtEnds = (): boolean =>
    ends.every(({ topic, partition, offset }) => consumer.position({ topic, partition }) >= offset);
  if (isAtEnds()) return;
  let isWoken = false;
  // Markers of transactions, and what compaction has emptied, bring no batch: only the position tells.
  const looking = setInterval(() => {
    if (isWoken || !isAtEnds()) return;
    isWoken = true;
    consumer.wakeup();
  }, LOOK_MS);
  try {
    for await (const batch of consumer.batches()) {
      yield batch;
      // Woken, this loop must end by that, or the next one would.
      if (!isWoken && isAtEnds()) return;
    }
  } finally {
    clearInterval(looking);
  }
}
