import { TimeSlicer } from '@barnabas/common';
import type { Entry } from '../core/index.js';
import type { StateMachine } from '../types.js';
import { Applier } from './applier.js';

test('a long run of committed entries is applied over several turns, in order', async () => {
  const turns: (() => void)[] = [];
  let nowMs = 0;
  const slicer = new TimeSlicer(
    () => (nowMs += 1_000),
    (callback) => turns.push(callback),
  );
  const applied: number[] = [];
  const stateMachine: StateMachine = {
    apply: (entries) => void applied.push(...entries.map(({ index }) => index)),
    snapshot: () => [],
    restore: async () => {},
    onLeadership() {},
  };
  const fail = (error?: unknown): never => {
    throw error;
  };
  const applier: Applier = new Applier(stateMachine, { index: 0, term: 0 }, fail, () => applier.run(), fail, slicer);
  const indexes = Array.from({ length: 20 }, (_, index) => index + 1);
  applier.apply(indexes.map((index): Entry => ({ index, term: 1, kind: 'command', command: Buffer.alloc(100_000) })));
  applier.run();
  expect(applied.length).toBeLessThan(3);
  expect(applier.idle).toBe(false);
  while (turns.length > 0) {
    turns.shift()?.();
    await Promise.resolve();
  }
  expect(applied).toEqual(indexes);
  expect(applier.applied.index).toBe(20);
});
