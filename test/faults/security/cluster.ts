/**
 * Three controllers, three brokers and two gateways as real processes. Each has its own address, and uses the port from
 * the rollout guide and the configuration from the guide's steps so far.
 *
 * Invariant: only one node of each kind is down at a time, and the next is restarted only after it has caught up.
 */
import { execFile } from 'node:child_process';
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import type { Admin } from '@barnabas/client';
import { waitFor } from '../../support/until.js';
import { NodeProcess, program } from '../../support/node-process.js';

const shell = promisify(execFile);

export type Values = ReadonlyMap<string, string>;

const ROLES = { c: 'controller', b: 'broker', g: 'gateway' } as const;
export const CONTROLLERS = ['c1', 'c2', 'c3'];
export const BROKERS = ['b1', 'b2', 'b3'];
export const GATEWAYS = ['g1', 'g2'];
const HOSTS = [...CONTROLLERS, ...BROKERS, ...GATEWAYS];
const HOST = new RegExp(`\\b(${HOSTS.join('|')})\\b`, 'g');
/** A part of 127.0.0.0/8 that belongs to this process. */
const NETWORK = `127.${1 + ((process.pid >> 8) % 254)}.${process.pid & 255}`;
export const addressOf = (host: string): string => `${NETWORK}.${10 + HOSTS.indexOf(host)}`;
export const NODE_ADDRESSES: readonly string[] = HOSTS.map(addressOf);

const TCP_ESTABLISHED = '01';

const BASE = {
  'cluster.id': 'rollout-rollout-rolloQ',
  'controller.quorum.voters': CONTROLLERS.map((host, index) => `${index + 1}@${host}:7800`).join(','),
  'default.replication.factor': '3',
  'offsets.topic.num.partitions': '3',
  'min.insync.replicas': '2',
  'http.port': '0',
  'broker.http.port': '0',
  'controller.http.port': '0',
  // Connections are renewed constantly, so that every state of the certificates is exercised.
  'barnabas.connections.max.age.ms': '15000',
  'barnabas.connections.max.age.grace.ms': '5000',
  'controller.listeners': 'CONTROLLER://c1:7800',
  listeners: 'CLIENT://b1:7700',
  'gateway.listeners': 'CLIENT://g1:7600',
};

/** The established connections that the nodes have accepted, as pairs of addresses. Needs Linux. */
export function openConnections(): readonly string[] {
  const hexOf = (address: string) =>
    Buffer.from(address.split('.').map(Number).reverse()).toString('hex').toUpperCase();
  const hosts = NODE_ADDRESSES.map(hexOf);
  return readFileSync('/proc/net/tcp', 'latin1')
    .split('\n')
    .flatMap((line) => {
      const [, local = '', remote, state] = line.trim().split(/\s+/);
      return state === TCP_ESTABLISHED && hosts.includes(local.slice(0, 8)) ? `${local} ${remote}` : [];
    });
}

/** An error means "not yet", because nodes are restarting. */
export const until = (what: string, condition: () => Promise<boolean>): Promise<void> =>
  waitFor(what, condition, { retryErrors: true });

export class Cluster {
  readonly #processes = new Map<string, NodeProcess>();
  readonly #environment: NodeJS.ProcessEnv;
  #client: BarnabasClient | undefined;

  constructor(readonly directory: string) {
    mkdirSync(path.join(directory, 'bin'), { recursive: true });
    const command = path.join(directory, 'bin', 'barnabas');
    writeFileSync(command, `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`);
    chmodSync(command, 0o755);
    const searched = `${path.dirname(command)}:${process.env['PATH'] ?? ''}`;
    this.#environment = { PATH: searched, HOME: directory, BARNABAS_BOOTSTRAP: `${addressOf('g1')}:7600` };
  }

  /** Replaces the guide's hosts and directory with those of this run. */
  localize(text: string): string {
    return text.replace(HOST, addressOf).replaceAll('/etc/barnabas', this.directory);
  }

  async start(config: Values): Promise<void> {
    await Promise.all(CONTROLLERS.map((host) => this.#start(host, config)));
    await Promise.all([...BROKERS, ...GATEWAYS].map((host) => this.#start(host, config)));
  }

  /** Runs an administrator's command with this client configuration. */
  administer(client: Values): void {
    const file = path.join(this.directory, 'admin.properties');
    const lines = [...client].map(([key, value]) => `${key}=${value}`);
    writeFileSync(file, `${lines.join('\n')}\n`, { mode: 0o600 });
    if (client.has('security.protocol')) {
      delete this.#environment['BARNABAS_BOOTSTRAP'];
      this.#environment['BARNABAS_PROFILE'] = file;
    }
    const { 'bootstrap.servers': bootstrap = '', ...security } = Object.fromEntries(client);
    const before = this.#client;
    this.#client = new BarnabasClient({ bootstrap, security });
    void before?.close();
  }

  async run(line: string): Promise<void> {
    await shell('bash', ['-c', this.localize(line)], { cwd: this.directory, env: this.#environment });
  }

  /** Restarts one node after another with this configuration. */
  async roll(config: Values, sparesControllers: boolean): Promise<void> {
    if (!sparesControllers) await this.#rollControllers(config);
    for (const host of BROKERS) {
      await this.#restart(host, config);
      await until(`the replicas of ${host} are in sync`, async () => {
        const topics = await this.#admin.listTopics({ internal: true, timeoutMs: 5_000 });
        const partitions = topics.flatMap((topic) => topic.partitions);
        return partitions.every(({ replicas, isr, leader }) => leader >= 0 && isr.length === replicas.length);
      });
    }
    for (const host of GATEWAYS) await this.#restart(host, config);
  }

  /** The leader last. */
  async #rollControllers(config: Values): Promise<void> {
    const { leaderId } = await this.#admin.describeQuorum();
    const isLeader = (host: string) => Number(host === `c${leaderId}`);
    for (const host of [...CONTROLLERS].sort((one, other) => isLeader(one) - isLeader(other))) {
      await this.#restart(host, config);
      await until(`${host} has caught up`, async () => {
        const { voters } = await this.#admin.describeQuorum({ timeoutMs: 5_000 });
        return voters.length === CONTROLLERS.length && voters.every(({ lag }) => lag >= 0 && lag < 10);
      });
    }
  }

  async close(): Promise<void> {
    await this.#client?.close();
    for (const node of this.#processes.values()) node.signal('SIGKILL');
    await Promise.all([...this.#processes.values()].map(({ exited }) => exited));
  }

  logOf(host: string): string {
    return path.join(this.directory, `${host}.log`);
  }

  get #admin(): Admin {
    if (this.#client === undefined) throw new Error('the cluster has no administrator yet');
    return this.#client.admin();
  }

  async #restart(host: string, config: Values): Promise<void> {
    const code = await this.#processes.get(host)?.stop();
    if (code !== 0) throw new Error(`${host} has ended with ${code}: see ${this.logOf(host)}`);
    await this.#start(host, config);
  }

  async #start(host: string, config: Values): Promise<void> {
    const file = path.join(this.directory, `${host}.yaml`);
    const values = new Map([...Object.entries(BASE), ['node.id', host.slice(1)] as const, ...config]);
    // The guide shows the first node of each kind.
    const own = (value: string) => this.localize(value.replaceAll(`//${host.charAt(0)}1:`, `//${host}:`));
    const lines = [...values].map(([key, value]) => `${key}: ${JSON.stringify(own(value))}`);
    writeFileSync(file, `${lines.join('\n')}\n`);
    const role = ROLES[host.charAt(0) as keyof typeof ROLES];
    const node = new NodeProcess({
      args: [
        ...['start', '--role', role, '--config', file, '--data-dir', path.join(this.directory, host)],
        ...['--json', '--stop-with-stdin', '--log-level', 'info'],
      ],
      logFile: this.logOf(host),
    });
    this.#processes.set(host, node);
    await node.ready;
  }
}
