import { ManualSlicer } from '../../../../test/support/manual-slicer.js';
import { deferred } from './index.js';
import { mapPaced } from './node/system.js';
import { KEEP_TURN, runSliced, waitFor } from './time-slicer.js';
import type { Steps } from './time-slicer.js';

let slicer: ManualSlicer;
let trace: string;
beforeEach(() => {
  [slicer, trace] = [new ManualSlicer(), ''];
});

function* job(name: string, ...yields: (typeof KEEP_TURN | undefined)[]): Steps<string> {
  trace += name;
  for (const value of yields) {
    yield value;
    trace += name;
  }
  if (name === '!') throw new Error('failed');
  return name;
}

test('short work is synchronous, and waits only for its own owner', async () => {
  const owner = {};
  const results = [slicer.run(job('a', undefined), owner), slicer.run(job('b'), owner)];
  expect(slicer.run(job('c'))).toBe('c');
  slicer.finish();
  expect(trace).toBe('acab');
  expect(await Promise.all(results.map(async (result) => result))).toEqual(['a', 'b']);
});

test.each([
  [undefined, 'ababab'],
  [KEEP_TURN, 'abaabb'],
] as const)('owners that yield %s run as %s', (value, expected) => {
  for (const name of 'ab') void slicer.run(job(name, undefined, value));
  expect(slicer.finish()).toBe(4);
  expect(trace).toBe(expected);
});

test('a failed job does not stop the next one', async () => {
  const owner = {};
  const [failed, next] = [slicer.run(job('!', undefined), owner), slicer.run(job('a'), owner)];
  slicer.finish();
  await expect(failed).rejects.toThrow('failed');
  expect(await next).toBe('a');
});

test('work is never suspended without a slicer', () => {
  expect(runSliced({}, job('a', undefined, KEEP_TURN))).toBe('a');
});

test('mapPaced starts a hundred calls in a turn, keeps their order, and stops after a rejection', async () => {
  const items = Array.from({ length: 250 }, (_, index) => index);
  const call = jest.fn(async (_item: number, index: number) => [index]);
  const results = mapPaced(items, call);
  expect(call).toHaveBeenCalledTimes(100);
  expect(await results).toEqual(items.map((item) => [item]));
  await expect(mapPaced(items, call.mockRejectedValue(new Error('failed')))).rejects.toThrow('failed');
  expect(call).toHaveBeenCalledTimes(350);
});

test('a job that waits for a promise delays only its owner, and receives its rejection', async () => {
  const [owner, awaited] = [{}, deferred<void>()];
  const waiting = slicer.run(waitFor(awaited.promise), owner);
  void slicer.run(job('a'), owner);
  void slicer.run(job('b', undefined));
  slicer.finish();
  expect(trace).toBe('bb');
  awaited.reject(new Error('failed'));
  await new Promise(setImmediate);
  slicer.finish();
  expect(trace).toBe('bba');
  await expect(waiting).rejects.toThrow('failed');
});
