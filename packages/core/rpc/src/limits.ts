/**
 * Resource limits for a call, stream or connection. They are enforced where bytes enter or leave, so they bound the
 * cost of a peer that sends too much or never reads.
 */
import { assert, KiB, MiB } from '@barnabas/common';

/** Limits of one call, for both sides and both transports. */
export interface Limits {
  /**
   * Maximum size of a sent or received message. Larger ones fail with MESSAGE_TOO_LARGE. Must allow for the largest
   * batch (message.max.bytes) and its envelope. Default 16 MiB.
   */
  readonly maxMessageBytes: number;
  /** `write` returns false once this many bytes are buffered, and `onDrain` is called at half of it. Default 1 MiB. */
  readonly writeHighWaterBytes: number;
  /**
   * A stream is aborted if it buffers more than this for its peer, which happens if a handler keeps writing after
   * `write` returned false. A single larger message is allowed if nothing else is buffered. Default 64 MiB.
   */
  readonly maxBufferedBytes: number;
}

/** Limits of a server, in addition to those of a call. */
export interface ServerLimits extends Limits {
  /** Maximum number of concurrent connections. Additional ones are closed immediately. Default 10,000. */
  readonly maxConnections: number;
  /** Maximum number of concurrent calls per connection. Default 1,000. */
  readonly maxStreamsPerConnection: number;
  /** Maximum total size of a call's request headers. Default 16 KiB. */
  readonly maxHeaderBytes: number;
  /** The HTTP/2 flow control window of a stream: how far a client may send ahead of the reader. Default 1 MiB. */
  readonly streamWindowBytes: number;
  /** The flow control window of a whole connection. Default 8 MiB. */
  readonly connectionWindowBytes: number;
  /**
   * How many calls a connection may cancel in a burst, on Node 22 and later. Node's own limit of 1,000 disconnects busy
   * clients. Default 100,000.
   */
  readonly streamResetBurst: number;
  /** The sustained number of calls that a connection may cancel per second. Default 10,000. */
  readonly streamResetRate: number;
}

/** Lifetime limits for a server's connections. */
export interface ConnectionAge {
  /**
   * A connection is asked to close after this long, plus or minus 10%. The client then reconnects, which lets a load
   * balancer move it. Unlimited if absent.
   */
  readonly maxAgeMs?: number | undefined;
  /** How long streams may continue after that before they are aborted. Unlimited if absent. */
  readonly maxAgeGraceMs?: number | undefined;
  /** A connection without calls is closed after this long. Unlimited if absent. */
  readonly maxIdleMs?: number | undefined;
}

/** The traffic of a TCP connection. */
export interface CountedConnection {
  readonly bytesRead: number;
  readonly bytesWritten: number;
  readonly destroyed: boolean;
}

/** Limits of a connector, in addition to those of a call. */
export interface ClientLimits extends Limits {
  /** Bytes that a server may send ahead of the reader, on a stream and on a connection. Default 4 MiB. */
  readonly flowControlWindowBytes: number;
  /**
   * Maximum number of concurrent streams per connection, beyond which another connection is opened. Must be below the
   * limits of servers and proxies, leaving capacity for unary calls. Default 100.
   */
  readonly maxStreamsPerConnection: number;
  /**
   * How long to wait for a server to respond on a new connection before closing it and resolving the host name again
   * (Kafka's socket.connection.setup.timeout.ms). Default 10,000.
   */
  readonly connectTimeoutMs: number;
  /**
   * Whether the caller retries calls to this address on another node. If so, they wait only briefly for the first TCP
   * handshake. Default: false.
   */
  readonly hasAlternative?: (address: string) => boolean;
  /** Other addresses that serve the same calls. A silent connection is dropped if one of them responds. Default: none. */
  readonly alternativesOf?: (address: string) => readonly string[];
  /** Called with every new TCP connection, so that its traffic can be counted. */
  readonly onConnected?: (address: string, connection: CountedConnection) => void;
  /**
   * The heartbeat interval to request on streams of the public API. A stream fails with NETWORK_EXCEPTION after three
   * intervals of silence. Default 10,000.
   */
  readonly heartbeatIntervalMs: number;
  /**
   * Set it if an address may be a proxy for several gateways. After a call has had no response, calls that are safe to
   * repeat are sent again when they have waited this long (see grpc/hedging.ts). By default no call is hedged.
   */
  readonly hedgingDelayMs?: number;
}

/** The default size limit of a message, which all nodes use. */
export const MAX_MESSAGE_BYTES = 16 * MiB;

const CALL_DEFAULTS: Limits = {
  maxMessageBytes: MAX_MESSAGE_BYTES,
  writeHighWaterBytes: 1 * MiB,
  maxBufferedBytes: 64 * MiB,
};

const SERVER_DEFAULTS: ServerLimits = {
  ...CALL_DEFAULTS,
  maxConnections: 10_000,
  maxStreamsPerConnection: 1_000,
  maxHeaderBytes: 16 * KiB,
  streamWindowBytes: 1 * MiB,
  connectionWindowBytes: 8 * MiB,
  streamResetBurst: 100_000,
  streamResetRate: 10_000,
};

const CLIENT_DEFAULTS: ClientLimits = {
  ...CALL_DEFAULTS,
  flowControlWindowBytes: 4 * MiB,
  maxStreamsPerConnection: 100,
  connectTimeoutMs: 10_000,
  heartbeatIntervalMs: 10_000,
};

/** HTTP/2 windows and gRPC's message length are 31 and 32 bits wide. */
const MAX_INT32 = 2 ** 31 - 1;

function checkLimits<L extends Limits>(limits: L): L {
  for (const [name, value] of Object.entries(limits) as [string, number][]) {
    assert(Number.isInteger(value) && value > 0 && value <= MAX_INT32, 'a limit must be a positive 31-bit integer', {
      name,
      value,
    });
  }
  assert(
    limits.maxBufferedBytes >= limits.writeHighWaterBytes,
    'maxBufferedBytes must be at least writeHighWaterBytes',
  );
  return limits;
}

export function callLimits(overrides: Partial<Limits> = {}): Limits {
  return checkLimits({ ...CALL_DEFAULTS, ...overrides });
}

export function serverLimits(overrides: Partial<ServerLimits> = {}): ServerLimits {
  return checkLimits({ ...SERVER_DEFAULTS, ...overrides });
}

export function clientLimits(given: Partial<ClientLimits> = {}): ClientLimits {
  const { hasAlternative, alternativesOf, onConnected, ...overrides } = given;
  return {
    ...checkLimits({ ...CLIENT_DEFAULTS, ...overrides }),
    ...(hasAlternative && { hasAlternative }),
    ...(alternativesOf && { alternativesOf }),
    ...(onConnected && { onConnected }),
  };
}

/** These streams send records after decompression, so one message can be much larger than a batch. */
const DECODING_STREAMS = new Set(['barnabas.v1.LogService/Consume', 'barnabas.v1.GroupService/Subscribe']);
const DECODING_FACTOR = 4;

/** The size limit for one response on a stream of the method, which is named as `package.Service/Method`. */
export function maxResponseBytes(method: string, { maxMessageBytes }: Limits): number {
  return DECODING_STREAMS.has(method) ? DECODING_FACTOR * maxMessageBytes : maxMessageBytes;
}
