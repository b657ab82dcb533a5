/**
 * Builds the heartbeat response for a streams group member: its tasks, any conditions that block the group, and the
 * endpoints for querying state.
 */
import { v1 } from '@barnabas/protocol';
import { STATIC_LEAVING_EPOCH } from '../state/group-image.js';
import type { GroupImage } from '../state/group-image.js';
import { hashOfText } from '../subscription.js';
import { NO_STREAMS, sortedStreamsMembers } from '../state/streams-image.js';
import type { StreamsImage } from '../state/streams-image.js';
import type { StreamsResponse, StreamsHeartbeat } from './streams-request.js';
import { topologyOf } from './streams-target-assignment.js';
import type { StreamsContext } from './streams-target-assignment.js';
import { parseTaskKey, toTasks } from '../state/tasks.js';
import type { TaskKey, TaskRole } from '../state/tasks.js';
import type { ConfiguredTopology } from './topology.js';

const { StreamsStatusCode } = v1;

export function buildStreamsResponse(
  request: StreamsHeartbeat,
  group: GroupImage,
  context: StreamsContext,
): StreamsResponse {
  const { settings, image } = context;
  const { heartbeatIntervalMs, taskOffsetIntervalMs, acceptableRecoveryLag } = settings.streamsOf(group.id);
  const { streams = NO_STREAMS } = group;
  const member = streams.members.get(request.memberId);
  const topology = topologyOf(group, image);
  const { epoch: endpointsEpoch, endpoints } = endpointsOf(streams, topology);
  return {
    memberEpoch: member?.epoch ?? 0,
    heartbeatIntervalMs,
    assignment: toTasks(member?.assigned.keys() ?? []),
    assignmentVersion: member?.assignmentVersion ?? 0,
    statuses: statusesOf(group, member?.topologyEpoch ?? 0, topology, context),
    topicsToCreate: [...(topology?.topicsToCreate ?? [])],
    endpointsEpoch,
    endpoints: request.endpointsEpoch === endpointsEpoch ? [] : endpoints,
    taskOffsetIntervalMs,
    acceptableRecoveryLag,
  };
}

/** The response for a member that has left. */
export const leftGroupResponse = (memberEpoch: number): StreamsResponse =>
  v1.StreamsGroupHeartbeatResponse.create({ memberEpoch });

function statusesOf(
  { id, epoch, targetEpoch, streams }: GroupImage,
  topologyEpoch: number,
  topology: ConfiguredTopology | undefined,
  { isDelayed }: StreamsContext,
): v1.StreamsStatus[] {
  const statuses: v1.StreamsStatus[] = [];
  const newest = streams?.topology?.epoch ?? 0;
  if (topologyEpoch < newest) {
    const detail = `The member has topology epoch ${topologyEpoch}, but others have ${newest}. Upgrade this instance to the latest version of the application.`;
    statuses.push({ code: StreamsStatusCode.STALE_TOPOLOGY, detail });
  }
  if (epoch > targetEpoch && isDelayed(id)) {
    const detail = 'Task assignment is delayed briefly so that other members can join';
    statuses.push({ code: StreamsStatusCode.ASSIGNMENT_DELAYED, detail });
  }
  if (topology?.problem !== undefined) statuses.push(topology.problem);
  if (streams !== undefined && streams.shutdownBy !== '') {
    const detail = `Member ${streams.shutdownBy} has requested that the application shut down`;
    statuses.push({ code: StreamsStatusCode.SHUTDOWN_APPLICATION, detail });
  }
  return statuses;
}

interface Endpoints {
  /** A hash that changes when the endpoints do, or 0 if there are none. */
  readonly epoch: number;
  readonly endpoints: v1.StreamsEndpointPartitions[];
}

const NO_ENDPOINTS: Endpoints = { epoch: 0, endpoints: [] };
const MAX_INT32 = 2 ** 31 - 1;

/** Cached, because every heartbeat needs the endpoints and assignments rarely change. */
const cache = new WeakMap<StreamsImage, { readonly topology: ConfiguredTopology; readonly found: Endpoints }>();

function endpointsOf(streams: StreamsImage, topology: ConfiguredTopology | undefined): Endpoints {
  if (topology === undefined || streams.endpoints === 0) return NO_ENDPOINTS;
  const before = cache.get(streams);
  if (before?.topology === topology) return before.found;
  const endpoints = sortedStreamsMembers(streams).flatMap(({ userEndpoint: endpoint, epoch, assigned }) => {
    if (endpoint === undefined || epoch === STATIC_LEAVING_EPOCH) return [];
    const partitionsOf = (role: TaskRole) => readByTasks(assigned.keys(), role, topology);
    return [{ endpoint, active: partitionsOf('active'), standby: partitionsOf('standby') }];
  });
  const found =
    endpoints.length === 0
      ? NO_ENDPOINTS
      : { epoch: 1 + (hashOfText(JSON.stringify(endpoints)) % MAX_INT32), endpoints };
  cache.set(streams, { topology, found });
  return found;
}

/** The partitions that tasks in this role read. */
export function readByTasks(
  keys: Iterable<TaskKey>,
  wanted: TaskRole,
  { subtopologies }: Pick<ConfiguredTopology, 'subtopologies'>,
): v1.StreamsTopicPartitions[] {
  const topics = new Map<string, number[]>();
  for (const { role, subtopologyId, partition } of Array.from(keys, parseTaskKey)) {
    if (role !== wanted) continue;
    for (const { name, partitions } of subtopologies.find(({ id }) => id === subtopologyId)?.topics ?? []) {
      if (partition >= partitions) continue;
      if (topics.get(name)?.push(partition) === undefined) topics.set(name, [partition]);
    }
  }
  return [...topics].sort().map(([topic, partitions]) => ({ topic, partitions: partitions.sort((a, b) => a - b) }));
}
