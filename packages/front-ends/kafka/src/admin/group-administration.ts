/**
 * Kafka's admin requests to list, describe and delete groups. Groups with server-side assignment have the type
 * `Consumer`, as in Kafka's newer group protocol. Clients that do not support that protocol see them as classic groups.
 */
import {
  CONSUMER_OFFSETS_TOPIC,
  KafkaWriter,
  GROUP_ORDER,
  readCoordinatorPages,
  v1,
  writeAssignment,
  writeSubscription,
} from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { authorizedGroupOperations } from '../requests/authorized-operations.js';
import {
  codeAndMessageOf,
  errorFields,
  errorResult,
  groupByTopic,
  inOrder,
  partitionsByTopic,
} from '../requests/request-handler.js';
import type { AdminPorts, RequestHandler } from '../requests/request-handler.js';
import { isClassicMember } from '../groups/group-members.js';
import type { KEYS } from '../schema/gen/table.js';

const { GroupState } = v1;
const STATES: ReadonlyMap<v1.GroupState, string> = new Map([
  [GroupState.EMPTY, 'Empty'],
  [GroupState.RECONCILING, 'PreparingRebalance'],
  [GroupState.ASSIGNING, 'CompletingRebalance'],
  [GroupState.STABLE, 'Stable'],
  [GroupState.DEAD, 'Dead'],
]);
const CONSUMERS = 'consumer';
const [CLASSIC, CONSUMER, SHARE, STREAMS] = ['Classic', 'Consumer', 'Share', 'Streams'];
/** The protocol type of streams groups, whose members are assigned tasks (streams-administration.ts). */
const STREAMS_PROTOCOL_TYPE = 'streams';

/** The state names of the newer group protocol. */
const CONSUMER_GROUP_STATES: ReadonlyMap<v1.GroupState, string> = new Map([
  ...STATES,
  [GroupState.RECONCILING, 'Reconciling'],
  [GroupState.ASSIGNING, 'Assigning'],
]);

/** ListGroups: from this version on, clients support group types. */
const FIRST_VERSION_WITH_TYPES = 5;

/** Clients query every broker and merge the responses, so only its coordinator lists a group. */
export const listGroups: RequestHandler<typeof KEYS.listGroups> = async ({ channel, version, cluster }, request) => {
  const response = await allGroups(channel).catch((error: unknown) => ({
    groups: [],
    errors: [codeAndMessageOf(error)],
  }));
  const listed = response.groups.map(({ groupId, protocolType, state, notReady }) => {
    const newer = protocolType === '' ? CONSUMER : protocolType === STREAMS_PROTOCOL_TYPE ? STREAMS : undefined;
    const groupType = version >= FIRST_VERSION_WITH_TYPES ? (newer ?? CLASSIC) : CLASSIC;
    const existing = (groupType === CLASSIC ? STATES : CONSUMER_GROUP_STATES).get(state) ?? '';
    const groupState = notReady === true ? 'NotReady' : existing;
    return { groupId, protocolType: protocolType || CONSUMERS, groupType, groupState };
  });
  // Older clients do not know about share groups.
  if (version >= FIRST_VERSION_WITH_TYPES) listed.push(...(await listedShares(channel)));
  const matchesFilter = (filter: readonly string[], name: string): boolean =>
    filter.length === 0 || filter.some((candidate) => candidate.toLowerCase() === name.toLowerCase());
  const { statesFilter, typesFilter } = request;
  return {
    errorCode: response.errors[0]?.code,
    groups: listed.filter(
      ({ groupId, groupState, groupType }) =>
        matchesFilter(statesFilter, groupState) &&
        matchesFilter(typesFilter, groupType) &&
        cluster.isListedHere(CONSUMER_OFFSETS_TOPIC, groupId),
    ),
  };
};

async function listedShares(channel: Channel) {
  const groups = await allShareGroups(channel).catch(() => []);
  return groups.map(({ groupId, consumers }) => {
    return { groupId, protocolType: 'share', groupType: SHARE, groupState: consumers === 0 ? 'Empty' : 'Stable' };
  });
}

async function describedGroups(channel: Channel, groupIds: string[]): Promise<readonly v1.DescribedGroup[]> {
  const { groups } = await channel
    .client(v1.GroupServiceDefinition)
    .describeGroups({ groupIds })
    .catch((error: unknown) => ({
      groups: groupIds.map((groupId) => v1.DescribedGroup.create({ groupId, ...errorResult(error) })),
    }));
  // Clients describe these groups with a separate request.
  return groups.map((group) => {
    if (group.protocolType !== STREAMS_PROTOCOL_TYPE) return group;
    const { groupId } = group;
    const error = { code: v1.ErrorCode.GROUP_ID_NOT_FOUND, message: `Group ${groupId} is a streams group` };
    return v1.DescribedGroup.create({ groupId, error: v1.Error.create(error) });
  });
}

/** DescribeGroups: from this version on, a missing group is an error. Older clients see it as a dead group. */
const FIRST_VERSION_WITH_NOT_FOUND = 6;

export const describeGroups: RequestHandler<typeof KEYS.describeGroups> = async (ports, request) => {
  const { channel, version } = ports;
  const groups = await describedGroups(channel, [...request.groups]);
  return {
    groups: groups.map(({ groupId, state, members, assignor, error, ...group }) => {
      const isMissing = error?.code === v1.ErrorCode.GROUP_ID_NOT_FOUND;
      const protocolType = isMissing ? '' : group.protocolType || CONSUMERS;
      return {
        ...(isMissing && version < FIRST_VERSION_WITH_NOT_FOUND ? {} : errorFields(error)),
        groupId,
        groupState: error === undefined ? STATES.get(state) : isMissing ? 'Dead' : '',
        protocolType,
        protocolData: assignor,
        authorizedOperations: operationsOf(ports, request, groupId),
        members: members.map((member) => ({
          memberId: member.memberId,
          groupInstanceId: member.instanceId || null,
          clientId: member.clientId,
          clientHost: `/${member.clientHost}`,
          // The metadata and assignments of other protocol types are opaque.
          ...(protocolType === CONSUMERS ? encodeConsumerProtocol(member) : {}),
        })),
      };
    }),
  };
};

/** Encodes the subscription and assignment in the classic consumer protocol's format. */
function encodeConsumerProtocol({ subscription, assignment }: v1.DescribedMember) {
  const [memberMetadata, memberAssignment] = [new KafkaWriter(), new KafkaWriter()];
  writeSubscription(memberMetadata, subscription?.topics ?? []);
  writeAssignment(memberAssignment, partitionsByTopic(assignment));
  return { memberMetadata: memberMetadata.build(), memberAssignment: memberAssignment.build() };
}

/** The authorized operations, if the client requested them. */
export const operationsOf = (
  ports: Pick<AdminPorts, 'permits'>,
  request: { readonly includeAuthorizedOperations: boolean },
  groupId: string,
): number | undefined => (request.includeAuthorizedOperations ? authorizedGroupOperations(ports, groupId) : undefined);

const [CLASSIC_MEMBER, CONSUMER_MEMBER] = [0, 1];

/** Describes groups of type `Consumer`. Clients fall back to DescribeGroups for other types. */
export const describeConsumerGroups: RequestHandler<typeof KEYS.consumerGroupDescribe> = async (ports, request) => {
  const groups = await describedGroups(ports.channel, [...request.groupIds]);
  return {
    groups: groups.map(({ groupId, protocolType, state, epoch, targetEpoch, assignor, members, error }) => {
      if (error !== undefined) return { groupId, ...errorFields(error) };
      if (protocolType !== '') {
        const message = `Group ${groupId} uses the classic protocol, in which the members assign the partitions`;
        return { groupId, ...errorFields({ code: v1.ErrorCode.GROUP_ID_NOT_FOUND, message }) };
      }
      return {
        groupId,
        groupState: CONSUMER_GROUP_STATES.get(state),
        groupEpoch: epoch,
        assignmentEpoch: targetEpoch,
        assignorName: assignor,
        authorizedOperations: operationsOf(ports, request, groupId),
        members: members.map(({ memberId, clientId, clientHost, subscription, ...member }) => ({
          memberId,
          instanceId: member.instanceId || null,
          rackId: member.rackId || null,
          memberEpoch: member.epoch,
          clientId,
          clientHost: `/${clientHost}`,
          subscribedTopicNames: subscription?.topics,
          subscribedTopicRegex: subscription?.pattern || null,
          assignment: { topicPartitions: toPartitions(member.assignment) },
          targetAssignment: { topicPartitions: toPartitions(member.target) },
          memberType: isClassicMember(memberId) ? CLASSIC_MEMBER : CONSUMER_MEMBER,
        })),
      };
    }),
  };
};

const toPartitions = (places: readonly v1.GroupPartition[]) =>
  groupByTopic(places).map(({ topic: topicName, partitions }) => {
    const topicId = partitions[0]?.topicId;
    return { topicId, topicName, partitions: partitions.map(({ partition }) => partition) };
  });

export const deleteGroups: RequestHandler<typeof KEYS.deleteGroups> = async ({ channel }, { groupsNames }) => {
  const groupIds = [...groupsNames];
  const errorResultFor = (error: unknown) => groupIds.map((groupId) => ({ groupId, ...errorResult(error) }));
  const { results } = await channel
    .client(v1.GroupServiceDefinition)
    .deleteGroups({ groupIds })
    .catch((error: unknown) => ({ results: errorResultFor(error) }));
  // Also try share groups, because the request does not specify the group type.
  const left = results.filter(({ error }) => error?.code === v1.ErrorCode.GROUP_ID_NOT_FOUND);
  const shares = channel.client(v1.ShareServiceDefinition);
  const { groups } =
    left.length === 0
      ? { groups: [] }
      : await shares.deleteShareGroups({ groupIds: left.map(({ groupId }) => groupId) }).catch(() => ({ groups: [] }));
  const shareErrors = new Map(groups.map(({ groupId, error }) => [groupId, error]));
  return {
    results: results.map(({ groupId, error }) => {
      return { groupId, ...errorFields(shareErrors.has(groupId) ? shareErrors.get(groupId) : error) };
    }),
  };
};

/** OffsetDelete. */
export const deleteOffsets: RequestHandler<typeof KEYS.offsetDelete> = async ({ channel }, { groupId, topics }) => {
  const partitions = topics.flatMap(({ name: topic, partitions: all }) =>
    all.map(({ partitionIndex: partition }) => v1.GroupPartition.create({ topic, partition })),
  );
  const { results, error } = await channel
    .client(v1.GroupServiceDefinition)
    .deleteOffsets({ groupId, partitions })
    .catch((thrown: unknown) => ({ results: [], ...errorResult(thrown) }));
  if (error !== undefined) return { errorCode: error.code };
  const next = inOrder(results);
  return {
    topics: topics.map(({ name, partitions: all }) => ({
      name,
      partitions: all.map(({ partitionIndex }) => ({ partitionIndex, errorCode: next()?.error?.code })),
    })),
  };
};

/** The groups of all pages, with the errors of all pages. */
export async function allGroups(channel: AdminPorts['channel']): Promise<v1.ListGroupsResponse> {
  const { items, errors } = await readCoordinatorPages(
    (page) => channel.client(v1.GroupServiceDefinition).listGroups({ states: [], ...page }),
    (response) => response.groups,
    GROUP_ORDER,
  );
  return { groups: items, errors };
}

export async function allShareGroups(channel: AdminPorts['channel']): Promise<v1.ListedShareGroup[]> {
  const { items } = await readCoordinatorPages(
    (page) => channel.client(v1.ShareServiceDefinition).listShareGroups(page),
    (response) => response.groups,
    GROUP_ORDER,
  );
  return items;
}
