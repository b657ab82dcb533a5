/**
 * `npm run rolling`: performs a rolling restart of a group's members under a steady load, once with static membership
 * and once without. Each member is asked to leave and then restarted.
 *
 *   static    no partition may move: the other members are not notified, and the member gets its partitions back
 *   dynamic   partitions move from the member to others and back; none may move between the other members
 *
 * Prints how long the other members, the partitions that they keep, and the restarted member's partitions go without a
 * record, and how long available records waited for the other members. Prints the same for a period without restarts,
 * because a busy machine causes gaps of its own.
 *
 * Exits with status 1 if a partition moves that should not, or if the groups checker finds an anomaly. Sessions never expire,
 * so a handover that relied on a timeout would stall. `--check` is the benchmark: it warms up and measures for longer, and
 * also fails if one of the other members goes without a record, or leaves a record waiting, for longer than 200 ms.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Latencies } from '../chaos/latencies.js';
import { chosen, endWith, positive } from '../../support/suite-helpers.js';
import { NO_BROKER_TIMEOUTS } from '../../support/short-timeouts.js';
import type { Slot } from './member-pool.js';
import { Gaps } from './delivery-gaps.js';
import { buildMembers, DEFAULT_MEMBERS, Fixture } from './fixture.js';
import type { FixtureOptions } from './fixture.js';
import { Waits } from './delivery-delays.js';

const ALLOWED_MS = 200;
interface Timing {
  /** Per partition. Until then, about twenty newly started programs are still warming up. */
  readonly warmUpRecords: number;
  readonly quietMs: number;
  /** The pause between restarts, so that the effects of one are not attributed to the next. */
  readonly settleMs: number;
}
const BENCHMARK: Timing = { warmUpRecords: 250, quietMs: 10_000, settleMs: 1_000 };
const TEST: Timing = { warmUpRecords: 25, quietMs: 1_000, settleMs: 0 };
const MODES = ['static', 'dynamic'] as const;
type Mode = (typeof MODES)[number];

const SETTINGS = {
  ...NO_BROKER_TIMEOUTS,
  'replica.socket.timeout.ms': 10_000,
  'group.consumer.session.timeout.ms': 3_600_000,
  'group.consumer.heartbeat.interval.ms': 3_000,
};

interface Watched {
  /** The longest delivery gaps of members. */
  readonly members: Latencies;
  /** The longest delivery gaps of the partitions that they keep. */
  readonly staying: Latencies;
  /** The longest time that a record of those partitions waited for its member. */
  readonly waits: Latencies;
}

class Rolling {
  readonly #others = new Latencies();
  readonly #staying = new Latencies();
  readonly #moving = new Latencies();
  readonly #quietMembers = new Latencies();
  readonly #quietPartitions = new Latencies();
  readonly #quietWaits = new Latencies();
  readonly #waitLatencies = new Latencies();
  readonly #waiting: Waits;
  #needlessMoves = 0;
  #moves = 0;

  constructor(
    private readonly mode: Mode,
    private readonly fixture: Fixture,
    private readonly timing: Timing,
  ) {
    this.#waiting = new Waits(fixture.partitions);
    fixture.listen((event) => this.#waiting.observe(event));
  }

  async run(): Promise<void> {
    const { fixture, mode } = this;
    await fixture.begin();
    await this.#everybodyReads(this.timing.warmUpRecords);
    await this.#quiet();
    for (const slot of fixture.pool.slots) {
      await this.#restart(slot);
      await sleep(this.timing.settleMs);
    }
    await fixture.stopWriting();
    await fixture.drained();
    await fixture.end();
    if (mode === 'static' && this.#moves > 0) fixture.problem(`${this.#moves} partitions of static members have moved`);
    if (this.#needlessMoves > 0) {
      fixture.problem(`${this.#needlessMoves} partitions have moved between members that were not restarted`);
    }
  }

  /** Succeeds if no partition moved needlessly and there is no anomaly. */
  report(isChecked: boolean): boolean {
    const { fixture, mode } = this;
    const { anomalies, handovers } = fixture.checker.finish(fixture.written());
    const repeated = handovers.reduce((sum, one) => sum + one.repeated, 0);
    console.log(`${mode} members, longest time without a record, ms:`);
    console.log(`  nothing happens: each member      ${String(this.#quietMembers)}`);
    console.log(`  nothing happens: each partition   ${String(this.#quietPartitions)}`);
    console.log(`  restarts: each of the others      ${String(this.#others)}`);
    console.log(`  restarts: partitions that stay    ${String(this.#staying)}`);
    console.log(`  restarts: partitions of the member ${String(this.#moving)}`);
    console.log('longest time that an acknowledged record waited for its member, ms:');
    console.log(`  nothing happens: each partition   ${String(this.#quietWaits)}`);
    console.log(`  restarts: partitions that stay    ${String(this.#waitLatencies)}`);
    const silentMs = this.#others.percentile(1);
    if (isChecked && silentMs > ALLOWED_MS) {
      fixture.problem(`one of the others went without a record for ${Math.round(silentMs)} ms`);
    }
    const waitedMs = this.#waitLatencies.percentile(1);
    if (isChecked && waitedMs > ALLOWED_MS) {
      fixture.problem(`another member received a record ${Math.round(waitedMs)} ms after it was available`);
    }
    for (const { kind, detail } of anomalies) console.log(`  ${kind}: ${detail}`);
    const { problems, totalAcknowledged } = fixture.recorder;
    const hasPassed = anomalies.length === 0 && problems.length === 0;
    console.log(
      `${hasPassed ? 'GOOD' : 'BAD'}: ${mode}, ${fixture.pool.slots.length} restarts, ${this.#moves} partitions moved (${this.#needlessMoves} between others), ${totalAcknowledged} acknowledged, ${fixture.records} given, ${repeated} of them twice, ${problems.length} problems, ${anomalies.length} anomalies`,
    );
    return hasPassed;
  }

  async #quiet(): Promise<void> {
    const gaps = this.#watch(this.fixture.pool.slots);
    await sleep(this.timing.quietMs);
    gaps.end({ members: this.#quietMembers, staying: this.#quietPartitions, waits: this.#quietWaits }, new Set());
  }

  async #restart(slot: Slot): Promise<void> {
    const { fixture } = this;
    const { pool } = fixture;
    const others = pool.slots.filter((other) => other !== slot);
    const before = this.#owners();
    const ownedPartitions = [...slot.owned];
    const pauses = this.#pausesOf(ownedPartitions);
    const gaps = this.#watch(others);
    const startMs = performance.now();
    await pool.stop(slot);
    const elapsedMs = performance.now() - startMs;
    pool.start(slot);
    await fixture.until(() => (slot.owned.size > 0 ? undefined : 'it owns nothing'), `${slot.memberName} is not back`);
    await fixture.settled(`after ${slot.name} was restarted`);
    await this.#everybodyReads();
    const tookMs = performance.now() - startMs;
    const moved = this.#checkMoves(before, slot.name);
    for (const ms of pauses.end()) this.#moving.add(ms);
    const worst = gaps.end({ members: this.#others, staying: this.#staying, waits: this.#waitLatencies }, moved);
    console.log(
      `${fixture.clock()} ${slot.name} left within ${Math.round(elapsedMs)} ms and was back with everybody reading after ${Math.round(tookMs)} ms; ${moved.size} partitions moved, longest silence of another member ${Math.round(worst)} ms`,
    );
  }

  /** Partitions by the slot that owns them. */
  #owners(): ReadonlyMap<number, string> {
    const { slots } = this.fixture.pool;
    return new Map(slots.flatMap(({ name, owned }) => [...owned].map((partition) => [partition, name] as const)));
  }

  /** Partitions whose owner has changed. */
  #checkMoves(before: ReadonlyMap<number, string>, restarted: string): ReadonlySet<number> {
    const moved = new Set<number>();
    for (const [partition, owner] of this.#owners()) {
      const previous = before.get(partition);
      if (owner === previous) continue;
      moved.add(partition);
      if (owner !== restarted && previous !== restarted) this.#needlessMoves++;
    }
    this.#moves += moved.size;
    return moved;
  }

  /** The longest delivery gaps of these members, and of the partitions that they keep. */
  #watch(slots: readonly Slot[]) {
    const { fixture } = this;
    const gaps = new Gaps(
      new Set(slots.map(({ memberName }) => memberName)),
      slots.flatMap(({ owned }) => [...owned]),
      performance.now(),
    );
    const touched = new Set<number>();
    const partitions = new Set(slots.flatMap(({ owned }) => [...owned]));
    this.#waiting.begin();
    const stop = fixture.listen((event) => {
      gaps.observe(event);
      if (event.kind === 'assigned' || event.kind === 'revoked' || event.kind === 'lost') touched.add(event.partition);
    });
    return {
      end: ({ members, staying, waits }: Watched, moved: ReadonlySet<number>): number => {
        stop();
        const nowMs = performance.now();
        const memberGaps = gaps.memberGaps(nowMs);
        for (const ms of memberGaps) members.add(ms);
        const remainingPartitions = [...partitions].filter(
          (partition) => !touched.has(partition) && !moved.has(partition),
        );
        for (const ms of gaps.partitionGaps(remainingPartitions, nowMs)) staying.add(ms);
        for (const ms of this.#waiting.of(remainingPartitions, nowMs)) waits.add(ms);
        return Math.max(...memberGaps);
      },
    };
  }

  /** For each partition, the longest time in which no member received its records. */
  #pausesOf(partitions: readonly number[]) {
    const lastMs = new Map(partitions.map((partition) => [partition, performance.now()]));
    const longest = new Map(partitions.map((partition) => [partition, 0]));
    const stop = this.fixture.listen((event) => {
      if (event.kind !== 'record') return;
      const last = lastMs.get(event.partition);
      if (last === undefined) return;
      longest.set(event.partition, Math.max(longest.get(event.partition) ?? 0, event.atMs - last));
      lastMs.set(event.partition, event.atMs);
    });
    return {
      end: () => {
        stop();
        return [...longest.values()];
      },
    };
  }

  /** Waits until every partition has advanced by this many offsets. */
  async #everybodyReads(records = 1): Promise<void> {
    const { checker } = this.fixture;
    const before = [...checker.printedUntil];
    await this.fixture.until(() => {
      const { printedUntil } = checker;
      const stuck = before.flatMap((end, partition) =>
        (printedUntil[partition] ?? 0) < end + records ? [partition] : [],
      );
      return stuck.length === 0 ? undefined : `partitions ${stuck.join(', ')}`;
    }, 'partitions are not read on');
  }
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      mode: { type: 'string', default: MODES.join(',') },
      members: { type: 'string', default: '12' },
      languages: { type: 'string', default: DEFAULT_MEMBERS.join(',') },
      partitions: { type: 'string', default: '24' },
      rate: { type: 'string', default: '1200' },
      check: { type: 'boolean', default: false },
      'log-level': { type: 'string', default: 'info' },
    },
  });
  const programs = await buildMembers(values.languages.split(','));
  let hasPassed = true;
  for (const mode of chosen(values.mode, MODES, 'mode')) {
    const dataDir = mkdtempSync(path.join(os.tmpdir(), 'barnabas-rolling-'));
    const options: FixtureOptions = {
      members: positive(values.members, 'members'),
      areStatic: mode === 'static',
      partitions: Number(values.partitions),
      brokers: 3,
      controllers: 1,
      gateways: 2,
      recordsPerSecond: Number(values.rate),
      languages: values.languages.split(','),
      set: SETTINGS,
      dataDir,
      logLevel: values['log-level'],
      isNetworkFaulty: false,
    };
    console.log(`rolling restart of ${options.members} ${mode} members (${[...programs.keys()].join(', ')})`);
    const fixture = await Fixture.open(options, programs);
    const rolling = new Rolling(mode, fixture, values.check ? BENCHMARK : TEST);
    try {
      await rolling.run();
    } finally {
      await fixture.close();
    }
    if (rolling.report(values.check)) rmSync(dataDir, { recursive: true, force: true });
    else {
      hasPassed = false;
      console.log(`data, logs and history.jsonl are in ${dataDir}`);
    }
  }
  return hasPassed ? 0 : 1;
}

endWith(main);
