/**
 * A dedicated MariaDB server on loopback, with its data in a temporary directory. Installed from Debian's packages if
 * necessary.
 */
import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createConnection } from 'mysql2/promise';
import type { Connection } from 'mysql2/promise';
import { reservePort } from '../../support/ports.js';
import { requireTools } from '../../support/tools.js';

const PROGRAM = '/usr/sbin/mariadbd';
/** The binlog settings that the source needs. Small files force frequent rotation. */
const LOG = ['--log-bin=binlog', '--server-id=1', '--binlog-format=ROW', '--binlog-row-metadata=FULL'];

export class MysqlServer {
  #process: ChildProcess | undefined;

  private constructor(
    private readonly folder: string,
    private readonly port: number,
  ) {}

  static async start(): Promise<MysqlServer> {
    requireTools('mariadb');
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-mariadb-'));
    if (process.getuid?.() === 0) execFileSync('chown', ['mysql', folder]);
    const server = new MysqlServer(folder, await reservePort());
    const install = ['--no-defaults', ...server.#owner(), `--datadir=${server.#data}`, '--skip-test-db'];
    execFileSync('mariadb-install-db', [...install, '--auth-root-authentication-method=normal'], { stdio: 'ignore' });
    await server.up();
    const connection = await server.connect('mysql');
    await connection.query('CREATE DATABASE shop');
    await connection.end();
    return server;
  }

  get url(): string {
    return `mysql://root@127.0.0.1:${this.port}/shop`;
  }

  get #data(): string {
    return path.join(this.folder, 'data');
  }

  /** MariaDB refuses to run as root. */
  #owner(): string[] {
    return process.getuid?.() === 0 ? ['--user=mysql'] : [];
  }

  connect(database = 'shop'): Promise<Connection> {
    return createConnection({
      host: '127.0.0.1',
      port: this.port,
      user: 'root',
      database,
      multipleStatements: true,
      charset: 'utf8mb4',
      timezone: 'Z',
    });
  }

  async up(): Promise<void> {
    const locationArgs = [
      `--datadir=${this.#data}`,
      `--port=${this.port}`,
      `--socket=${path.join(this.folder, 'socket')}`,
    ];
    const options = ['--no-defaults', ...this.#owner(), ...locationArgs, '--bind-address=127.0.0.1', ...LOG];
    const child = spawn(PROGRAM, [...options, '--max-binlog-size=1M'], { stdio: 'ignore' });
    this.#process = child;
    for (;;) {
      const connection = await this.connect('mysql').catch(() => undefined);
      await connection?.end();
      if (connection !== undefined) return;
      if (child.exitCode !== null) throw new Error(`MariaDB ended with ${child.exitCode}`);
      await sleep(50);
    }
  }

  crash(): Promise<void> {
    return this.down('SIGKILL');
  }

  async down(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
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
}
