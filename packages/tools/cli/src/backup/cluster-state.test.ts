import { v1 } from '@barnabas/protocol';
import { finishedAhead } from './cluster-state.js';

test("counts a queue's finished jobs from its start offset on, in the restored topics only", () => {
  const pages = [
    { page: 1, finished: Buffer.from([0b1011_0111]) },
    { page: 2, finished: Buffer.from([0, 0b1]) },
  ];
  const partitions = ['jobs', 'other'].map((topic) => ({ topic, startOffset: 259, pages }));
  const state = v1.ShareGroupState.encode(v1.ShareGroupState.create({ partitions })).finish();
  expect(finishedAhead(Buffer.from(state).toString('base64'), new Set(['jobs']))).toBe(4);
});
