/**
 * A drill consists of a fault, the alerts that it triggers, and the runbook's remedy. Commands are taken from the
 * runbook, so the drill fails if a command is missing from it or does not work.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { repository } from '../../support/node-process.js';
import { isMetInTime } from '../../support/until.js';
import type { Prometheus } from './prometheus.js';
import type { DrillCluster } from './drill-cluster.js';

export interface Drill {
  readonly alerts: readonly string[];
  /** A short description of the fault. */
  readonly fault: string;
  readonly inject: (drillCluster: DrillCluster) => Promise<void>;
  /** Follows the runbook. */
  readonly remedy: (drillCluster: DrillCluster, runbook: Runbook) => Promise<void>;
}

const readDoc = (name: string) => fs.readFileSync(path.join(repository, 'docs', name), 'utf8');

export class Runbook {
  readonly #text: string;

  /** The runbook sections, and the operations guide that they link to. */
  constructor(
    private readonly drillCluster: DrillCluster,
    alerts: readonly string[],
  ) {
    const sections = readDoc('runbooks.md').split(/^#{2,3} /m);
    const own = alerts.map((alert) => sections.find((section) => section.startsWith(`${alert}\n`)));
    const missing = alerts.filter((_, index) => own[index] === undefined);
    if (missing.length > 0) throw new Error(`docs/runbooks.md has no ${missing.join(', ')}`);
    this.#text = [...own, readDoc('operations.md')].join('\n');
  }

  /** Runs a runbook command, substituting names for its upper-case placeholders or example values. */
  async run(command: string, names: Readonly<Record<string, string>> = {}, isExpectedToFail = false): Promise<string> {
    return this.drillCluster.run(this.#fillTemplate(command, names), isExpectedToFail);
  }

  /** The same for a command that reads standard input. */
  async runWith(input: string, command: string, names: Readonly<Record<string, string>>): Promise<string> {
    return this.drillCluster.run(this.#fillTemplate(command, names), false, input);
  }

  /** The same for a system command. */
  async shell(command: string, names: Readonly<Record<string, string>>): Promise<string> {
    const [file = '', ...args] = this.#fillTemplate(command, names).split(' ');
    return (await promisify(execFile)(file, args)).stdout;
  }

  #fillTemplate(command: string, names: Readonly<Record<string, string>>): string {
    if (!this.#text.includes(`\`${command}\``) && !this.#text.includes(`\n${command}\n`))
      throw new Error(`the runbook does not contain "${command}"`);
    return Object.entries(names).reduce((text, [word, name]) => text.replaceAll(word, name), command);
  }
}

export interface DrillTimes {
  readonly fireMs: number;
  readonly clearMs: number;
}

/** Resolves with the time from fault to alert, and from remedy to resolution. Rejects on failure. */
export async function play(
  drill: Drill,
  drillCluster: DrillCluster,
  prometheus: Prometheus,
  timeoutMs: number,
): Promise<DrillTimes> {
  const { alerts } = drill;
  const runbook = new Runbook(drillCluster, alerts);
  const waitFor = async (what: string, holds: (firing: ReadonlySet<string>) => boolean): Promise<number> => {
    const startMs = performance.now();
    let firing: ReadonlySet<string> = new Set();
    const isMet = await isMetInTime(async () => holds((firing = await prometheus.firing())), { timeoutMs });
    const elapsedMs = performance.now() - startMs;
    if (isMet) return elapsedMs;
    throw new Error(`${what} after ${Math.round(elapsedMs / 1_000)} s; firing: ${[...firing].join(', ') || 'none'}`);
  };
  await waitFor('an alert fires before the fault', (firing) => alerts.every((alert) => !firing.has(alert)));
  await drill.inject(drillCluster);
  const fireMs = await waitFor('an alert has not fired', (firing) => alerts.every((alert) => firing.has(alert)));
  await drill.remedy(drillCluster, runbook);
  const clearMs = await waitFor('an alert still fires', (firing) => alerts.every((alert) => !firing.has(alert)));
  drillCluster.rest();
  return { fireMs, clearMs };
}
