/**
 * LogService/ReadKey: queries the leader of the key's partition. Errors: those of leader-requests.ts, and any that the
 * leader returns.
 */
import { partitionForKey } from '@barnabas/client';
import { timeToTry } from '@barnabas/api/log';
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { CallContext } from '@barnabas/rpc';
import { callPartitionLeaders } from './leader-requests.js';
import type { LeaderRequestParts } from './leader-requests.js';

export async function readKey(
  parts: LeaderRequestParts,
  request: v1.ReadKeyRequest,
  context: Pick<CallContext, 'timeoutMs' | 'caller'>,
): Promise<v1.ReadKeyResponse> {
  const { topic, key } = request;
  const emptyResponse = { records: [], partition: request.partition ?? -1, nextOffset: -1, endOffset: -1 };
  try {
    const partition = request.partition ?? partitionForKey(key, parts.view.knownTopic(topic).partitions.length);
    const entry = { ...request, partition };
    const [outcome] = await callPartitionLeaders<typeof entry, v1.ReadKeyResponse>(parts, [entry], timeToTry(context), {
      send: async (channel, entries, options) => {
        const leader = channel.client(v1.LogServiceDefinition);
        const forCaller = { ...options, onBehalfOf: context.caller };
        return Promise.all(entries.map((one) => leader.readKey(one, forCaller)));
      },
    });
    if (outcome === undefined || outcome instanceof BarnabasError)
      throw outcome ?? new Error('The response has no result');
    return outcome;
  } catch (error) {
    return { ...emptyResponse, error: errorToProto(toBarnabasError(error)) };
  }
}
