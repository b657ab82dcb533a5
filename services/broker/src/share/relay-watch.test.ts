import { deferred, VirtualTime } from '@barnabas/common';
import { RelayWatch } from './relay-watch.js';

function start(sessionTimeoutMs: number) {
  const time = new VirtualTime();
  const onSilent = jest.fn();
  let pong = deferred<void>();
  const ping = () => (pong = deferred<void>()).promise;
  const watch = new RelayWatch({ timers: time, ping, sessionTimeoutMs: () => sessionTimeoutMs, onSilent });
  const respond = () => {
    pong.resolve();
    return pong.promise;
  };
  return { time, onSilent, watch, respond };
}

test.each([
  [9_000, 9_000],
  [500, 3_000],
])('with a session timeout of %d ms, a node is lost when a ping is %d ms old', (sessionTimeoutMs, silentMs) => {
  const { time, onSilent } = start(sessionTimeoutMs);
  time.advance(silentMs + 999);
  expect(onSilent).not.toHaveBeenCalled();
  time.advance(60_000);
  expect(onSilent.mock.calls).toEqual([[silentMs]]);
});

test('a busy node that responds within each session timeout is not lost', async () => {
  const { time, onSilent, watch, respond } = start(9_000);
  for (let stalls = 0; stalls < 5; stalls++) {
    time.advance(9_000);
    await respond();
  }
  watch.stop();
  time.advance(60_000);
  expect(onSilent).not.toHaveBeenCalled();
});
