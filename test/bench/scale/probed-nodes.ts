/** Nodes in their own processes, with the heap that they have under the chart's limit of 1 GiB, and their longest turns. */
import fs from 'node:fs';
import path from 'node:path';
import { NodeProcess } from '../../support/node-process.js';
import { until, waitFor } from '../../support/until.js';
import { MiB } from '../measure.js';
import type { Rows } from '../result-table.js';
import { atMost } from '../result-table.js';
import type { ProbeReport } from './turn-probe.js';

const CLUSTER_ID = 'QmFybmFiYXNCZW5jaG1hcg';
const MAX_TURN_MS = 200;

export class ProbedNodes {
  readonly #processes = new Map<string, NodeProcess>();

  constructor(
    private readonly directory: string,
    private readonly rows: Rows,
  ) {}

  /** Resolves with the address for clients. */
  async start(name: string, args: readonly string[], settings: Readonly<Record<string, unknown>>): Promise<string> {
    const dataDir = path.join(this.directory, name);
    const node = new NodeProcess({
      args: [
        ...['start', '--json', '--stop-with-stdin', '--data-dir', dataDir, '--http-port', '0'],
        ...['--cluster-id', CLUSTER_ID, ...args],
        ...Object.entries(settings).flatMap(([key, value]) => ['--set', `${key}=${String(value)}`]),
      ],
      logFile: `${dataDir}.log`,
      environment: {
        NODE_OPTIONS: `--max-old-space-size=512 --require ${JSON.stringify(path.join(__dirname, 'turn-probe.js'))}`,
        TURN_PROBE_FILE: `${dataDir}.probe`,
      },
    });
    this.#processes.set(name, node);
    return (await node.ready).bootstrap;
  }

  /** Runs a step, and adds a row with the longest turn of the nodes whose names start with `role`. */
  async measure(step: string, role: string, work: () => Promise<unknown>): Promise<void> {
    await this.#reports(role);
    const startedMs = performance.now();
    await work();
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    const reports = await this.#reports(role);
    const most = (of: (report: ProbeReport) => number): number => Math.round(Math.max(...reports.map(of)));
    const value = most(({ longestTurnMs }) => longestTurnMs);
    this.rows.add({
      name: `${step}: longest turn of a ${role}`,
      value,
      unit: 'ms',
      note: `${seconds} s, ${most(({ cpuMs }) => cpuMs)} ms of CPU time, ${most(({ residentBytes }) => residentBytes / MiB)} MiB`,
      goal: atMost(value, MAX_TURN_MS, `${MAX_TURN_MS} ms`),
    });
  }

  async kill(name: string): Promise<void> {
    await this.#processes.get(name)?.kill();
    this.#processes.delete(name);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((name) => this.kill(name)));
  }

  /** Like `waitFor`, but fails as soon as a node has exited. */
  waitFor(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    return waitFor(what, () => {
      this.#requireRunning();
      return condition();
    });
  }

  #requireRunning(): void {
    for (const [name, { hasExited }] of this.#processes) {
      if (!hasExited) continue;
      const log = fs.readFileSync(path.join(this.directory, `${name}.log`), 'utf8');
      throw new Error(`The node ${name} has exited. Its log ends with:\n${log.slice(-2_000)}`);
    }
  }

  #reports(role: string): Promise<ProbeReport[]> {
    this.#requireRunning();
    const nodes = [...this.#processes].filter(([name]) => name.startsWith(role));
    return Promise.all(
      nodes.map(async ([name, node]) => {
        const file = path.join(this.directory, `${name}.probe`);
        fs.rmSync(file, { force: true });
        node.signal('SIGUSR2');
        await until(() => fs.existsSync(file), `a report from ${name}`);
        return JSON.parse(fs.readFileSync(file, 'utf8')) as ProbeReport;
      }),
    );
  }
}
