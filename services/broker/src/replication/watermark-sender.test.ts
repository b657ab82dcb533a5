import { VirtualTime } from '@barnabas/common';
import { SendGate } from './send-gate.js';
import type { ServedPartition } from './served-partition.js';
import { WatermarkSender } from './watermark-sender.js';

test.each([
  [50, [1], [1, 3, 4]],
  [0, [1, 2, 3], [1, 2, 3, 4]],
])(
  'with an interval of %d ms, a follower gets the first and the latest high watermark',
  async (markIntervalMs, early, all) => {
    const timers = new VirtualTime();
    const sent: unknown[] = [];
    const gate = new SendGate(
      ({ part }) => sent.push(part?.$case === 'marks' && part.marks.partitions[0]?.highWatermark) > 0,
    );
    const sender = new WatermarkSender(gate, { timers, markIntervalMs });
    const served = { handle: 1, state: 'waiting', mark: { highWatermark: 0, logStartOffset: 0, logEndOffset: 9 } };
    const commit = async () => {
      served.mark.highWatermark += 1;
      sender.moved(served as unknown as ServedPartition);
    };
    for (let index = 0; index < 3; index++) await commit();
    expect(sent).toEqual(early);
    timers.advance(100);
    await commit();
    expect(sent).toEqual(all);
  },
);

describe('after a first mark', () => {
  async function start() {
    const timers = new VirtualTime();
    const sent: unknown[] = [];
    const gate = new SendGate(
      ({ part }) => sent.push(part?.$case === 'marks' && part.marks.partitions[0]?.highWatermark) > 0,
    );
    const sender = new WatermarkSender(gate, { timers, markIntervalMs: 250 });
    const mark = { highWatermark: 0, logStartOffset: 0, logEndOffset: 99 };
    const served = { handle: 1, state: 'waiting', mark, markedLogStartOffset: 0 };
    const commit = async () => {
      mark.highWatermark += 1;
      sender.moved(served as unknown as ServedPartition);
    };
    await commit();
    return { timers, sent, sender, mark, commit };
  }

  test('marks wait for batches while those keep coming, and go alone once they stop', async () => {
    const { timers, sent, sender, commit } = await start();
    for (let round = 0; round < 5; round++) {
      await commit();
      sender.onBatchesSent();
      timers.advance(200);
      expect(sent).toHaveLength(1 + round);
      sender.onBatchesSent();
      expect(sent).toHaveLength(2 + round);
    }
    await commit();
    timers.advance(250);
    expect(sent).toEqual([1, 2, 3, 4, 5, 6, 7]);
  });

  test('a new log start offset does not wait', async () => {
    const { sent, mark, commit } = await start();
    await commit();
    mark.logStartOffset = 1;
    await commit();
    expect(sent).toEqual([1, 3]);
  });
});
