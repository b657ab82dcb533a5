/**
 * The wall clocks that brokers report in heartbeats, in the active controller's memory. The controller only passes them
 * on, with its own as one among them, so its clock is no more authoritative than a broker's.
 * Protocol: docs/protocols/destruction.md
 *
 * Invariants:
 *   CKR1  nodes that are known to share a clock have one reading
 *   CKR2  a clock that may be the asking broker's own never helps it to outvote an earlier or an unknown clock
 *   CKR3  in a large cluster, a broker gets only a sample of the clocks that agree with the median. The sample outvotes
 *         all other clocks and all awaited ones together, as the whole would
 *   CKR4  an outvoted clock regains its vote only if the controller and all registered brokers agree, and most brokers'
 *         clocks have not moved
 */
import { hostOf, MAX_CLOCK_SKEW_MS, machineOf } from '@barnabas/common';
import type { BrokerPlace } from '@barnabas/common';
import type { internal } from '@barnabas/protocol';

/** A fenced broker's reading counts for this long. */
const READING_LIFETIME_MS = 30_000;
/** After a restart of the whole cluster, the first machine waits this long for a second one. */
const STARTUP_WAIT_MS = 300_000;
/** Nodes with the same id or machine name share a clock if their readings are this close. */
const SAME_CLOCK_MS = 10_000;

/** The sample has this many more machines than there are brokers that could vote against it. */
const SAMPLE_MARGIN = 8;
const SAMPLE_LIFETIME_MS = 1_000;

export interface ControllerClock {
  /** barnabas.machine. */
  readonly machine?: string | undefined;
  /** The system time minus the monotonic time, when the controller started. Default: at its first reading. */
  readonly originMs?: number;
}

/** `timeMs` is absent for a broker of an earlier release. */
type Report = Pick<internal.BrokerHeartbeatRequest, 'timeMs' | 'hasClockJumped'>;

/** Monotonic times. */
interface ReportTimes {
  readonly atMs: number;
  /** The first report since the broker's clock last jumped. */
  readonly sinceMs: number;
}

interface BrokerReading extends internal.ClockReading, ReportTimes {
  readonly place: BrokerPlace;
}

type Broker = BrokerPlace & { readonly fenced: boolean };

interface Sample {
  readonly atMs: number;
  /** The median time minus the monotonic time. */
  readonly originMs: number;
  readonly brokers: readonly Broker[];
  /** The brokers that are left out, by machine. */
  readonly omitted: ReadonlyMap<string, readonly Broker[]>;
  readonly omittedIds: ReadonlySet<number>;
}

export class ClockReadings {
  /** `originMs` is the time minus the monotonic time, in the broker's last report with a vote. */
  readonly #reports = new Map<number, Report & ReportTimes & { readonly originMs: number }>();
  readonly #machine: string | undefined;
  /** Machine names whose nodes have had different clocks, and so may stand for several machines. */
  readonly #ambiguousNames = new Set<string>();
  /** The controller's origin when brokers last confirmed its clock. */
  #originMs: number | undefined;
  #sample: Sample | undefined;
  #firstAtMs: number | undefined;

  constructor({ machine, originMs }: ControllerClock = {}) {
    this.#machine = machine;
    this.#originMs = originMs;
  }

  /** Called when this controller becomes active. */
  forget(): void {
    this.#reports.clear();
    this.#sample = undefined;
    this.#ambiguousNames.clear();
    this.#firstAtMs = undefined;
  }

  recordHeartbeat(brokerId: number, { timeMs, hasClockJumped }: Report, monotonicMs: number): void {
    this.#firstAtMs ??= monotonicMs;
    const last = this.#reports.get(brokerId);
    const originMs = hasClockJumped === true ? last?.originMs : (timeMs ?? NaN) - monotonicMs;
    const isSteady = last !== undefined && agree((last.timeMs ?? NaN) + monotonicMs - last.atMs, timeMs ?? NaN);
    const sinceMs = isSteady ? last.sinceMs : monotonicMs;
    this.#reports.set(brokerId, { timeMs, hasClockJumped, atMs: monotonicMs, sinceMs, originMs: originMs ?? NaN });
    const sample = this.#sample;
    if (sample?.omittedIds.has(brokerId) === true && !isOrdinary(timeMs, hasClockJumped, sample.originMs + monotonicMs))
      this.#sample = undefined;
  }

  /** The clocks of all machines except the one of the broker that asks. */
  othersOf(
    asker: BrokerPlace,
    brokers: Iterable<Broker>,
    controller: internal.ClockReading,
    monotonicMs: number,
  ): internal.OtherClocks {
    const registered = this.#relevantTo(asker, brokers, controller, monotonicMs);
    const all = this.#readingsOf(registered, controller, monotonicMs);
    const isElsewhere = (place: BrokerPlace): boolean => hostOf(place) !== hostOf(asker);
    const ownMs = all.find(({ nodeId }) => nodeId === asker.id)?.timeMs ?? controller.timeMs;

    const silent = registered.filter(({ id }) => !this.#reports.has(id));
    const isStartup = monotonicMs - (this.#firstAtMs ?? monotonicMs) < STARTUP_WAIT_MS;
    const isFirst = isStartup && !registered.some((broker) => isElsewhere(broker) && this.#reports.has(broker.id));
    const mayBeElsewhere = (place: BrokerPlace): boolean => machineOf(place) !== machineOf(asker);
    const yetToStart = isFirst ? silent.filter((broker) => broker.fenced && mayBeElsewhere(broker)).length : 0;

    const isContested = yetToStart > 0 || all.some(({ timeMs }) => isEarlier(timeMs, ownMs));
    const mayCountIfShared = ({ timeMs }: internal.ClockReading): boolean => !isContested || !agree(timeMs, ownMs);
    const byMachine = new Map<string, BrokerReading[]>();
    for (const one of all) addTo(byMachine, hostOf(one.place), one);
    const readings = [...byMachine].flatMap(([machine, group]) => {
      const name = group[0]?.place.machine ?? '';
      if (name !== '' && !isOneClock(name === this.#machine ? [...group, controller] : group))
        this.#ambiguousNames.add(name);
      if (machine !== hostOf(asker)) return isOneClock(group) || isContested ? distinctClocks(group) : group;
      if (!this.#ambiguousNames.has(name)) return [];
      return group.filter((one) => one.nodeId !== asker.id && mayCountIfShared(one));
    });
    const checked = this.#checkController(controller, all, monotonicMs);
    const sameName = byMachine.get(hostOf(asker)) ?? [];
    const earlier = this.#earlierThan(asker, sameName, ownMs);
    const isCounted =
      all.some((one) => this.#isBesideController(one, controller)) ||
      (asker.machine === this.#machine && earlier.some((one) => isOneClock([one, controller])));
    const others = isCounted || !mayCountIfShared(controller) ? [...readings] : [...readings, checked];
    // If a broker had the asker's time even before those earlier readings, no jump explains them, and the name stands
    // for several machines. A broker in another rack then counts, but only up to a tie (CKR2).
    const earlierAtMs = Math.max(...earlier.map(({ atMs }) => atMs));
    const inOtherRacks = sameName.filter(
      (one) => one.sinceMs < earlierAtMs && hasVote(one) && agree(one.timeMs, ownMs) && mayBeElsewhere(one.place),
    );
    others.push(...inOtherRacks.slice(0, votesToTie(others, ownMs)));
    // Without any other reading, even brokers with the same machine name are worth waiting for.
    const isAlone = isStartup && others.length === 0 && this.#reports.size === 1;
    return {
      readings: others.map(({ nodeId, timeMs, hasJumped }) => ({ nodeId, timeMs, ...(hasJumped && { hasJumped }) })),
      awaited: isAlone ? silent.length : silent.filter(({ fenced }) => !fenced).length + yetToStart,
    };
  }

  /** The readings with an earlier time than the asker's, except those of clocks that jumped after its report. */
  #earlierThan(asker: BrokerPlace, readings: readonly BrokerReading[], ownMs: number): readonly BrokerReading[] {
    const askedAtMs = this.#reports.get(asker.id)?.atMs ?? -Infinity;
    return readings.filter(({ timeMs, sinceMs }) => isEarlier(timeMs, ownMs) && sinceMs <= askedAtMs);
  }

  /** All brokers, or else the sample and the asker's machine. */
  #relevantTo(
    asker: BrokerPlace,
    brokers: Iterable<Broker>,
    controller: internal.ClockReading,
    monotonicMs: number,
  ): readonly Broker[] {
    if (this.#sample === undefined || monotonicMs - this.#sample.atMs >= SAMPLE_LIFETIME_MS) {
      const registered = [...brokers];
      this.#sample = this.#sampleOf(registered, controller, monotonicMs);
      if (this.#sample === undefined) return registered;
    }
    const all = [...this.#sample.brokers, ...(this.#sample.omitted.get(hostOf(asker)) ?? [])];
    return all.some(({ id }) => id === asker.id) ? all : [...all, { ...asker, fenced: true }];
  }

  /** Enforces CKR3. Undefined if no machine can be left out. */
  #sampleOf(registered: readonly Broker[], controller: internal.ClockReading, atMs: number): Sample | undefined {
    const silent = registered.filter(({ id, fenced }) => !fenced && !this.#reports.has(id));
    if (this.#reports.size <= silent.length + SAMPLE_MARGIN) return undefined;
    const readings = registered.flatMap((broker) => {
      const reading = this.#readingOf(broker, atMs);
      return reading === undefined ? [] : [{ broker, reading }];
    });
    const medianMs = readings.map(({ reading }) => reading.timeMs).sort((a, b) => a - b)[readings.length >> 1] ?? 0;
    const byMachine = new Map<string, Broker[]>();
    /** The machines that are always included: those with an unusual clock, and those that may be the controller's. */
    const special = new Set<string>();
    for (const { broker, reading } of readings) {
      addTo(byMachine, hostOf(broker), broker);
      const isBeside =
        broker.id === controller.nodeId || (this.#machine !== undefined && broker.machine === this.#machine);
      if (isBeside || !isOrdinary(reading.timeMs, reading.hasJumped, medianMs)) special.add(hostOf(broker));
    }
    const brokers = [...silent, ...[...special].flatMap((machine) => byMachine.get(machine) ?? [])];
    const ordinary = [...byMachine].filter(([machine]) => !special.has(machine));
    const omitted = new Map(ordinary.splice(brokers.length + SAMPLE_MARGIN));
    if (omitted.size === 0) return undefined;
    for (const [, group] of ordinary) brokers.push(...group);
    const included = new Set(brokers.map(({ id }) => id));
    const omittedIds = new Set(registered.map(({ id }) => id).filter((id) => !included.has(id)));
    return { atMs, originMs: medianMs - atMs, brokers, omitted, omittedIds };
  }

  /**
   * Enforces CKR4. An outvoted broker reports a jump although its clock has not moved. A wrong clock that a broker
   * shares with the controller can outvote the correct ones in turn, as they start.
   */
  #readingsOf(
    registered: readonly Broker[],
    controller: internal.ClockReading,
    monotonicMs: number,
  ): readonly BrokerReading[] {
    const all = registered.flatMap((broker) => this.#readingOf(broker, monotonicMs) ?? []);
    const hasNoVoter = all.length === registered.length && all.every(({ hasJumped }) => hasJumped === true);
    if (!hasNoVoter || !isOneClock([...all, controller])) return all;
    const isSteady = ({ nodeId, timeMs }: BrokerReading): boolean =>
      agree(timeMs, (this.#reports.get(nodeId)?.originMs ?? NaN) + monotonicMs);
    const steady = all.filter(isSteady).map(({ place }) => place);
    const countMachines = (places: readonly BrokerPlace[]): number => new Set(places.map(hostOf)).size;
    // One name may stand for several machines, so the brokers are counted too.
    if (2 * steady.length <= registered.length || 2 * countMachines(steady) <= countMachines(registered)) return all;
    return all.map((one) => ({ ...one, hasJumped: !isSteady(one) }));
  }

  #readingOf(place: Broker, monotonicMs: number): BrokerReading | undefined {
    const report = this.#reports.get(place.id);
    if (report?.timeMs === undefined) return undefined;
    const ageMs = monotonicMs - report.atMs;
    if (place.fenced && ageMs >= READING_LIFETIME_MS) return undefined;
    const { atMs, sinceMs, hasClockJumped: hasJumped } = report;
    return { nodeId: place.id, timeMs: Math.round(report.timeMs + ageMs), hasJumped, place, atMs, sinceMs };
  }

  #isBesideController(broker: BrokerReading, controller: internal.ClockReading): boolean {
    const name = this.#machine;
    const hasSameName = name !== undefined && broker.place.machine === name && !this.#ambiguousNames.has(name);
    return (hasSameName || broker.nodeId === controller.nodeId) && isOneClock([broker, controller]);
  }

  /** Marks the controller's reading from a jump until all brokers that have a vote agree with it. */
  #checkController(
    controller: internal.ClockReading,
    brokers: readonly BrokerReading[],
    monotonicMs: number,
  ): internal.ClockReading {
    const voters = brokers.filter(hasVote);
    const isConfirmed = voters.length > 0 && voters.every(({ timeMs }) => agree(timeMs, controller.timeMs));
    if (isConfirmed || this.#originMs === undefined) this.#originMs = controller.timeMs - monotonicMs;
    return { ...controller, hasJumped: !agree(controller.timeMs, this.#originMs + monotonicMs) };
  }
}

const agree = (oneMs: number, otherMs: number): boolean => Math.abs(oneMs - otherMs) <= MAX_CLOCK_SKEW_MS;

const isEarlier = (oneMs: number, otherMs: number): boolean => oneMs < otherMs - MAX_CLOCK_SKEW_MS;

const hasVote = ({ hasJumped }: internal.ClockReading): boolean => hasJumped !== true;

/** The number of further votes that a clock needs for a tie with the clocks that disagree with it. */
function votesToTie(others: readonly internal.ClockReading[], ownMs: number): number {
  const voters = others.filter(hasVote);
  const against = voters.filter(({ timeMs }) => !agree(timeMs, ownMs)).length;
  return Math.max(0, against - (voters.length - against) - 1);
}

/** All ordinary clocks are one clock. A broker of an earlier release reports no time, and so has no vote. */
function isOrdinary(timeMs: number | undefined, hasJumped: boolean | undefined, medianMs: number): boolean {
  return hasJumped !== true && Math.abs((timeMs ?? medianMs) - medianMs) <= SAME_CLOCK_MS / 2;
}

function addTo<T>(groups: Map<string, T[]>, key: string, item: T): void {
  const group = groups.get(key);
  if (group === undefined) groups.set(key, [item]);
  else group.push(item);
}

function isOneClock(readings: readonly internal.ClockReading[]): boolean {
  const times = readings.map(({ timeMs }) => timeMs);
  return Math.max(...times) - Math.min(...times) <= SAME_CLOCK_MS;
}

/** One reading for each clock among brokers with the same machine name. It has jumped if any of them has seen that. */
function distinctClocks(group: readonly internal.ClockReading[]): readonly internal.ClockReading[] {
  const [first] = group;
  if (first === undefined) return [];
  const same = group.filter((one) => isOneClock([first, one]));
  const hasJumped = same.some((one) => one.hasJumped === true);
  return [{ ...first, hasJumped }, ...distinctClocks(group.filter((one) => !same.includes(one)))];
}
