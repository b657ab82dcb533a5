/**
 * The multi-process cluster harness: one process per node. Nodes and clients connect through a FaultyNetwork unless the
 * cluster is direct. Starts, stops and kills processes, and reports and restarts those that exit unexpectedly.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock, systemTimers } from '@barnabas/common/node';
import { FaultyNetwork } from './faulty-network.js';
import { NodeProcess } from './node-process.js';
import { reservePort } from './ports.js';
import { ownerOf } from './socket-owner.js';
import { reportOnFailure } from './test-scope.js';
import { startTimeout } from './load-clock.js';

export type Role = 'controller' | 'broker' | 'gateway';

export interface Shape {
  readonly controllers: number;
  readonly brokers: number;
  readonly gateways: number;
}

export interface ClusterOptions {
  readonly shape: Shape;
  readonly dataDir: string;
  /** Configuration of every node, as with --set. */
  readonly set: Readonly<Record<string, string | number>>;
  readonly logLevel: string;
  /** The value of --grace-ms. Default: 10,000. */
  readonly graceMs?: number;
  /** Gateways also have Kafka listeners. */
  readonly withKafka?: boolean;
  /** Brokers serve Kafka clients too. */
  readonly withKafkaBrokers?: boolean;
  /** Connects the nodes without the proxy network, for measurements. */
  readonly isDirect?: boolean;
  /** Called when a process exits that the test did not stop. If set, the node is then restarted. */
  readonly onUnexpectedExit?: (node: ClusterNode, how: string) => void;
  /** Called with the data directory of each broker, before it starts for the first time. */
  readonly prepareDisk?: (dataDir: string) => void;
  /** The program that a node runs. Undefined means this release. */
  readonly programOf?: (node: ClusterNode) => string | undefined;
  /** Nodes for which this returns true get an address, but the caller starts them. */
  readonly isDeferred?: (node: ClusterNode) => boolean;
}

/** Options for one start of one node. */
export interface StartOptions {
  /** A program that runs the node, such as `prlimit`. */
  readonly launcher?: readonly string[];
  /** Overrides the cluster's configuration. */
  readonly set?: Readonly<Record<string, string | number>>;
}

/** The network name of the workload, which runs in this process. */
export const CLIENTS = 'clients';
/** Nodes are stopped in this order, and started in reverse. */
const STOP_ORDER: readonly Role[] = ['gateway', 'broker', 'controller'];
const RESTART_AFTER_MS = 500;
const GRACE_MS = 10_000;
const REPORTED_LINES = 30;

export class ClusterNode {
  readonly name: string;
  port = 0;
  advertisedPort = 0;
  httpPort = 0;
  /** The Kafka listener's port, if the node has one. */
  kafka: { readonly port: number; readonly advertisedPort: number } | undefined;
  process: NodeProcess | undefined;
  /** Whether the test has stopped the process on purpose. */
  isExpectedToEnd = false;

  constructor(
    readonly role: Role,
    readonly id: number,
  ) {
    this.name = `${role}-${id}`;
  }

  get isRunning(): boolean {
    return this.process !== undefined && !this.process.hasExited;
  }

  get address(): string {
    return `127.0.0.1:${this.advertisedPort}`;
  }
}

export class ProcessCluster {
  readonly nodes: readonly ClusterNode[];
  readonly network: FaultyNetwork;
  /** The network names of processes other than nodes, by process id. */
  others: () => Iterable<readonly [pid: number, name: string]> = () => [];
  readonly #options: ClusterOptions;
  readonly clusterId = randomUUID();
  readonly #stopReporting = reportOnFailure(() => this.#logTails());
  #isClosing = false;

  private constructor(options: ClusterOptions) {
    const { shape } = options;
    this.#options = options;
    const nodesOf = (role: Role, count: number) =>
      Array.from({ length: count }, (_, index) => new ClusterNode(role, index + 1));
    this.nodes = [
      ...nodesOf('controller', shape.controllers),
      ...nodesOf('broker', shape.brokers),
      ...nodesOf('gateway', shape.gateways),
    ];
    this.network = new FaultyNetwork({
      clock: systemClock,
      timers: systemTimers,
      identifyCaller: (socket) => {
        const nodes = this.nodes.flatMap((node) =>
          node.isRunning ? [[node.process?.pid ?? 0, node.name] as const] : [],
        );
        const pids = new Map([...nodes, ...this.others()]);
        return pids.get(ownerOf(socket, pids.keys()) ?? 0) ?? CLIENTS;
      },
    });
  }

  /** Resolves when every process is ready. If one fails, stops the others and rejects. */
  static async start(options: ClusterOptions): Promise<ProcessCluster> {
    const cluster = new ProcessCluster(options);
    mkdirSync(path.join(options.dataDir, 'logs'), { recursive: true });
    const advertise = async ({ name }: ClusterNode, port: number) =>
      options.isDirect === true ? port : await cluster.network.open(name, port);
    for (const node of cluster.nodes) {
      node.port = await reservePort();
      node.httpPort = await reservePort();
      node.advertisedPort = await advertise(node, node.port);
      const hasKafka = { gateway: options.withKafka, broker: options.withKafkaBrokers, controller: false }[node.role];
      if (hasKafka !== true) continue;
      const port = await reservePort();
      node.kafka = { port, advertisedPort: await advertise(node, port) };
    }
    try {
      for (const node of cluster.of('broker')) options.prepareDisk?.(cluster.dataDirOf(node));
      await Promise.all(
        cluster.nodes.map(async (node) => {
          if (options.isDeferred?.(node)) return;
          await cluster.startNode(node);
          await node.process?.ready;
        }),
      );
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  dataDirOf({ name }: Pick<ClusterNode, 'name'>): string {
    return path.join(this.#options.dataDir, name);
  }

  of(role: Role): readonly ClusterNode[] {
    return this.nodes.filter((node) => node.role === role);
  }

  broker(id: number): ClusterNode | undefined {
    return this.of('broker').find((node) => node.id === id);
  }

  /** The nodes that share a machine with this one, including itself. Nodes with the same id count as one machine. */
  machineOf({ id }: ClusterNode): readonly ClusterNode[] {
    return this.nodes.filter((node) => node.id === id);
  }

  /** The value of controller.quorum.voters. */
  get voters(): string {
    return this.of('controller')
      .map(({ id, address }) => `${id}@${address}`)
      .join(',');
  }

  /** The bootstrap addresses for gRPC clients: the gateways. */
  get bootstrap(): readonly string[] {
    return this.of('gateway').map(({ address }) => address);
  }

  /** The bootstrap addresses for Kafka clients. */
  get kafkaBootstrap(): readonly string[] {
    return this.kafkaAddressesOf('gateway');
  }

  kafkaAddressesOf(role: Role): readonly string[] {
    return this.of(role).flatMap(({ kafka }) => (kafka === undefined ? [] : `127.0.0.1:${kafka.advertisedPort}`));
  }

  /** Starts the node unless it is running. Resolves when it is ready or has exited. */
  async startNode(node: ClusterNode, { launcher = [], set = {} }: StartOptions = {}): Promise<void> {
    if (node.isRunning || this.#isClosing) return;
    node.isExpectedToEnd = false;
    const program = this.#options.programOf?.(node);
    const process = new NodeProcess({
      ...(program === undefined ? {} : { program }),
      args: this.#argsOf(node, { ...this.#options.set, ...set }),
      logFile: this.#logFileOf(node),
      launcher,
    });
    node.process = process;
    void this.#watch(node, process);
    await process.ready.catch(() => {});
  }

  async kill(node: ClusterNode): Promise<void> {
    node.isExpectedToEnd = true;
    await node.process?.kill();
  }

  /** Sends SIGTERM. A process that outlasts the grace period is killed, which counts as an unexpected exit. */
  async stop(node: ClusterNode): Promise<void> {
    const { process } = node;
    if (process === undefined || process.hasExited) return;
    node.isExpectedToEnd = true;
    const timeoutMs = 3 * (this.#options.graceMs ?? GRACE_MS);
    const cancelTimeout = startTimeout(timeoutMs, () => {
      this.#options.onUnexpectedExit?.(node, `has not stopped in ${timeoutMs} ms after SIGTERM and is killed`);
      process.signal('SIGKILL');
    });
    await process.stop();
    cancelTimeout();
  }

  /** Sends SIGKILL to all nodes at once. */
  async killAll(): Promise<void> {
    for (const node of this.nodes) node.isExpectedToEnd = true;
    for (const node of this.nodes) node.process?.signal('SIGKILL');
    await Promise.all(this.nodes.flatMap(({ process }) => (process === undefined ? [] : [process.exited])));
  }

  async stopAll(): Promise<void> {
    for (const role of STOP_ORDER) await Promise.all(this.of(role).map((node) => this.stop(node)));
  }

  async startAll(): Promise<void> {
    await Promise.all(this.nodes.map((node) => this.startNode(node)));
  }

  /** Stops everything, regardless of its state. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#stopReporting();
    await this.killAll();
    await this.network.close();
  }

  async #watch(node: ClusterNode, process: NodeProcess): Promise<void> {
    const { code, signal } = await process.exited;
    if (node.isExpectedToEnd || this.#isClosing || this.#options.onUnexpectedExit === undefined) return;
    this.#options.onUnexpectedExit(node, `exited unexpectedly with ${signal ?? `code ${code}`}`);
    await sleep(RESTART_AFTER_MS);
    if (node.process === process) await this.startNode(node);
  }

  #logFileOf({ name }: ClusterNode): string {
    return path.join(this.#options.dataDir, 'logs', `${name}.log`);
  }

  #logTails(): string {
    const files = this.nodes.map((node) => this.#logFileOf(node)).filter((file) => existsSync(file));
    const tail = (file: string) => readFileSync(file, 'utf8').split('\n').slice(-REPORTED_LINES).join('\n');
    return files.map((file) => `End of ${file}:\n${tail(file)}`).join('\n');
  }

  #argsOf(node: ClusterNode, set: ClusterOptions['set']): readonly string[] {
    const { role, id, port, address, kafka } = node;
    const { logLevel, graceMs = GRACE_MS } = this.#options;
    const ports: Readonly<Record<Role, readonly string[]>> = {
      controller: ['--controller-port', String(port)],
      broker: ['--broker-port', String(port), '--set', `advertised.listeners=CLIENT://${address}`],
      gateway: ['--port', String(port)],
    };
    const kafkaPorts = {
      'kafka.listener': `127.0.0.1:${kafka?.port}`,
      'kafka.advertised.listener': `127.0.0.1:${kafka?.advertisedPort}`,
    };
    return [
      ...['start', '--role', role, '--data-dir', this.dataDirOf(node), '--node-id', String(id)],
      ...['--cluster-id', this.clusterId, '--host', '127.0.0.1', '--http-port', String(node.httpPort), ...ports[role]],
      ...['--set', `controller.quorum.voters=${this.voters}`],
      ...Object.entries({ ...(kafka && kafkaPorts), ...set }).flatMap(([key, value]) => ['--set', `${key}=${value}`]),
      ...['--log-level', logLevel, '--grace-ms', String(graceMs), '--json', '--stop-with-stdin'],
    ];
  }
}
