/** Converts brokers, replicas and controllers between API types and wire messages. */
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import { addressOf, fromWireBroker } from '../cluster/broker-conversion.js';
import type {
  BrokerDescription,
  Decommission,
  ElectedLeader,
  ElectionType,
  NewVoter,
  NodeDescription,
  PartitionReplicas,
  QuorumDescription,
  QuorumReplica,
  TopicDescription,
  TopicSelection,
} from './cluster-types.js';
import { fromWireProgress } from './mirrors.js';

export const ELECTION_TYPES: Readonly<Record<ElectionType, v1.ElectionType>> = {
  preferred: v1.ElectionType.PREFERRED,
  unclean: v1.ElectionType.UNCLEAN,
};

export function describeBroker(broker: v1.Broker): BrokerDescription {
  const { inControlledShutdown, decommissioning, machine } = broker;
  const machineField = machine === undefined ? {} : { machine };
  return { ...fromWireBroker(broker), inControlledShutdown, decommissioning, ...machineField };
}

export function fromWireTopic({ name, topicId, internal, partitions, lastGrowth }: v1.Topic): TopicDescription {
  return { name, topicId, internal, partitions, ...(lastGrowth && { lastGrowth }) };
}

export function toWireSelection(topics: readonly TopicSelection[]): v1.TopicPartitions[] {
  return topics.map(({ topic, partitions = [] }) => ({ topic, partitions: [...partitions] }));
}

/** ELECTION_NOT_NEEDED is not treated as an error. */
export function fromWireElection(result: v1.ElectLeadersResult): ElectedLeader | BarnabasError {
  const { topic, partition, leader, loss } = result;
  if (result.error === undefined) return { topic, partition, leader, elected: true, ...(loss && { loss }) };
  const error = errorFromProto(result.error);
  return error.errorName === 'ELECTION_NOT_NEEDED' ? { topic, partition, leader, elected: false } : error;
}

export function fromWireReplicas(described: v1.DescribeReplicasResult): PartitionReplicas {
  const { error, writeError, mirror, ...result } = described;
  const progress = mirror && { mirror: fromWireProgress(mirror) };
  const writeErrorField = writeError && { writeError: errorFromProto(writeError) };
  return { ...result, ...progress, ...writeErrorField, error: error === undefined ? undefined : errorFromProto(error) };
}

export function fromWireDecommission(response: v1.DecommissionBrokerResponse): Decommission {
  const { remainingPartitions, stuck } = response;
  return {
    remainingPartitions,
    stuck: stuck.map(({ topic, partition, error }) => ({
      topic,
      partition,
      error:
        error === undefined
          ? new BarnabasError('UNKNOWN_SERVER_ERROR', 'The server gave no reason')
          : errorFromProto(error),
    })),
  };
}

const NODE_ROLES = new Map<v1.NodeRole, NodeDescription['role']>([
  [v1.NodeRole.CONTROLLER, 'controller'],
  [v1.NodeRole.BROKER, 'broker'],
  [v1.NodeRole.GATEWAY, 'gateway'],
]);

/** Omits roles that this client does not know. */
export function fromWireNodes({ nodes }: v1.DescribeNodesResponse): NodeDescription[] {
  return nodes.flatMap(({ hungDisks, auditFailures, machine, rack, ...node }) => {
    const role = NODE_ROLES.get(node.role);
    return role === undefined
      ? []
      : [
          {
            ...node,
            role,
            ...(hungDisks && { hungDisks: hungDisks.disks }),
            ...(auditFailures && { auditFailures: auditFailures.failures }),
            ...(machine !== undefined && { machine }),
            ...(rack !== undefined && { rack }),
          },
        ];
  });
}

export function fromWireQuorum(response: v1.DescribeQuorumResponse): QuorumDescription {
  return {
    ...response,
    voters: response.voters.map(fromWireQuorumReplica),
    observers: response.observers.map(fromWireQuorumReplica),
  };
}

function fromWireQuorumReplica({ host, port, ...replica }: v1.QuorumReplica): QuorumReplica {
  return { ...replica, address: host === '' ? '' : addressOf({ host, port }) };
}

export function toWireVoter({ id, directoryId = '', address }: NewVoter, timeoutMs: number): v1.AddVoterRequest {
  const hostPort = address === undefined ? { host: '', port: 0 } : parseHostPort(address);
  return { id, directoryId, ...hostPort, timeoutMs };
}

function parseHostPort(address: string): { readonly host: string; readonly port: number } {
  const index = address.lastIndexOf(':');
  const host = address.slice(0, Math.max(0, index)).replace(/^\[(.*)\]$/, '$1');
  const port = Number(address.slice(index + 1));
  if (index < 1 || !Number.isInteger(port) || port < 1 || port > 65_535) {
    throw new BarnabasError('INVALID_REQUEST', `Invalid address ${JSON.stringify(address)}: expected host:port`);
  }
  return { host, port };
}
