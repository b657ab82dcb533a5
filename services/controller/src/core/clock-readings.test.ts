/** Brokers' clocks, compared through the active controller's readings. */
import { ClusterClock, silentLogger, VirtualTime } from '@barnabas/common';
import { ClockReadings } from './clock-readings.js';

const HOUR_MS = 3_600_000;
const MONTH_MS = 720 * HOUR_MS;

/** Node N's clock is `ahead[N]` ms ahead. The controller may share its id, and so its clock, with a broker. */
function cluster(
  ids: readonly number[],
  controllerId: number,
  ahead: Record<number, number> = {},
  machineOf: (id: number) => string | undefined = () => undefined,
) {
  const time = new VirtualTime();
  const warnings: string[] = [];
  const timeOf = (id: number): number => time.now() + (ahead[id] ?? 0);
  const readings = new ClockReadings({
    machine: machineOf(controllerId),
    originMs: timeOf(controllerId) - time.monotonic(),
  });
  const brokers = ids.map((id) => {
    const logger = { ...silentLogger, warn: (message: string) => void warnings.push(`${id}: ${message}`) };
    const clock = new ClusterClock({ clock: { now: () => timeOf(id), monotonic: () => time.monotonic() }, logger });
    return { id, rack: '', machine: machineOf(id), fenced: false, clock };
  });
  const heartbeats = (senders = ids, rounds = 2): void => {
    const sending = brokers.filter(({ id }) => senders.includes(id));
    for (const broker of Array.from({ length: rounds }, () => sending).flat()) {
      const [now, controller] = [time.monotonic(), { nodeId: controllerId, timeMs: timeOf(controllerId) }];
      const { timeMs, hasJumped } = broker.clock.reading();
      readings.recordHeartbeat(broker.id, { timeMs, hasClockJumped: hasJumped }, now);
      broker.clock.compare(readings.othersOf(broker, brokers, controller, now), now);
    }
  };
  const expiryErrors = () =>
    brokers.map(({ clock }) => (clock.expiryNow() === 0 ? 'off' : clock.expiryNow() - time.now()));
  const timestampErrors = () => brokers.map(({ clock }) => clock.now() - time.now());
  return { time, readings, ahead, brokers, warnings, heartbeats, expiryErrors, timestampErrors };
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
    const { brokers, heartbeats, expiryErrors, timestampErrors } = cluster(
      [1, 2, 3],
      1,
      { 1: errorMs },
      () => machine || undefined,
    );
    for (const broker of brokers) broker.fenced = true;
    heartbeats([1]);
    expect(expiryErrors()[0]).toBe('off');
    heartbeats();
    // Brokers with one name may share a clock, so they delete nothing that an earlier clock would keep.
    expect(expiryErrors()).toEqual(machine !== '' && errorMs < 0 ? ['off', 'off', 'off'] : ['off', 0, 0]);
    expect(timestampErrors()).toEqual([0, 0, 0]);
  });

  test('on a broker and the controller outvotes two brokers in turn, but only until it is corrected', () => {
    const { ahead, brokers, heartbeats, expiryErrors } = cluster([1, 2, 3], 9, { 2: errorMs, 9: errorMs });
    for (const broker of brokers) broker.fenced = true;
    heartbeats([2, 1]);
    heartbeats();
    expect([expiryErrors()[0], expiryErrors()[2]]).toEqual(['off', 'off']);
    [ahead[2], ahead[9]] = [0, 0];
    heartbeats();
    heartbeats();
    expect(expiryErrors()).toEqual([0, 0, 0]);
  });

  test.each(['', 'one host name'])('does not confirm the clocks that outvoted it and then jump to it (%j)', (name) => {
    const { ahead, heartbeats, expiryErrors } = cluster([1, 2, 3], 9, { 1: errorMs }, () => name || undefined);
    heartbeats([2, 3]);
    heartbeats();
    [ahead[2], ahead[3], ahead[9]] = [errorMs, errorMs, errorMs];
    heartbeats();
    heartbeats();
    expect(expiryErrors().filter((error) => error !== 'off' && error > 0)).toEqual([]);
  });

  test.each([0, errorMs])('on three brokers stays outvoted after the other two have left (controller: %d)', (ms) => {
    const wrong = { 1: errorMs, 2: errorMs, 3: errorMs };
    const { time, ahead, brokers, heartbeats, expiryErrors } = cluster([1, 2, 3, 4, 5], 9, wrong);
    heartbeats([4, 5]);
    for (const id of [1, 2, 3]) heartbeats([id]);
    for (const broker of brokers) broker.fenced = broker.id > 3;
    time.advance(31_000);
    ahead[9] = ms;
    for (let round = 0; round < 3; round++) heartbeats([1, 2, 3]);
    expect(expiryErrors().filter((error) => error !== 'off' && error > 0)).toEqual([]);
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

test('brokers on one machine have one vote, even in different racks', () => {
  const wrong = { 1: MONTH_MS, 2: MONTH_MS, 9: MONTH_MS };
  const { brokers, heartbeats, expiryErrors } = cluster([1, 2, 3], 9, wrong, (id) => (id === 3 ? 'right' : 'wrong'));
  for (const broker of brokers) broker.rack = `rack-${broker.id}`;
  heartbeats();
  heartbeats();
  expect(expiryErrors()).toEqual(['off', 'off', 0]);
});

test('a machine that starts first waits for one with the same name in another rack', () => {
  const wrong = { 1: MONTH_MS, 2: MONTH_MS, 9: MONTH_MS };
  const { brokers, heartbeats, expiryErrors } = cluster([1, 2, 3], 9, wrong, () => 'localhost');
  for (const broker of brokers) Object.assign(broker, { fenced: true, rack: broker.id === 3 ? 'b' : 'a' });
  heartbeats([1, 2]);
  expect(expiryErrors()).toEqual(['off', 'off', 'off']);
});

test.each([MONTH_MS, -MONTH_MS])('a machine in four racks has one vote after a jump by %d ms and restarts', (ms) => {
  const machineOf = (id: number) => (id === 5 ? 'right' : 'wrong');
  const { time, ahead, brokers, heartbeats, timestampErrors } = cluster([1, 2, 3, 4, 5], 9, {}, machineOf);
  for (const broker of brokers) broker.rack = `rack-${broker.id}`;
  heartbeats();
  for (const id of [1, 2, 3, 4, 9]) ahead[id] = ms;
  const clock = { now: () => time.now() + ms, monotonic: () => time.monotonic() };
  for (const broker of brokers.slice(0, 3)) broker.clock = new ClusterClock({ clock, logger: silentLogger });
  for (const id of [3, 2, 1, 1, 5]) {
    time.advance(100);
    heartbeats([id], 1);
  }
  expect(timestampErrors()[4]).toBe(0);
});

describe('three machines with one name', () => {
  test.each([
    { slow: [1], correct: [2, 3], racks: 'abc', first: [2, 3] },
    { slow: [1], correct: [2, 3], racks: 'abc', first: [1] },
    { slow: [1], correct: [2, 3], racks: 'aaa', first: [1, 2] },
    { slow: [1, 2], correct: [3, 4], racks: 'aabc', first: [3, 4] },
    { slow: [1, 2], correct: [3, 4, 5, 6], racks: 'aabbcc', first: [3, 4, 5, 6] },
  ])("do not adopt the slow clock of the controller's machine: %j", ({ slow, correct, racks, first }) => {
    const wrong = Object.fromEntries([9, ...slow].map((id) => [id, -MONTH_MS]));
    const { time, brokers, heartbeats, timestampErrors } = cluster([...slow, ...correct], 9, wrong, () => 'localhost');
    for (const broker of brokers) broker.rack = racks.charAt(broker.id - 1);
    heartbeats(first);
    time.advance(100);
    heartbeats();
    expect(timestampErrors().slice(slow.length)).toEqual(correct.map(() => 0));
  });

  test("count the slow clock once if it reports again before a correct broker's response is built", () => {
    const wrong = { 1: -MONTH_MS, 9: -MONTH_MS };
    const { time, readings, brokers, heartbeats } = cluster([1, 2, 3], 9, wrong, () => 'localhost');
    heartbeats();
    time.advance(100);
    heartbeats([1], 1);
    const controller = { nodeId: 9, timeMs: time.now() - MONTH_MS };
    const others = readings.othersOf({ id: 2, rack: '', machine: 'localhost' }, brokers, controller, time.monotonic());
    expect(others.readings.map(({ nodeId }) => nodeId)).toEqual([1]);
  });

  test('delete nothing early if the fast one has brokers in three racks', () => {
    const wrong = { 1: MONTH_MS, 2: MONTH_MS, 3: MONTH_MS, 9: MONTH_MS };
    const { time, brokers, heartbeats, expiryErrors } = cluster([1, 2, 3, 4, 5], 9, wrong, () => 'localhost');
    for (const broker of brokers) broker.rack = `rack-${broker.id}`;
    heartbeats([1, 2, 3], 1);
    time.advance(100);
    heartbeats([4, 5], 1);
    heartbeats();
    expect(expiryErrors().slice(0, 3)).toEqual(['off', 'off', 'off']);
  });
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

describe('a machine with the controller 9 and a wrong clock, beside a machine with broker 2', () => {
  const hostOf = (id: number) => (id === 2 ? 'right' : 'wrong');
  const NAMES: Record<string, (id: number) => string | undefined> = {
    'true names': hostOf,
    'another name on the controller': (id) => (id === 9 ? 'controller-0' : hostOf(id)),
    'one name for both machines': () => 'localhost',
  };
  const layouts = Object.keys(NAMES).flatMap((names) => [[names, [1]] as const, [names, [1, 3, 4]] as const]);
  const wrongBy = (errorMs: number, ids: readonly number[]) =>
    Object.fromEntries([9, ...ids].map((id) => [id, errorMs]));

  test.each([...layouts, ['a name for each node', [1, 3, 4]] as const])(
    'changes nothing by jumping: %s, brokers %j',
    (names, ids) => {
      for (const errorMs of [MONTH_MS, -MONTH_MS]) {
        const { time, ahead, heartbeats, expiryErrors, timestampErrors } = cluster(
          [2, ...ids],
          9,
          {},
          NAMES[names] ?? String,
        );
        heartbeats();
        Object.assign(ahead, wrongBy(errorMs, ids));
        for (let round = 0; round < 3; round++) {
          time.advance(round * HOUR_MS);
          heartbeats();
          expect(expiryErrors().filter((error) => error !== 'off' && error !== 0)).toEqual([]);
          expect(expiryErrors()[0]).toBe(0);
          expect(new Set(timestampErrors())).toEqual(new Set([0]));
        }
        Object.assign(ahead, wrongBy(0, ids));
        heartbeats();
        expect(new Set(expiryErrors())).toEqual(new Set([0]));
      }
    },
  );

  test.each(layouts)('deletes nothing if it starts ahead: %s, brokers %j', (names, ids) => {
    const { heartbeats, expiryErrors } = cluster([2, ...ids], 9, wrongBy(MONTH_MS, ids), NAMES[names]);
    heartbeats();
    heartbeats();
    expect(expiryErrors().slice(1)).toEqual(ids.map(() => 'off'));
    expect([0, 'off']).toContain(expiryErrors()[0]);
  });

  test.each(layouts.slice(0, 4))('waits for the other machine if it starts first: %s, brokers %j', (names, ids) => {
    const { brokers, heartbeats, expiryErrors } = cluster([2, ...ids], 9, wrongBy(MONTH_MS, ids), NAMES[names]);
    for (const broker of brokers) broker.fenced = true;
    heartbeats(ids);
    expect(new Set(expiryErrors())).toEqual(new Set(['off']));
  });
});

test('clocks that are all corrected delete by their former time for an hour', () => {
  const { time, ahead, heartbeats, expiryErrors, timestampErrors } = cluster([1, 2, 3], 9);
  heartbeats();
  for (const id of [1, 2, 9, 3]) {
    ahead[id] = MONTH_MS;
    heartbeats();
  }
  expect([expiryErrors(), timestampErrors()]).toEqual([
    [0, 0, 0],
    [MONTH_MS, MONTH_MS, MONTH_MS],
  ]);
  time.advance(HOUR_MS);
  heartbeats();
  expect(expiryErrors()).toEqual([MONTH_MS, MONTH_MS, MONTH_MS]);
});

describe('a large cluster', () => {
  const ids = Array.from({ length: 60 }, (_, index) => index + 1);

  test('gives each broker a few clocks, without looking at all brokers for each heartbeat', () => {
    const { time, readings, brokers, heartbeats, expiryErrors } = cluster(ids, 99);
    heartbeats();
    time.advance(2_000);
    let visits = 0;
    const counted = {
      *[Symbol.iterator]() {
        visits++;
        yield* brokers;
      },
    };
    for (const broker of brokers) {
      const others = readings.othersOf(broker, counted, { nodeId: 99, timeMs: time.now() }, time.monotonic());
      expect(others.readings.length).toBeLessThan(10);
    }
    expect(visits).toBe(1);
    expect(expiryErrors()).toEqual(ids.map(() => 0));
  });

  test.each([1, 10, 29])('outvotes %d clocks that are wrong by the same amount', (count) => {
    const wrong = ids.slice(-count);
    const { time, heartbeats, expiryErrors, timestampErrors } = cluster(
      ids,
      99,
      Object.fromEntries(wrong.map((id) => [id, MONTH_MS])),
    );
    heartbeats();
    time.advance(2_000);
    heartbeats();
    expect(expiryErrors()).toEqual(ids.map((id) => (wrong.includes(id) ? 'off' : 0)));
    expect(timestampErrors()).toEqual(ids.map(() => 0));
  });

  test('reports at once a clock outside the sample that jumps', () => {
    const { time, ahead, warnings, heartbeats } = cluster(ids, 99);
    heartbeats();
    time.advance(2_000);
    heartbeats();
    ahead[60] = MONTH_MS;
    heartbeats([60, 1]);
    expect(warnings).toContain("1: System clocks of other nodes differ from this node's");
  });
});
