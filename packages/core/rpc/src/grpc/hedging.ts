/**
 * Keeps calls moving through a proxy that still sends some of them to a frozen gateway. A client cannot choose the
 * gateway, so it would wait for a full timeout on every other call. For a while after a call has had no response:
 *
 * - A unary call that is safe to repeat is hedged: further copies are sent at growing intervals, and the first outcome
 *   counts. The earlier copies stay open, so a gateway that is only slow can still finish.
 * - A stream waits only briefly for its response headers.
 * - Every second call of any other method follows a health check. Each successful call leaves a round-robin proxy
 *   pointing at the frozen gateway, so without this extra call all retries could end up there.
 *
 * On a cluster that is only slow, extra calls would add to the overload. All waits therefore grow with the usual latency.
 */
import type { Timer, Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';

/** How long the measures last after the latest evidence of a frozen gateway. */
const ACTIVE_MS = 60_000;

const MAX_COPIES = 8;
const MAX_LATENCY_MS = 5_000;

const notHeld = (): number => 0;

/**
 * The methods that may run twice at the same time, and how long a healthy server may hold each request.
 * InitTransactions is not among them, because a second copy would fence the first.
 */
const HEDGED = new Map<string, (request: never) => number | undefined>([
  // SCRAM keeps no state on a server. Kerberos rejects a repeated token.
  [
    'barnabas.v1.AuthenticationService/Authenticate',
    ({ mechanism }: v1.AuthenticateRequest) => (mechanism.startsWith('SCRAM') ? 0 : undefined),
  ],
  ['barnabas.v1.MetadataService/GetMetadata', notHeld],
  ['barnabas.v1.MetadataService/DescribeCluster', notHeld],
  ['barnabas.v1.LogService/ListOffsets', notHeld],
  ['barnabas.v1.LogService/InitProducerId', notHeld],
  ['barnabas.v1.GroupService/FindCoordinator', notHeld],
  ['barnabas.v1.GroupService/ConsumerGroupHeartbeat', (request: v1.ConsumerGroupHeartbeatRequest) => request.maxWaitMs],
  ['barnabas.v1.GroupService/StreamsGroupHeartbeat', notHeld],
  ['barnabas.v1.GroupService/CommitOffsets', notHeld],
  ['barnabas.v1.GroupService/FetchOffsets', notHeld],
  ['barnabas.v1.TransactionService/EndTransaction', notHeld],
]);

/** Sends one copy of a call. All copies share the call's deadline. */
export type SendCopy = (signal: AbortSignal | undefined) => Promise<unknown>;

export interface HedgingPorts {
  readonly timers: Timers;
  nowMs(): number;
  /** Sends a health check and ignores its outcome. */
  sendHealthCheck(): void;
}

export class Hedging {
  #activeUntilMs = Number.NEGATIVE_INFINITY;
  /** The methods whose last call followed a health check. */
  readonly #shifted = new Set<string>();

  #latencyMs = 0;

  constructor(
    private readonly minDelayMs: number,
    private readonly ports: HedgingPorts,
  ) {}

  /** The wait for a response before the second copy is sent. It doubles with each copy. */
  get delayMs(): number {
    return Math.max(this.minDelayMs, 2 * this.#latencyMs);
  }

  #noteLatency(ms: number): void {
    this.#latencyMs = Math.min(MAX_LATENCY_MS, (this.#latencyMs + ms) / 2);
  }

  get isActive(): boolean {
    return this.ports.nowMs() < this.#activeUntilMs;
  }

  /** Records that a call had no response, or that a stream fell silent. */
  activate(): void {
    this.#activeUntilMs = this.ports.nowMs() + ACTIVE_MS;
  }

  /** Must be called right before a call that is sent only once. */
  beforeSingleCall(method: string): void {
    if (!this.isActive || this.#shifted.delete(method)) return;
    this.#shifted.add(method);
    this.ports.sendHealthCheck();
  }

  async unary(method: string, request: unknown, signal: AbortSignal | undefined, send: SendCopy): Promise<unknown> {
    const heldMs = HEDGED.get(method)?.(request as never);
    try {
      if (heldMs !== undefined) return await this.#race(heldMs, signal, send);
      this.beforeSingleCall(method);
      return await send(signal);
    } catch (error) {
      // Only an error without a Barnabas status has `status` among its facts.
      if (error instanceof BarnabasError && error.facts?.['status'] === 'DEADLINE_EXCEEDED') this.activate();
      throw error;
    }
  }

  /** The timer runs even while hedging is inactive, so that a call which is already waiting benefits too. */
  async #race(heldMs: number, signal: AbortSignal | undefined, send: SendCopy): Promise<unknown> {
    const copies = new AbortController();
    const cancel = (): void => copies.abort();
    if (signal?.aborted === true) cancel();
    signal?.addEventListener('abort', cancel, { once: true });
    let timer: Timer | undefined;
    try {
      const { response, copy } = await new Promise<{ response: unknown; copy: number }>((resolve, reject) => {
        const start = (copy: number): void => {
          const sentAtMs = this.ports.nowMs();
          send(copies.signal).then((response) => {
            if (heldMs === 0) this.#noteLatency(this.ports.nowMs() - sentAtMs);
            resolve({ response, copy });
          }, reject);
          const next = (): void => {
            if (this.isActive) start(copy + 1);
            else timer = this.ports.timers.after(this.delayMs, next);
          };
          if (copy < MAX_COPIES) timer = this.ports.timers.after(heldMs + this.delayMs * 2 ** (copy - 1), next);
        };
        start(1);
      });
      if (copy > 1) this.activate();
      return response;
    } finally {
      timer?.cancel();
      signal?.removeEventListener('abort', cancel);
      cancel();
    }
  }
}
