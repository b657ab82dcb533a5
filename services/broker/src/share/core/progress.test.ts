import { SeededRandom } from '@barnabas/common';
import { Progress } from './progress.js';

const PARTITION = { groupId: 'workers', topicId: 'orders', partition: 0 };

test('the start offset moves across a gap of billions of offsets', () => {
  const progress = new Progress();
  const end = 2 ** 40 + 7;
  progress.replayStart({ startOffset: 3 });
  progress.skip(4, end);
  expect([progress.finishedAhead, progress.finishedTo]).toEqual([end - 4, end]);
  const edit = progress.edit(PARTITION);
  edit.finish(3);
  expect(edit.records()).toEqual([{ type: 'partition', ...PARTITION, value: { startOffset: end } }]);
  progress.replayStart(undefined);
  expect(progress.isFinished(1_000)).toBe(false);
});

test('overlapping gaps finish exactly their own offsets', () => {
  const random = new SeededRandom(1);
  for (let run = 0; run < 20; run++) {
    const progress = new Progress();
    progress.replayStart({ startOffset: 0 });
    const model = new Array<boolean>(6_000).fill(false);
    for (let step = 0; step < 10; step++) {
      const [from, length, probe] = [random.below(5_000), 1 + random.below(900), random.below(5_000)];
      progress.skip(from, from + length);
      model.fill(true, from, from + length);
      expect(progress.nextUnfinished(probe)).toBe(model.indexOf(false, probe));
    }
    expect(model.findIndex((isFinished, offset) => progress.isFinished(offset) !== isFinished)).toBe(-1);
    expect([progress.finishedAhead, progress.finishedTo]).toEqual([
      model.filter(Boolean).length,
      model.lastIndexOf(true) + 1,
    ]);
  }
});
