/** Admits, delays or rejects a server's incoming connections. */
import type { Server, Socket } from 'node:net';
import type { ConnectionGuard } from '@barnabas/common/connection-guard';

/** Decides how to handle connections, based on their remote address. */
export interface ConnectionGate {
  /**
   * Returns the delay in milliseconds before the connection is served, or undefined to close it without calling
   * `closed`.
   */
  opened(address: string): number | undefined;
  closed(address: string): void;
}

/** Call this after all other connection listeners have been added. */
export function gateConnections(server: Server, gate: ConnectionGate, guard: ConnectionGuard): void {
  const listeners = server.listeners('connection') as ((socket: Socket) => void)[];
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => {
    const address = socket.remoteAddress ?? '';
    const waitMs = gate.opened(address);
    if (waitMs === undefined) {
      socket.destroy();
      return;
    }
    socket.once('close', () => gate.closed(address));
    const serve = () => {
      for (const listener of listeners) listener.call(server, socket);
    };
    if (waitMs === 0) serve();
    else serveLater(socket, waitMs, serve);
  });

  const waiting = new Set<Socket>();
  const serveLater = (socket: Socket, waitMs: number, serve: () => void): void => {
    const ignore = () => {};
    const timer = setTimeout(() => {
      waiting.delete(socket);
      socket.off('error', ignore).off('close', cancel);
      guard.run(socket, serve);
    }, waitMs).unref();
    const cancel = () => {
      waiting.delete(socket);
      clearTimeout(timer);
    };
    waiting.add(socket);
    // An error event without a listener would end the process.
    socket.on('error', ignore).once('close', cancel);
  };
  // A stopping server closes its HTTP/2 sessions, but these connections have none yet.
  const close = server.close.bind(server);
  server.close = (callback) => {
    for (const socket of waiting) socket.destroy();
    return close(callback);
  };
}
