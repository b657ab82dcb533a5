import { decideDroppedRecords } from './dropped-records.js';
import type { LeaderLog } from './log-divergence.js';

const LOG = { topic: 'orders', topicId: 'id', partition: 0, logStartOffset: 0, highWatermark: 7, logEndOffset: 9 };
const LEADER: LeaderLog = {
  position: { kind: 'diverging', epoch: 0, endOffset: 7 },
  mark: { logStartOffset: 0, highWatermark: 7, logEndOffset: 20 },
};

test.each([
  ['above the high watermark are set aside until they expire', 7, false, true],
  ['below the high watermark are set aside indefinitely', 6, false, false],
  ['of a disputed log are set aside indefinitely', 7, true, false],
])('dropped records %s', (_, startOffset, isDisputed, isPrecaution) => {
  expect(decideDroppedRecords(LOG, startOffset, LEADER, isDisputed)).toMatchObject({
    decision: { verdict: 'set-aside', target: { startOffset, endOffset: 9 } },
    isPrecaution,
  });
});

test('a truncation that drops no records sets nothing aside', () => {
  expect(decideDroppedRecords(LOG, 9, LEADER, false).decision.verdict).toBe('destroy');
});
