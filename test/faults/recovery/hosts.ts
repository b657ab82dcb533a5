/**
 * Follows the shell blocks of the manual on simulated hosts. Each host is a loopback address and a folder, and each
 * `barnabas start` is a real process.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import { command } from '../../support/command.js';
import { NodeProcess, repository } from '../../support/node-process.js';

/** A part of 127.0.0.0/8 that belongs to this process. */
const NETWORK = `127.${1 + ((process.pid >> 8) % 254)}.${process.pid & 255}`;
const DATA = '/var/lib/barnabas';

export const addressOf = (host: string): string =>
  `${NETWORK}.${(host.startsWith('c') ? 30 : 40) + Number(host.slice(1))}`;

/** The lines of the shell blocks in a section of docs/recovery.md. */
export function runbook(heading: string): readonly string[] {
  const page = readFileSync(path.join(repository, 'docs/recovery.md'), 'utf8');
  const section = page.split('\n## ').find((candidate) => candidate.startsWith(`${heading}\n`)) ?? '';
  const lines = [...section.matchAll(/```sh\n([\s\S]*?)```/g)].flatMap(([, block = '']) => block.trim().split('\n'));
  if (lines.length === 0) throw new Error(`docs/recovery.md has no commands under "${heading}"`);
  return lines;
}

export class Hosts {
  readonly processes = new Map<string, NodeProcess>();

  constructor(
    readonly root: string,
    private readonly clusterId: string,
  ) {}

  dataOf(host: string): string {
    return path.join(this.#folderOf(host), 'data');
  }

  logOf(host: string): string {
    return readFileSync(path.join(this.root, `${host}.log`), 'utf8');
  }

  async follow(lines: readonly string[]): Promise<void> {
    let host = 'b1';
    for (const line of lines) {
      const [, verb, named = ''] = /^# (on|stop) (\w+)$/.exec(line) ?? [];
      if (verb === 'on') host = named;
      else if (verb === 'stop') await this.processes.get(named)?.stop();
      else if (line.startsWith('barnabas start ')) await this.launch(host, line).ready;
      else await this.run(host, line);
    }
  }

  /** Starts the host's node, by default with its usual command. */
  launch(host: string, line?: string): NodeProcess {
    const role = host.startsWith('c') ? 'controller' : 'broker';
    const [, ...args] = this.#words(
      host,
      line ?? `barnabas start --role ${role} --config node.yaml --data-dir ${DATA}`,
    );
    const process = new NodeProcess({
      args: [...args, '--http-port', '0', '--json', '--stop-with-stdin'],
      logFile: path.join(this.root, `${host}.log`),
    });
    this.processes.set(host, process);
    return process;
  }

  /** Runs a command, and returns its output. Throws if it fails. */
  async run(host: string, line: string): Promise<string> {
    const [program, ...args] = this.#words(host, line);
    const [from = '', to = ''] = args.filter((word) => word !== '-r');
    if (program === 'scp') cpSync(from, to, { recursive: true });
    else if (program === 'mv') renameSync(from, to);
    else if (program === 'rm') for (const target of args.slice(1)) rmSync(target, { recursive: true });
    else {
      const { code, out, err } = await command(args, {
        bootstrap: `${addressOf('b1')}:7700`,
        stdin: Readable.from([Buffer.from('a long password\n')]),
      });
      if (code !== 0) throw new Error(`${host}: "${line}" exited with status ${code}: ${err}`);
      return out;
    }
    return '';
  }

  /** Runs a `barnabas` command in a process of its own, so that it can be killed. */
  spawn(host: string, line: string): ChildProcess {
    const [, ...args] = this.#words(host, line);
    return spawn(process.execPath, [path.join(repository, 'scripts/barnabas.cjs'), ...args], { stdio: 'ignore' });
  }

  async kill(...hosts: readonly string[]): Promise<void> {
    await Promise.all(hosts.map(async (host) => this.processes.get(host)?.kill()));
  }

  #words(host: string, line: string): string[] {
    return line.split(' ').map((word) => {
      const [, remote = host, rest] = /^(?:(\w+):)?\/var\/lib\/barnabas(.*)$/.exec(word) ?? [];
      if (rest !== undefined) return this.dataOf(remote) + rest;
      if (/^(node\.yaml|copy-\d.*)$/.test(word)) return path.join(this.#folderOf(host), word);
      return word === '$CLUSTER_ID' ? this.clusterId : word;
    });
  }

  #folderOf(host: string): string {
    const folder = path.join(this.root, host);
    if (mkdirSync(folder, { recursive: true }) === undefined) return folder;
    const own = host.startsWith('c')
      ? [`controller.listeners: CONTROLLER://${addressOf(host)}:7800`, 'default.replication.factor: 3']
      : [
          `listeners: CLIENT://${addressOf(host)}:7700`,
          'offsets.topic.num.partitions: 2',
          'barnabas.log.stray.delete.delay.ms: 0',
        ];
    const servers = ['c1', 'c2', 'c3'].map((item) => `${addressOf(item)}:7800`).join(',');
    const lines = [`node.id: ${host.slice(1)}`, `controller.quorum.bootstrap.servers: ${servers}`, ...own];
    writeFileSync(path.join(folder, 'node.yaml'), lines.join('\n'));
    return folder;
  }
}
