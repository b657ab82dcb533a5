import { VirtualTime } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import { CoreCluster, SESSION_TIMEOUT_MS } from '../test-kit/core-cluster.js';
import { SessionWatch } from './broker-session-timer.js';

/** A SessionWatch whose timers fire `lateMs` late. Records when it expires sessions. */
class WatchFixture {
  readonly core = new CoreCluster();
  readonly time = new VirtualTime();
  readonly expiredAt: number[] = [];
  lateMs = 0;
  readonly watch: SessionWatch;

  constructor() {
    const timers: Timers = { after: (delayMs, callback) => this.time.after(delayMs + this.lateMs, callback) };
    this.core.now = this.time.monotonic();
    this.core.join(1);
    this.watch = new SessionWatch({
      sessions: this.core.sessions,
      image: () => this.core.image,
      clock: this.time,
      timers,
      timeoutMs: SESSION_TIMEOUT_MS,
      expire: () => this.expiredAt.push(this.time.monotonic()),
    });
    this.watch.arm();
  }
}

test('expires a broker’s session at the session timeout', () => {
  const fixture = new WatchFixture();
  fixture.time.advance(SESSION_TIMEOUT_MS);
  expect(fixture.expiredAt).toEqual([SESSION_TIMEOUT_MS]);
});

test('a controller that was stalled extends broker sessions by half the session timeout', () => {
  const fixture = new WatchFixture();
  fixture.watch.stop();
  fixture.lateMs = 10 * SESSION_TIMEOUT_MS;
  fixture.watch.arm();
  fixture.lateMs = 0;
  fixture.time.advance(11 * SESSION_TIMEOUT_MS);
  expect(fixture.expiredAt).toEqual([]);
  fixture.time.advance(SESSION_TIMEOUT_MS / 2);
  expect(fixture.expiredAt).toEqual([11.5 * SESSION_TIMEOUT_MS]);
});

test('a controller whose timers are always late extends broker sessions only once', () => {
  const fixture = new WatchFixture();
  fixture.watch.stop();
  fixture.lateMs = SESSION_TIMEOUT_MS;
  fixture.watch.arm();
  fixture.time.advance(10 * SESSION_TIMEOUT_MS);
  // The check is late at 2 timeouts, extends the session to 2.5, and runs late again at 3.5.
  expect(fixture.expiredAt).toEqual([3.5 * SESSION_TIMEOUT_MS]);
});

test('after a broker session check runs on time, the next controller stall extends broker sessions again', () => {
  const fixture = new WatchFixture();
  const stall = (sessions: number) => {
    fixture.watch.stop();
    fixture.lateMs = 2 * SESSION_TIMEOUT_MS;
    fixture.watch.arm();
    fixture.lateMs = 0;
    fixture.time.advance(sessions * SESSION_TIMEOUT_MS);
  };
  const sendHeartbeat = () => {
    fixture.core.now = fixture.time.monotonic();
    fixture.core.heartbeat(1);
  };
  stall(3);
  sendHeartbeat();
  fixture.time.advance(SESSION_TIMEOUT_MS / 2); // This check runs on time, and finds the session active.
  stall(2.5);
  expect(fixture.expiredAt).toEqual([]);
  fixture.time.advance(SESSION_TIMEOUT_MS / 2);
  expect(fixture.expiredAt).toEqual([6.5 * SESSION_TIMEOUT_MS]);
});

describe('a controller that becomes active while DNS caches may hide it', () => {
  const REACHABLE_AT_MS = 4 * SESSION_TIMEOUT_MS;
  const activate = () => {
    const fixture = new WatchFixture();
    fixture.watch.stop();
    fixture.core.sessions.activate(fixture.core.image, 0, REACHABLE_AT_MS);
    fixture.watch.arm();
    return fixture;
  };

  test('gives a silent broker a full session timeout after the caches have expired', () => {
    const fixture = activate();
    fixture.time.advance(10 * SESSION_TIMEOUT_MS);
    expect(fixture.expiredAt).toEqual([REACHABLE_AT_MS + SESSION_TIMEOUT_MS]);
  });

  test('applies the usual session timeout to a broker that has reached it', () => {
    const fixture = activate();
    fixture.time.advance(SESSION_TIMEOUT_MS / 2);
    fixture.core.now = fixture.time.monotonic();
    fixture.core.heartbeat(1);
    fixture.time.advance(10 * SESSION_TIMEOUT_MS);
    expect(fixture.expiredAt).toEqual([1.5 * SESSION_TIMEOUT_MS]);
  });
});
