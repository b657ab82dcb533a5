/** API types for the memory budgets of nodes. */
import { errorFromProto } from '@barnabas/protocol';
import type { BarnabasError, v1 } from '@barnabas/protocol';

/** The memory budget of a process, which its roles share. */
export interface ProcessMemory {
  /** Undefined for a gateway. */
  readonly brokerId: number | undefined;
  /** The host that runs the process. */
  readonly host: string;
  /** The operating system's process id. */
  readonly pid: number;
  /** The size of the budget. */
  readonly limitBytes: number;
  /** The used bytes that shrinking caches cannot free. */
  readonly pinnedBytes: number;
  /** The used bytes, by purpose. */
  readonly uses: readonly { readonly use: string; readonly bytes: number }[];
  /** Heaviest first. */
  readonly clients: readonly ClientMemory[];
  /** The error if the broker did not respond. */
  readonly error: BarnabasError | undefined;
}

/** The memory of all connections with the same protocol, address, principal and client id. */
export interface ClientMemory {
  /** The protocol of the connections. */
  readonly protocol: string;
  /** The client's network address. */
  readonly address: string;
  /** The client's principal. */
  readonly principal: string;
  /** The client's `client.id`. */
  readonly clientId: string;
  /** The number of connections. */
  readonly connections: number;
  /** Includes requests and responses. */
  readonly bytes: number;
  /** The bytes of requests in flight, or of the state of queries. */
  readonly requestBytes: number;
  /** The bytes of responses that the client has not read. */
  readonly responseBytes: number;
  /** The bytes that the client is waiting for. */
  readonly waitingBytes: number;
}

export function fromWireMemory({ brokerId, error, ...rest }: v1.ProcessMemory): ProcessMemory {
  return { brokerId: brokerId < 0 ? undefined : brokerId, ...rest, error: error && errorFromProto(error) };
}
