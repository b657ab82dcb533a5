/**
 * One stream between a client and a broker over a simulated network. Messages arrive intact, in order and at most once,
 * each in its own event. When the stream breaks, each direction loses its in-flight messages from some point on. The
 * broker's end is passed to its real handlers.
 *
 * A closed client end receives nothing further, but messages that it already sent may still reach the broker.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { Rng } from '../kernel/rng.js';
import type { Scheduler } from '../kernel/scheduler.js';

/** The callbacks of one end, in the same shape as real handlers. */
export interface Listener<In> {
  onMessage(message: In): void;
  onEnd?(): void;
  onDrain?(): void;
  onClose(error: BarnabasError | undefined): void;
}

type Packet<T> =
  | { readonly kind: 'message'; readonly message: T }
  | { readonly kind: 'end' }
  | { readonly kind: 'close'; readonly error: BarnabasError | undefined };

export interface NetworkConditions {
  readonly scheduler: Scheduler;
  readonly rng: Rng;
  readonly maxLatencyMs: number;
}

/** In-flight messages per direction at which backpressure begins. */
const MAX_IN_FLIGHT = 8;

/** One direction. */
class Pipe<T> {
  readonly #packets: Packet<T>[] = [];
  #listener: Listener<T> | undefined;
  #isDeliveryScheduled = false;
  #paused = false;
  #isFinished = false;
  #needsDrain = false;

  constructor(
    private readonly network: NetworkConditions,
    private readonly name: string,
    private readonly onDrained: () => void,
  ) {}

  get isOver(): boolean {
    return this.#isFinished;
  }

  get length(): number {
    return this.#packets.length;
  }

  listen(listener: Listener<T>): void {
    this.#listener = listener;
    this.#scheduleDelivery();
  }

  /** Returns false if the pipe is full, in which case onDrained follows. */
  push(packet: Packet<T>): boolean {
    if (this.#isFinished) return true;
    this.#packets.push(packet);
    this.#scheduleDelivery();
    this.#needsDrain ||= this.#packets.length >= MAX_IN_FLIGHT;
    return !this.#needsDrain;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#scheduleDelivery();
  }

  /** Drops the in-flight messages from a random point on, and then notifies the reader that the stream is broken. */
  abort(): void {
    if (this.#isFinished) return;
    this.#packets.length = this.network.rng.below(this.#packets.length + 1);
    this.#paused = false;
    this.push({ kind: 'close', error: new BarnabasError('NETWORK_EXCEPTION', 'the simulated connection broke') });
  }

  /** The reader is gone. */
  drop(): void {
    this.#isFinished = true;
    this.#packets.length = 0;
  }

  #scheduleDelivery(): void {
    if (this.#isDeliveryScheduled || this.#isFinished || this.#paused || this.#listener === undefined) return;
    if (this.#packets.length === 0) return;
    this.#isDeliveryScheduled = true;
    const { scheduler, rng, maxLatencyMs } = this.network;
    scheduler.after(rng.between(0, maxLatencyMs), this.name, () => this.#deliver());
  }

  #deliver(): void {
    this.#isDeliveryScheduled = false;
    if (this.#isFinished || this.#paused) return;
    const packet = this.#packets.shift();
    if (packet !== undefined) this.#dispatch(packet);
    this.#emitDrainIfReady();
    this.#scheduleDelivery();
  }

  #dispatch(packet: Packet<T>): void {
    if (packet.kind === 'message') this.#listener?.onMessage(packet.message);
    else if (packet.kind === 'end') this.#listener?.onEnd?.();
    else {
      this.#isFinished = true;
      this.#listener?.onClose(packet.error);
    }
  }

  #emitDrainIfReady(): void {
    if (!this.#needsDrain || this.#packets.length > MAX_IN_FLIGHT / 2) return;
    this.#needsDrain = false;
    this.onDrained();
  }
}

export class Link<Request, Response> {
  readonly #toServer: Pipe<Request>;
  readonly #toClient: Pipe<Response>;
  #serverListener: Listener<Request> | undefined;

  constructor(network: NetworkConditions, name: string) {
    this.#toServer = new Pipe(network, `${name} -> broker`, () => {});
    this.#toClient = new Pipe(network, `broker -> ${name}`, () => this.#serverListener?.onDrain?.());
  }

  /** Whether neither end will receive anything more. */
  get isOver(): boolean {
    return this.#toServer.isOver && this.#toClient.isOver;
  }

  /** The end that a simulated client holds. */
  readonly client = {
    handle: (listener: Listener<Response>): void => this.#toClient.listen(listener),
    write: (message: Request): boolean => this.#toServer.push({ kind: 'message', message }),
    pause: (): void => this.#toClient.pause(),
    resume: (): void => this.#toClient.resume(),
    /** Closes immediately. The broker sees the close after a prefix of the sent messages. */
    abandon: (): void => {
      this.#toClient.drop();
      this.#toServer.abort();
    },
  };

  /** The end for the broker's handlers. `observe` sees each response as it is written. */
  server(observe: (message: Response) => void) {
    return {
      handle: (listener: Listener<Request>): void => {
        this.#serverListener = listener;
        this.#toServer.listen(listener);
      },
      write: (message: Response): boolean => {
        if (this.#toClient.isOver) return true;
        observe(message);
        return this.#toClient.push({ kind: 'message', message });
      },
      end: (error?: BarnabasError): void => {
        this.#toClient.push({ kind: 'close', error });
        this.#toServer.drop();
      },
      cancel: (): void => this.abort(),
      pause: (): void => this.#toServer.pause(),
      resume: (): void => this.#toServer.resume(),
      get bufferedBytes(): number {
        return 0;
      },
    };
  }

  /** Breaks the connection. */
  abort(): void {
    this.#toServer.abort();
    this.#toClient.abort();
  }

  /** The broker's process has died. */
  serverDied(): void {
    this.#toServer.drop();
    this.#toClient.abort();
  }
}
