import { silentLogger, VirtualTime } from '@barnabas/common';
import { GROWTH_PREFIX } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import { SharePartition } from './core/index.js';
import { KeyHandovers } from './key-handovers.js';

const DAY_MS = 24 * 3_600_000;

test.each([
  ['delays keyed records of other partitions soon after the change', 1_000, 0],
  ['no longer delays them a day later', DAY_MS, 1],
])('an open transaction %s', async (_, nowMs, ready) => {
  const partitions = [0, 1].map((partition) => new SharePartition({ groupId: 'g', topicId: 't', partition }));
  for (const partition of partitions) {
    partition.replay({ type: 'partition', value: { startOffset: 0 } } as never, nowMs);
    partition.begin();
  }
  const image = {
    topics: { withId: () => ({ name: 'jobs', partitions }) },
    controllerState: new Map([[`${GROWTH_PREFIX}t`, '1@0']]),
  };
  const group = { groupId: 'g', ensure: (_topicId: string, number: number) => partitions[number] } as never;
  const handovers = new KeyHandovers({
    image: () => image as never,
    // The transaction has offset 0 of partition 0.
    endsOf: async (asked, level) =>
      asked.map((one) => (one === partitions[0] && level === v1.IsolationLevel.READ_COMMITTED ? 0 : 1)),
    onProgress: () => handovers.advance(group, nowMs),
    isStopped: () => false,
    timers: new VirtualTime(),
    logger: silentLogger,
  });
  handovers.follow(group, partitions);
  const record = { offset: 0, keyHash: 7, timestampMs: nowMs, deliverAtMs: 0, expiresAtMs: Infinity };
  partitions[1]?.offer([record], 1, nowMs);
  handovers.advance(group, nowMs);
  await new Promise((resolve) => setImmediate(resolve));
  expect(partitions[1]?.ready).toBe(ready);
});
