import { MemoryBudget, VirtualTime } from '@barnabas/common';
import { WaitingCalls } from './waiting-calls.js';

it('leaves memory for the callers of other services while targets are dead', () => {
  const waiting = new WaitingCalls(undefined as never, new MemoryBudget(64 * 1024 * 1024, new VirtualTime()));
  const fill = (service: string) => {
    const releases: (() => void)[] = [];
    expect(() => {
      for (let count = 0; count < 10_000; count++) releases.push(waiting.admit(service, 1024));
    }).toThrow(`Too many calls of ${service}`);
    return releases;
  };
  const [first, second] = [fill('a'), fill('b')];
  expect([first.length, second.length]).toEqual([546, 273]);
  for (const release of [...first, ...second]) release();
  expect(fill('b')).toHaveLength(546);
});
