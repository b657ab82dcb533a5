/** A cluster under load, each of whose nodes runs either an old release or this one. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode } from '../../support/process-cluster.js';
import { until } from '../../support/until.js';
import { Load, PARTITIONS, TOPIC } from './load.js';
import type { OldRelease } from './old-release.js';

const SHAPE = { controllers: 3, brokers: 3, gateways: 1 };
/** How long the load may stall after a node has restarted. */
export const TIMEOUT_MS = 120_000;
const PROGRESS = 20;

export class MixedCluster {
  private constructor(
    readonly processes: ProcessCluster,
    /** A client of this release. */
    readonly client: BarnabasClient,
    private readonly load: Load,
    private readonly upgraded: Set<ClusterNode>,
    private readonly dataDir: string,
  ) {}

  /** Starts all nodes and the load with the old release, runs the scenario, and returns the problems found. */
  static async run(
    old: OldRelease,
    dataDir: string,
    scenario: (cluster: MixedCluster) => Promise<void>,
  ): Promise<readonly string[]> {
    const problems: string[] = [];
    const upgraded = new Set<ClusterNode>();
    const processes = await ProcessCluster.start({
      shape: SHAPE,
      dataDir,
      logLevel: 'warn',
      isDirect: true,
      set: { 'offsets.topic.num.partitions': 4 },
      onUnexpectedExit: (node, how) => problems.push(`${node.name} ${how}`),
      programOf: (node) => (upgraded.has(node) ? undefined : old.program),
    });
    const { bootstrap } = processes;
    const client = new BarnabasClient({ bootstrap, clientId: 'new' });
    try {
      const before = new old.BarnabasClient({ bootstrap, clientId: 'old' });
      const configs = { 'min.insync.replicas': '2' };
      await before.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS, replicationFactor: 3, configs }]);
      const load = new Load(before);
      load.begin();
      await scenario(new MixedCluster(processes, client, load, upgraded, dataDir));
      problems.push(...(await load.finish(client)));
      console.log(`${load.acknowledged} records of the old client`);
      await client.close();
      await processes.stopAll();
    } catch (error) {
      problems.push(error instanceof Error ? (error.stack ?? error.message) : String(error));
    } finally {
      await client.close(0);
      await processes.close();
    }
    return problems;
  }

  /** All nodes, in the order of their upgrade. */
  get nodes(): readonly ClusterNode[] {
    return (['gateway', 'controller', 'broker'] as const).flatMap((role) => this.processes.of(role));
  }

  /** Restarts the nodes one at a time. The load must make progress after each. */
  async restart(nodes: readonly ClusterNode[], release: 'old' | 'new'): Promise<void> {
    for (const node of nodes) {
      await this.processes.stop(node);
      if (release === 'new') this.upgraded.add(node);
      else this.upgraded.delete(node);
      await this.processes.startNode(node);
      assert(node.isRunning, `${node.name} did not start with the ${release} release`);
      const wanted = this.load.acknowledged + PROGRESS;
      const what = `writes after the restart of ${node.name}`;
      await until(() => this.load.acknowledged >= wanted, { what, timeoutMs: TIMEOUT_MS });
      console.log(`${node.name} runs the ${release} release: ${this.load.acknowledged} records so far`);
    }
  }

  /** Starts a stopped node with this release, and kills it as soon as the condition holds. */
  async startAndKill(node: ClusterNode, what: string, condition: () => boolean): Promise<void> {
    this.upgraded.add(node);
    await this.processes.startNode(node);
    await until(condition, { what, timeoutMs: TIMEOUT_MS, intervalMs: 2 });
    await this.processes.kill(node);
  }

  /** Restarts the node with the old release, which must log the reason and exit with a failure. */
  async expectRollbackToFail(node: ClusterNode, reason: RegExp): Promise<void> {
    await this.processes.stop(node);
    const log = (): string => readFileSync(path.join(this.dataDir, 'logs', `${node.name}.log`), 'utf8');
    const start = log().length;
    this.upgraded.delete(node);
    void this.processes.startNode(node);
    node.isExpectedToEnd = true;
    await until(() => !node.isRunning, { what: `the old release of ${node.name} to exit`, timeoutMs: TIMEOUT_MS });
    const code = (await node.process?.exited)?.code ?? 0;
    assert(code > 0, `the old release of ${node.name} did not exit with a failure status`);
    const logged = (): string | undefined => reason.exec(log().slice(start))?.[0];
    await until(() => logged() !== undefined, { what: `${node.name} to log ${reason}` });
    console.log(`${node.name} exits with status ${code} on the old release: ${logged()}`);
  }

  /** Brokers apply metadata in order, so one that replicates a new topic has also applied every earlier change. */
  async waitForMetadata(): Promise<void> {
    const name = `${TOPIC}-barrier`;
    const configs = { 'min.insync.replicas': String(SHAPE.brokers) };
    await this.client.admin().createTopics([{ name, partitions: 1, replicationFactor: SHAPE.brokers, configs }]);
    const producer = this.client.producer({ acks: 'all' });
    try {
      await producer.send({ topic: name, value: 'on every broker' });
    } finally {
      await producer.close();
    }
  }

  /** Every record that has been acknowledged so far must be readable from the start of the log. */
  verifyStoredRecords(): Promise<void> {
    return this.load.readAgain();
  }
}
