/** A controller, a broker and a gateway, each in a cgroup with the chart's memory limit and the image's entry point. */
import { copyFileSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { parse } from 'yaml';
import { NodeProcess, repository } from '../../support/node-process.js';
import { reservePort } from '../../support/ports.js';
import { Cgroups } from './cgroup.js';
import type { MemoryCgroup } from './cgroup.js';

export const MiB = 1024 * 1024;
/** Turns `node PROGRAM ARGS` into a call of the entry point in $0, with the same Node.js. */
const THROUGH_ENTRY_POINT = 'export PATH="${1%/*}:$PATH" PROGRAM="$2" && shift 2 && exec sh "$0" "$@"';
type Role = 'controller' | 'broker' | 'gateway';

export interface LimitedNode {
  readonly role: Role;
  readonly limitBytes: number;
  readonly cgroup: MemoryCgroup;
  readonly process: NodeProcess;
}

export class LimitedCluster {
  readonly nodes: LimitedNode[] = [];
  readonly #cgroups = new Cgroups();

  constructor(private readonly directory: string) {}

  /** Resolves with the addresses for clients. */
  async start(): Promise<{ readonly gateway: string; readonly broker: string }> {
    const port = await reservePort();
    const voters = ['--set', `controller.quorum.voters=100@127.0.0.1:${port}`];
    await this.#start('controller', ['--node-id', '100', '--controller-port', String(port), ...voters]);
    const broker = await this.#start('broker', ['--node-id', '1', '--broker-port', '0', ...voters]);
    return {
      broker,
      gateway: await this.#start('gateway', ['--port', '0', '--set', 'otlp.encoding=otlp_json', ...voters]),
    };
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.splice(0).map((node) => node.process.kill()));
    this.#cgroups.remove();
  }

  async #start(role: Role, args: readonly string[]): Promise<string> {
    const limitBytes = chartLimitOf(role);
    const cgroup = this.#cgroups.create(role, limitBytes);
    const dataDir = path.join(this.directory, role);
    const entryPoint = path.join(this.directory, `barnabas-${role}`);
    copyFileSync(path.join(repository, 'k8s/barnabas.sh'), entryPoint);
    const node = new NodeProcess({
      args: [
        'start',
        '--json',
        '--stop-with-stdin',
        '--role',
        role,
        '--data-dir',
        dataDir,
        '--http-port',
        '0',
        ...args,
      ],
      launcher: [...cgroup.launcher, 'sh', '-c', THROUGH_ENTRY_POINT, entryPoint],
      logFile: `${dataDir}.log`,
      // The entry point finds the limit only inside a container.
      environment: {
        NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --max-old-space-size=${limitBytes / MiB / 2}`,
      },
    });
    this.nodes.push({ role, limitBytes, cgroup, process: node });
    return (await node.ready).bootstrap;
  }
}

export async function httpUrlOf({ process: node }: LimitedNode): Promise<string> {
  const { http = '' } = await node.ready;
  return http.includes('://') ? http : `http://${http}`;
}

/** The sum of the series of a node's metrics that match the pattern. Throws if there is none. */
export async function metricOf(node: LimitedNode, series: RegExp): Promise<number> {
  const page = await (await fetch(`${await httpUrlOf(node)}/metrics`)).text();
  const lines = page.split('\n').filter((line) => series.test(line));
  if (lines.length === 0) throw new Error(`No metric matches ${series}`);
  return lines.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

function chartLimitOf(role: Role): number {
  type Values = Record<string, { resources: { limits: { memory: string } } } | undefined>;
  const values = parse(readFileSync(path.join(repository, 'k8s/chart/values.yaml'), 'utf8')) as Values;
  const [, amount, unit] = /^(\d+)(Mi|Gi)$/.exec(values[role]?.resources.limits.memory ?? '') ?? [];
  if (amount === undefined) throw new Error(`The chart has no memory limit in Mi or Gi for the ${role}`);
  return Number(amount) * (unit === 'Gi' ? 1024 : 1) * MiB;
}
