/** Calls about a share group that another coordinator may own. */
import { callCoordinator } from '@barnabas/client/internals';
import type { ClusterRouter } from '@barnabas/client/internals';
import { BarnabasError, SHARE_GROUP_STATE_TOPIC, v1 } from '@barnabas/protocol';
import type { CallOptions, ServiceClient } from '@barnabas/rpc';

const TIMEOUT_MS = 5_000;

/** Resolves with undefined if the group does not exist. */
async function ask<T extends { readonly error?: v1.Error | undefined }>(
  router: ClusterRouter,
  id: string,
  send: (stub: ServiceClient<typeof v1.ShareServiceDefinition>, options: CallOptions) => Promise<T>,
): Promise<T | undefined> {
  try {
    return await callCoordinator(router, { topic: SHARE_GROUP_STATE_TOPIC, id }, TIMEOUT_MS, (channel, options) =>
      send(channel.client(v1.ShareServiceDefinition), options),
    );
  } catch (error) {
    if (error instanceof BarnabasError && error.errorName === 'GROUP_ID_NOT_FOUND') return undefined;
    throw error;
  }
}

export async function hasConsumersOf(router: ClusterRouter, groupId: string, topic: string): Promise<boolean> {
  const group = await ask(router, groupId, async (stub, options) => {
    const { groups } = await stub.describeShareGroups({ groupIds: [groupId] }, options);
    return groups[0] ?? v1.DescribedShareGroup.create();
  });
  return group?.members.some(({ topics }) => topics.includes(topic)) ?? false;
}

export async function stateOf(router: ClusterRouter, groupId: string): Promise<v1.ShareGroupState | undefined> {
  return (await ask(router, groupId, (stub, options) => stub.readShareGroupState({ groupId }, options)))?.state;
}

export async function writeStateOf(router: ClusterRouter, state: v1.ShareGroupState): Promise<void> {
  await ask(router, state.groupId, (stub, options) => stub.writeShareGroupState({ state }, options));
}
