/** `barnabas cluster describe`. */
import type { Admin, ClusterDescription, NodeDescription } from '@barnabas/client';
import { toBarnabasError } from '@barnabas/protocol';
import type { Action, CommandContext } from '../../context/command-context.js';
import { brokerTable, fetchSnapshot } from '../brokers/list.js';

/** Only the versions and the controllers' states need an active controller. The rest of the description must not wait long for one. */
const VERSIONS_TIMEOUT_MS = 3_000;
/** The leader hears from a running voter ten times per election timeout, which is 1 s by default. */
const UNREACHABLE_AFTER_MS = 3_000;

export const describeCluster: Action<object> = async (context) => {
  const { cluster, brokers, nodes, controllers } = await context.withClient(async (client) => {
    const admin = client.admin();
    const snapshot = await fetchSnapshot(admin);
    const [versions, states] = await Promise.all([nodesOf(admin, context), controllersOf(admin, snapshot.cluster)]);
    return { ...snapshot, nodes: versions, controllers: states };
  });
  const { output } = context;
  if (context.json) {
    output.json({ ...cluster, controllers, brokers, nodes });
    return undefined;
  }
  output.line(`cluster ${cluster.clusterId}`);
  output.line('');
  output.table(...brokerTable(brokers));
  output.line('');
  output.table(
    ['controller', 'address', 'state'],
    controllers.map(({ id, address, state }) => [String(id), address, state]),
  );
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

/** Only the active controller knows which voters respond. */
async function controllersOf(admin: Admin, { controllers, controllerId }: ClusterDescription) {
  const quorum = await admin.describeQuorum({ timeoutMs: VERSIONS_TIMEOUT_MS }).catch(toBarnabasError);
  const stateOf = (id: number): string => {
    if ('errorName' in quorum) {
      if (quorum.errorName !== 'CLUSTER_AUTHORIZATION_FAILED') return 'unknown';
      return id === controllerId ? 'active' : 'standby';
    }
    if (id === quorum.leaderId) return 'active';
    const silentMs = quorum.voters.find((voter) => voter.id === id)?.lastContactMs;
    if (silentMs === undefined) return 'observer';
    return silentMs < 0 || silentMs > UNREACHABLE_AFTER_MS ? 'unreachable' : 'standby';
  };
  return controllers.map((controller) => ({ ...controller, state: stateOf(controller.id) }));
}

async function nodesOf(admin: Admin, context: CommandContext): Promise<readonly NodeDescription[] | undefined> {
  try {
    return await admin.describeNodes({ timeoutMs: VERSIONS_TIMEOUT_MS });
  } catch (error) {
    context.note(`the nodes' versions are not available: ${toBarnabasError(error).message}`);
    return undefined;
  }
}
