import type { PartitionLog } from '@barnabas/log';
import { BatchBuilder, fillerBatch } from '@barnabas/protocol';
import type { Follow } from '../core/index.js';
import { mayMissTombstones, restartPosition } from './restart-position.js';

test.each<[string, [compactedTo: number, expiredTo: number], [logEnd: number, expiredTo?: number], boolean]>([
  ['no tombstone has expired', [80, 0], [10, 0], false],
  ['the follower has every expired tombstone', [80, 50], [50, 0], false],
  ['a tombstone beyond its log end has expired', [80, 50], [49, 0], true],
  ['it is copying a log that was compacted that far', [80, 50], [10, 60], false],
  ['more tombstones have expired since its copy began', [80, 70], [10, 60], true],
  ['its copy began at a leader that was compacted further', [40, 0], [10, 60], true],
  ['it has just started again, at a leader with a partial copy', [120, 120], [0, 100], false],
  ['it runs an older release', [80, 50], [10], false],
])(
  'decides whether a follower may miss tombstones when %s',
  (_name, [compactedTo, expiredTo], [logEndOffset, tombstonesExpiredTo], isAtRisk) => {
    const leader = { logEndOffset: 100, compactedTo, tombstonesExpiredTo: expiredTo };
    expect(mayMissTombstones(leader, { logEndOffset, tombstonesExpiredTo } as Follow)).toBe(isAtRisk);
  },
);

test('a follower that stopped inside a transaction continues only if the leader still has that transaction', async () => {
  const builder = new BatchBuilder({ maxBytes: 100 });
  builder.tryAppend({ key: null, value: null, headers: [], timestamp: 0 });
  const kept = builder.build({ producerId: 1, producerEpoch: 0, baseSequence: 0, isTransactional: true });
  const removed = fillerBatch({ baseOffset: 0, lastOffset: 1, partitionLeaderEpoch: 0 });
  const positionWith = async (batch: Buffer, tombstonesExpiredTo: number): Promise<string> => {
    const read: PartitionLog['read'] = async () => ({ batches: [batch], nextOffset: 1 });
    const leader = { logStartOffset: 0, logEndOffset: 100, compactedTo: 80, tombstonesExpiredTo, read } as PartitionLog;
    const follow: Partial<Follow> = {
      lastEpoch: 0,
      logEndOffset: 1,
      tombstonesExpiredTo: 60,
      openTransactionOffsets: [0],
    };
    return (await restartPosition(leader, follow as Follow, true)).kind;
  };
  expect(await positionWith(kept, 50)).toBe('agreed');
  expect(await positionWith(removed, 1)).toBe('agreed');
  expect(await positionWith(removed, 50)).toBe('restart');
});
