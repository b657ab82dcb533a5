// Searches the log lines of all programs in the topic. A search with a start time looks up the offsets for that time,
// and skips older records.
import type { BarnabasClient } from '@barnabas/client';

export interface Search {
  /** A substring that the record must contain. */
  readonly text: string;
  /** A substring that the file's path must contain. Default: all files. */
  readonly file?: string;
  /** The start time, in milliseconds since 1970. Default: the earliest record. */
  readonly since?: number;
}

export interface Match {
  readonly file: string;
  readonly text: string;
}

export async function search(client: BarnabasClient, { text, file = '', since = 0 }: Search): Promise<Match[]> {
  // A source connector writes records and offsets in one transaction, so uncommitted records may still be aborted.
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  try {
    const partitions = (await consumer.partitionsFor('logs')).map((_, partition) => ({ topic: 'logs', partition }));
    const ends = new Map((await consumer.endOffsets(partitions)).map(({ partition, offset }) => [partition, offset]));
    const starts = await consumer.offsetsForTimes(
      partitions.map((topicPartition) => ({ ...topicPartition, timestamp: since })),
    );
    // Skip partitions that have no record at or after the start time.
    const ranges = starts.flatMap((start) =>
      start === undefined
        ? []
        : [{ topic: start.topic, partition: start.partition, position: { offset: start.offset } }],
    );
    await consumer.assign(ranges);
    const isDone = (): boolean => ranges.every((range) => consumer.position(range) >= (ends.get(range.partition) ?? 0));
    const matches: Match[] = [];
    while (!isDone()) {
      for (const { key, value } of await consumer.poll(100)) {
        const match = { file: String(key), text: String(value) };
        if (match.text.includes(text) && match.file.includes(file)) matches.push(match);
      }
    }
    return matches;
  } finally {
    await consumer.close();
  }
}
