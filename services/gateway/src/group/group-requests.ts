/**
 * The unary calls of GroupService on a gateway. Each is routed to its group's coordinator, and transient failures are
 * retried until the caller's deadline.
 *
 *   one group        ConsumerGroupHeartbeat, StreamsGroupHeartbeat, CommitOffsets, FetchOffsets, DeleteOffsets, and
 *                    the calls for client-side assignment: JoinGroup, SyncGroup, Heartbeat, LeaveGroup
 *   several groups   DescribeGroups, DescribeStreamsGroups, DeleteGroups: sent to all coordinators in parallel
 *   all groups       ListGroups: sent to all unfenced brokers; those that do not respond are listed in `errors`
 *   any broker       FindCoordinator
 *
 * As on a broker, coordinator errors are returned in the `error` field of the response or of the group. The calls
 * themselves fail only with INVALID_REQUEST (too many groups).
 */
import { mapPaced } from '@barnabas/common/system';
import { GroupCalls } from '@barnabas/client/internals';
import type { ClusterRouter, GroupCallOptions, WholeGroupClient } from '@barnabas/client/internals';
import { timeToTry } from '@barnabas/api/log';
import {
  BarnabasError,
  errorFromProto,
  errorToProto,
  collectPage,
  GROUP_ORDER,
  toBarnabasError,
  v1,
} from '@barnabas/protocol';
import type { AuthorizedList } from '@barnabas/protocol';
import { forwardWrite, peerHost } from '@barnabas/rpc';
import type { CallContext, CallOptions, Handlers } from '@barnabas/rpc';

export interface GroupRequestParts {
  readonly router: ClusterRouter;
}

type Context = Pick<CallContext, 'timeoutMs' | 'signal' | 'peer'> & Partial<Pick<CallContext, 'caller' | 'headers'>>;
type UnaryMethods = Omit<Handlers<typeof v1.GroupServiceDefinition>, 'subscribe'>;

const MAX_GROUPS = 10_000;

export function groupRequests({ router }: GroupRequestParts): UnaryMethods {
  return {
    consumerGroupHeartbeat: (request, context) => {
      // The coordinator sees the gateway as its peer, so pass on the client's host when a member joins.
      const { clientHost = request.memberEpoch === 0 ? peerHost(context.peer) : undefined } = request;
      const located = { ...request, clientHost };
      return callCoordinator(router, request.groupId, context, emptyHeartbeat, (client, options) =>
        client.consumerGroupHeartbeat(located, options),
      );
    },
    commitOffsets: (request, context) =>
      callCoordinator(router, request.groupId, context, emptyResults, (client, options) =>
        client.commitOffsets(request, isOrdered(request) ? { ...options, headers: {} } : options),
      ),
    fetchOffsets: (request, context) =>
      callCoordinator(router, request.groupId, context, emptyOffsets, (client, options) =>
        client.fetchOffsets(request, options),
      ),
    deleteOffsets: (request, context) =>
      callCoordinator<v1.DeleteOffsetsResponse>(router, request.groupId, context, emptyResults, (client, options) =>
        client.deleteOffsets(request, options),
      ),
    listGroups: (request, context) => listGroups(router, request, context),
    describeGroups: (request, context) => describeGroups(router, request, context),
    deleteGroups: (request, context) => deleteGroups(router, request, context),
    findCoordinator: (request, context) =>
      router.callAnyNode((node, options) => node.client(v1.GroupServiceDefinition).findCoordinator(request, options), {
        timeoutMs: timeToTry(context),
      }),
    joinGroup: (request, context) => {
      const { clientHost = peerHost(context.peer) } = request;
      return callCoordinator(
        router,
        request.groupId,
        context,
        (error) => v1.JoinGroupResponse.create({ error }),
        (client, options) => client.joinGroup({ ...request, clientHost }, options),
      );
    },
    syncGroup: (request, context) =>
      callCoordinator(
        router,
        request.groupId,
        context,
        (error) => v1.SyncGroupResponse.create({ error }),
        (client, options) => client.syncGroup(request, options),
      ),
    heartbeat: (request, context) =>
      callCoordinator(router, request.groupId, context, toErrorResponse, (client, options) =>
        client.heartbeat(request, options),
      ),
    leaveGroup: (request, context) =>
      callCoordinator(router, request.groupId, context, toErrorResponse, (client, options) =>
        client.leaveGroup(request, options),
      ),
    streamsGroupHeartbeat: (request, context) => {
      const { clientHost = request.memberEpoch === 0 ? peerHost(context.peer) : undefined } = request;
      return callCoordinator(
        router,
        request.groupId,
        context,
        (error) => v1.StreamsGroupHeartbeatResponse.create({ memberEpoch: request.memberEpoch, error }),
        (client, options) => client.streamsGroupHeartbeat({ ...request, clientHost }, options),
      );
    },
    describeStreamsGroups: async ({ groupIds }, context) => {
      checkCount(groupIds);
      const groups = mapPaced(groupIds, (groupId) =>
        callCoordinator(
          router,
          groupId,
          context,
          (error) => v1.DescribedStreamsGroup.create({ groupId, error }),
          async (client, options) => {
            const { groups: found } = await client.describeStreamsGroups({ groupIds: [groupId] }, options);
            return found[0] ?? v1.DescribedStreamsGroup.create({ groupId });
          },
        ),
      );
      return { groups: await groups };
    },
  };
}

/** Whether the coordinator orders the commit by its rewinds and offsets, however late it is. */
function isOrdered({ memberId, offsets }: v1.CommitOffsetsRequest): boolean {
  return memberId !== '' && offsets.every(({ replaces }) => replaces !== true);
}

interface ResponseWithError {
  readonly error?: v1.Error | undefined;
}

/** Calls the coordinator of one group. Errors are returned in the response rather than thrown. */
async function callCoordinator<T extends ResponseWithError>(
  router: ClusterRouter,
  groupId: string,
  context: Context,
  errorResponse: (error: v1.Error) => T,
  send: (client: WholeGroupClient, options: CallOptions) => Promise<T>,
): Promise<T> {
  try {
    return await forwardWrite(router.environment.clock, context, (headers) =>
      new GroupCalls(router, groupId).call(
        (client, options) => send(client as WholeGroupClient, { ...options, headers: headers() }),
        optionsOf(context),
      ),
    );
  } catch (error) {
    return errorResponse(errorToProto(toBarnabasError(error)));
  }
}

function optionsOf(context: Context): GroupCallOptions {
  return { timeoutMs: timeToTry(context), signal: context.signal, onBehalfOf: context.caller };
}

async function describeGroups(
  router: ClusterRouter,
  { groupIds }: v1.DescribeGroupsRequest,
  context: Context,
): Promise<v1.DescribeGroupsResponse> {
  checkCount(groupIds);
  return { groups: await mapPaced(groupIds, (groupId) => describeGroup(router, groupId, context)) };
}

async function describeGroup(router: ClusterRouter, groupId: string, context: Context): Promise<v1.DescribedGroup> {
  let group = v1.DescribedGroup.create({ groupId, coordinatorId: -1 });
  const { error } = await callCoordinator<ResponseWithError>(
    router,
    groupId,
    context,
    (rejection) => ({ error: rejection }),
    async (client, options) => {
      const { groups } = await client.describeGroups({ groupIds: [groupId] }, options);
      group = groups[0] ?? group;
      // Return the group's error as the call's error, so that retriable ones are retried.
      return { error: group.error };
    },
  );
  return { ...group, error };
}

async function deleteGroups(
  router: ClusterRouter,
  { groupIds }: v1.DeleteGroupsRequest,
  context: Context,
): Promise<v1.DeleteGroupsResponse> {
  checkCount(groupIds);
  const results = await mapPaced(groupIds, async (groupId) => {
    const { error } = await callCoordinator<ResponseWithError>(
      router,
      groupId,
      context,
      (rejection) => ({ error: rejection }),
      async (client, options) => {
        const { results: deleted } = await client.deleteGroups({ groupIds: [groupId] }, options);
        return { error: deleted[0]?.error };
      },
    );
    return { groupId, error };
  });
  return { results };
}

async function listGroups(
  router: ClusterRouter,
  request: AuthorizedList<v1.ListGroupsRequest>,
  context: Context,
): Promise<v1.ListGroupsResponse> {
  const options = { timeoutMs: timeToTry(context), signal: context.signal, onBehalfOf: context.caller };
  const brokers = [...router.view.brokers.values()].filter(({ fenced }) => !fenced);
  const { items, ...rest } = await collectPage(brokers, request, GROUP_ORDER, async ({ id, address }, page) => {
    try {
      const client = router.channel(address).client(v1.GroupServiceDefinition);
      const { groups, errors, nextPageToken } = await client.listGroups({ states: request.states, ...page }, options);
      return { items: groups, errors: errors.filter(isReportable), nextPageToken };
    } catch (thrown) {
      const error = toBarnabasError(thrown);
      // Every broker would reject an invalid request, so fail the whole call.
      if (error.errorName === 'INVALID_REQUEST') throw error;
      return {
        items: [],
        errors: [errorToProto(noResponse(id, error))].filter(isReportable),
        nextPageToken: undefined,
      };
    }
  });
  return { groups: items, ...rest };
}

/** Ignores NOT_COORDINATOR: a shard that has just moved is listed by its new broker. */
function isReportable(error: v1.Error): boolean {
  return errorFromProto(error).errorName !== 'NOT_COORDINATOR';
}

function noResponse(brokerId: number, error: BarnabasError): BarnabasError {
  return new BarnabasError(
    error.errorName,
    `Cannot list the groups that broker ${brokerId} coordinates: ${error.message}`,
    {
      brokerId,
    },
  );
}

function checkCount(groupIds: readonly string[]): void {
  if (groupIds.length >= 1 && groupIds.length <= MAX_GROUPS) return;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `A request must name 1 to ${MAX_GROUPS} groups, not ${groupIds.length}. Split larger requests.`,
  );
}

function emptyHeartbeat(error: v1.Error): v1.ConsumerGroupHeartbeatResponse {
  return v1.ConsumerGroupHeartbeatResponse.create({ error });
}

const toErrorResponse = (error: v1.Error): { readonly error: v1.Error } => ({ error });

function emptyResults(error: v1.Error): { results: v1.CommittedOffsetResult[]; error: v1.Error } {
  return { results: [], error };
}

function emptyOffsets(error: v1.Error): v1.FetchOffsetsResponse {
  return { offsets: [], error };
}
