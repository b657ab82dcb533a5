/**
 * Durable calls: 64 Go callers send keyed 1 KiB requests to a Go server, through a bare proxy (bare-proxy.ts) and
 * through one Barnabas process, in alternating rounds. A call counts when the server has received it. Needs Go.
 */
import { execFile, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { REQUEST_HEADERS } from '@barnabas/protocol';
import { repository } from '../support/node-process.js';
import { reservePort } from '../support/ports.js';
import { Subject } from './barnabas.js';
import { median } from './measure.js';
import { atLeast } from './result-table.js';
import type { Bench } from './result-table.js';

const ONE_WAY = '/bench.Calls/Send';
const WITH_REPLY = '/bench.Calls/Ask';

const protoOf = (name: string): string => `
  syntax = "proto3";
  package ${name};
  import "google/protobuf/empty.proto";
  message Call { string key = 1; bytes payload = 2; }
  service Calls {
    rpc Send(Call) returns (google.protobuf.Empty);
    rpc Ask(Call) returns (Call);
  }`;

const WARM_UP_SECONDS = 8;
const SECONDS = 5;
const WAITING_CALLS = 1_000_000;

/** Calls per second, and the callers' latency in milliseconds. */
interface Measured {
  readonly rate: number;
  readonly p99: number;
}

const rangeOf = (ratios: readonly number[]): string =>
  `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;

export async function benchCalls({ rows, directory, scale }: Bench): Promise<void> {
  const program = path.join(directory, 'calls');
  const cwd = path.join(repository, 'test/bench/kafka/go');
  await promisify(execFile)('go', ['build', '-o', program, './calls'], { cwd });
  const ends = spawn(program, { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface(ends.stdout)[Symbol.asyncIterator]();
  const nextLine = async (): Promise<string> => {
    const line = await lines.next();
    if (line.done === true) throw new Error('The callers failed. Their error is printed above.');
    return line.value;
  };
  const measure = async (address: string, method: string, seconds: number): Promise<Measured> => {
    ends.stdin.write(`${address} ${method} ${seconds}\n`);
    return JSON.parse(await nextLine()) as Measured;
  };
  const target = await nextLine();
  const proxy = fork(path.join(__dirname, 'bare-proxy.js'), [target, ONE_WAY, WITH_REPLY]);
  const [port] = (await once(proxy, 'message')) as [number];
  const subject = await Subject.start(directory, { name: 'calls-node' });
  /** Adds a row, and returns its ratio to the proxy. */
  const compare = async (name: string, method: string, goal: number): Promise<number> => {
    const round = async (seconds: number): Promise<{ readonly bare: Measured; readonly own: Measured }> => ({
      bare: await measure(`127.0.0.1:${port}`, method, seconds),
      own: await measure(subject.server.bootstrap, method, seconds),
    });
    await round(scale < 1 ? 1 : WARM_UP_SECONDS);
    const rounds = [await round(scale < 1 ? 1 : SECONDS)];
    while (scale >= 1 && rounds.length < 3) rounds.push(await round(SECONDS));
    const ratios = rounds.map(({ bare, own }) => own.rate / bare.rate);
    const medianOf = (side: 'bare' | 'own', figure: keyof Measured): number =>
      Math.round(median(rounds.map((one) => one[side][figure])));
    rows.add({
      name,
      value: medianOf('own', 'rate'),
      unit: 'calls/s',
      note: `${median(ratios).toFixed(2)} × a bare proxy (${rangeOf(ratios)}); p99 ${medianOf('own', 'p99')} ms, the proxy's ${medianOf('bare', 'p99')} ms`,
      goal: atLeast(median(ratios), goal, `${goal.toFixed(2)} ×`),
    });
    return median(ratios);
  };
  try {
    await register(subject, 'bench', target);
    const alone = await compare('one-way calls', ONE_WAY, 0.5);
    await compare('calls with replies', WITH_REPLY, 0.3);
    await addDeadTarget(subject, Math.ceil(WAITING_CALLS * Math.min(1, scale)));
    await compare('one-way calls beside the backlog of a dead target', ONE_WAY, 0.9 * alone);
  } finally {
    ends.stdin.end();
    proxy.disconnect();
    await subject.stop();
  }
}

async function register({ client }: Subject, name: string, target: string): Promise<void> {
  const files = [{ path: `${name}.proto`, text: protoOf(name) }];
  const service = { files, keyField: 'key', target: { url: `grpc://${target}` } };
  await client.admin().calls().registerService(service);
}

/** Registers a service whose server is not running, and stores calls for it. */
async function addDeadTarget(subject: Subject, calls: number): Promise<void> {
  await register(subject, 'dead', `127.0.0.1:${await reservePort()}`);
  const producer = subject.client.producer();
  const headers = { [REQUEST_HEADERS.method]: 'dead.Calls/Send' };
  const value = Buffer.concat([Buffer.from([0x12, 0x80, 0x08]), Buffer.alloc(1024)]);
  const send = (index: number): Promise<unknown> =>
    producer.send({ topic: 'dead.Calls', key: String(index % 10_000), value, headers });
  for (let first = 0; first < calls; first += 5_000)
    await Promise.all(Array.from({ length: Math.min(5_000, calls - first) }, (_, index) => send(first + index)));
  await producer.close();
}
