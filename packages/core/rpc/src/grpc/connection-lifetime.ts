/**
 * Closes a server's old or idle connections without losing a call.
 *
 * grpc-js's own options for this tell the client that every call will still be accepted, and then ignore the calls in
 * flight. Closing the session instead identifies the last accepted call, so that the client resends the others on a new
 * connection.
 */
import type { ServerHttp2Session, ServerHttp2Stream } from 'node:http2';
import type { Timer, Timers } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/system';
import type { ConnectionAge } from '../limits.js';

/** Random variation of the maximum age, so that connections opened together do not close together. */
const AGE_JITTER = 0.1;
/** How long the socket of a destroyed session may take to send its last bytes. */
export const LINGER_MS = 10_000;

/**
 * Node closes the socket of a destroyed session only after its pending write, and after a graceful close only once the
 * peer has closed too. The socket to a lost machine would stay for 15 minutes, and a stopping server would wait for it.
 */
export function limitLinger(session: ServerHttp2Session, timers: Timers = systemTimers): void {
  let timer: Timer | undefined;
  // `session.socket` is a proxy that cannot destroy the socket, but `once` returns the socket itself.
  const socket = session.socket.once('close', () => timer?.cancel());
  const destroy = session.destroy.bind(session);
  session.destroy = (...parameters) => {
    if (!socket.destroyed) timer ??= timers.after(LINGER_MS, () => socket.destroy());
    destroy(...parameters);
  };
}

export class ConnectionLifetime {
  #openCalls = 0;
  #idleSince = performance.now();
  readonly #timers = new Set<Timer>();

  constructor(
    private readonly session: ServerHttp2Session,
    private readonly age: ConnectionAge,
  ) {
    const { maxAgeMs, maxIdleMs } = age;
    if (maxAgeMs !== undefined)
      this.#after(maxAgeMs * (1 + (Math.random() * 2 - 1) * AGE_JITTER), () => this.#retire());
    if (maxIdleMs !== undefined) {
      session.on('stream', (stream: ServerHttp2Stream) => this.#onStreamOpened(stream));
      this.#watchIdle(maxIdleMs);
    }
    session.once('close', () => {
      for (const timer of this.#timers) timer.cancel();
    });
  }

  #retire(): void {
    const { maxAgeGraceMs } = this.age;
    this.session.close();
    if (maxAgeGraceMs !== undefined) this.#after(maxAgeGraceMs, () => this.session.destroy());
  }

  #onStreamOpened(stream: ServerHttp2Stream): void {
    this.#openCalls += 1;
    stream.once('close', () => {
      this.#openCalls -= 1;
      this.#idleSince = performance.now();
    });
  }

  /** One timer serves all calls. It checks again at the earliest time that the idle limit could be reached. */
  #watchIdle(maxIdleMs: number): void {
    const remainingMs = this.#openCalls > 0 ? maxIdleMs : this.#idleSince + maxIdleMs - performance.now();
    if (remainingMs > 0) this.#after(remainingMs, () => this.#watchIdle(maxIdleMs));
    else this.session.close();
  }

  #after(delayMs: number, callback: () => void): void {
    if (this.session.destroyed) return;
    const timer = systemTimers.after(delayMs, () => {
      this.#timers.delete(timer);
      callback();
    });
    this.#timers.add(timer);
  }
}
