import { getEventListeners } from 'node:events';
import fc from 'fast-check';
import { sleep, VirtualTime } from './time.js';

describe('VirtualTime', () => {
  it('virtual time does not advance or fire timers until advance() is called', () => {
    const time = new VirtualTime(1000);
    const fired: string[] = [];
    time.after(0, () => fired.push('at once'));
    expect([time.now(), time.monotonic(), fired]).toEqual([1000, 0, []]);
    time.advance(0);
    expect(fired).toEqual(['at once']);
  });

  it('virtual time runs timers set by other timers within the same advance(), each at its own time', () => {
    const time = new VirtualTime();
    const seen: number[] = [];
    const repeat = () => {
      seen.push(time.monotonic());
      if (seen.length < 4) time.after(10, repeat);
    };
    time.after(5, repeat);
    time.advance(100);
    expect(seen).toEqual([5, 15, 25, 35]);
    expect(time.monotonic()).toBe(100);
  });

  it('virtual time runs due timers in order of deadline and then creation, and skips cancelled ones', () => {
    fc.assert(
      fc.property(fc.array(fc.record({ delay: fc.nat(20), cancelled: fc.boolean() })), fc.nat(25), (plan, by) => {
        const time = new VirtualTime();
        const ran: number[] = [];
        const timers = plan.map(({ delay }, index) => time.after(delay, () => ran.push(index)));
        plan.forEach(({ cancelled }, index) => {
          if (cancelled) timers[index]?.cancel();
        });
        time.advance(by);
        const expected = plan
          .map((entry, index) => ({ ...entry, index }))
          .filter(({ delay, cancelled }) => !cancelled && delay <= by)
          .sort((a, b) => a.delay - b.delay || a.index - b.index)
          .map(({ index }) => index);
        expect(ran).toEqual(expected);
      }),
    );
  });
});

describe('sleep', () => {
  it('resolves after the delay, and leaves no listener on the signal', async () => {
    const time = new VirtualTime();
    const { signal } = new AbortController();
    const sleeping = [sleep(time, 10), sleep(time, 10, signal)];
    time.advance(9);
    expect(await Promise.race([...sleeping, Promise.resolve('pending')])).toBe('pending');
    time.advance(1);
    await Promise.all(sleeping);
    expect(getEventListeners(signal, 'abort')).toHaveLength(0);
  });

  it('resolves without a pending timer if the signal is aborted before or during the delay', async () => {
    const time = new VirtualTime();
    const stop = new AbortController();
    const sleeping = sleep(time, 10, stop.signal);
    stop.abort();
    await Promise.all([sleeping, sleep(time, 10, stop.signal)]);
    expect(time.nextDeadline()).toBeUndefined();
  });
});
