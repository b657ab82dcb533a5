/**
 * Copies Redis stream entries through topics into other streams on the same server, with and without a consumer group,
 * while the server crashes. The server's log contains every write that it has acknowledged.
 */
import { execFile, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Random } from '@barnabas/common';
import { reservePort } from '../../support/ports.js';
import { requireTools } from '../../support/tools.js';
import { compare } from './file-sink-output.js';
import type { Scenario } from './scenarios.js';

const PROGRAM = '/usr/bin/redis-server';

/** A dedicated Redis server on loopback, in a temporary directory. Installed from Debian's packages if necessary. */
export class RedisServer {
  #process: ChildProcess | undefined;

  private constructor(
    private readonly folder: string,
    readonly port: number,
  ) {}

  static async start(): Promise<RedisServer> {
    requireTools('redis');
    const server = new RedisServer(fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-redis-')), await reservePort());
    await server.up();
    return server;
  }

  /** The JSON reply to a command, or undefined while the server is down or loading. */
  async request(...command: readonly string[]): Promise<unknown> {
    const options = ['-h', '127.0.0.1', '-p', String(this.port), '--json', ...command];
    const { stdout } = await promisify(execFile)('redis-cli', options, { maxBuffer: 2 ** 30 }).catch(() => ({
      stdout: '',
    }));
    return stdout.trim() === '' || stdout.startsWith('error') ? undefined : JSON.parse(stdout);
  }

  async up(): Promise<void> {
    const locationArgs = ['--bind', '127.0.0.1', '--port', String(this.port), '--dir', this.folder];
    const child = spawn(PROGRAM, [...locationArgs, '--save', '', '--appendonly', 'yes'], { stdio: 'ignore' });
    this.#process = child;
    while ((await this.request('PING')) !== 'PONG') {
      if (child.exitCode !== null) throw new Error(`Redis ended with ${child.exitCode}`);
      await sleep(50);
    }
  }

  async crash(): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child === undefined || child.exitCode !== null) return;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }

  async stop(): Promise<void> {
    await this.crash();
    fs.rmSync(this.folder, { recursive: true });
  }
}

const SOURCES = ['alone', 'grouped'] as const;

type Entry = readonly [string, readonly string[]];

export class RedisScenario implements Scenario {
  readonly name = 'entries';
  // An entry needs a field.
  readonly poisonRecord = { sink: 'entries-out', topic: 'alone', value: '{}' };
  #count = 0;

  constructor(private readonly server: RedisServer) {}

  connectors(): ReturnType<Scenario['connectors']> {
    const place = { 'redis.uri': `redis://127.0.0.1:${this.server.port}` };
    const source = { ...place, 'connector.class': 'RedisStreamSource', 'redis.stream.name': 'entries' };
    return {
      'entries-alone': { ...source, topic: 'alone' },
      'entries-grouped': { ...source, topic: 'grouped', 'redis.stream.consumer.group': 'barnabas' },
      'entries-out': {
        ...place,
        'connector.class': 'RedisSink',
        topics: SOURCES.join(),
        'tasks.max': '2',
        'redis.keyspace': 'copy-${topic}',
      },
    };
  }

  prepare(): Promise<void> {
    return Promise.resolve();
  }

  /** A failed write either did not happen, or is found in the stream anyway. */
  async write(random: Random): Promise<void> {
    const client = spawn('redis-cli', ['-h', '127.0.0.1', '-p', String(this.server.port)], {
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    const exited = once(client, 'exit');
    client.stdin.on('error', () => undefined);
    const commands = Array.from({ length: random.below(50) }, () => `XADD entries * n ${this.#count++}\n`);
    client.stdin.end(commands.join(''));
    await exited;
  }

  async arrived(): Promise<string | undefined> {
    const lengths = await Promise.all(SOURCES.map((source) => this.server.request('XLEN', `copy-${source}`)));
    return lengths.includes(undefined) ? undefined : lengths.join(' ');
  }

  async difference(): Promise<string | undefined> {
    const written = (await this.#entries('entries')).map(([id]) => id);
    for (const source of SOURCES) {
      const copies = await this.#entries(`copy-${source}`);
      const difference = compare(
        written,
        copies.map(([, fields]) => fields[fields.indexOf('id') + 1] ?? ''),
      );
      if (difference !== undefined) return `${source}: ${difference}`;
    }
    return undefined;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  async #entries(stream: string): Promise<readonly Entry[]> {
    return ((await this.server.request('XRANGE', stream, '-', '+')) ?? []) as readonly Entry[];
  }
}
