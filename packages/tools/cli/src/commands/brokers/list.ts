/** `barnabas brokers list`. `cluster describe` prints the same table. */
import type { Admin, BrokerDescription, ClusterDescription } from '@barnabas/client';
import { summarizeTopics } from '@barnabas/client/internals';
import type { Action } from '../../context/command-context.js';
import type { TableParts } from '../../terminal/table.js';

export const listBrokers: Action<object> = async (context) => {
  const { brokers } = await context.withClient((client) => fetchSnapshot(client.admin()));
  if (context.json) context.output.json(brokers);
  else if (brokers.length === 0)
    context.note('no broker has registered; start one with "barnabas start --role broker"');
  else context.output.table(...brokerTable(brokers));
};

interface CountedBroker extends BrokerDescription {
  readonly leaders: number;
  readonly replicas: number;
}

interface ClusterSnapshot {
  readonly cluster: ClusterDescription;
  readonly brokers: readonly CountedBroker[];
}

export async function fetchSnapshot(admin: Admin): Promise<ClusterSnapshot> {
  const [cluster, { shares }] = await Promise.all([admin.describeCluster(), summarizeTopics(admin)]);
  const brokers = cluster.brokers.map((broker) => {
    const { leaders = 0, replicas = 0 } = shares.get(broker.id) ?? {};
    return { ...broker, leaders, replicas };
  });
  return { cluster, brokers };
}

export function brokerTable(brokers: readonly CountedBroker[]): TableParts {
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
