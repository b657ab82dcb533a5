/**
 * Heartbeats on the streams of the public API. HTTP/2 pings end at the first proxy, so only messages keep an idle stream
 * open and show that the other end is alive. The transport sends and discards them: handlers and callers never see one.
 *
 * Owns: negotiation of the interval, the heartbeat message of each method, and the timing.
 * Protocol: docs/protocols/wire.md.
 */
import type { Timer, Timers } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';

/** In a request: the interval that the client wants. In a response: the interval in force. */
export const HEARTBEAT_HEADER = 'barnabas-heartbeat-interval-ms';

/** For clients that name no interval. Common idle timeouts of proxies start at 30 s. */
const DEFAULT_INTERVAL_MS = 15_000;
const MIN_INTERVAL_MS = 500;
const MAX_INTERVAL_MS = 60_000;
/** The peer is considered dead after this many intervals of silence. */
export const MISSED_INTERVALS = 3;
/** A server waits at least this long, because the client application may block its own heartbeats. */
export const MIN_CLIENT_SILENCE_MS = 30_000;
const TICKS_PER_INTERVAL = 2;

/** A message with only `heartbeat = true`. The field has the number 100 in every request and response that has it. */
export const HEARTBEAT_BYTES = Buffer.from([0xa0, 0x06, 0x01]);

/** Produces the heartbeats of one stream. */
export interface HeartbeatSource {
  /** Sees each message that the handler sends. */
  observe?(message: unknown): void;
  /** The encoded message; undefined if none can be sent now. */
  next(): Buffer | undefined;
}

const EMPTY: HeartbeatSource = { next: () => HEARTBEAT_BYTES };
const NONE: HeartbeatSource = { next: () => undefined };

/** An older client would mistake an empty message for the state of subscription 0, so a real state is repeated. */
function repeatedFetchState(): HeartbeatSource {
  const states = new Map<number, v1.FetchResponse>();
  const batches = Buffer.alloc(0);
  return {
    observe(message: v1.FetchResponse) {
      for (const response of [message, ...(message.more?.responses ?? [])]) {
        if (response.ended) states.delete(response.subscriptionId);
        else states.set(response.subscriptionId, { ...response, batches, more: undefined });
      }
    },
    next() {
      const [state] = states.values();
      if (state === undefined) return undefined;
      return Buffer.from(v1.FetchResponse.encode({ ...state, throttleTimeMs: undefined, heartbeat: true }).finish());
    },
  };
}

/** Repeats the last controller and offset, because watchers read them from every message. */
function unchangedMetadata(): HeartbeatSource {
  let last: Partial<v1.WatchMetadataResponse> | undefined;
  return {
    observe({ clusterId, controllerId, metadataOffset }: v1.WatchMetadataResponse) {
      last = { clusterId, controllerId, metadataOffset, heartbeat: true };
    },
    next: () => last && Buffer.from(v1.WatchMetadataResponse.encode(v1.WatchMetadataResponse.create(last)).finish()),
  };
}

/**
 * Heartbeat sources by method. `isRequested` means that the client sent HEARTBEAT_HEADER, and so understands
 * heartbeats.
 */
const SOURCES: ReadonlyMap<string, (isRequested: boolean) => HeartbeatSource> = new Map([
  ['barnabas.v1.LogService/Consume', () => EMPTY],
  ['barnabas.v1.GroupService/Subscribe', () => EMPTY],
  ['barnabas.v1.ShareService/ShareConsume', () => EMPTY],
  ['barnabas.v1.SqlService/Execute', () => EMPTY],
  ['barnabas.v1.MetadataService/WatchMetadata', unchangedMetadata],
  ['barnabas.v1.LogService/Fetch', (isRequested: boolean) => (isRequested ? EMPTY : repeatedFetchState())],
  // An older client would mistake any message for the outcome of its next write.
  ['barnabas.v1.LogService/ProduceStream', (isRequested: boolean) => (isRequested ? EMPTY : NONE)],
  ['barnabas.v1.TransactionService/TransactStream', (isRequested: boolean) => (isRequested ? EMPTY : NONE)],
]);

export function hasHeartbeats(method: string): boolean {
  return SOURCES.has(method);
}

export function isHeartbeat(message: unknown): boolean {
  return (message as { readonly heartbeat?: unknown }).heartbeat === true;
}

/** The heartbeats that a server sends on one stream. */
export interface HeartbeatPlan {
  /** 0 disables heartbeats. */
  readonly intervalMs: number;
  readonly source: HeartbeatSource;
}

/** Undefined for a method without heartbeats. Throws INVALID_REQUEST for a header that is not a number. */
export function planHeartbeats(method: string, header: string | undefined): HeartbeatPlan | undefined {
  const source = SOURCES.get(method)?.(header !== undefined);
  if (source === undefined) return undefined;
  if (header === undefined) return { intervalMs: DEFAULT_INTERVAL_MS, source };
  const intervalMs = parseInterval(header);
  if (intervalMs !== undefined) return { intervalMs, source };
  throw new BarnabasError(
    'INVALID_REQUEST',
    `Invalid value ${JSON.stringify(header)} for header ${HEARTBEAT_HEADER}. Use a whole number of milliseconds, or 0 to disable heartbeats.`,
  );
}

/** 0, or the nearest allowed interval; undefined if the text is not a whole number. */
export function parseInterval(text: string): number | undefined {
  if (!/^\d+$/.test(text)) return undefined;
  const wanted = Number(text);
  return wanted === 0 ? 0 : Math.min(MAX_INTERVAL_MS, Math.max(MIN_INTERVAL_MS, wanted));
}

export interface HeartbeatPorts {
  /** Nothing has been sent for up to one interval. */
  onIdle(): void;
  /** Returns false while this end is not reading, in which case the silence is not the peer's fault. */
  isListening(): boolean;
  /** Nothing has arrived for the time given to `watch`. */
  onSilent(silentMs: number): void;
}

/**
 * Heartbeat timing for one end of a stream. It counts ticks instead of reading a clock, so a message costs only one
 * assignment. A stall counts as a single tick, so a stalled process reads its sockets before declaring the peer dead.
 */
export class HeartbeatTimer {
  readonly #tickMs: number;
  #timer: Timer | undefined;
  #idleTicks = 0;
  #silentTicks = 0;
  #maxSilentMs = Infinity;

  constructor(
    private readonly timers: Timers,
    intervalMs: number,
    private readonly ports: HeartbeatPorts,
  ) {
    this.#tickMs = intervalMs / TICKS_PER_INTERVAL;
    this.#arm();
  }

  /** Whether the peer is being watched and has missed a heartbeat. */
  get isOverdue(): boolean {
    return this.#maxSilentMs < Infinity && this.#silentTicks > 2 * TICKS_PER_INTERVAL;
  }

  /** Starts watching the peer, which is considered dead after this much silence. */
  watch(maxSilentMs: number): void {
    this.#maxSilentMs = maxSilentMs;
  }

  sent(): void {
    this.#idleTicks = 0;
  }

  received(): void {
    this.#silentTicks = 0;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #arm(): void {
    this.#timer = this.timers.after(this.#tickMs, () => this.#tick());
  }

  #tick(): void {
    this.#silentTicks = this.ports.isListening() ? this.#silentTicks + 1 : 0;
    // The last message may have arrived just before the first of these ticks.
    if ((this.#silentTicks - 1) * this.#tickMs >= this.#maxSilentMs) {
      this.#timer = undefined;
      this.ports.onSilent(this.#maxSilentMs);
      return;
    }
    this.#arm();
    this.#idleTicks += 1;
    if (this.#idleTicks < TICKS_PER_INTERVAL) return;
    this.#idleTicks = 0;
    this.ports.onIdle();
  }
}
