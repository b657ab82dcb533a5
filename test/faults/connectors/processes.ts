/** The processes that the connectors work with: a Connect worker that can be killed, and an S3-compatible store. */
import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { S3Bucket } from '@barnabas/s3';
import { reservePort } from '../../support/ports.js';
import { repository } from '../../support/node-process.js';
import { requireTools } from '../../support/tools.js';

/** Pauses a process for a while, like a suspended or overloaded machine. */
export async function freeze(pid: number | undefined, durationMs: number): Promise<void> {
  if (pid === undefined) throw new Error('the process could not be started');
  process.kill(pid, 'SIGSTOP');
  await sleep(durationMs);
  process.kill(pid, 'SIGCONT');
}

/** A Connect worker in its own process. It exits with this process, when its standard input closes. */
export class WorkerProcess {
  private constructor(
    private readonly child: ChildProcess,
    readonly url: string,
  ) {}

  static async start(bootstrap: string, logFile: string): Promise<WorkerProcess> {
    const log = fs.openSync(logFile, 'a');
    const program = path.join(repository, 'test/dist/faults/connectors/worker.js');
    const child = spawn(process.execPath, [program, bootstrap], { stdio: ['pipe', 'pipe', log] });
    fs.closeSync(log);
    if (child.stdout === null) throw new Error('the worker has no standard output');
    const [line] = (await once(createInterface({ input: child.stdout }), 'line')) as [string];
    return new WorkerProcess(child, line);
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    const exited = once(this.child, 'exit');
    this.child.kill(signal);
    await exited;
  }

  freeze(durationMs: number): Promise<void> {
    return freeze(this.child.pid, durationMs);
  }
}

/** moto and what its server needs for buckets. Its extra "server" brings much more. */
const MOTO = ['moto', 'flask', 'flask-cors', 'PyYAML', 'py-partiql-parser'];

/** moto, a stand-in for Amazon's services that keeps buckets in its memory. From PyPI, once. */
export class S3Server {
  private constructor(
    private readonly child: ChildProcess,
    readonly url: string,
  ) {}

  static async start(): Promise<S3Server> {
    const folder = path.join(repository, '.cache', 'moto');
    const program = path.join(folder, 'bin', 'moto_server');
    if (!fs.existsSync(program)) {
      requireTools('python');
      execFileSync('python3', ['-m', 'venv', folder], { stdio: 'inherit' });
      execFileSync(path.join(folder, 'bin', 'pip'), ['install', '-q', ...MOTO], { stdio: 'inherit' });
    }
    const port = await reservePort();
    const child = spawn(program, ['-H', '127.0.0.1', '-p', String(port)], { stdio: 'ignore' });
    const server = new S3Server(child, `http://127.0.0.1:${port}`);
    const responses = (): Promise<boolean> =>
      fetch(server.url).then(
        () => true,
        () => false,
      );
    while (!(await responses())) await sleep(100);
    return server;
  }

  async createBucket(bucket: string): Promise<void> {
    await this.#bucket(bucket).send({ method: 'PUT' });
  }

  /** The names of all objects with this prefix. */
  async list(bucket: string, prefix: string): Promise<string[]> {
    return (await this.#bucket(bucket).list(prefix)).map(({ name }) => name);
  }

  async get(bucket: string, name: string): Promise<ArrayBuffer> {
    const body = await this.#bucket(bucket).get(name);
    if (body === undefined) throw new Error(`s3://${bucket}/${name} does not exist`);
    return new Uint8Array(body).buffer;
  }

  #bucket(bucket: string): S3Bucket {
    const keys = { accessKeyId: 'key', secretAccessKey: 'secret' };
    return new S3Bucket({ bucket, region: 'us-east-1', endpoint: this.url, timeoutMs: 120_000, ...keys });
  }

  /** Makes the server unreachable for a while. Requests hang, and some time out. */
  freeze(durationMs: number): Promise<void> {
    return freeze(this.child.pid, durationMs);
  }

  async stop(): Promise<void> {
    const exited = once(this.child, 'exit');
    this.child.kill('SIGKILL');
    await exited;
  }
}
