/**
 * A real Prometheus with the chart's alert rules. Durations are scaled down so that a minute in the rules lasts
 * `minuteMs`.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse, stringify } from 'yaml';
import { repository } from '../../support/node-process.js';

export interface PrometheusOptions {
  readonly directory: string;
  readonly port: number;
  readonly minuteMs: number;
  /** The address of each process, by name. Each is scraped at /metrics. */
  readonly targets: Readonly<Record<string, string>>;
}

interface Rules {
  readonly groups: readonly {
    readonly name: string;
    readonly rules: readonly { readonly alert: string; readonly expr: string; readonly for?: string }[];
  }[];
}

const prometheusProgram = process.env['PROMETHEUS'] ?? 'prometheus';

const rulesFile = path.join(repository, 'k8s/chart/monitoring/alerts.yaml');
const readRules = () => parse(fs.readFileSync(rulesFile, 'utf8')) as Rules;
export const alertNames: readonly string[] = readRules().groups.flatMap(({ rules }) => rules.map(({ alert }) => alert));

/** Scales the durations in the rules. Thresholds are unchanged. */
function shortenRules(minuteMs: number): Rules {
  const short = (text: string) =>
    text.replace(/\b(\d+)m\b/g, (_, minutes: string) => `${Number(minutes) * minuteMs}ms`);
  const groups = readRules().groups.map((group) => ({
    ...group,
    rules: group.rules.map((rule) => ({
      ...rule,
      expr: rule.expr.replace(/\[\w+\]/g, short),
      ...(rule.for === undefined ? {} : { for: short(rule.for) }),
    })),
  }));
  return { groups };
}

export class Prometheus {
  private constructor(
    private readonly child: ChildProcess,
    private readonly url: string,
  ) {}

  static async start({ directory, port, minuteMs, targets }: PrometheusOptions): Promise<Prometheus> {
    fs.mkdirSync(directory, { recursive: true });
    const file = (name: string, content: unknown) => {
      fs.writeFileSync(path.join(directory, name), stringify(content));
      return path.join(directory, name);
    };
    const config = file('prometheus.yaml', {
      global: { scrape_interval: '1s', scrape_timeout: '1s', evaluation_interval: '1s' },
      rule_files: [file('rules.yaml', shortenRules(minuteMs))],
      scrape_configs: Object.entries(targets).map(([name, target]) => ({
        job_name: name,
        static_configs: [{ targets: [target], labels: { namespace: 'barnabas', instance: name } }],
      })),
    });
    const log = fs.openSync(path.join(directory, 'log'), 'a');
    const args = [
      `--config.file=${config}`,
      `--storage.tsdb.path=${path.join(directory, 'data')}`,
      `--web.listen-address=127.0.0.1:${port}`,
      '--log.level=warn',
    ];
    const child = spawn(prometheusProgram, args, { stdio: ['ignore', log, log] });
    fs.closeSync(log);
    const prometheus = new Prometheus(child, `http://127.0.0.1:${port}`);
    while (!(await prometheus.#isReady())) {
      if (child.exitCode !== null) throw new Error(fs.readFileSync(path.join(directory, 'log'), 'utf8'));
      await sleep(100);
    }
    return prometheus;
  }

  /** Names of the alerts that fire now. */
  async firing(): Promise<ReadonlySet<string>> {
    const response = await fetch(`${this.url}/api/v1/alerts`);
    const { data } = (await response.json()) as {
      readonly data: { readonly alerts: readonly { readonly state: string; readonly labels: { alertname: string } }[] };
    };
    return new Set(data.alerts.filter(({ state }) => state === 'firing').map(({ labels }) => labels.alertname));
  }

  /** The current value of an expression, for error messages. */
  async value(expression: string): Promise<string> {
    const response = await fetch(`${this.url}/api/v1/query?query=${encodeURIComponent(expression)}`);
    const { data } = (await response.json()) as { readonly data: { readonly result: readonly unknown[] } };
    return JSON.stringify(data.result).slice(0, 500);
  }

  async close(): Promise<void> {
    if (this.child.exitCode !== null) return;
    this.child.kill('SIGTERM');
    await once(this.child, 'exit');
  }

  async #isReady(): Promise<boolean> {
    const response = await fetch(`${this.url}/-/ready`).catch(() => undefined);
    return response?.ok === true;
  }
}
