import { AdaptiveLimit } from './adaptive-limit.js';

/** Sends `rounds` full windows to a target that rejects all calls above its capacity. */
function run(limit: AdaptiveLimit, capacity: number, rounds: number, latencyOf = (_load: number) => 100) {
  let [sent, rejected] = [0, 0];
  for (let round = 0; round < rounds; round++) {
    const sample = { generation: limit.generation, load: limit.value, latencyMs: latencyOf(limit.value) };
    for (let call = 0; call < sample.load; call++) {
      if (call < capacity) limit.onSuccess(sample);
      else limit.onOverload(sample);
    }
    sent += sample.load;
    rejected += Math.max(0, sample.load - capacity);
  }
  return { rejectedShare: rejected / sent, perRound: (sent - rejected) / rounds };
}

test('the limit reaches its maximum within a few round trips, and starts again after an outage', () => {
  const limit = new AdaptiveLimit(256, 30_000);
  run(limit, Infinity, 7);
  expect(limit.value).toBe(256);
  limit.restart();
  expect(limit.value).toBe(4);
});

test.each([1, 2, 10, 100])('a target with capacity %i stays busy and rejects few calls', (capacity) => {
  const limit = new AdaptiveLimit(256, 30_000);
  run(limit, capacity, 20);
  const { rejectedShare, perRound } = run(limit, capacity, 1_000);
  expect(rejectedShare).toBeLessThan(0.06);
  expect(perRound).toBeGreaterThan(0.7 * capacity);
});

test('the limit does not grow while it is not used', () => {
  const limit = new AdaptiveLimit(256, 30_000);
  for (let call = 0; call < 100; call++) limit.onSuccess({ generation: limit.generation, load: 1, latencyMs: 1 });
  expect(limit.value).toBe(4);
});

test('a queue in the target lowers the limit before calls time out, but a slow target does not', () => {
  const [queueing, slow] = [new AdaptiveLimit(256, 1_000), new AdaptiveLimit(256, 1_000)];
  let highestMs = 0;
  run(queueing, Infinity, 200, (load) => ((highestMs = Math.max(highestMs, load * 10)), load * 10));
  run(slow, Infinity, 200, () => 900);
  expect([highestMs < 1_000, slow.value]).toEqual([true, 256]);
});

test('a target that rejects even single calls gets pauses, which end when it recovers', () => {
  const limit = new AdaptiveLimit(256, 30_000);
  run(limit, 0, 30);
  expect([limit.value, limit.pauseMs]).toEqual([1, 500]);
  run(limit, Infinity, 150);
  expect([limit.value > 10, limit.pauseMs]).toEqual([true, 0]);
});
