import { VirtualTime } from '@barnabas/common';
import { DEFAULT_HEALING, heal } from '../core/index.js';
import { environmentFor } from '../test-kit/cluster.js';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { Healer } from './healer.js';

test('a request for the status does not make the next step skip a part of a large cluster', () => {
  const core = new CoreCluster();
  for (const id of [1, 2, 3, 4]) core.join(id, { rack: `rack-${Math.min(id, 3)}` });
  // Twice as many partitions as a step searches.
  core.writeTopic('orders', [1, 3, 4], ...Array.from({ length: 20_000 }, () => [1, 2, 3]));
  const clock = new VirtualTime();
  const input = { defaults: core.settings.defaults, withFailedDisks: new Set<number>() };
  const healer = new Healer({
    ...input,
    settings: { ...DEFAULT_HEALING, maxMoves: 1 },
    environment: environmentFor(clock),
    image: () => core.image,
    submit: (decide) => Promise.resolve(core.run(decide(core.image))),
  });
  const { history, rules } = healer;
  history.observe(core.image, clock.monotonic());
  clock.advance(DEFAULT_HEALING.delayMs);
  expect(healer.describe(core.image).status).toBe('Replicas are being moved.');
  const { started } = heal(core.image, { ...input, history, rules, nowMs: clock.monotonic() }).response;
  expect(started).toMatchObject([{ reason: 'spread', partition: 0 }]);
});

test('a problem at the end of a large cluster is reported within seconds of the first step', async () => {
  const core = new CoreCluster();
  for (const id of [1, 2, 3, 4]) core.join(id);
  core.writeTopic('orders', ...Array.from({ length: 30_000 }, () => [1, 2, 3]), [4]);
  core.heartbeat(4, { wantFence: true });
  const clock = new VirtualTime();
  const healer = new Healer({
    defaults: core.settings.defaults,
    withFailedDisks: new Set(),
    settings: DEFAULT_HEALING,
    environment: { ...environmentFor(clock), timers: clock },
    image: () => core.image,
    submit: (decide) => Promise.resolve(core.run(decide(core.image))),
  });
  const advance = async (ms: number): Promise<void> => {
    clock.advance(ms);
    await new Promise(setImmediate);
  };
  healer.start();
  healer.history.observe(core.image, clock.monotonic());
  await advance(DEFAULT_HEALING.delayMs + 1);
  await advance(10_000);
  expect(healer.problemCount).toBe(0);
  for (let step = 0; step < 3; step++) await advance(500);
  expect(healer.problemCount).toBe(1);
  healer.stop();
});
