/**
 * `npm run suite -- quorum --kills N --seed S`: runs three real controllers under a steady load of metadata changes and
 * linearizable queries. Repeatedly kills the leader with SIGKILL, then suspends it with SIGSTOP for `--pause` seconds
 * and resumes it. Prints a line for each fault, with the time until there was a leader again.
 *
 * Exits with status 1, and keeps the data, if an acknowledged change was lost or a query was stale. With `--check`,
 * also fails if electing a new leader took longer than twice the election timeout, which means little on a busy
 * machine.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '@barnabas/common';
import { registersProblem } from '@barnabas/sim/linearizability';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { parseArgs } from 'node:util';
import { endWith, positive } from '../../support/suite-helpers.js';
import { Controllers } from './controllers.js';
import { Workload } from './workload.js';

const WORKERS = { writers: 6, readers: 6, creators: 1 };
/** Queries that queue up at the suspended leader until it resumes. */
const QUERY_STOPPED_EVERY_MS = 50;
/** The pause lasts until this many queries wait, and the new leader has acknowledged as many changes before them. */
const MIN_QUERIES = 20;

interface Options {
  readonly kills: number;
  readonly seed: number;
  readonly pauseSeconds: number;
  readonly electionTimeoutMs: number;
  readonly check: boolean;
}

function options(): Options {
  const { values } = parseArgs({
    options: {
      kills: { type: 'string', default: '30' },
      seed: { type: 'string', default: '1' },
      pause: { type: 'string', default: '10' },
      'election-timeout': { type: 'string', default: '1000' },
      check: { type: 'boolean', default: false },
    },
  });
  return {
    kills: positive(values.kills, 'kills'),
    seed: Number(values.seed),
    pauseSeconds: Number(values.pause),
    electionTimeoutMs: Number(values['election-timeout']),
    check: values.check,
  };
}

class Run {
  readonly problems: string[] = [];
  readonly #newLeaderMs: number[] = [];
  readonly #random: SeededRandom;

  constructor(
    private readonly given: Options,
    private readonly controllers: Controllers,
    private readonly workload: Workload,
  ) {
    this.#random = new SeededRandom(given.seed);
  }

  async kill(number: number): Promise<void> {
    const { controllers, workload } = this;
    await workload.progress(100 + this.#random.below(200));
    const leaderId = await controllers.untilLevel();
    const before = workload.acknowledged;
    const killedAt = performance.now();
    await controllers.kill(leaderId);
    const { newLeader, tookMs } = await this.#awaitLeader(leaderId, killedAt);
    await workload.progress(20);
    await controllers.startOne(leaderId);
    const lost = await this.#countLost();
    console.log(
      `kill ${number}: controller ${leaderId} after ${before} changes; controller ${newLeader} led ${tookMs.toFixed(0)} ms later; ${lost} lost`,
    );
  }

  /** SIGSTOP and SIGCONT. The resumed leader must not return stale results for queued queries. */
  async pause(): Promise<void> {
    const { controllers, workload, given } = this;
    const leaderId = await controllers.untilLevel();
    const stoppedAt = performance.now();
    controllers.pause(leaderId);
    const { newLeader, tookMs } = await this.#awaitLeader(leaderId, stoppedAt);
    const before = workload.acknowledged;
    await workload.progress(MIN_QUERIES);
    const queries: Promise<boolean>[] = [];
    while (queries.length < MIN_QUERIES || performance.now() - stoppedAt < given.pauseSeconds * 1000) {
      queries.push(workload.readAt(leaderId, 60_000).catch(() => false));
      await sleep(QUERY_STOPPED_EVERY_MS);
    }
    const changes = workload.acknowledged - before;
    controllers.resume(leaderId);
    const responded = (await Promise.all(queries)).filter(Boolean).length;
    const lost = await this.#countLost();
    console.log(
      `pause: controller ${leaderId} was paused for ${given.pauseSeconds} s; controller ${newLeader} led ${tookMs.toFixed(0)} ms later and acknowledged ${changes} changes; ${queries.length} queries waited for the stopped one, which answered ${responded}; ${lost} lost`,
    );
  }

  checkResults(): void {
    const { workload, problems } = this;
    const { history } = workload;
    const problem = registersProblem(history);
    if (problem !== undefined) problems.push(`a query was not linearizable: ${problem}`);
    for (const fault of workload.faults.slice(0, 5)) problems.push(`unexpected: ${fault}`);
    console.log(
      `${workload.acknowledged} changes acknowledged, ${workload.acknowledgedTopics.length} of them topics; ${history.length} writes and reads checked, ${workload.answered} of them queries: ${problem === undefined ? 'linearizable' : 'NOT linearizable'}`,
    );
  }

  printDistribution(): void {
    const sorted = [...this.#newLeaderMs].sort((one, other) => one - other);
    if (sorted.length === 0) return;
    const percentileOf = (share: number) =>
      (sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? 0).toFixed(0);
    const timeout = this.given.electionTimeoutMs;
    console.log(
      `until a new leader, ms (election time-out ${timeout}): min ${percentileOf(0)}, p50 ${percentileOf(0.5)}, p90 ${percentileOf(0.9)}, max ${percentileOf(1)}`,
    );
    const lateCount = sorted.filter((ms) => ms > 2 * timeout).length;
    console.log(`  longer than twice the time-out: ${lateCount} of ${sorted.length}`);
    if (this.given.check && lateCount > 0) this.problems.push(`a new leader took too long ${lateCount} times`);
    const step = timeout / 5;
    for (let from = Math.floor((sorted[0] ?? 0) / step) * step; from <= (sorted.at(-1) ?? 0); from += step) {
      const count = sorted.filter((ms) => ms >= from && ms < from + step).length;
      console.log(`  ${String(from).padStart(5)} to ${String(from + step).padStart(5)}: ${'#'.repeat(count)}`);
    }
  }

  async #awaitLeader(gone: number, sinceMs: number): Promise<{ readonly newLeader: number; readonly tookMs: number }> {
    const { leaderId } = await this.controllers.leader(this.controllers.ids.filter((id) => id !== gone));
    const tookMs = performance.now() - sinceMs;
    this.workload.setLeader(leaderId);
    this.#newLeaderMs.push(tookMs);
    return { newLeader: leaderId, tookMs };
  }

  async #countLost(): Promise<number> {
    const missing = await this.workload.missingTopics();
    if (missing.length > 0) this.problems.push(`acknowledged and gone: ${missing.slice(0, 10).join(', ')}`);
    return missing.length;
  }
}

async function main(): Promise<number> {
  const given = options();
  const dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-quorum-'));
  console.log(`killing the leader of three controllers ${given.kills} times, seed ${given.seed}, data in ${dataDir}`);
  const controllers = await Controllers.start({
    dataDir,
    electionTimeoutMs: given.electionTimeoutMs,
    // The dummy broker never sends heartbeats, and snapshots are taken constantly.
    set: { 'broker.session.timeout.ms': 3_600_000, 'metadata.log.max.record.bytes.between.snapshots': 20_000 },
  });
  const random = new SeededRandom(given.seed + 1);
  const workload = new Workload(controllers, (bound) => random.below(bound));
  const run = new Run(given, controllers, workload);
  try {
    await workload.prepare();
    workload.start(WORKERS);
    for (let number = 1; number <= given.kills && run.problems.length === 0; number++) await run.kill(number);
    if (given.pauseSeconds > 0 && run.problems.length === 0) await run.pause();
    await workload.finish();
    run.checkResults();
    run.printDistribution();
  } finally {
    await controllers.close();
  }
  for (const problem of run.problems) console.log(`FAILED: ${problem}`);
  if (run.problems.length > 0) return 1;
  fs.rmSync(dataDir, { recursive: true, force: true });
  return 0;
}

endWith(main);
