/**
 * The cluster for alert drills, and an operator's command line. Three controllers, three brokers and a gateway run as
 * separate processes that can be killed and restarted. Broker 3 has a small disk.
 */
import path from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { SmallFileSystems } from '../chaos/full-disks.js';
import { command } from '../../support/command.js';
import { NodeProcess } from '../../support/node-process.js';
import { reservePort } from '../../support/ports.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode, StartOptions } from '../../support/process-cluster.js';
import { until } from '../../support/until.js';

const FIRST = ['c1', 'c2', 'c3', 'b1', 'b2', 'b3', 'g1'] as const;
/** g2 is started only by the drills that disrupt a gateway. */
const NAMES = [...FIRST, 'g2'] as const;
export type NodeName = (typeof NAMES)[number];
/** The Connect worker, which the connector drill starts. */
const WORKER = 'w1';

/** Short timeouts, so that faults are detected quickly. */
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
const WAIT = { timeoutMs: 300_000, intervalMs: 200 };
const WRITTEN = 24;
const WRITE_EVERY_MS = 250;

export class DrillCluster {
  readonly client: BarnabasClient;
  readonly #writers: (() => void)[] = [];

  private constructor(
    readonly directory: string,
    private readonly cluster: ProcessCluster,
    /** Undefined where file systems cannot be mounted. */
    readonly disks: SmallFileSystems | undefined,
    private readonly workerPort: number,
  ) {
    this.client = new BarnabasClient({ bootstrap: this.bootstrap, clientId: 'alerts' });
  }

  static async open(directory: string): Promise<DrillCluster> {
    const disks = smallDisk(path.join(directory, 'broker-3'));
    try {
      const cluster = await ProcessCluster.start({
        shape: { controllers: 3, brokers: 3, gateways: 2 },
        dataDir: directory,
        set: SETTINGS,
        logLevel: 'info',
        isDirect: true,
        isDeferred: ({ name }) => name === 'gateway-2',
      });
      return new DrillCluster(directory, cluster, disks, await reservePort());
    } catch (error) {
      disks?.close();
      throw error;
    }
  }

  get bootstrap(): string {
    return this.#node('g1').address;
  }

  /** The metrics address of each process. */
  get targets(): Readonly<Record<string, string>> {
    const nodes = NAMES.map((name) => [name, `127.0.0.1:${this.#node(name).httpPort}`] as const);
    return { ...Object.fromEntries(nodes), [WORKER]: `127.0.0.1:${this.workerPort}` };
  }

  dataDir(name: NodeName): string {
    return this.cluster.dataDirOf(this.#node(name));
  }

  grpcPort(name: NodeName): number {
    return this.#node(name).port;
  }

  pid(name: NodeName): number {
    return this.#process(name).pid;
  }

  async start(name: NodeName, options: StartOptions = {}): Promise<void> {
    await this.cluster.startNode(this.#node(name), options);
    await this.#process(name).ready;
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
    await this.#process(name).stop();
  }

  async kill(...names: readonly NodeName[]): Promise<void> {
    await Promise.all(names.map((name) => this.#process(name).kill()));
  }

  async restart(name: NodeName, options: StartOptions = {}): Promise<void> {
    await this.#node(name).process?.stop();
    await this.start(name, options);
  }

  signal(name: NodeName, signal: NodeJS.Signals): void {
    this.#process(name).signal(signal);
  }

  /** The active controller. */
  async activeController(): Promise<NodeName> {
    const { leaderId } = await this.client.admin().describeQuorum();
    return `c${leaderId}` as NodeName;
  }

  /** Runs `barnabas …` with `input` as standard input, and returns its output. Throws on an unexpected failure. */
  async run(line: string, isExpectedToFail = false, input = ''): Promise<string> {
    const words = [...line.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain ?? '');
    const { code, out, err } = await command(words.slice(1), {
      bootstrap: this.bootstrap,
      stdin: Readable.from([Buffer.from(input)]),
    });
    if ((code !== 0) !== isExpectedToFail) throw new Error(`${line} ended with ${code}: ${out}${err}`);
    return out + err;
  }

  /** Writes a few records per second to every partition of a topic until stopped, ignoring errors. */
  write(topic: string): () => void {
    const producer = this.client.producer({ lingerMs: 0, deliveryTimeoutMs: 5_000, requestTimeoutMs: 2_000 });
    const timer = setInterval(() => {
      for (let n = 0; n < WRITTEN; n++) producer.send({ topic, key: `key ${n}`, value: 'a value' }).catch(() => {});
    }, WRITE_EVERY_MS);
    const stop = () => clearInterval(timer);
    this.#writers.push(stop);
    return stop;
  }

  /** Resolves when each partition of the topic has exactly this ISR. */
  async inSync(topic: string, brokers: readonly number[]): Promise<void> {
    await until(
      async () => {
        const [found] = await this.client.admin().describeTopics([topic]);
        const sets = found?.partitions.map(({ isr }) => isr.toSorted((a, b) => a - b).join()) ?? [];
        return sets.length > 0 && sets.every((set) => set === brokers.join());
      },
      { ...WAIT, what: `in-sync replicas ${brokers.join()} of ${topic}` },
    );
  }

  /** Registers a cleanup for the end of the drill. */
  afterwards(end: () => unknown): void {
    this.#writers.push(() => void end());
  }

  /** Resolves when the node has served metrics for longer than one scrape interval. */
  async scraped(name: NodeName): Promise<void> {
    const url = `http://127.0.0.1:${this.#node(name).httpPort}/metrics`;
    await until(async () => (await fetch(url)).ok, { ...WAIT, what: url, retryErrors: true });
    await sleep(1_500);
  }

  /** After a drill: stops the writers. */
  rest(): void {
    for (const stop of this.#writers.splice(0)) stop();
  }

  /** After a failed drill: restarts all nodes, frees the disks, and resets gateway 2. */
  async heal(): Promise<void> {
    this.rest();
    this.disks?.freeDisk({ dataDir: this.dataDir('b3'), pid: undefined });
    for (const node of this.cluster.nodes) node.process?.signal('SIGCONT');
    await this.#node('g2').process?.kill();
    await Promise.all(FIRST.map((name) => this.start(name)));
  }

  async close(): Promise<void> {
    this.rest();
    await this.client.close(0);
    await this.cluster.close();
    this.disks?.close();
  }

  #node(name: NodeName): ClusterNode {
    const node = this.cluster.nodes.find(({ role, id }) => `${role.charAt(0)}${id}` === name);
    if (node === undefined) throw new Error(`The cluster has no node ${name}.`);
    return node;
  }

  #process(name: NodeName): NodeProcess {
    const { process } = this.#node(name);
    if (process === undefined) throw new Error(`Node ${name} has not been started.`);
    return process;
  }
}

function smallDisk(dataDir: string): SmallFileSystems | undefined {
  const disks = new SmallFileSystems(SMALL_DISK_BYTES);
  try {
    disks.prepare(dataDir);
    return disks;
  } catch {
    disks.close();
    return undefined;
  }
}
