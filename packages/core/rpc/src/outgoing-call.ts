/** A fully prepared call, independent of its transport. */
import type { BarnabasError } from '@barnabas/protocol';
import type { Classify, StreamEnd } from './stream-base.js';
import type { MethodDefinition } from './types.js';

export interface OutgoingCall {
  /** `barnabas.v1.LogService/Produce`. */
  readonly name: string;
  readonly method: MethodDefinition<unknown, unknown>;
  readonly headers: Readonly<Record<string, string>>;
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal | undefined;
  readonly requestBytes?: number | undefined;
  /** Classifies exceptions thrown by the caller's listener. */
  readonly classify: Classify;
}

/** The interface that every transport implements for one address. */
export interface Transport {
  unary(call: OutgoingCall, request: unknown): Promise<unknown>;
  /** `request` is absent for a bidirectional stream. Throws a BarnabasError if the call cannot start. */
  stream(call: OutgoingCall, request: unknown): StreamEnd<unknown, unknown>;
  /**
   * Drops the connections to the address without waiting for the peer. Their calls fail with `error`, and the next call
   * connects again. Absent if the peer cannot disappear unnoticed.
   */
  disconnect?(error: BarnabasError): void;
}

export interface TransportFinder {
  /** Returns undefined if the address should be called over gRPC. */
  find(address: string): Transport | undefined;
}
