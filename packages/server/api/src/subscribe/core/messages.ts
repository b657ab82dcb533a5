/** Builds the wire messages that are sent to a client. */
import { errorToProto } from '@barnabas/protocol';
import type { BarnabasError, v1 } from '@barnabas/protocol';
import type { IdentifiedPartition, MemberIdentity, Position, ServerMessage } from './types.js';

export function joinedMessage(identity: MemberIdentity, isFiltered: boolean): ServerMessage {
  return { $case: 'joined', joined: { ...identity, ...(isFiltered && { filtered: true }) } };
}

export function assignedMessage(
  memberEpoch: number,
  partitions: readonly (IdentifiedPartition & { readonly position: number; readonly positionEpoch: number })[],
): ServerMessage {
  const positions = partitions.map((owned) =>
    positionMessage(owned, { offset: owned.position, leaderEpoch: owned.positionEpoch, metadata: '' }),
  );
  return { $case: 'assigned', assigned: { memberEpoch, positions } };
}

export function revokedMessage(partitions: readonly IdentifiedPartition[], graceMs: number): ServerMessage {
  return { $case: 'revoked', revoked: { partitions: partitions.map(partitionMessage), graceMs } };
}

export function lostMessage(partitions: readonly IdentifiedPartition[], error: BarnabasError): ServerMessage {
  return { $case: 'lost', lost: { partitions: partitions.map(partitionMessage), error: errorToProto(error) } };
}

export function soughtMessage(correlationId: number, positions: v1.SubscribePosition[]): ServerMessage {
  return { $case: 'sought', sought: { correlationId, positions } };
}

export function committedMessage(
  correlationId: number,
  results: v1.CommittedOffsetResult[],
  error: BarnabasError | undefined,
): ServerMessage {
  return { $case: 'committed', committed: { correlationId, results, error: error && errorToProto(error) } };
}

export function partitionErrorMessage(partition: IdentifiedPartition | undefined, error: BarnabasError): ServerMessage {
  return {
    $case: 'partitionError',
    partitionError: { partition: partition && partitionMessage(partition), error: errorToProto(error) },
  };
}

export function missingTopicMessage(topic: string, error: BarnabasError): ServerMessage {
  return { $case: 'partitionError', partitionError: { partition: undefined, topic, error: errorToProto(error) } };
}

export function positionMessage(
  { topic, topicId, partition }: IdentifiedPartition,
  { offset, leaderEpoch, metadata }: Position,
): v1.SubscribePosition {
  return { topic, topicId, partition, offset, leaderEpoch, metadata };
}

export function partitionMessage({ topic, topicId, partition }: IdentifiedPartition): v1.GroupPartition {
  return { topic, topicId, partition };
}
