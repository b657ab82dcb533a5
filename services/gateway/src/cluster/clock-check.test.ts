import { ClusterClock, silentLogger, VirtualTime } from '@barnabas/common';
import { ClockCheck } from './clock-check.js';

test("a gateway that starts with a wrong clock uses the brokers' time once two of them respond", async () => {
  const time = new VirtualTime();
  const clock = new ClusterClock({
    clock: { now: () => time.now() - 1e9, monotonic: () => time.monotonic() },
    logger: silentLogger,
  });
  let down = 2;
  const timeOf = (id: number) => (id === down ? Promise.reject(new Error('down')) : Promise.resolve(time.now()));
  const check = new ClockCheck({ clock, timers: time, brokers: () => [1, 2].map((id) => ({ id, rack: '' })), timeOf });
  check.start();
  await new Promise(setImmediate);
  expect(clock.now()).toBe(time.now() - 1e9);
  down = -1;
  time.advance(1000);
  await new Promise(setImmediate);
  expect(clock.now()).toBe(time.now());
  check.stop();
  expect(time.nextDeadline()).toBeUndefined();
});
