/** Transactional batches that are reordered on the way to a new leader. */
import { VirtualTime } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { SequenceGaps } from './sequence-gaps.js';

const DEADLINE_MS = 30_000;

/** Sends each batch through its stream, reaching the leader after its delay. Returns the outcomes. */
async function outcomesOf(...batches: { stream: number; delayMs: number; isLost?: boolean }[]): Promise<string[]> {
  const time = new VirtualTime();
  const streams = [0, 1].map(() => new SequenceGaps({ clock: time, timers: time }));
  let expected = 0;
  const outcomes = batches.map(() => 'pending');
  for (const [sequence, { stream, delayMs, isLost }] of batches.entries()) {
    const arrived = new Promise<void>((resolve) => time.after(delayMs, resolve));
    const sent = streams[stream]?.append('orders/0', DEADLINE_MS, async () => {
      await arrived;
      if (isLost === true) throw new BarnabasError('REQUEST_TIMED_OUT', 'lost');
      if (sequence !== expected) throw new BarnabasError('OUT_OF_ORDER_SEQUENCE_NUMBER', 'gap');
      expected += 1;
    });
    void sent?.then(
      () => (outcomes[sequence] = 'written'),
      (error: BarnabasError) => (outcomes[sequence] = error.errorName),
    );
  }
  for (let passedMs = 0; passedMs < DEADLINE_MS && outcomes.includes('pending'); passedMs += 100) {
    time.advance(100);
    await new Promise((resolve) => setImmediate(resolve));
  }
  return outcomes;
}

test('a batch waits for the batch with the previous sequence number on its stream, however long that takes', async () => {
  const outcomes = await outcomesOf(
    { stream: 0, delayMs: 10_000 },
    { stream: 0, delayMs: 0 },
    { stream: 0, delayMs: 0 },
  );
  expect(outcomes).toEqual(['written', 'written', 'written']);
});

test('a batch waits for an earlier batch that was sent through another node', async () => {
  expect(await outcomesOf({ stream: 0, delayMs: 1_000 }, { stream: 1, delayMs: 0 })).toEqual(['written', 'written']);
});

test.each([0, 1])('returns OUT_OF_ORDER_SEQUENCE_NUMBER if the preceding batch is lost (stream %d)', async (stream) => {
  const outcomes = await outcomesOf({ stream: 0, delayMs: 0, isLost: true }, { stream, delayMs: 0 });
  expect(outcomes).toEqual(['REQUEST_TIMED_OUT', 'OUT_OF_ORDER_SEQUENCE_NUMBER']);
});
