/** Starts the load (in-pod/load.ts), and checks and prints its reports. */
import { randomUUID } from 'node:crypto';
import { waitFor } from '../../../support/until.js';
import { startClientPod } from './client-pod.js';
import type { LoadReport } from './in-pod/load.js';
import type { Release } from './release.js';

/** The limit for planned changes. */
const MAX_PAUSE_MS = 2_000;
/** On the pod's own loopback address. */
const CONTROL_PORT = '8080';
const REQUEST = `fetch(process.argv[1]).then(async (r) => { console.log(await r.text()); process.exitCode = r.ok ? 0 : 1; })`;

export const log = (text: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);

export function describeLatencies(latenciesMs: readonly number[]): string {
  const sorted = latenciesMs.toSorted((one, other) => one - other);
  const ranks = [50, 99, 99.9].map((rank) => `p${rank} ${sorted[Math.ceil((sorted.length * rank) / 100) - 1]}`);
  return `${sorted.length} writes (${ranks.join(', ')}, max ${sorted.at(-1)} ms)`;
}

export class Load {
  /** Of its topics and groups. It is unique, because a reused release has those of earlier runs. */
  readonly prefix = `load-${randomUUID().slice(0, 6)}-`;

  constructor(
    private readonly release: Release,
    private readonly onProblem: (problem: string) => void,
  ) {}

  async start(writeIntervalMs: number): Promise<void> {
    const { release, prefix } = this;
    const { namespace } = release;
    const password = randomUUID();
    await release.cli('users set load', `${password}\n`);
    for (const resource of ['topic', 'group'])
      await release.cli(`acls add --principal User:load --operation all --${resource} ${prefix} --prefixed`);
    const env = {
      GATEWAY: release.host('gateway'),
      PASSWORD: password,
      PREFIX: prefix,
      CONTROL_PORT,
      WRITE_INTERVAL_MS: String(writeIntervalMs),
    };
    await startClientPod(namespace, { name: 'load', image: release.version.image, env });
    const isRunning = async () => {
      const output = await namespace.kubectl('logs', 'load');
      if ((await namespace.field('pod/load', '.status.phase')) !== 'Running')
        throw new Error(`The load exited:\n${output}`);
      return output.includes('The load is running');
    };
    await waitFor('the load to start', isRunning, { intervalMs: 2_000 });
    await this.check('start of the load', { mayPause: true });
  }

  /** Ends a step. The cluster must be healthy, with no failed write, lost record, long pause or crashed container. */
  async check(step: string, { mayPause = false } = {}): Promise<LoadReport> {
    await this.release.waitUntilHealthy();
    const report = await this.#get<LoadReport>('report');
    const { latenciesMs, pauseMs, deliveryMs } = report;
    log(`${step}: ${describeLatencies(latenciesMs)}, longest pause ${pauseMs} ms, slowest delivery ${deliveryMs} ms`);
    const problems = new Set(report.problems);
    for (const pod of this.release.namespace.restarts.splice(0))
      problems.add(`Kubernetes restarted the container of ${pod}`);
    if (latenciesMs.length === 0) problems.add('No write was acknowledged');
    if (!mayPause && pauseMs > MAX_PAUSE_MS)
      problems.add(`Writes paused for ${pauseMs} ms; the limit is ${MAX_PAUSE_MS} ms`);
    for (const problem of problems) this.onProblem(`${step}: ${problem}`);
    return report;
  }

  /** Reads another release as the load's user, and compares it with the writes up to the last check. Returns the problems. */
  checkCopy(copy: Release): Promise<readonly string[]> {
    return this.#get(`copy?host=${copy.host('gateway')}`);
  }

  async #get<T>(resource: string): Promise<T> {
    const url = `http://127.0.0.1:${CONTROL_PORT}/${resource}`;
    return JSON.parse(await this.release.namespace.kubectl('exec', 'load', '--', 'node', '-e', REQUEST, url)) as T;
  }
}
