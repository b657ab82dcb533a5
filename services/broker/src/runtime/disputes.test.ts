import { decideDroppedRecords } from '../core/index.js';
import type { LeaderLog } from '../core/index.js';
import { NO_DISPUTES, isDisputed } from './disputes.js';

const disputed = { ...NO_DISPUTES, logs: { 'id/0': 100 } };
const leader = { position: { kind: 'diverging' }, mark: { logStartOffset: 0, logEndOffset: 5 } } as LeaderLog;

test.each([
  ['sets aside records of a forgotten history', disputed, 3, 'set-aside'],
  ['drops uncommitted records of the new history', disputed, 100, 'destroy'],
  ['loses the forgotten records with the injected bug that disputes are not stored', NO_DISPUTES, 3, 'destroy'],
])('a follower that truncates above its high watermark %s', (_, disputes, latestEpoch, verdict) => {
  const offsets = { logStartOffset: 0, highWatermark: 5, logEndOffset: 9 };
  const log = { topic: 'orders', topicId: 'id', partition: 0, latestEpoch, ...offsets };
  expect(decideDroppedRecords(log, 5, leader, isDisputed(disputes, log)).verdict).toBe(verdict);
});
