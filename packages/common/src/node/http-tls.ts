/**
 * Terminates TLS in front of an HTTP server, on the same port. A connection's first byte shows whether it uses TLS.
 * Renewed certificates apply to new connections, and existing connections stay open.
 *
 * Client certificates are requested, but a missing one never fails the handshake, because probes have none. The server
 * uses `refusalOf` to decide which requests to serve.
 */
import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { createServer } from 'node:tls';
import type { SecureContextOptions, TLSSocket } from 'node:tls';

export interface HttpTls {
  /** Of the certificates in use now. */
  readonly context: () => SecureContextOptions;
  /** Calls back after each renewal. Returns what ends that. */
  readonly onChange: (listener: () => void) => () => void;
  /** `required`: for everything but probes. */
  readonly clientAuth: 'none' | 'requested' | 'required';
  /** Answers without TLS too. */
  readonly acceptsPlaintext: boolean;
}

/** A handshake, or the first byte, takes no longer. */
const HANDSHAKE_MS = 10_000;
/** The type of a TLS record that begins a handshake (RFC 8446, 5.1). */
const TLS_HANDSHAKE = 22;

/** Call before the server listens. Returns what breaks off connections that are not the server's yet, and ends renewal. */
export function secureHttp(server: Server, { context, onChange, clientAuth }: HttpTls): () => void {
  const secure = createServer({
    ...context(),
    ALPNProtocols: ['http/1.1'],
    requestCert: clientAuth !== 'none',
    rejectUnauthorized: false,
    handshakeTimeout: HANDSHAKE_MS,
  });
  const stopRenewing = onChange(() => secure.setSecureContext(context()));
  const serveHttp = server.listeners('connection') as ((socket: Socket) => void)[];
  const handOver = (socket: Socket): void => {
    for (const listener of serveHttp) listener.call(server, socket);
  };
  secure.on('secureConnection', handOver).on('tlsClientError', (_error, socket) => socket.destroy());

  const open = new Set<Socket>();
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    open.add(socket);
    const giveUp = (): void => void socket.destroy();
    // An error event without a listener would end the process.
    socket.on('error', giveUp).once('close', () => open.delete(socket));
    socket.setTimeout(HANDSHAKE_MS, giveUp);
    socket.once('end', giveUp).on('readable', function begin() {
      const first = socket.read() as Buffer | null;
      if (first === null) return;
      socket.setTimeout(0).off('timeout', giveUp).off('end', giveUp).off('readable', begin);
      socket.unshift(first);
      if (first[0] === TLS_HANDSHAKE) secure.emit('connection', socket);
      else handOver(socket);
    });
  });
  return () => {
    stopRenewing();
    for (const socket of open) socket.destroy();
  };
}

export interface HttpRefusal {
  readonly status: number;
  readonly message: string;
}

/** Why a request over this connection is not answered; undefined: it is. */
export function refusalOf(tls: HttpTls, socket: Socket, isProbe: boolean): HttpRefusal | undefined {
  const { encrypted, authorized } = socket as Partial<TLSSocket>;
  if (encrypted !== true) {
    return tls.acceptsPlaintext
      ? undefined
      : { status: 400, message: 'This port requires HTTPS. Use an https:// URL.' };
  }
  if (tls.clientAuth !== 'required' || isProbe) return undefined;
  // A resumed session counts as authorized without a certificate, too.
  const isKnown = authorized === true && (socket as TLSSocket).getPeerX509Certificate() !== undefined;
  const message = 'This port requires a trusted client certificate (ssl.client.auth is required)';
  return isKnown ? undefined : { status: 403, message };
}
