/**
 * AdminService/DescribeMemory for brokers and gateways. The contacted node describes itself and asks all brokers. Nodes
 * never call gateways, so each gateway must be asked directly.
 *
 * Errors per broker: BROKER_NOT_AVAILABLE, and any error from the call to the broker.
 */
import { hostname } from 'node:os';
import { MEMORY_USES } from '@barnabas/common';
import type { MemoryBudget } from '@barnabas/common';
import type { BrokerImage } from '@barnabas/metadata';
import { errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { CallContext } from '@barnabas/rpc';
import { callBroker, isForwarded } from '../forwarding.js';
import type { LogDirsOptions } from './log-dirs.js';

export interface DescribeMemoryOptions extends LogDirsOptions {
  readonly memory: MemoryBudget;
}

const DEFAULT_CLIENTS = 10;
const MAX_CLIENTS = 1_000;
/** Clients choose their ids, and must not be able to make the response too large. */
const MAX_CLIENT_ID_LENGTH = 255;
/** One broker that hangs must not use up the caller's deadline. */
const BROKER_TIMEOUT_MS = 5_000;
const GATEWAY_ID = -1;

export async function describeMemory(
  { memory, source, connector, interBrokerListener, logDirs }: DescribeMemoryOptions,
  request: v1.DescribeMemoryRequest,
  context: CallContext,
): Promise<v1.DescribeMemoryResponse> {
  const maxClients = request.maxClients > 0 ? Math.min(request.maxClients, MAX_CLIENTS) : DEFAULT_CLIENTS;
  const own = v1.ProcessMemory.create({
    brokerId: logDirs?.brokerId ?? GATEWAY_ID,
    host: hostname(),
    pid: process.pid,
    limitBytes: Number.isFinite(memory.limitBytes) ? memory.limitBytes : 0,
    pinnedBytes: Math.round(memory.pinnedBytes),
    uses: MEMORY_USES.map((use) => ({ use, bytes: Math.round(memory.bytesOf(use)) })),
    clients: clientsOf(memory).slice(0, maxClients),
  });
  if (isForwarded(context)) return { processes: [own] };
  const ask = async (broker: BrokerImage): Promise<v1.ProcessMemory[]> => {
    try {
      const target = { connector, broker, interBrokerListener, context };
      const { processes } = await callBroker(target, v1.AdminServiceDefinition, (client, call) =>
        client.describeMemory(request, { ...call, timeoutMs: BROKER_TIMEOUT_MS }),
      );
      return processes;
    } catch (error) {
      return [v1.ProcessMemory.create({ brokerId: broker.id, error: errorToProto(toBarnabasError(error)) })];
    }
  };
  const others = [...source.image.brokers.values()].filter(({ id }) => id !== own.brokerId);
  const processes = (await Promise.all(others.map(ask))).flat();
  const isListed =
    own.brokerId === GATEWAY_ID && processes.some(({ host, pid }) => host === own.host && pid === own.pid);
  return { processes: [...processes, ...(isListed ? [] : [own])].sort((a, b) => a.brokerId - b.brokerId) };
}

/** Heaviest first. */
function clientsOf({ accounts }: MemoryBudget): v1.ClientMemory[] {
  const clients = new Map<string, v1.ClientMemory>();
  for (const account of accounts) {
    const { protocol, address, principal } = account.client;
    const clientId = account.client.clientId.slice(0, MAX_CLIENT_ID_LENGTH);
    const key = JSON.stringify([protocol, address, principal, clientId]);
    const client = clients.get(key) ?? v1.ClientMemory.create({ protocol, address, principal, clientId });
    clients.set(key, client);
    client.connections += 1;
    client.bytes += Math.round(account.bytes);
    client.requestBytes += Math.round(account.bytesOf('requests'));
    client.responseBytes += Math.round(account.bytesOf('responses'));
    client.waitingBytes += Math.round(account.waitingBytes);
  }
  return [...clients.values()].sort((a, b) => b.bytes - a.bytes);
}
