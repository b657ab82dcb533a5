/**
 * Opens the TCP connections of one channel. A replaced pod keeps its name, while its old address silently drops packets.
 *
 *   D1  the name is resolved for every attempt, and repeatedly during it; a new address is tried alongside the old one
 *   D2  an attempt fails once its handshake is overdue, so that the waiting calls can go to another node; a link is
 *       compared only with itself
 *   D3  the attempt after a failure gets the full timeout, so a slow link still connects; no calls wait for that attempt
 *   D4  the server must also send data within the timeout, because the kernel accepts connections for a hung process
 *   D5  an attempt opens another socket every second, because a load balancer may have sent the first to a lost machine
 *   D6  the attempt after `disconnect` has a short timeout, because the server is probably lost
 */
import { promises as dns } from 'node:dns';
import { connect, isIP } from 'node:net';
import type { Socket, TcpSocketConnectOpts } from 'node:net';
import { deferred } from '@barnabas/common';
import type { Timer, Timers } from '@barnabas/common';
import { cappedDelay } from '@barnabas/common/system';
import type { ClientLimits } from '../limits.js';

/** How long an attempt waits for DNS before it uses the address that the channel already has. */
const LOOKUP_WAIT_MS = 100;
const LOOKUP_INTERVAL_MS = 250;
/** A handshake is overdue after twice the duration of the channel's previous one, plus this margin. */
const HANDSHAKE_MARGIN_MS = 300;
/** The limit for the first handshake with a node that has an alternative. */
const FIRST_HANDSHAKE_MS = 500;
const NEXT_SOCKET_MS = 1_000;
/** The limit for a response from a server that was reported lost. */
const SUSPECT_TIMEOUT_MS = 1_000;
/** Longer than the channel's reconnect backoff. */
const RETRY_WINDOW_MS = 5_000;

export interface DialerSystem {
  readonly timers: Pick<Timers, 'after'>;
  nowMs(): number;
  lookup(name: string): Promise<readonly string[]>;
  connect(address: TcpSocketConnectOpts): Socket;
}

export const CONNECTION_TIMERS: DialerSystem['timers'] = {
  // After a stall, the event loop must poll the sockets before a timeout counts.
  after(ms, callback) {
    let immediate: NodeJS.Immediate | undefined;
    const timeout = setTimeout(() => (immediate = setImmediate(callback)), cappedDelay(ms)).unref();
    return {
      cancel() {
        clearTimeout(timeout);
        clearImmediate(immediate);
      },
    };
  },
};

const SYSTEM: DialerSystem = {
  timers: CONNECTION_TIMERS,
  nowMs: () => performance.now(),
  lookup: async (name) => (await dns.lookup(name, { all: true })).map(({ address }) => address),
  connect: (address) => connect(address),
};

export class Dialer {
  /** Undefined if the channel's address has no host name. */
  readonly #name: string | undefined;
  readonly #connectTimeoutMs: number;
  readonly #system: DialerSystem;
  readonly #onConnected: (socket: Socket) => void;
  readonly #attempts = new Set<Attempt>();
  readonly #sockets = new Set<Socket>();
  #isSuspect = false;
  #failedAtMs = -Infinity;
  #overdueMs: number;

  constructor(
    address: string,
    limits: Pick<ClientLimits, 'connectTimeoutMs' | 'hasAlternative' | 'onConnected'>,
    system: DialerSystem = SYSTEM,
  ) {
    const host = /^([^:/]+):\d+$/.exec(address)?.[1];
    this.#name = host !== undefined && isIP(host) === 0 ? host : undefined;
    this.#connectTimeoutMs = limits.connectTimeoutMs;
    this.#overdueMs = limits.hasAlternative?.(address) === true ? FIRST_HANDSHAKE_MS : Infinity;
    this.#system = system;
    this.#onConnected = (socket) => limits.onConnected?.(address, socket);
  }

  async connect(address: TcpSocketConnectOpts): Promise<Socket> {
    const isRetry = this.#system.nowMs() - this.#failedAtMs < RETRY_WINDOW_MS;
    const connectTimeoutMs = Math.min(
      this.#connectTimeoutMs,
      this.#isSuspect && !isRetry ? SUSPECT_TIMEOUT_MS : Infinity,
    );
    this.#isSuspect = false;
    const timeoutMs = isRetry ? connectTimeoutMs : Math.min(connectTimeoutMs, this.#overdueMs);
    const attempt = new Attempt(this.#name, address, timeoutMs, this.#system);
    this.#attempts.add(attempt);
    try {
      const { socket, handshakeMs } = await attempt.result.promise;
      this.#failedAtMs = -Infinity;
      this.#overdueMs = Math.round(2 * handshakeMs) + HANDSHAKE_MARGIN_MS;
      const silence = this.#system.timers.after(Math.max(0, connectTimeoutMs - handshakeMs), () => {
        if (socket.bytesRead === 0) socket.destroy(new Error(`no response within ${connectTimeoutMs} ms`));
      });
      this.#onConnected(socket);
      this.#sockets.add(socket);
      return socket.once('close', () => {
        silence.cancel();
        this.#sockets.delete(socket);
      });
    } catch (error) {
      this.#failedAtMs = this.#system.nowMs();
      throw error;
    } finally {
      this.#attempts.delete(attempt);
    }
  }

  /** Ends all connections and attempts, without waiting for the server. */
  disconnect(error: Error): void {
    this.#isSuspect = true;
    for (const attempt of this.#attempts) attempt.fail(error);
    for (const socket of this.#sockets) socket.destroy(error);
  }

  /** Aborts the attempts in progress, which would keep the process alive. */
  close(): void {
    for (const attempt of this.#attempts) attempt.fail(new Error('the channel was closed'));
  }
}

/** One connection attempt. The first of its sockets to connect wins. */
class Attempt {
  readonly result = deferred<{ readonly socket: Socket; readonly handshakeMs: number }>();
  readonly #sockets = new Set<Socket>();
  /** The hosts tried so far, the latest last. */
  readonly #hosts: (string | undefined)[] = [];
  readonly #timers: Timer[] = [];
  #isOver = false;

  constructor(
    name: string | undefined,
    private readonly address: TcpSocketConnectOpts,
    private readonly timeoutMs: number,
    private readonly system: DialerSystem,
  ) {
    if (name === undefined) {
      this.#open(address);
      return;
    }
    this.#after(LOOKUP_WAIT_MS, () => {
      if (this.#sockets.size === 0) this.#open(address);
    });
    void this.#resolve(name);
  }

  fail(error: Error): void {
    if (this.#isOver) return;
    this.#end();
    this.result.reject(error);
  }

  async #resolve(name: string): Promise<void> {
    // The known address may still work while DNS does not.
    const hosts = await this.system.lookup(name).catch((): readonly string[] => []);
    if (this.#isOver) return;
    const { host: known = '' } = this.address;
    const current = hosts.find((host) => host === known) ?? hosts.find((host) => isIP(host) === isIP(known));
    this.#open({ ...this.address, host: current ?? known });
    this.#after(LOOKUP_INTERVAL_MS, () => void this.#resolve(name));
  }

  #open(address: TcpSocketConnectOpts): void {
    if (this.#hosts.includes(address.host)) return;
    if (this.#hosts.push(address.host) === 1) {
      this.#after(this.timeoutMs, () =>
        this.fail(new Error(`connect ETIMEDOUT: no response within ${this.timeoutMs} ms`)),
      );
    }
    this.#connect(address);
  }

  #connect(address: TcpSocketConnectOpts): void {
    this.#after(NEXT_SOCKET_MS, () => {
      if (this.#hosts.at(-1) === address.host) this.#connect(address);
    });
    const startMs = this.system.nowMs();
    let socket: Socket;
    try {
      socket = this.system.connect(address);
    } catch (error) {
      this.fail(error as Error);
      return;
    }
    this.#sockets.add(socket);
    // The listener stays: until a session takes over, an error event without one would end the process.
    socket.on('error', (error) => {
      if ([...this.#sockets].every(({ destroyed }) => destroyed)) this.fail(error);
    });
    socket.once('connect', () => {
      this.#sockets.delete(socket);
      this.#end();
      this.result.resolve({ socket, handshakeMs: this.system.nowMs() - startMs });
    });
  }

  #after(ms: number, callback: () => void): void {
    if (!this.#isOver) this.#timers.push(this.system.timers.after(ms, callback));
  }

  #end(): void {
    this.#isOver = true;
    for (const timer of this.#timers) timer.cancel();
    for (const socket of this.#sockets) socket.destroy();
  }
}
