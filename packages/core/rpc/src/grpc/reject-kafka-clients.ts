/**
 * Closes connections from Kafka clients, and logs why. Otherwise HTTP/2 would reject their bytes and neither side would
 * learn what is wrong.
 *
 * A Kafka request begins with its length (int32), API key (int16) and API version (int16), whereas an HTTP/2 connection
 * begins with "PRI ". A connection is therefore passed to HTTP/2 only after its first bytes arrive. This applies only
 * to plaintext: over TLS, a Kafka client does not negotiate "h2" and is rejected by the handshake.
 *
 * On a listener that accepts both TLS and plaintext, a connection that begins with a TLS record is passed to
 * `serveTls`.
 */
import type { Logger } from '@barnabas/common';
import type { Http2Server } from 'node:http2';
import type { Socket } from 'node:net';

/** Clients retry several times per second, so log at most one line per host in this interval. */
const LOG_INTERVAL_MS = 60_000;
const MAX_REMEMBERED_HOSTS = 1_000;
/** Larger than any first request on a connection. */
const MAX_FIRST_REQUEST_BYTES = 1024 * 1024;
const MAX_API_KEY = 255;
const MAX_API_VERSION = 63;

/** A client that is silent for this long is considered gone, as if it had not responded to HTTP/2 pings. */
const FIRST_BYTES_MS = 30_000;

/** A TLS handshake record begins with its type, 22, and the major version, 3 (RFC 8446, 5.1). */
const isTls = (first: Buffer): boolean => first[0] === 22 && (first.length === 1 || first[1] === 3);

/** Call before the server listens. */
export function rejectKafkaClients(server: Http2Server, logger: Logger, serveTls?: (socket: Socket) => void): void {
  const [serveHttp2] = server.listeners('connection') as ((socket: Socket) => void)[];
  if (serveHttp2 === undefined || 'setSecureContext' in server) return;
  const lastLoggedAt = new Map<string, number>();
  const silent = new Set<Socket>();

  const shouldLog = (host: string): boolean => {
    const now = performance.now();
    if (now - (lastLoggedAt.get(host) ?? -LOG_INTERVAL_MS) < LOG_INTERVAL_MS) return false;
    if (lastLoggedAt.size >= MAX_REMEMBERED_HOSTS) lastLoggedAt.clear();
    lastLoggedAt.set(host, now);
    return true;
  };

  const reject = (socket: Socket, first: Buffer): void => {
    const host = socket.remoteAddress ?? '';
    socket.destroy();
    if (!shouldLog(host)) return;
    logger.warn("Closed a Kafka client's connection because this port serves gRPC, not the Kafka protocol", {
      host,
      apiKey: first.readInt16BE(4),
      apiVersion: first.readInt16BE(6),
      action: "point the client at a gateway's kafka.listener, or use a gRPC client",
    });
  };

  server.removeListener('connection', serveHttp2);
  server.on('connection', (socket: Socket) => {
    const ignore = (): void => {};
    const destroy = (): void => void socket.destroy();
    const check = (): void => {
      const first = socket.read() as Buffer | null;
      if (first === null) return;
      socket.off('readable', check).off('end', destroy).off('timeout', destroy).off('error', ignore);
      socket.setTimeout(0);
      silent.delete(socket);
      if (isKafkaRequest(first)) {
        reject(socket, first);
        return;
      }
      socket.unshift(first);
      if (serveTls !== undefined && isTls(first)) {
        serveTls(socket);
        return;
      }
      const host = socket.remoteAddress ?? '';
      // During a migration to TLS, this shows which hosts still use plaintext.
      if (serveTls !== undefined && shouldLog(host)) logger.info('Accepted a connection without TLS', { host });
      serveHttp2.call(server, socket);
    };
    silent.add(socket);
    socket.once('close', () => silent.delete(socket));
    socket.on('error', ignore).on('end', destroy).on('timeout', destroy).on('readable', check);
    socket.setTimeout(FIRST_BYTES_MS);
  });

  // A stopping server closes its HTTP/2 sessions, but a connection that has sent nothing has none yet.
  const close = server.close.bind(server);
  server.close = (callback) => {
    for (const socket of silent) socket.destroy();
    return close(callback);
  };
}

export function isKafkaRequest(first: Buffer): boolean {
  if (first.length < 8) return false;
  const length = first.readInt32BE(0);
  const apiKey = first.readInt16BE(4);
  const apiVersion = first.readInt16BE(6);
  return (
    length >= 8 &&
    length <= MAX_FIRST_REQUEST_BYTES &&
    apiKey >= 0 &&
    apiKey <= MAX_API_KEY &&
    apiVersion >= 0 &&
    apiVersion <= MAX_API_VERSION
  );
}
