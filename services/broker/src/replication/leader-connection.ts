/**
 * The stream to one leader broker. It stays open while this broker follows any of that leader's partitions, and
 * reconnects with increasing backoff if it breaks or times out. Per-partition messages are in follower-link.ts.
 *
 *   idle        no partitions to follow                    -> connecting
 *   connecting  hello sent, waiting for the leader's       -> open, waiting
 *   open        replicating                                -> waiting, idle
 *   waiting     backing off before the next attempt        -> connecting, idle
 *
 * Invariant: there is at most one stream and one timer, which is either the liveness check or the backoff.
 * Protocol: docs/protocols/replication.md, section 3.
 */
import { growingPauseMs } from '@barnabas/common';
import type { Clock, Logger, Random, Timer, Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { request } from './messages.js';
import type { LeaderStream } from './messages.js';

export interface LeaderConnectionOptions {
  readonly nodeId: number;
  readonly clusterId: string;
  /** This broker's epoch, or undefined while it is not registered. */
  readonly brokerEpoch: () => number | undefined;
  /** Opens a stream to the broker. Returns undefined if the metadata has no address for it. */
  readonly openStream: (leaderId: number) => LeaderStream | undefined;
  /** replica.socket.timeout.ms. */
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

/** The callbacks of the connection's owner. */
export interface ConnectionUser {
  /** Number of partitions that need the connection. A lost stream is reopened while there are any. */
  readonly partitions: number;
  /** The leader has responded to the hello message. */
  onReady(): void;
  /** Throwing a BarnabasError aborts the stream. */
  onMessage(message: internal.LeaderPart): void;
  /** The stream accepts messages again. */
  onDrain(): void;
  /** The stream has closed, which ends all requests made on it. */
  onClosed(): void;
}

const BACKOFF = { minMs: 20, maxMs: 1_000 };
const PINGS_PER_TIMEOUT = 3;

interface Open {
  readonly stream: LeaderStream;
  readonly brokerEpoch: number;
  readonly session: number;
  /** The leader has responded to the hello message. */
  isReady: boolean;
}

export class LeaderConnection {
  #open: Open | undefined;
  #lastReceivedAt = 0;
  #pings = 0;
  #failures = 0;
  #isFull = false;
  #timer: Timer | undefined;
  #stopped = false;

  constructor(
    private readonly leaderId: number,
    private readonly options: LeaderConnectionOptions,
    private readonly user: ConnectionUser,
    /** Session numbers increase across all leaders, so that a later stream can be recognized. */
    private readonly nextSession: () => number,
  ) {}

  /** Whether the handshake is complete, so that requests can be sent. */
  get isReady(): boolean {
    return this.#open?.isReady === true;
  }

  /** The session number of the open stream, or undefined if there is none. */
  get session(): number | undefined {
    return this.#open?.session;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** Opens the stream, unless it is already open or a retry is scheduled. */
  open(): void {
    if (this.#open === undefined && this.#timer === undefined) this.#connect();
  }

  /** The message is dropped if no stream is open. */
  write(message: internal.FollowerPart): void {
    if (this.#open !== undefined && !this.#open.stream.write(message)) this.#isFull = true;
  }

  /** Called when this broker has registered again. A stream opened under the previous broker epoch is stale. */
  registeredAs(brokerEpoch: number): void {
    if (this.#open === undefined || this.#open.brokerEpoch === brokerEpoch) return;
    this.#abort(new BarnabasError('STALE_BROKER_EPOCH', 'This broker has registered again'));
  }

  /** Closes the stream once no partitions are followed from this leader. */
  close(): void {
    const open = this.#open;
    this.#clearStream();
    this.#failures = 0;
    this.user.onClosed();
    open?.stream.end();
    open?.stream.cancel();
  }

  stop(): void {
    this.#stopped = true;
    this.close();
  }

  // --- stream lifecycle ---

  #connect(): void {
    // Partitions whose link has ended request a new one in the same event loop iteration. A stream opened during
    // shutdown would outlive the broker and keep the process alive.
    if (this.#stopped) return;
    const { nodeId: followerId, clusterId, brokerEpoch, openStream, timeoutMs, clock } = this.options;
    const followerEpoch = brokerEpoch();
    const stream = followerEpoch === undefined ? undefined : openStream(this.leaderId);
    if (stream === undefined || followerEpoch === undefined) {
      this.#retryLater();
      return;
    }
    const session = this.nextSession();
    const open: Open = { stream, brokerEpoch: followerEpoch, session, isReady: false };
    this.#open = open;
    this.#isFull = false;
    this.#lastReceivedAt = clock.monotonic();
    stream.handle({
      onMessage: (message) => {
        if (this.#open === open) this.#receive(open, message);
      },
      onDrain: () => {
        if (this.#open !== open) return;
        this.#isFull = false;
        this.user.onDrain();
      },
      onEnd: () => this.#onLost(open, undefined),
      onClose: (error) => this.#onLost(open, error),
    });
    const hello = { clusterId, followerId, followerEpoch, session, leaderId: this.leaderId };
    this.write(request({ $case: 'hello', hello }));
    this.#watch(timeoutMs / PINGS_PER_TIMEOUT);
  }

  #receive(open: Open, message: internal.LeaderPart): void {
    this.#lastReceivedAt = this.options.clock.monotonic();
    try {
      if (message.part?.$case === 'hello') this.#onHello(open, message.part.hello);
      else if (message.part?.$case !== 'pong') this.user.onMessage(message);
    } catch (caught) {
      if (!(caught instanceof BarnabasError)) throw caught;
      this.#abort(caught);
    }
  }

  #onHello(open: Open, { leaderId }: internal.LeaderHello): void {
    if (open.isReady || leaderId !== this.leaderId) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        `Expected a hello from broker ${this.leaderId}, but received one from broker ${leaderId}`,
      );
    }
    open.isReady = true;
    this.user.onReady();
  }

  /** Handles a stream that has ended or that this side has aborted. */
  #onLost(open: Open, error: BarnabasError | undefined): void {
    if (this.#open !== open) return;
    this.#clearStream();
    if (open.isReady) this.#failures = 0;
    this.#logClose(error);
    this.user.onClosed();
    // onOver unlinks the partitions, which reattach in the same turn, so a new stream or backoff may already exist.
    const isIdle = this.#open === undefined && this.#timer === undefined;
    if (this.user.partitions > 0 && !this.#stopped && isIdle) this.#retryLater();
  }

  #abort(error: BarnabasError): void {
    const open = this.#open;
    if (open === undefined) return;
    open.stream.cancel();
    this.#onLost(open, error);
  }

  #clearStream(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#open = undefined;
  }

  #retryLater(): void {
    const { timers, random } = this.options;
    this.#failures += 1;
    const pauseMs = growingPauseMs(BACKOFF, this.#failures);
    this.#timer = timers.after(pauseMs / 2 + random.below(Math.ceil(pauseMs / 2)), () => {
      this.#timer = undefined;
      if (this.user.partitions > 0 && !this.#stopped) this.#connect();
    });
  }

  #logClose(error: BarnabasError | undefined): void {
    this.options.logger.debug('Replication stream to leader ended', {
      leader: this.leaderId,
      partitions: this.user.partitions,
      failures: this.#failures,
      error: error?.message,
    });
  }

  /** Sends pings, and aborts the stream if nothing is received within the timeout. */
  #watch(everyMs: number): void {
    const { timers, clock, timeoutMs } = this.options;
    this.#timer = timers.after(everyMs, () => {
      this.#timer = undefined;
      if (clock.monotonic() - this.#lastReceivedAt >= timeoutMs) {
        this.#abort(
          new BarnabasError('NETWORK_EXCEPTION', `No message was received from the leader for ${timeoutMs} ms`),
        );
        return;
      }
      this.#pings += 1;
      if (this.isReady) this.write(request({ $case: 'ping', ping: { number: this.#pings } }));
      this.#watch(everyMs);
    });
  }
}
