/**
 * The cluster on which alerts are tried: three controllers, three brokers and a gateway, each a process of its own that
 * can be killed and started again, and the command line of an operator. Broker 3 has a small disk.
 */
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { SmallFileSystems } from '../chaos/full-disks.js';
import { command } from '../../support/command.js';
import { NodeProcess } from '../../support/node-process.js';
import { reservePorts } from '../../support/ports.js';

const ROLES = { c: 'controller', b: 'broker', g: 'gateway' } as const;
const FIRST = ['c1', 'c2', 'c3', 'b1', 'b2', 'b3', 'g1'] as const;
/** g2 is started by drills that treat a gateway badly. */
const NAMES = [...FIRST, 'g2'] as const;
export type NodeName = (typeof NAMES)[number];
/** Of Connect; started by the drill of connectors. */
const WORKER = 'w1';

/** Short, so that faults are seen soon. */
const SETTINGS: Readonly<Record<string, string | number>> = {
  'broker.session.timeout.ms': 12_000,
  'broker.heartbeat.interval.ms': 500,
  'replica.lag.time.max.ms': 4_000,
  'min.insync.replicas': 2,
  'default.replication.factor': 3,
  'offsets.topic.num.partitions': 3,
  'log.retention.check.interval.ms': 2_000,
  'log.segment.bytes': 8_388_608,
};
export const SMALL_DISK_BYTES = 600 * 1024 ** 2;
const GRACE_MS = 10_000;
const WRITTEN = 24;
const WRITE_EVERY_MS = 250;

interface Ports {
  readonly grpc: number;
  readonly http: number;
}

export interface StartOptions {
  readonly launcher?: readonly string[];
  readonly set?: Readonly<Record<string, string | number>>;
}

export class Stage {
  /** Undefined where file systems cannot be mounted. */
  readonly disks: SmallFileSystems | undefined;
  readonly client: BarnabasClient;
  readonly #running = new Map<string, NodeProcess>();
  readonly #clusterId = randomUUID();
  readonly #writers: (() => void)[] = [];

  private constructor(
    readonly directory: string,
    private readonly ports: ReadonlyMap<string, Ports>,
  ) {
    this.client = new BarnabasClient({ bootstrap: this.bootstrap, clientId: 'alerts' });
    const disks = new SmallFileSystems(SMALL_DISK_BYTES);
    try {
      disks.prepare(this.dataDir('b3'));
      this.disks = disks;
    } catch {
      disks.close();
      this.disks = undefined;
    }
  }

  static async open(directory: string): Promise<Stage> {
    fs.mkdirSync(path.join(directory, 'logs'), { recursive: true });
    const names = [...NAMES, WORKER];
    const ports = await reservePorts(2 * names.length);
    const byName = names.map((name, at) => [name, { grpc: ports[2 * at] ?? 0, http: ports[2 * at + 1] ?? 0 }] as const);
    const stage = new Stage(directory, new Map(byName));
    try {
      await Promise.all(FIRST.map((name) => stage.start(name)));
    } catch (error) {
      await stage.close();
      throw error;
    }
    return stage;
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.#portsOf('g1').grpc}`;
  }

  /** Where each process shows its metrics. */
  get targets(): Readonly<Record<string, string>> {
    return Object.fromEntries([...NAMES, WORKER].map((name) => [name, `127.0.0.1:${this.#portsOf(name).http}`]));
  }

  dataDir(name: NodeName): string {
    return path.join(this.directory, name);
  }

  grpcPort(name: NodeName): number {
    return this.#portsOf(name).grpc;
  }

  pid(name: NodeName): number {
    return this.#nodeOf(name).pid;
  }

  async start(name: NodeName, { launcher = [], set = {} }: StartOptions = {}): Promise<void> {
    const { grpc, http } = this.#portsOf(name);
    const role = ROLES[name.charAt(0) as keyof typeof ROLES];
    const port = role === 'gateway' ? '--port' : `--${role}-port`;
    const voters = ['c1', 'c2', 'c3'].map((one) => `${one.charAt(1)}@127.0.0.1:${this.#portsOf(one).grpc}`);
    const node = new NodeProcess({
      args: [
        ...['start', '--role', role, '--node-id', name.charAt(1), '--data-dir', this.dataDir(name)],
        ...['--cluster-id', this.#clusterId, port, `${grpc}`, '--http-port', `${http}`, '--host', '127.0.0.1'],
        ...['--set', `controller.quorum.voters=${voters.join()}`],
        ...Object.entries({ ...SETTINGS, ...set }).flatMap(([key, value]) => ['--set', `${key}=${value}`]),
        ...['--log-level', 'info', '--grace-ms', `${GRACE_MS}`, '--json', '--stop-with-stdin'],
      ],
      logFile: path.join(this.directory, 'logs', `${name}.log`),
      launcher,
    });
    this.#running.set(name, node);
    await node.ready;
  }

  /** A Connect worker, which ends with the drill. */
  async startWorker(): Promise<void> {
    const worker = new NodeProcess({
      args: [
        ...['--json', '--bootstrap', this.bootstrap, 'connect', 'start', '--standalone', '--stop-with-stdin'],
        ...['--set', `listeners=http://${this.targets[WORKER]}`],
      ],
      logFile: path.join(this.directory, 'logs', `${WORKER}.log`),
    });
    this.afterwards(() => worker.signal('SIGKILL'));
    await worker.ready;
    // Commands run in this process, and find the worker as an operator's do.
    process.env['BARNABAS_CONNECT_URL'] = `http://${this.targets[WORKER]}`;
  }

  async stop(name: NodeName): Promise<void> {
    await this.#nodeOf(name).stop();
  }

  async kill(...names: readonly NodeName[]): Promise<void> {
    await Promise.all(names.map((name) => this.#nodeOf(name).kill()));
  }

  async restart(name: NodeName, options: StartOptions = {}): Promise<void> {
    await this.#running.get(name)?.stop();
    await this.start(name, options);
  }

  signal(name: NodeName, signal: NodeJS.Signals): void {
    this.#nodeOf(name).signal(signal);
  }

  /** The node that leads the controllers. */
  async activeController(): Promise<NodeName> {
    const { leaderId } = await this.client.admin().describeQuorum();
    return `c${leaderId}` as NodeName;
  }

  /** `barnabas …`; what it prints. Throws if it fails, unless that is expected. `input`: lines that it reads. */
  async run(line: string, isExpectedToFail = false, input = ''): Promise<string> {
    const words = [...line.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain ?? '');
    const { code, out, err } = await command(words.slice(1), {
      bootstrap: this.bootstrap,
      stdin: Readable.from([Buffer.from(input)]),
    });
    if ((code !== 0) !== isExpectedToFail) throw new Error(`${line} ended with ${code}: ${out}${err}`);
    return out + err;
  }

  /** Writes to every partition of a topic, some records a second, whatever becomes of them, until told to stop. */
  write(topic: string): () => void {
    const producer = this.client.producer({ lingerMs: 0, deliveryTimeoutMs: 5_000, requestTimeoutMs: 2_000 });
    const timer = setInterval(() => {
      for (let n = 0; n < WRITTEN; n++) producer.send({ topic, key: `key ${n}`, value: 'a value' }).catch(() => {});
    }, WRITE_EVERY_MS);
    const stop = () => clearInterval(timer);
    this.#writers.push(stop);
    return stop;
  }

  /** Resolves when each partition of the topic has just these replicas in sync. */
  async inSync(topic: string, brokers: readonly number[]): Promise<void> {
    for (;;) {
      const [found] = await this.client.admin().describeTopics([topic]);
      const sets = found?.partitions.map(({ isr }) => isr.toSorted((a, b) => a - b).join()) ?? [];
      if (sets.length > 0 && sets.every((set) => set === brokers.join())) return;
      await sleep(200);
    }
  }

  /** Done once the drill is over. */
  afterwards(end: () => unknown): void {
    this.#writers.push(() => void end());
  }

  /** Resolves when the node's metrics were there for longer than the time between two scrapes. */
  async scraped(name: NodeName): Promise<void> {
    const url = `http://127.0.0.1:${this.#portsOf(name).http}/metrics`;
    while ((await fetch(url).catch(() => undefined))?.ok !== true) await sleep(100);
    await sleep(1_500);
  }

  /** After a drill: stops the writers. */
  rest(): void {
    for (const stop of this.#writers.splice(0)) stop();
  }

  /** After a drill that failed: everything runs, and has room; gateway 2 is as it was at first. */
  async heal(): Promise<void> {
    this.rest();
    this.disks?.makeRoom({ dataDir: this.dataDir('b3'), pid: undefined });
    for (const node of this.#running.values()) node.signal('SIGCONT');
    await this.#running.get('g2')?.kill();
    const ended = [...this.#running].filter(([, node]) => node.hasExited).map(([name]) => name as NodeName);
    await Promise.all(ended.filter((name) => name !== 'g2').map((name) => this.start(name)));
  }

  async close(): Promise<void> {
    this.rest();
    await this.client.close(0);
    for (const node of this.#running.values()) node.signal('SIGKILL');
    await Promise.all([...this.#running.values()].map(({ exited }) => exited));
    this.disks?.close();
  }

  #portsOf(name: string): Ports {
    const ports = this.ports.get(name);
    if (ports === undefined) throw new Error(`there is no ${name}`);
    return ports;
  }

  #nodeOf(name: NodeName): NodeProcess {
    const node = this.#running.get(name);
    if (node === undefined) throw new Error(`${name} has not been started`);
    return node;
  }
}
