/**
 * GroupService/ListGroups: lists the groups that this broker coordinates.
 *
 * The call fails with INVALID_REQUEST for an unknown state. The groups of an unavailable shard are omitted, and the
 * reason is added to `errors`: COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE or NOT_COORDINATOR.
 */
import { GROUP_ORDER, takeVisiblePage } from '@barnabas/protocol';
import type { AuthorizedList, ErrorMessage, v1 } from '@barnabas/protocol';
import type { ListedGroup } from '../core/index.js';
import type { GroupCoordinator, RunningShard } from '../group-coordinator.js';
import { errorOf } from '../../coordinator/request-outcome.js';
import { stateFromProto, stateToProto } from './group-states.js';

export async function listGroups(
  request: AuthorizedList<v1.ListGroupsRequest>,
  coordinator: GroupCoordinator,
): Promise<v1.ListGroupsResponse> {
  const states = new Set(request.states.map(stateFromProto));
  const errors: ErrorMessage[] = [];
  const listShard = async (shard: RunningShard): Promise<ListedGroup[]> => {
    try {
      if (shard.kind === 'none') throw shard.error;
      return await shard.runner.request((groups, _now, image) => groups.listGroups(states, image));
    } catch (error) {
      errors.push(errorOf(error));
      return [];
    }
  };
  const all = (await Promise.all(coordinator.runners().map(listShard))).flat();
  const { items, nextPageToken } = takeVisiblePage(all, request, GROUP_ORDER);
  const groups = items.map(({ groupId, state, members, protocolType, isNotReady }) => ({
    groupId,
    members,
    protocolType,
    notReady: isNotReady,
    state: stateToProto(state),
    coordinatorId: coordinator.nodeId,
  }));
  return { groups, errors, nextPageToken };
}
