/**
 * ShareService as served by every node: forwards calls and relays streams to the share group's coordinator. A call that
 * another node has already forwarded is handled by `local`.
 *
 * Once started, a stream ends when the coordinator's stream does, and the client opens a new one. Errors of unary calls
 * are returned in the response message.
 */
import { mapPaced } from '@barnabas/common/system';
import { callCoordinator } from '@barnabas/client/internals';
import type { ClusterRouter } from '@barnabas/client/internals';
import { FORWARDED_HEADERS, isForwarded } from '../../forwarding.js';
import {
  BarnabasError,
  SHARE_GROUP_STATE_TOPIC,
  errorToProto,
  toBarnabasError,
  v1,
  collectPage,
  GROUP_ORDER,
} from '@barnabas/protocol';
import type { AuthorizedList } from '@barnabas/protocol';
import { forwardWrite } from '@barnabas/rpc';
import type { CallContext, CallOptions, Handlers, ServiceClient } from '@barnabas/rpc';
import { ShareRelay } from './share-relay.js';

type ShareHandlers = Handlers<typeof v1.ShareServiceDefinition>;
type Stub = ServiceClient<typeof v1.ShareServiceDefinition>;

export interface RoutedSharesParts {
  readonly router: ClusterRouter;
  /** The coordinator of this node; absent on gateways. */
  readonly local?: ShareHandlers;
}

const MAX_GROUPS = 1_000;
const DEFAULT_TIMEOUT_MS = 30_000;
/** The rest of the caller's time is left for the response to reach it. */
const TIME_SHARE = 0.8;

export class RoutedShares {
  readonly #relays = new Set<ShareRelay>();
  #rejection: BarnabasError | undefined;

  constructor(private readonly parts: RoutedSharesParts) {}

  readonly handlers: ShareHandlers = {
    shareConsume: (stream, context) => {
      const local = this.#localFor(context);
      if (local !== undefined) {
        local.shareConsume(stream, context);
        return;
      }
      if (this.#rejection !== undefined) throw this.#rejection;
      const relay = new ShareRelay(stream, context, this.parts.router, () => this.#relays.delete(relay));
      this.#relays.add(relay);
    },
    listShareGroups: (request, context) =>
      this.#localFor(context)?.listShareGroups(request, context) ?? this.#list(request, context),
    describeShareGroups: (request, context) =>
      this.#localFor(context)?.describeShareGroups(request, context) ?? this.#describe(request, context),
    alterShareGroupOffsets: (request, context) =>
      this.#localFor(context)?.alterShareGroupOffsets(request, context) ??
      this.#request(request.groupId, context, (stub, options) => stub.alterShareGroupOffsets(request, options)),
    alterShareGroupConfig: (request, context) =>
      this.#localFor(context)?.alterShareGroupConfig(request, context) ??
      this.#request(request.groupId, context, (stub, options) => stub.alterShareGroupConfig(request, options)),
    deleteShareGroups: (request, context) =>
      this.#localFor(context)?.deleteShareGroups(request, context) ?? this.#delete(request, context),
    readShareGroupState: async (request, context) =>
      this.#localFor(context)?.readShareGroupState(request, context) ?? {
        state: undefined,
        ...(await this.#request(request.groupId, context, (stub, options) =>
          stub.readShareGroupState(request, options),
        )),
      },
    writeShareGroupState: (request, context) =>
      this.#localFor(context)?.writeShareGroupState(request, context) ??
      this.#request(request.state?.groupId ?? '', context, (stub, options) =>
        stub.writeShareGroupState(request, options),
      ),
    pauseShareGroup: (request, context) =>
      this.#localFor(context)?.pauseShareGroup(request, context) ??
      this.#request(request.groupId, context, (stub, options) => stub.pauseShareGroup(request, options)),
    listDeadLetters: async (request, context) =>
      this.#localFor(context)?.listDeadLetters(request, context) ?? {
        ...v1.ListDeadLettersResponse.create(),
        ...(await this.#request(request.groupId, context, (stub, options) => stub.listDeadLetters(request, options))),
      },
    redriveDeadLetters: async (request, context) =>
      this.#localFor(context)?.redriveDeadLetters(request, context) ?? {
        ...v1.RedriveDeadLettersResponse.create(),
        ...(await this.#request(request.groupId, context, (stub, options) =>
          stub.redriveDeadLetters(request, options),
        )),
      },
    discardDeadLetters: async (request, context) =>
      this.#localFor(context)?.discardDeadLetters(request, context) ?? {
        ...v1.DiscardDeadLettersResponse.create(),
        ...(await this.#request(request.groupId, context, (stub, options) =>
          stub.discardDeadLetters(request, options),
        )),
      },
  };

  /** Ends all streams. Their clients resume on another node. */
  stop(error: BarnabasError): void {
    this.#rejection = error;
    for (const relay of [...this.#relays]) relay.stop(error);
  }

  #localFor(context: CallContext): ShareHandlers | undefined {
    if (!isForwarded(context)) return undefined;
    if (this.parts.local !== undefined) return this.parts.local;
    throw new BarnabasError('NOT_COORDINATOR', 'A gateway does not coordinate share groups');
  }

  /** Calls the coordinator of one group. An error is returned as a response. */
  async #request<T extends { readonly error: v1.Error | undefined }>(
    groupId: string,
    context: CallContext,
    send: (stub: Stub, options: CallOptions) => Promise<T>,
  ): Promise<T | { readonly error: v1.Error }> {
    const { router } = this.parts;
    try {
      const place = { topic: SHARE_GROUP_STATE_TOPIC, id: groupId };
      return await forwardWrite(router.environment.clock, context, (headers) =>
        callCoordinator(router, place, timeToTry(context), (channel, options) =>
          send(channel.client(v1.ShareServiceDefinition), {
            ...options,
            headers: { ...FORWARDED_HEADERS, ...headers() },
            onBehalfOf: context.caller,
          }),
        ),
      );
    } catch (error) {
      return { error: errorToProto(toBarnabasError(error)) };
    }
  }

  async #describe(
    { groupIds }: v1.DescribeShareGroupsRequest,
    context: CallContext,
  ): Promise<v1.DescribeShareGroupsResponse> {
    checkCount(groupIds);
    const describe = async (groupId: string): Promise<v1.DescribedShareGroup> => {
      const nothing = v1.DescribedShareGroup.create({ groupId, coordinatorId: -1 });
      const found = await this.#request(groupId, context, async (stub, options) => {
        const { groups } = await stub.describeShareGroups({ groupIds: [groupId] }, options);
        return groups[0] ?? nothing;
      });
      return { ...nothing, ...found };
    };
    return { groups: await mapPaced(groupIds, describe) };
  }

  async #delete(
    { groupIds }: v1.DeleteShareGroupsRequest,
    context: CallContext,
  ): Promise<v1.DeleteShareGroupsResponse> {
    checkCount(groupIds);
    const remove = async (groupId: string): Promise<v1.DeletedShareGroup> => {
      const { error } = await this.#request(groupId, context, async (stub, options) => {
        const { groups } = await stub.deleteShareGroups({ groupIds: [groupId] }, options);
        return { error: groups[0]?.error };
      });
      return { groupId, error };
    };
    return { groups: await mapPaced(groupIds, remove) };
  }

  async #list(
    request: AuthorizedList<v1.ListShareGroupsRequest>,
    context: CallContext,
  ): Promise<v1.ListShareGroupsResponse> {
    const { router } = this.parts;
    const { withTotals, totalsGroupId } = request;
    const brokers = [...router.view.brokers.values()].filter(({ fenced }) => !fenced);
    const options = { timeoutMs: timeToTry(context), headers: FORWARDED_HEADERS, onBehalfOf: context.caller };
    const { items, ...rest } = await collectPage(brokers, request, GROUP_ORDER, async ({ address }, page) => {
      try {
        const stub = router.channel(address).client(v1.ShareServiceDefinition);
        const { groups, errors, nextPageToken } = await stub.listShareGroups(
          { withTotals, totalsGroupId, ...page },
          options,
        );
        return { items: groups, errors, nextPageToken };
      } catch (error) {
        return { items: [], errors: [errorToProto(toBarnabasError(error))], nextPageToken: undefined };
      }
    });
    return { groups: items, ...rest };
  }
}

function timeToTry({ timeoutMs }: CallContext): number {
  return timeoutMs === undefined ? DEFAULT_TIMEOUT_MS : Math.min(DEFAULT_TIMEOUT_MS, timeoutMs * TIME_SHARE);
}

function checkCount(groupIds: readonly string[]): void {
  if (groupIds.length <= MAX_GROUPS) return;
  throw new BarnabasError('INVALID_REQUEST', `A request may name at most ${MAX_GROUPS} groups, not ${groupIds.length}`);
}
