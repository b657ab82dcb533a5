import { VirtualTime } from '@barnabas/common';
import type { Clock } from '@barnabas/common';
import { toBarnabasError, v1 } from '@barnabas/protocol';
import { rejectAll, service } from '../role.js';
import { COORDINATOR_HEADER, forwardWrite, watchPauses } from './forward-write.js';
import { orderWrites } from './ordered-writes.js';
import type { WriteTarget } from './ordered-writes.js';

type Headers = Readonly<Record<string, string>>;
const GROUP: WriteTarget = { resource: 'billing' };
const partition = (name: string): WriteTarget => ({ ...GROUP, parts: [name] });

function setUp() {
  let nowMs = 0;
  const clockAt = (aheadMs: number): Clock => ({ now: () => 0, monotonic: () => nowMs + aheadMs });
  const definition = v1.GroupServiceDefinition;
  const plain = service(definition, { ...rejectAll(definition), deleteGroups: async () => ({ results: [] }) });
  const { handlers } = orderWrites<typeof definition>(
    plain,
    { clock: clockAt(0), nodeId: 1 },
    {
      deleteGroups: ({ groupIds }) => groupIds.map((target) => JSON.parse(target) as WriteTarget),
    },
  );
  const handle = handlers['deleteGroups'] as (request: object, context: object) => Promise<unknown>;
  const write = (target: WriteTarget, headers: Headers = {}) =>
    handle({ groupIds: [JSON.stringify(target)] }, { headers: new Map(Object.entries(headers)) });
  const gateway = clockAt(-7_000_000);
  /** The gateway receives a write, which is held until the returned function is called. */
  const hold = (target: WriteTarget, where: 'gateway' | 'network' = 'gateway', given: Headers = {}) => {
    let release = (): void => {};
    const outcome = forwardWrite(gateway, { headers: new Map(Object.entries(given)) }, async (headers) => {
      const early = headers();
      await new Promise<void>((resolve) => (release = resolve));
      return write(target, where === 'network' ? early : headers());
    });
    return (): Promise<string> => {
      release();
      return outcome.then(
        () => 'applied',
        (error: unknown) => toBarnabasError(error).errorName,
      );
    };
  };
  return { write, hold, gateway, pass: (ms: number) => (nowMs += ms) };
}

test.each([
  [partition('0'), partition('0'), 'REQUEST_TIMED_OUT'],
  [GROUP, partition('0'), 'REQUEST_TIMED_OUT'],
  [partition('0'), GROUP, 'REQUEST_TIMED_OUT'],
  [partition('0'), partition('1'), 'applied'],
  [GROUP, { resource: 'other' }, 'applied'],
])('a retried write to %j after a newer one to %j: %s', async (late, newer, outcome) => {
  const { write, hold, pass } = setUp();
  const deliver = hold(late);
  pass(15_000);
  await write(newer);
  expect(await deliver()).toBe(outcome);
  expect(await hold(late)()).toBe('applied');
});

test('delayed writes that arrive in order are all applied', async () => {
  const { hold, pass } = setUp();
  const first = hold(GROUP);
  pass(1_000);
  const second = hold(GROUP);
  pass(10_000);
  expect([await first(), await second()]).toEqual(['applied', 'applied']);
});

test('a write does not overtake its own retry', async () => {
  const { write, pass, gateway } = setUp();
  const retried = forwardWrite(gateway, {}, async (headers) => {
    const slow = headers();
    pass(5_000);
    await write(GROUP, slow);
    return write(GROUP, headers());
  });
  await expect(retried).resolves.toBeDefined();
});

test('time in the network counts', async () => {
  const { write, hold, pass } = setUp();
  await hold(GROUP)();
  const deliver = hold(GROUP, 'network');
  pass(15_000);
  await write(GROUP);
  expect(await deliver()).toBe('REQUEST_TIMED_OUT');
});

test('time in the socket of a paused gateway counts', async () => {
  const { write, hold, pass, gateway } = setUp();
  const timers = new VirtualTime();
  const watch = watchPauses(gateway, timers);
  timers.advance(1);
  pass(15_000);
  await write(GROUP);
  expect(await hold(GROUP)()).toBe('REQUEST_TIMED_OUT');
  timers.advance(500);
  expect(await hold(GROUP)()).toBe('REQUEST_TIMED_OUT');
  timers.advance(500);
  expect(await hold(GROUP)()).toBe('applied');
  watch.cancel();
});

test('only the broker that the client addressed applies a write', async () => {
  const { hold } = setUp();
  expect(await hold(GROUP, 'gateway', { [COORDINATOR_HEADER]: '2' })()).toBe('NOT_COORDINATOR');
  expect(await hold(GROUP, 'gateway', { [COORDINATOR_HEADER]: '1' })()).toBe('applied');
});
