/**
 * The writes to coordinators that other nodes forward, and the state that each one overwrites.
 * Protocol: docs/protocols/wire.md, section 10.
 */
import type { Clock } from '@barnabas/common';
import type { MetadataSource } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import { orderWrites } from '@barnabas/rpc';
import type { ServiceRegistration, WriteTarget, WriteTargets } from '@barnabas/rpc';
import { completePartition } from '../group/group-partitions.js';

interface Node {
  readonly clock: Clock;
  readonly nodeId: number;
  readonly source: Pick<MetadataSource, 'image'>;
}

const wholeGroups = ({ groupIds }: { readonly groupIds: readonly string[] }): WriteTarget[] =>
  groupIds.map((resource) => ({ resource }));

const transaction = ({ transactionalId }: { readonly transactionalId: string }): WriteTarget[] => [
  { resource: transactionalId },
];

const TRANSACTION_WRITES: WriteTargets<v1.TransactionServiceDefinition> = {
  initTransactions: transaction,
  addParticipants: transaction,
  // The epoch orders these among the writes of their producer.
  endTransaction: () => [],
  completeTransaction: transaction,
  abortTransaction: transaction,
};

const SHARE_WRITES: WriteTargets<v1.ShareServiceDefinition> = {
  alterShareGroupOffsets: ({ groupId }) => [{ resource: groupId, parts: ['offsets'] }],
  alterShareGroupConfig: ({ groupId }) => [{ resource: groupId, parts: ['config'] }],
  pauseShareGroup: ({ groupId }) => [{ resource: groupId, parts: ['config'] }],
  writeShareGroupState: ({ state }) => [{ resource: state?.groupId ?? '', parts: ['offsets'] }],
  deleteShareGroups: wholeGroups,
};

function groupWrites({ source }: Node): WriteTargets<v1.GroupServiceDefinition> {
  const partOf = (place: v1.GroupPartition | undefined): string =>
    place === undefined ? '' : `${completePartition(place, source.image).topicId}/${place.partition}`;
  return {
    commitOffsets: ({ groupId, offsets }) => [
      { resource: groupId, parts: offsets.map(({ partition }) => partOf(partition)) },
    ],
    deleteOffsets: ({ groupId, partitions }) => [{ resource: groupId, parts: partitions.map(partOf) }],
    deleteGroups: wholeGroups,
  };
}

/** Returns other services unchanged. */
export function orderCoordinatorWrites(registration: ServiceRegistration, node: Node): ServiceRegistration {
  switch (registration.definition.fullName) {
    case v1.GroupServiceDefinition.fullName:
      return orderWrites<v1.GroupServiceDefinition>(registration, node, groupWrites(node));
    case v1.TransactionServiceDefinition.fullName:
      return orderWrites<v1.TransactionServiceDefinition>(registration, node, TRANSACTION_WRITES);
    case v1.ShareServiceDefinition.fullName:
      return orderWrites<v1.ShareServiceDefinition>(registration, node, SHARE_WRITES);
    default:
      return registration;
  }
}
