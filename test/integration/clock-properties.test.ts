/** The brokers' and the controller's clock code together, on simulated machines (docs/protocols/destruction.md). */
import fc from 'fast-check';
import { ClusterClock, DAY_MS, HOUR_MS, MINUTE_MS, silentLogger } from '@barnabas/common';
import type { ClockHistory, Logger } from '@barnabas/common';
import { BrokerClock } from '../../services/broker/src/lifecycle/broker-clock.js';
import { BrokerClocks } from '../../services/controller/src/core/broker-clocks.js';

const CONTROLLER = 100;
const MONTH_MS = 30 * DAY_MS;
const LIFETIMES_MS = [5000, HOUR_MS, 7 * DAY_MS, Infinity];

class Machine {
  errorMs = 0;
  clock: BrokerClock | undefined;
  disk: ClockHistory | undefined;
  isCutOff = false;
  /** The broker has had its first heartbeat response. */
  isActive = false;
  /** Running time since the start, and since the clock was last seen not to be ahead. */
  upForMs = 0;
  aheadForMs = 0;
}

class World {
  nowMs = 1_800_000_000_000;
  trustDelayMs = DAY_MS;
  longestAheadMs = 0;
  readonly logged: string[] = [];
  readonly brokers: Machine[];
  readonly host = new Machine();
  controller: BrokerClocks | undefined;

  /** Starts a cluster whose clocks are right. */
  constructor(count: number) {
    this.brokers = Array.from({ length: count }, () => new Machine());
    this.startController();
    for (const broker of this.brokers) this.start(broker);
    this.run(0);
  }

  systemClock(machine: Machine) {
    const startMs = this.nowMs;
    return { now: () => this.nowMs + machine.errorMs, monotonic: () => this.nowMs - startMs };
  }

  startController(): void {
    this.controller = new BrokerClocks(new ClusterClock({ clock: this.systemClock(this.host), logger: silentLogger }));
  }

  start(broker: Machine, lastWriteMs?: number): void {
    const log = (message: string, fields?: object) => void this.logged.push(`${message} ${JSON.stringify(fields)}`);
    const logger = { info: log, warn: log } as Logger;
    broker.clock = new BrokerClock({ clock: this.systemClock(broker), logger, trustDelayMs: () => this.trustDelayMs });
    broker.clock.restore(broker.disk, lastWriteMs);
    Object.assign(broker, { isActive: false, upForMs: 0 });
  }

  stop(broker: Machine): void {
    Object.assign(broker, { clock: undefined, isActive: false });
  }

  shutDown(ms: number): void {
    for (const broker of this.brokers) this.stop(broker);
    this.nowMs += ms;
    this.startController();
  }

  get registered() {
    return this.brokers.map(({ clock }, id) => ({ id, fenced: clock === undefined }));
  }

  heartbeats(): void {
    for (const [id, broker] of [...this.brokers.entries(), ...this.brokers.entries()]) {
      const { clock } = broker;
      if (clock === undefined) continue;
      const request = clock.report();
      if (this.controller !== undefined && !broker.isCutOff) {
        this.controller.recordHeartbeat(id, request);
        clock.update(this.controller.responseTo(id, request, this.registered, CONTROLLER), clock.monotonic());
        broker.isActive = true;
        // An empty disk continues the history of other brokers, and with it the time that their clocks have been ahead.
        if (request.clockHistory?.readings.length === 0) broker.aheadForMs = this.longestAheadMs;
      }
      broker.disk = clock.history;
      if (broker.isActive && broker.errorMs <= 0) broker.aheadForMs = 0;
    }
  }

  run(ms: number): void {
    this.heartbeats();
    this.nowMs += ms;
    for (const broker of this.brokers.filter(({ isActive }) => isActive)) {
      broker.upForMs += ms;
      if (broker.errorMs > 0) broker.aheadForMs += ms;
      this.longestAheadMs = Math.max(this.longestAheadMs, broker.aheadForMs);
    }
    this.heartbeats();
  }

  /** By how much data with this lifetime expires early on a broker. */
  earlyMs(broker: Machine, lifetimeMs: number): number {
    return (broker.clock?.expiryNow(lifetimeMs) ?? 0) - this.nowMs;
  }
}

const duration = fc.constantFrom(300, 2000, 10_000, 20 * MINUTE_MS, 9 * HOUR_MS, 2 * DAY_MS);
const events = (errorsMs: number[]) =>
  fc.array(
    fc.record({
      kind: fc.constantFrom(
        ...(['run', 'run', 'start', 'start', 'stop', 'clock', 'clock', 'all clocks', 'cut', 'wipe'] as const),
        ...(['shutdown', 'stop controller', 'start controller', 'controller clock'] as const),
      ),
      index: fc.nat(4),
      ms: duration,
      errorMs: fc.constantFrom(...errorsMs),
    }),
    { maxLength: 80, size: 'max' },
  );

function forAllRuns(errorsMs: number[], check: (world: World, broker: Machine, lifetimeMs: number) => boolean): void {
  const property = fc.property(fc.integer({ min: 1, max: 5 }), events(errorsMs), (count, steps) => {
    const world = new World(count);
    for (const { kind, index, ms, errorMs } of steps) {
      const broker = world.brokers[index % count] as Machine;
      if (kind === 'run') world.run(ms);
      if (kind === 'start') world.start(broker);
      if (kind === 'stop') world.stop(broker);
      if (kind === 'clock') broker.errorMs = errorMs;
      if (kind === 'all clocks') for (const machine of [world.host, ...world.brokers]) machine.errorMs = errorMs;
      if (kind === 'cut') broker.isCutOff = !broker.isCutOff;
      if (kind === 'shutdown') world.shutDown(ms);
      if (kind === 'stop controller') world.controller = undefined;
      if (kind === 'start controller') world.startController();
      if (kind === 'controller clock') world.host.errorMs = errorMs;
      // One disk remains, or else the cluster would have a new first time.
      if (kind === 'wipe' && broker !== world.brokers[0]) {
        world.stop(broker);
        broker.disk = undefined;
      }
      world.heartbeats();
      for (const one of world.brokers.filter(({ clock }) => clock !== undefined))
        if (!LIFETIMES_MS.every((lifetimeMs) => check(world, one, lifetimeMs))) return false;
    }
    return true;
  });
  fc.assert(property, { seed: 122, numRuns: 5000 });
}

const ERRORS_MS = [0, 0, 30_000, 2 * HOUR_MS, MONTH_MS, -MONTH_MS];

test('a broker whose clock is right expires nothing early', () => {
  forAllRuns(ERRORS_MS, (world, broker, lifetimeMs) => broker.errorMs > 0 || world.earlyMs(broker, lifetimeMs) <= 0);
});

test("a wrong clock expires data early only if it has been ahead for the data's lifetime, or for a day", () => {
  forAllRuns(
    ERRORS_MS,
    (world, broker, lifetimeMs) =>
      world.earlyMs(broker, lifetimeMs) <= 0 || broker.aheadForMs >= Math.min(lifetimeMs, DAY_MS),
  );
});

test('with right clocks, data expires on time if it was written after the start, or after a day of running time', () => {
  forAllRuns(
    [0],
    (world, broker, lifetimeMs) =>
      broker.upForMs < Math.min(lifetimeMs, DAY_MS) || world.earlyMs(broker, lifetimeMs) === 0,
  );
});

test('a broker that was off while the controller ran expires data on time, with its own disk or an empty one', () => {
  const world = new World(3);
  const [, kept, emptied] = world.brokers as [Machine, Machine, Machine];
  for (const broker of [kept, emptied]) world.stop(broker);
  emptied.disk = undefined;
  const added = new Machine();
  world.run(3 * HOUR_MS);
  world.brokers.push(added);
  for (const broker of [kept, emptied, added]) world.start(broker);
  world.heartbeats();
  expect(world.brokers.map((broker) => world.earlyMs(broker, Infinity))).toEqual([0, 0, 0, 0]);
  expect(world.logged).toEqual([]);
});

test('after a long shutdown, the log names the setting, and 0 trusts the clock at once', () => {
  const world = new World(1);
  const [broker] = world.brokers as [Machine];
  world.shutDown(MONTH_MS);
  world.start(broker);
  world.run(MINUTE_MS);
  expect(world.logged).toEqual([expect.stringContaining('barnabas.clock.trust.delay.ms=0')]);
  expect(world.earlyMs(broker, 7 * DAY_MS)).toBe(-MONTH_MS);
  world.trustDelayMs = 0;
  expect(world.earlyMs(broker, 7 * DAY_MS)).toBe(0);
});

test('a history begins at the last write of an earlier release', () => {
  const world = new World(1);
  const [broker] = world.brokers as [Machine];
  world.shutDown(5000);
  Object.assign(broker, { disk: undefined, errorMs: MONTH_MS });
  world.start(broker, world.nowMs - 5000);
  world.run(MINUTE_MS);
  expect(world.earlyMs(broker, 7 * DAY_MS)).toBe(-5000);
});

test('a history stays short and safe through many shutdowns', () => {
  const world = new World(1);
  const [broker] = world.brokers as [Machine];
  let offMs = 0;
  for (let round = 1; round <= 300; round++) {
    offMs += round * 2000;
    world.shutDown(round * 2000);
    world.start(broker);
    world.run(1000);
  }
  expect(broker.disk?.readings.length).toBeLessThanOrEqual(101);
  expect(world.earlyMs(broker, Infinity)).toBe(-offMs);
});

test.each([
  { errors: [MONTH_MS, MONTH_MS, 0, 0, 0], controller: 0 },
  { errors: [-MONTH_MS, 0, 0], controller: -MONTH_MS },
  { errors: [MONTH_MS, 0], controller: 0 },
  { errors: [0, -MONTH_MS], controller: 0 },
])('wrong clocks that start first take the median, and are suspect: %j', ({ errors, controller }) => {
  const world = new World(errors.length);
  world.host.errorMs = controller;
  world.shutDown(1000);
  for (const [index, broker] of world.brokers.entries()) {
    broker.errorMs = errors[index] ?? 0;
    world.start(broker);
    world.run(2000);
  }
  expect(world.brokers.map(({ clock }) => clock?.now())).toEqual(errors.map(() => world.nowMs));
  expect(world.brokers.map(({ clock }) => clock?.isSuspect)).toEqual(errors.map((errorMs) => errorMs !== 0));
  expect(world.logged.join()).toContain('System clock');
});

test('a jump is corrected, unless every clock has jumped', () => {
  const world = new World(2);
  for (const broker of world.brokers) broker.errorMs = MONTH_MS;
  world.run(2000);
  expect(world.brokers.map(({ clock }) => clock?.now())).toEqual([world.nowMs, world.nowMs]);
  world.host.errorMs = MONTH_MS;
  world.run(2000);
  for (const { clock } of world.brokers)
    expect([clock?.now(), clock?.isSuspect]).toEqual([world.nowMs + MONTH_MS, false]);
});

test("the only broker is suspect if it starts ahead of the controller's clock", () => {
  const world = new World(1);
  const [broker] = world.brokers as [Machine];
  broker.errorMs = MONTH_MS;
  world.start(broker);
  world.run(2000);
  expect(broker.clock?.isSuspect).toBe(true);
});

test('a broker of release 0.4.0 is confirmed only by the earliest other clock', () => {
  const world = new World(3);
  world.shutDown(1000);
  const timesFor = (id: number, errorMs: number) => {
    const request = { timeMs: world.nowMs + errorMs };
    world.controller?.recordHeartbeat(id, request);
    const { clocks } = world.controller?.responseTo(id, request, world.registered, CONTROLLER) ?? {};
    return { errors: clocks?.readings.map(({ timeMs }) => timeMs - world.nowMs), awaited: clocks?.awaited };
  };
  expect(timesFor(0, MONTH_MS)).toEqual({ errors: [0], awaited: 2 });
  expect(timesFor(1, MONTH_MS)).toEqual({ errors: [0], awaited: 0 });
  expect(timesFor(2, 0)).toEqual({ errors: [MONTH_MS, MONTH_MS], awaited: 0 });
});
