/** A ProcessCluster of three controllers, addressed by node id, and queries about their quorum. */
import { v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode } from '../../support/process-cluster.js';
import { until } from '../../support/until.js';

type Settings = Readonly<Record<string, string | number>>;

export interface ControllersOptions {
  readonly dataDir: string;
  readonly electionTimeoutMs: number;
  readonly set?: Settings;
  /** The id of a controller that the caller runs itself. */
  readonly absent?: number;
}

const SIZE = 3;
const REQUEST_TIMEOUT_MS = 1_000;
const WAIT_MS = 120_000;

export class Controllers {
  readonly connector: Connector = createConnector();
  readonly ids = Array.from({ length: SIZE }, (_, index) => index + 1);

  private constructor(
    private readonly cluster: ProcessCluster,
    /** The configuration that all controllers share. */
    readonly settings: Settings,
  ) {}

  static async start({ dataDir, electionTimeoutMs, absent, ...options }: ControllersOptions): Promise<Controllers> {
    const set = { 'controller.quorum.election.timeout.ms': electionTimeoutMs, ...options.set };
    const cluster = await ProcessCluster.start({
      shape: { controllers: SIZE, brokers: 0, gateways: 0 },
      dataDir,
      set,
      logLevel: 'warn',
      isDirect: true,
      isDeferred: ({ id }) => id === absent,
    });
    const controllers = new Controllers(cluster, { 'controller.quorum.voters': cluster.voters, ...set });
    try {
      // The quorum is founded only once all three are running.
      if (absent === undefined) await controllers.leader();
    } catch (error) {
      await controllers.close();
      throw error;
    }
    return controllers;
  }

  get clusterId(): string {
    return this.cluster.clusterId;
  }

  address(id: number): string {
    return this.#node(id).address;
  }

  admin(id: number) {
    return this.connector.channel(this.address(id)).client(v1.AdminServiceDefinition);
  }

  /** Resolves when the controller takes part in the quorum. */
  async startOne(id: number): Promise<void> {
    await this.cluster.startNode(this.#node(id));
    await this.#node(id).process?.ready;
  }

  kill(id: number): Promise<void> {
    return this.cluster.kill(this.#node(id));
  }

  pause(id: number): void {
    this.#node(id).process?.signal('SIGSTOP');
  }

  resume(id: number): void {
    this.#node(id).process?.signal('SIGCONT');
  }

  pid(id: number): number {
    return this.#node(id).process?.pid ?? 0;
  }

  /** Waits for a leader. DescribeQuorum responds after a read barrier, so a response proves leadership. */
  leader(candidates: readonly number[] = this.ids): Promise<v1.DescribeQuorumResponse> {
    const request = (id: number) => this.admin(id).describeQuorum({}, { timeoutMs: REQUEST_TIMEOUT_MS });
    const options = { what: 'a leader of the quorum', timeoutMs: WAIT_MS, intervalMs: 5, retryErrors: true };
    return until(() => Promise.any(candidates.map(request)), options);
  }

  /** Waits until every controller has nearly caught up, so that the leader may be killed. Returns the leader's id. */
  untilLevel(): Promise<number> {
    return until(
      async () => {
        const { voters, leaderId } = await this.leader();
        const caughtUp = voters.filter(({ lag, lastContactMs }) => lag >= 0 && lag < 20 && lastContactMs >= 0);
        return caughtUp.length === SIZE && leaderId;
      },
      { what: 'all controllers to catch up', timeoutMs: WAIT_MS, intervalMs: 20 },
    );
  }

  async close(): Promise<void> {
    this.connector.close();
    await this.cluster.close();
  }

  #node(id: number): ClusterNode {
    const node = this.cluster.nodes.find((candidate) => candidate.id === id);
    if (node === undefined) throw new Error(`The quorum has no controller ${id}.`);
    return node;
  }
}
