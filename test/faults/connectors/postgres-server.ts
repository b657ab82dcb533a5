/**
 * A dedicated PostgreSQL server on loopback, with its data in a temporary directory. Installed from Debian's packages
 * if necessary.
 */
import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '@barnabas/common';
import { Client } from 'pg';
import { reservePort } from '../../support/ports.js';
import { requireTools } from '../../support/tools.js';

const PACKAGES = '/usr/lib/postgresql';

function programs(): string {
  requireTools('postgresql');
  const newest = fs
    .readdirSync(PACKAGES)
    .sort((a, b) => Number(b) - Number(a))
    .map((version) => path.join(PACKAGES, version, 'bin'))
    .find((bin) => fs.existsSync(path.join(bin, 'initdb')));
  return present(newest, 'a PostgreSQL server');
}

export class PostgresServer {
  #process: ChildProcess | undefined;

  private constructor(
    private readonly bin: string,
    private readonly folder: string,
    private readonly port: number,
  ) {}

  static async start(): Promise<PostgresServer> {
    const bin = programs();
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-postgres-'));
    // PostgreSQL refuses to run as root.
    if (process.getuid?.() === 0) execFileSync('chown', ['postgres', folder]);
    const server = new PostgresServer(bin, folder, await reservePort());
    server.#run('initdb', [
      '-D',
      server.#data,
      '-U',
      'postgres',
      '-A',
      'trust',
      '-E',
      'UTF8',
      '--locale',
      'C',
      '--no-sync',
    ]);
    fs.appendFileSync(
      path.join(server.#data, 'postgresql.conf'),
      `\nlisten_addresses = '127.0.0.1'\nport = ${server.port}\nunix_socket_directories = ''\nwal_level = logical\nlog_min_messages = fatal\n`,
    );
    await server.up();
    return server;
  }

  get url(): string {
    return `postgresql://postgres@127.0.0.1:${this.port}/postgres`;
  }

  get #data(): string {
    return path.join(this.folder, 'data');
  }

  async up(): Promise<void> {
    this.#process = spawn(path.join(this.bin, 'postgres'), ['-D', this.#data], { ...this.#owner(), stdio: 'ignore' });
    for (;;) {
      const client = new Client(this.url);
      const isUp = await client.connect().then(
        () => true,
        () => false,
      );
      await client.end().catch(() => undefined);
      if (isUp) return;
      if (this.#process.exitCode !== null) throw new Error(`PostgreSQL ended with ${this.#process.exitCode}`);
      await sleep(50);
    }
  }

  /** SIGQUIT stops it without a checkpoint, like a crash, but also stops its child processes. */
  crash(): Promise<void> {
    return this.down('SIGQUIT');
  }

  async down(signal: 'SIGINT' | 'SIGQUIT' = 'SIGINT'): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child === undefined || child.exitCode !== null) return;
    const exited = new Promise((resolve) => child.once('exit', resolve));
    child.kill(signal);
    await exited;
  }

  async stop(): Promise<void> {
    await this.down();
    fs.rmSync(this.folder, { recursive: true });
  }

  #run(program: string, parameters: readonly string[]): void {
    execFileSync(path.join(this.bin, program), parameters, { ...this.#owner(), stdio: 'ignore' });
  }

  #owner(): { uid?: number; gid?: number; cwd: string } {
    if (process.getuid?.() !== 0) return { cwd: this.folder };
    const id = (option: string): number => Number(execFileSync('id', [option, 'postgres'], { encoding: 'utf8' }));
    return { uid: id('-u'), gid: id('-g'), cwd: this.folder };
  }
}
