/** The topology under test: a word count over a repartition topic, and a windowed join of two streams. */
import { JoinWindows, Serdes, StreamsBuilder } from '@barnabas/streams';
import type { Topology } from '@barnabas/streams';

export const APPLICATION = 'kills';
export const PARTITIONS = 4;
export const INPUTS = ['lines', 'clicks', 'views'] as const;
export const OUTPUTS = ['word-counts', 'pairs'] as const;
export const WINDOW_MS = 1_000;
/** Longer than any record is delayed. */
const GRACE_MS = 600_000;

export function topology(): Topology {
  const text = Serdes.string;
  const builder = new StreamsBuilder();
  builder
    .stream('lines')
    .flatMapValues((line) => line.split(' '))
    .groupBy((_key, word) => word, { key: text, value: text })
    .count({ name: 'counts' })
    .toStream()
    .mapValues(String)
    .to('word-counts');
  builder
    .stream('clicks')
    .join(
      builder.stream('views'),
      (click, view) => `${click} ${view}`,
      JoinWindows.ofTimeDifferenceAndGrace(WINDOW_MS, GRACE_MS),
    )
    .to('pairs');
  return builder.build();
}
