/**
 * One run, from cluster startup to the result.
 *
 *   start -> members join -> write -> sequential or overlapping faults -> heal -> the group is
 *   stable -> writers stop -> no lag -> members leave -> check
 */
import { SeededRandom } from '@barnabas/common';
import { injectFaults } from '../chaos/inject-faults.js';
import type { RunningFault } from '../chaos/faults.js';
import { planFaults } from '../chaos/plan.js';
import type { PlannedFault } from '../chaos/plan.js';
import { tally, formatCounts } from '../chaos/tally.js';
import { loadClock } from '../../support/load-clock.js';
import { TIME_SCALE } from '../../support/short-timeouts.js';
import { startGroupFault, durationOf, isMemberFault } from './faults.js';
import type { GroupFaultContext, GroupFaultKind } from './faults.js';
import type { Handover } from './handovers.js';
import { buildMembers, Fixture, TOPIC } from './fixture.js';
import type { FixtureOptions } from './fixture.js';

export interface RunOptions extends FixtureOptions {
  readonly seed: number;
  readonly faultMs: number;
  readonly kinds: readonly GroupFaultKind[];
}

/** How long a fault waits for the one before it. */
const RECOVERY_TIMEOUT_MS = 60_000;
const MAX_SHOWN_ANOMALIES = 20;

export function plan({ seed, kinds, faultMs }: Pick<RunOptions, 'seed' | 'kinds' | 'faultMs'>) {
  if (kinds.length === 0) return [];
  return planFaults({ random: new SeededRandom(seed), totalMs: faultMs, kinds, durationOf });
}

export async function run(options: RunOptions): Promise<number> {
  const programs = await buildMembers(options.languages);
  const faults = plan(options);
  const { seed, members, partitions, brokers, gateways, faultMs } = options;
  console.log(
    `groups, seed ${seed}: ${members} members (${[...programs.keys()].join(', ')}) over ${partitions} partitions, ${options.controllers} controllers, ${brokers} brokers, ${gateways} gateways, ${faults.length} faults in ${faultMs / 60_000} minutes, data in ${options.dataDir}`,
  );
  const fixture = await Fixture.open(options, programs);
  const theRun = new Run(options, fixture, faults);
  try {
    await theRun.run();
  } finally {
    await fixture.close();
  }
  return theRun.checkResults();
}

class Run {
  #faultsByKind: ReadonlyMap<GroupFaultKind, number> = new Map();
  /** The uncommitted printed records when faults began, by kind: for the affected member, or for all members. */
  readonly #inFlightAt = new Map<GroupFaultKind, number>();

  constructor(
    private readonly options: RunOptions,
    private readonly fixture: Fixture,
    private readonly faults: readonly PlannedFault<GroupFaultKind>[],
  ) {}

  async run(): Promise<void> {
    const { fixture } = this;
    await fixture.begin();
    console.log(`${fixture.clock()} all members share the partitions`);
    await this.#injectFaults();
    console.log(`${fixture.clock()} all is healed`);
    await fixture.settled('when everything was healed');
    await this.#progress();
    await fixture.stopWriting();
    await fixture.drained();
    console.log(`${fixture.clock()} nothing is left to read: ${fixture.records} records`);
    await fixture.end();
  }

  checkResults(): number {
    const { fixture, options } = this;
    const { recorder, checker } = fixture;
    const { anomalies, handovers, deliveredToFenced } = checker.finish(fixture.written());
    const { problems, errors, sent, totalAcknowledged } = recorder;
    console.log(`faults: ${formatCounts(this.#faultsByKind)}`);
    console.log(`errors that writers received: ${formatCounts(errors)}`);
    console.log(`programs that ran: ${this.#programs()}`);
    this.#reportHandovers(handovers);
    console.log(`delivered to members that did not yet know they were fenced: ${deliveredToFenced} records`);
    for (const { kind, detail } of anomalies.slice(0, MAX_SHOWN_ANOMALIES)) console.log(`  ${kind}: ${detail}`);
    if (anomalies.length > MAX_SHOWN_ANOMALIES) console.log(`  and ${anomalies.length - MAX_SHOWN_ANOMALIES} more`);
    for (const problem of problems) console.log(`  problem: ${problem}`);
    const hasPassed = anomalies.length === 0 && problems.length === 0;
    console.log(
      `${hasPassed ? 'GOOD' : `BAD (data, logs and history.jsonl in ${options.dataDir})`}: ${sent} sent, ${totalAcknowledged} acknowledged, ${fixture.records} delivered to members, committed offsets polled ${fixture.observer.asked} times, ${problems.length} problems, anomalies: ${tally(anomalies.map(({ kind }) => kind))}`,
    );
    return hasPassed ? 0 : 1;
  }

  #reportHandovers(handovers: readonly Handover[]): void {
    const sum = (of: readonly Handover[], what: 'repeated' | 'inFlight') =>
      of.reduce((total, one) => total + one[what], 0);
    const report = (name: string, of: readonly Handover[]) => {
      const largest = Math.max(0, ...of.map(({ repeated }) => repeated));
      console.log(
        `  ${name}: ${of.length}, ${sum(of, 'repeated')} records redelivered of ${sum(of, 'inFlight')} in flight, at most ${largest} at once`,
      );
    };
    console.log('partitions that changed hands:');
    const handoversEndedBy = (how: Handover['ending']) => handovers.filter(({ ending }) => ending === how);
    report(
      'in good order',
      handoversEndedBy('orderly').filter(({ isDisturbed }) => !isDisturbed),
    );
    report(
      'gracefully, during a node fault',
      handoversEndedBy('orderly').filter(({ isDisturbed }) => isDisturbed),
    );
    report('of members killed', handoversEndedBy('killed'));
    report('of members paused or cut off', handoversEndedBy('hindered'));
    report('lost', handoversEndedBy('lost'));
    console.log(
      `duplicates: ${sum(handovers, 'repeated')}, bound: ${sum(handovers, 'inFlight')} in flight as partitions changed hands`,
    );
    const [forMembers, nodeFaultCount] = [true, false].map((which) =>
      formatCounts(new Map([...this.#inFlightAt].filter(([kind]) => isMemberFault(kind) === which))),
    );
    console.log(`in flight as faults began: of the member ${forMembers}; of all members ${nodeFaultCount}`);
  }

  #programs(): string {
    const { fixture } = this;
    const slots = new Map<string, number>();
    const incarnations = new Map<string, number>();
    for (const { language, incarnations: more } of fixture.pool.slots) {
      slots.set(language, (slots.get(language) ?? 0) + 1);
      incarnations.set(language, (incarnations.get(language) ?? 0) + more);
    }
    const summaryOf = (name: string) =>
      `${slots.get(name)} seats, ${incarnations.get(name)} processes, ${fixture.recordsOf(name)} records`;
    return [...slots.keys()].map((name) => `${name} (${summaryOf(name)})`).join(', ');
  }

  async #injectFaults(): Promise<void> {
    const { fixture, options } = this;
    const { cluster, pool } = fixture;
    const context: GroupFaultContext = {
      cluster,
      pool,
      partitions: options.partitions,
      disks: undefined,
      leaderOf: (partition) => fixture.client.router.view.topic(TOPIC)?.partitions[partition]?.leader ?? -1,
      coordinator: () => fixture.observer.description?.coordinatorId ?? -1,
    };
    this.#faultsByKind = await injectFaults({
      plan: this.faults,
      startedMs: fixture.startedMs,
      totalMs: options.faultMs,
      timeScale: TIME_SCALE,
      recoveryTimeoutMs: RECOVERY_TIMEOUT_MS,
      begin: (fault) => this.#begin(fault, context),
      watch: () => {
        const before = [...fixture.checker.printedUntil];
        return () =>
          before.every(
            (end, partition) => pool.isBlocked(partition) || end < (fixture.checker.printedUntil[partition] ?? 0),
          );
      },
      isLongLived: (kind) => kind === 'long-pause-member',
      figures: () => `${fixture.recorder.totalAcknowledged} acknowledged, ${fixture.records} given`,
      onProblem: (text) => fixture.problem(text),
    });
    // Repairs anything that overlapping faults have left behind.
    for (const node of cluster.nodes) node.process?.signal('SIGCONT');
    await cluster.startAll();
    for (const slot of pool.slots) pool.start(slot);
  }

  async #begin(fault: PlannedFault<GroupFaultKind>, context: GroupFaultContext): Promise<RunningFault | undefined> {
    const { fixture } = this;
    const { kind } = fault;
    if (isMemberFault(kind)) {
      const stopListening = fixture.listen((event) => {
        if (event.kind === 'kill' || event.kind === 'hindered') this.#countInFlight(kind, [event.member]);
      });
      return startGroupFault(fault, context).finally(stopListening);
    }
    // The victim is known only once the fault has started, so any node counts as affected until it ends.
    const node = `${kind}@${fault.atMs}`;
    const endFault = () => fixture.observe({ kind: 'fault-over', atMs: loadClock.now(), node });
    fixture.observe({ kind: 'fault', atMs: loadClock.now(), node });
    this.#countInFlight(
      kind,
      fixture.pool.slots.map(({ memberName }) => memberName),
    );
    const running = await startGroupFault(fault, context).catch((error: unknown) => {
      endFault();
      throw error;
    });
    if (running === undefined) endFault();
    return running && { victim: running.victim, undo: () => running.undo().finally(endFault) };
  }

  #countInFlight(kind: GroupFaultKind, members: readonly string[]): void {
    const { checker } = this.fixture;
    const inFlight = members.reduce((sum, member) => sum + checker.inFlightOf(member), 0);
    this.#inFlightAt.set(kind, (this.#inFlightAt.get(kind) ?? 0) + inFlight);
  }

  /** Waits until every partition is written and read again. */
  async #progress(): Promise<void> {
    const { checker } = this.fixture;
    const before = [...checker.printedUntil];
    const elapsedMs = await this.fixture.until(() => {
      const { printedUntil } = checker;
      const stuck = before.flatMap((end, partition) => (printedUntil[partition] === end ? [partition] : []));
      return stuck.length === 0 ? undefined : `partitions ${stuck.join(', ')}`;
    }, 'partitions are not read on');
    console.log(`${this.fixture.clock()} every partition is read on, ${Math.round(elapsedMs)} ms after`);
  }
}
