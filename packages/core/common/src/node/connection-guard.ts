/**
 * Confines an exception to the connection that caused it, on every port. Without a guard, an exception in a listener of
 * a server or socket is uncaught, and ends the process.
 *
 * The guard logs the cause and closes the connection. It rethrows an InvariantError, which still ends the process.
 * Timers and promises are not events of a socket: pass their work to `run`, and their rejections to `fail`.
 */
import type { EventEmitter } from 'node:events';
import { InvariantError } from '../assert.js';
import type { Logger } from '../logger.js';

/** A socket, an HTTP request, or an HTTP/2 session or stream. */
export interface GuardedConnection extends EventEmitter {
  readonly remoteAddress?: string | undefined;
  destroy(): unknown;
}

/** The server events whose first argument is a connection, or a part of one. */
const CONNECTION_EVENTS: ReadonlySet<string | symbol> = new Set([
  'connection',
  'secureConnection',
  'request',
  'session',
  'stream',
]);

/** A client can repeat its failure as fast as it can connect. */
const LOG_INTERVAL_MS = 1_000;

export class ConnectionGuard {
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  #suppressed = 0;

  constructor(private readonly logger: Pick<Logger, 'error'>) {}

  /** Guards all present and future listeners for the server's connections, and the listeners on those connections. */
  protect<Server extends EventEmitter>(server: Server): Server {
    const emitter: EventEmitter = server;
    const emit = emitter.emit.bind(server);
    emitter.emit = (event: string | symbol, ...values: unknown[]): boolean => {
      if (!CONNECTION_EVENTS.has(event)) return emit(event, ...values);
      const connection = values[0] as GuardedConnection;
      // There is an HTTP/2 stream for each gRPC call, and the RPC layer catches the exceptions of its listeners.
      if (event !== 'stream') this.#guardEvents(connection, connection);
      if (event === 'request') this.#guardEvents(values[1] as EventEmitter, connection);
      return this.run(connection, () => emit(event, ...values)) ?? true;
    };
    return server;
  }

  /** Returns undefined if the work throws. */
  run<Result>(connection: GuardedConnection, work: () => Result): Result | undefined {
    try {
      return work();
    } catch (error) {
      this.fail(connection, error);
      return undefined;
    }
  }

  fail(connection: GuardedConnection, error: unknown): void {
    if (error instanceof InvariantError) throw error;
    // Destroying an HTTP request that was read completely leaves its socket open.
    const closed =
      'httpVersion' in connection && 'socket' in connection
        ? (connection.socket as GuardedConnection | null)
        : connection;
    this.report(closed ?? connection, error);
    closed?.destroy();
  }

  /** Only logs the error, for a caller that sends it to the client and then closes the connection. */
  report({ remoteAddress }: GuardedConnection, error: unknown): void {
    const nowMs = performance.now();
    if (nowMs - this.#loggedAtMs < LOG_INTERVAL_MS) {
      this.#suppressed += 1;
      return;
    }
    this.logger.error('Closed a connection because of an unexpected error', {
      action: 'report this as a bug and include this log line; other connections are not affected',
      address: remoteAddress,
      suppressedErrors: this.#suppressed,
      error,
    });
    this.#loggedAtMs = nowMs;
    this.#suppressed = 0;
  }

  #guardEvents(emitter: EventEmitter, connection: GuardedConnection): void {
    const emit = emitter.emit.bind(emitter);
    const guarded = (event: string | symbol, ...values: unknown[]): boolean => {
      try {
        return emit(event, ...values);
      } catch (error) {
        this.fail(connection, error);
        return true;
      }
    };
    // Assigning the literal would allocate it in V8's old generation, and keep every HTTP request alive.
    emitter.emit = guarded;
  }
}
