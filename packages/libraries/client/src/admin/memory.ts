/** API types for the memory budgets of nodes. */
import { errorFromProto } from '@barnabas/protocol';
import type { BarnabasError, v1 } from '@barnabas/protocol';

/** The memory budget of a process, which its roles share. */
export interface ProcessMemory {
  /** Undefined for a gateway. */
  readonly brokerId: number | undefined;
  readonly host: string;
  readonly pid: number;
  readonly limitBytes: number;
  /** The used bytes that shrinking caches cannot free. */
  readonly pinnedBytes: number;
  readonly uses: readonly { readonly use: string; readonly bytes: number }[];
  /** Heaviest first. */
  readonly clients: readonly ClientMemory[];
  /** The error if the broker did not respond. */
  readonly error: BarnabasError | undefined;
}

/** The memory of all connections with the same protocol, address, principal and client id. */
export interface ClientMemory {
  readonly protocol: string;
  readonly address: string;
  readonly principal: string;
  readonly clientId: string;
  readonly connections: number;
  /** Includes requests and responses. */
  readonly bytes: number;
  readonly requestBytes: number;
  readonly responseBytes: number;
  /** The bytes that the client is waiting for. */
  readonly waitingBytes: number;
}

export function fromWireMemory({ brokerId, error, ...rest }: v1.ProcessMemory): ProcessMemory {
  return { brokerId: brokerId < 0 ? undefined : brokerId, ...rest, error: error && errorFromProto(error) };
}
