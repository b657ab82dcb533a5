/** Brokers' clocks, compared through the active controller's readings. */
import { ClusterClock, silentLogger, VirtualTime } from '@barnabas/common';
import { ClockReadings } from './clock-readings.js';

const HOUR_MS = 3_600_000;
const MONTH_MS = 720 * HOUR_MS;

/** Node N's clock is `ahead[N]` ms ahead. The controller may share its id, and so its clock, with a broker. */
function cluster(ids: readonly number[], controllerId: number, ahead: Record<number, number> = {}, machine = '') {
  const time = new VirtualTime();
  const readings = new ClockReadings();
  const warnings: string[] = [];
  const timeOf = (id: number): number => time.now() + (ahead[id] ?? 0);
  const brokers = ids.map((id) => {
    const logger = { ...silentLogger, warn: (message: string) => void warnings.push(`${id}: ${message}`) };
    const clock = new ClusterClock({ clock: { now: () => timeOf(id), monotonic: () => time.monotonic() }, logger });
    return { id, rack: '', machine, fenced: false, clock };
  });
  const heartbeats = (senders = ids): void => {
    for (const broker of [...brokers, ...brokers].filter(({ id }) => senders.includes(id))) {
      const [now, controller] = [time.monotonic(), { nodeId: controllerId, timeMs: timeOf(controllerId) }];
      readings.recordHeartbeat(broker.id, broker.clock.systemNow(), now);
      broker.clock.compare(readings.othersOf(broker, brokers, controller, now), now);
    }
  };
  const expiryErrors = () =>
    brokers.map(({ clock }) => (clock.expiryNow() === 0 ? 'off' : clock.expiryNow() - time.now()));
  const timestampErrors = () => brokers.map(({ clock }) => clock.now() - time.now());
  return { time, ahead, brokers, warnings, heartbeats, expiryErrors, timestampErrors };
}

describe.each([MONTH_MS, -MONTH_MS])('a clock that is %d ms ahead', (errorMs) => {
  test('suspends deletion from the moment of its jump until it is corrected', () => {
    const { ahead, heartbeats, expiryErrors, timestampErrors, warnings } = cluster([1, 2], 9);
    heartbeats();
    ahead[1] = errorMs;
    for (let round = 0; round < 2; round++, heartbeats()) {
      expect(expiryErrors()).toEqual(['off', 0]);
      expect(timestampErrors()).toEqual([0, 0]);
    }
    expect(warnings.filter((line) => line.startsWith('1: System clock'))).toHaveLength(1);
    ahead[1] = 0;
    heartbeats();
    expect(expiryErrors()).toEqual([0, 0]);
  });

  test.each(['', 'one host name'])("is outvoted at startup, even on the active controller's node (%j)", (machine) => {
    const { brokers, heartbeats, expiryErrors, timestampErrors } = cluster([1, 2, 3], 1, { 1: errorMs }, machine);
    for (const broker of brokers) broker.fenced = true;
    heartbeats([1]);
    expect(expiryErrors()[0]).toBe('off');
    heartbeats();
    expect(expiryErrors()).toEqual(['off', 0, 0]);
    expect(timestampErrors()).toEqual([0, 0, 0]);
  });

  test.each([[[1]], [[1, 2]]])('on the controller only causes a warning on brokers %j', (ids) => {
    const { ahead, heartbeats, expiryErrors, warnings } = cluster(ids, 9);
    heartbeats();
    ahead[9] = errorMs;
    heartbeats();
    expect(expiryErrors()).toEqual(ids.map(() => 0));
    expect(warnings).toHaveLength(ids.length);
  });
});

test('of two machines that never agreed, the later one suspends deletion, also while the other restarts', () => {
  const { time, brokers, heartbeats, expiryErrors } = cluster([1, 2], 1, { 1: MONTH_MS });
  heartbeats();
  expect(expiryErrors()).toEqual(['off', 0]);
  for (const broker of brokers) broker.fenced = broker.id === 2;
  time.advance(HOUR_MS / 2);
  heartbeats([1]);
  expect(expiryErrors()[0]).toBe('off');
});

test('deletion continues without a controller', () => {
  const { time, heartbeats, expiryErrors } = cluster([1, 2], 9);
  heartbeats();
  time.advance(MONTH_MS);
  expect(expiryErrors()).toEqual([0, 0]);
});

test('a single node deletes by its former time for an hour after a jump', () => {
  const { time, ahead, heartbeats, expiryErrors, timestampErrors } = cluster([1], 1);
  heartbeats();
  ahead[1] = MONTH_MS;
  heartbeats();
  expect([expiryErrors(), timestampErrors()]).toEqual([[0], [MONTH_MS]]);
  time.advance(HOUR_MS);
  heartbeats();
  expect(expiryErrors()).toEqual([MONTH_MS]);
});
