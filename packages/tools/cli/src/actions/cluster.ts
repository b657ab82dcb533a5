/** `barnabas cluster describe` and `barnabas brokers list`. */
import type { Admin, BrokerDescription, ClusterDescription, NodeDescription, TopicDescription } from '@barnabas/client';
import { toBarnabasError } from '@barnabas/protocol';
import type { Action, CommandContext } from '../command-context.js';
import type { TableParts } from '../terminal/table.js';

/** Only the versions need an active controller. The rest of the description must not wait long for one. */
const VERSIONS_TIMEOUT_MS = 3_000;

export const describeCluster: Action<object> = async (context) => {
  const [{ cluster, brokers }, nodes] = await context.withClient(async (client) => {
    const admin = client.admin();
    return [await fetchSnapshot(admin), await nodesOf(admin, context)] as const;
  });
  const { output } = context;
  if (context.json) {
    output.json({ ...cluster, brokers, nodes });
    return undefined;
  }
  const controllers = cluster.controllers.map(({ id, address }) => [
    String(id),
    address,
    id === cluster.controllerId ? 'active' : 'standby',
  ]);
  output.line(`cluster ${cluster.clusterId}`);
  output.line('');
  output.table(...brokerTable(brokers));
  output.line('');
  output.table(['controller', 'address', 'state'], controllers);
  if (nodes !== undefined) {
    output.line('');
    output.table(
      ['role', 'id', 'address', 'version'],
      nodes.map(({ role, id, address, version }) => [
        role,
        id < 0 ? '-' : String(id),
        address || '-',
        version || 'unknown',
      ]),
    );
  }
  return undefined;
};

async function nodesOf(admin: Admin, context: CommandContext): Promise<readonly NodeDescription[] | undefined> {
  try {
    return await admin.describeNodes({ timeoutMs: VERSIONS_TIMEOUT_MS });
  } catch (error) {
    context.note(`the nodes' versions are not available: ${toBarnabasError(error).message}`);
    return undefined;
  }
}

export const listBrokers: Action<object> = async (context) => {
  const { brokers } = await context.withClient((client) => fetchSnapshot(client.admin()));
  if (context.json) context.output.json(brokers);
  else if (brokers.length === 0)
    context.note('no broker has registered; start one with "barnabas start --role broker"');
  else context.output.table(...brokerTable(brokers));
  return undefined;
};

interface CountedBroker extends BrokerDescription {
  readonly leaders: number;
  readonly replicas: number;
}

interface ClusterSnapshot {
  readonly cluster: ClusterDescription;
  readonly brokers: readonly CountedBroker[];
}

async function fetchSnapshot(admin: Admin): Promise<ClusterSnapshot> {
  const [cluster, topics] = await Promise.all([admin.describeCluster(), admin.listTopics({ internal: true })]);
  return { cluster, brokers: counted(cluster.brokers, topics) };
}

function counted(brokers: readonly BrokerDescription[], topics: readonly TopicDescription[]): readonly CountedBroker[] {
  const leaders = new Map<number, number>();
  const replicas = new Map<number, number>();
  const add = (counts: Map<number, number>, id: number) => void counts.set(id, (counts.get(id) ?? 0) + 1);
  for (const { partitions } of topics) {
    for (const partition of partitions) {
      add(leaders, partition.leader);
      for (const id of partition.replicas) add(replicas, id);
    }
  }
  return brokers.map((broker) => ({
    ...broker,
    leaders: leaders.get(broker.id) ?? 0,
    replicas: replicas.get(broker.id) ?? 0,
  }));
}

function brokerTable(brokers: readonly CountedBroker[]): TableParts {
  const rows = brokers.map((broker) => [
    String(broker.id),
    broker.address,
    stateOf(broker),
    String(broker.leaders),
    String(broker.replicas),
    broker.rack,
  ]);
  return [['broker', 'address', 'state', 'leaders', 'replicas', 'rack'], rows];
}

function stateOf({ fenced, inControlledShutdown, decommissioning }: BrokerDescription): string {
  const lifecycleState = fenced ? 'fenced' : inControlledShutdown ? 'shutting down' : 'serving';
  return decommissioning ? `${lifecycleState}, decommissioning` : lifecycleState;
}
