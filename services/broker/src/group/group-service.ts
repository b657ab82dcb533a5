/** Assembles the broker's barnabas.v1.GroupService from the individual handlers. */
import { TurnGate } from '@barnabas/common';
import type { InvariantError, Timers } from '@barnabas/common';
import { service } from '@barnabas/rpc';
import type { CallContext, Handlers, ServiceRegistration } from '@barnabas/rpc';
import { ServedGroupService } from '@barnabas/api/subscribe';
import type { GroupCoordinator } from './group-coordinator.js';
import { commitOffsets } from './handlers/commit-offsets.js';
import type { JoinTransaction } from './handlers/commit-offsets.js';
import { consumerGroupHeartbeat } from './handlers/consumer-group-heartbeat.js';
import { deleteGroups } from './handlers/delete-groups.js';
import { deleteOffsets } from './handlers/delete-offsets.js';
import { describeGroups } from './handlers/describe-groups.js';
import { fetchOffsets } from './handlers/fetch-offsets.js';
import { findCoordinator } from './handlers/find-coordinator.js';
import { classicHeartbeat, joinGroup, leaveGroup, syncGroup } from './handlers/classic-groups.js';
import { listGroups } from './handlers/list-groups.js';
import { describeStreamsGroups, streamsGroupHeartbeat } from './handlers/streams-groups.js';
import { notServingError } from '../lifecycle/not-available.js';

/** Handles members' Subscribe streams. See docs/protocols/groups.md, section 8. */
export type SubscribeHandler = Handlers<typeof ServedGroupService>['subscribe'];

/**
 * `coordinator` returns undefined until the broker is registered and unfenced, and again once it stops. Subscribe
 * streams do not need it, because `subscribe` locates each group's coordinator itself.
 */
export function groupService(
  coordinator: () => GroupCoordinator | undefined,
  onFault: (fault: InvariantError) => void,
  subscribe: SubscribeHandler,
  join: JoinTransaction,
  timers: Timers,
): ServiceRegistration {
  const now = (): GroupCoordinator => {
    const current = coordinator();
    if (current !== undefined) return current;
    throw notServingError();
  };
  const [requests, responses] = [new TurnGate(timers), new TurnGate(timers)];
  /** For the calls that every member of a group makes. */
  const paced =
    <Q, R>(handle: (request: Q, coordinator: GroupCoordinator, context: CallContext) => Promise<R>) =>
    async (request: Q, context: CallContext): Promise<R> => {
      const requestTurn = requests.enter();
      if (requestTurn !== undefined) await requestTurn;
      const response = await handle(request, now(), context);
      const responseTurn = responses.enter();
      if (responseTurn !== undefined) await responseTurn;
      return response;
    };
  const handlers: Handlers<typeof ServedGroupService> = {
    subscribe,
    consumerGroupHeartbeat: paced(consumerGroupHeartbeat),
    commitOffsets: paced((request, current) => commitOffsets(request, current, join)),
    fetchOffsets: paced(fetchOffsets),
    deleteOffsets: async (request) => deleteOffsets(request, now()),
    listGroups: async (request) => listGroups(request, now()),
    describeGroups: async (request) => describeGroups(request, now()),
    deleteGroups: async (request) => deleteGroups(request, now()),
    findCoordinator: async (request) => findCoordinator(request, now()),
    joinGroup: paced(joinGroup),
    syncGroup: paced(syncGroup),
    heartbeat: paced(classicHeartbeat),
    leaveGroup: paced(leaveGroup),
    streamsGroupHeartbeat: paced(streamsGroupHeartbeat),
    describeStreamsGroups: async (request) => describeStreamsGroups(request, now()),
  };
  return service(ServedGroupService, handlers, onFault);
}
