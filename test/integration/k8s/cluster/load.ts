/** Starts the load (in-pod/load.ts), and checks and prints its reports. */
import { randomUUID } from 'node:crypto';
import { askClientPod, startReportingPod } from './client-pod.js';
import type { LoadReport } from './in-pod/load.js';
import type { Release } from './release.js';

/** The limit for planned changes. */
const MAX_PAUSE_MS = 2_000;

export interface StepOptions {
  /** Pauses have no limit. */
  readonly mayPause?: boolean;
  readonly pauseMs?: number;
  /** A node is down or drained, so the cluster is not healthy. */
  readonly isDegraded?: boolean;
  /** Until Kubernetes notices a failed node, the Service sends new connections to its gateway. */
  readonly mayFailToConnect?: boolean;
}

export const log = (text: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);

export function describeLatencies(latenciesMs: readonly number[]): string {
  const sorted = latenciesMs.toSorted((one, other) => one - other);
  const ranks = [50, 99, 99.9].map((rank) => `p${rank} ${sorted[Math.ceil((sorted.length * rank) / 100) - 1]}`);
  return `${sorted.length} writes (${ranks.join(', ')}, max ${sorted.at(-1)} ms)`;
}

export class Load {
  /** Of its topics and groups. It is unique, because a reused release has those of earlier runs. */
  readonly prefix = `load-${randomUUID().slice(0, 6)}-`;
  readonly #password = randomUUID();

  constructor(
    private readonly release: Release,
    private readonly onProblem: (problem: string) => void,
  ) {}

  async start(writeIntervalMs: number): Promise<void> {
    const { release, prefix } = this;
    await release.cli('users set load', `${this.#password}\n`);
    for (const resource of ['topic', 'group', 'transactional-id'])
      await release.cli(`acls add --principal User:load --operation all --${resource} ${prefix} --prefixed`);
    const env = { GATEWAY: release.host('gateway'), PREFIX: prefix, WRITE_INTERVAL_MS: String(writeIntervalMs) };
    await this.startProgram('load', env);
    await this.check('start of the load', { mayPause: true });
  }

  /** Starts a program of in-pod/ as the load's user. */
  startProgram(name: string, env: Readonly<Record<string, string>>): Promise<void> {
    const { namespace, version } = this.release;
    return startReportingPod(namespace, { name, image: version.image, env: { PASSWORD: this.#password, ...env } });
  }

  /** Ends a step. The cluster must be healthy, with no failed write, lost record, long pause or crashed container. */
  async check(step: string, options: StepOptions = {}): Promise<LoadReport> {
    const { mayPause = false, pauseMs: limitMs = MAX_PAUSE_MS, isDegraded = false, mayFailToConnect = false } = options;
    if (!isDegraded) await this.release.waitUntilHealthy();
    const report = await askClientPod<LoadReport>(this.release.namespace, 'load', 'report');
    const { latenciesMs, pauseMs, deliveryMs } = report;
    log(`${step}: ${describeLatencies(latenciesMs)}, longest pause ${pauseMs} ms, slowest delivery ${deliveryMs} ms`);
    const problems = new Set(report.problems);
    if (!mayFailToConnect)
      for (const error of report.connectionErrors) problems.add(`A connection to the gateways failed: ${error}`);
    for (const pod of this.release.namespace.restarts.splice(0))
      problems.add(`Kubernetes restarted the container of ${pod}`);
    if (latenciesMs.length === 0) problems.add('No write was acknowledged');
    if (!mayPause && pauseMs > limitMs) problems.add(`Writes paused for ${pauseMs} ms; the limit is ${limitMs} ms`);
    for (const problem of problems) this.onProblem(`${step}: ${problem}`);
    return report;
  }

  /** Reads another release as the load's user, and compares it with the writes up to the last check. Returns the problems. */
  checkCopy(copy: Release): Promise<readonly string[]> {
    return askClientPod(this.release.namespace, 'load', `copy?host=${copy.host('gateway')}`);
  }
}
