/**
 * One direction of one call. In-flight packets are delivered in order, each in its own event. Delivery stops while the
 * reader is paused or the link is cut.
 *
 * Invariant: a packet is delivered only after the previous one has been consumed.
 */
import type { BarnabasError } from '@barnabas/protocol';
import type { Dice } from '../../kernel/dice.js';
import type { Scheduler } from '../../kernel/scheduler.js';
import type { Links } from './links.js';

export type Parcel =
  /** Starts a call. Includes the request unless requests are streamed. */
  | { readonly kind: 'open'; readonly bytes: Uint8Array | undefined }
  | { readonly kind: 'message'; readonly bytes: Uint8Array }
  /** The client has half-closed the call. */
  | { readonly kind: 'half' }
  /** The server's final status. */
  | { readonly kind: 'status'; readonly error: BarnabasError | undefined }
  /** The other end has cancelled the call. */
  | { readonly kind: 'gone' }
  /** The connection is dead, with all its calls. */
  | { readonly kind: 'reset' };

export interface PipeParts {
  readonly scheduler: Scheduler;
  readonly dice: Dice;
  readonly links: Links;
  readonly from: string;
  readonly to: string;
  /** For the trace. */
  readonly what: string;
  /** In-flight bytes at which backpressure begins. */
  readonly fullAtBytes: number;
  /** Delivers a packet, and calls `taken` once it has been consumed. */
  readonly handOver: (parcel: Parcel, taken: () => void) => void;
  /** Called when a writer under backpressure may resume. */
  readonly onDrained: () => void;
}

interface Travelling {
  readonly parcel: Parcel;
  readonly arrivesAtMs: number;
}

const sizeOf = (parcel: Parcel): number => ('bytes' in parcel ? (parcel.bytes?.byteLength ?? 0) : 0);

export class Pipe {
  readonly #travelling: Travelling[] = [];
  readonly #label: string;
  #bytes = 0;
  #lastArrivalMs = 0;
  #isMoving = false;
  #isPaused = false;
  #isClosed = false;
  #hasLost = false;
  #owesDrain = false;

  constructor(private readonly parts: PipeParts) {
    this.#label = `${parts.from} > ${parts.to} ${parts.what}`;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Returns false if the pipe is full, in which case onDrained follows. */
  push(parcel: Parcel): boolean {
    if (this.#isClosed || this.#hasLost) return true;
    const { scheduler, links, from, to, what, fullAtBytes } = this.parts;
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, scheduler.elapsedMs + links.delayMs(from, to, what));
    this.#travelling.push({ parcel, arrivesAtMs: this.#lastArrivalMs });
    this.#bytes += sizeOf(parcel);
    this.#move();
    this.#owesDrain ||= this.#bytes >= fullAtBytes;
    return !this.#owesDrain;
  }

  /** Drops the in-flight packets from a random point on, and then notifies the reader of the cause. */
  breakOff(kind: 'gone' | 'reset'): void {
    if (this.#hasLost || this.#isClosed) return;
    if (kind === 'reset' || !this.parts.links.deliversAfterCancel) this.lose();
    this.#hasLost = false;
    this.#isPaused = false;
    this.push({ kind });
    this.#hasLost = true;
  }

  /** Drops packets like breakOff(), without notifying the reader. */
  lose(): void {
    if (this.#hasLost || this.#isClosed) return;
    const kept = this.parts.dice.below(this.#travelling.length + 1);
    for (const { parcel } of this.#travelling.splice(kept)) this.#bytes -= sizeOf(parcel);
    this.#hasLost = true;
  }

  pause(): void {
    if (!this.#hasLost) this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#move();
  }

  /** Called when the reader stops reading. */
  close(): void {
    this.#isClosed = true;
    this.#travelling.length = 0;
    this.#bytes = 0;
  }

  #move(): void {
    const [head] = this.#travelling;
    if (head === undefined || this.#isMoving || this.#isPaused || this.#isClosed) return;
    const { scheduler, links, from, to } = this.parts;
    this.#isMoving = true;
    if (links.isCut(from, to)) {
      links.whenJoined(from, to, () => {
        this.#isMoving = false;
        this.#move();
      });
    } else scheduler.after(Math.max(0, head.arrivesAtMs - scheduler.elapsedMs), this.#label, () => this.#arrive());
  }

  #arrive(): void {
    const { links, from, to, handOver } = this.parts;
    const isHeldUp = this.#isPaused || links.isCut(from, to);
    const head = isHeldUp ? undefined : this.#travelling.shift();
    if (head === undefined) {
      this.#isMoving = false;
      this.#move();
      return;
    }
    this.#bytes -= sizeOf(head.parcel);
    handOver(head.parcel, () => {
      this.#isMoving = false;
      this.#payDrain();
      this.#move();
    });
  }

  #payDrain(): void {
    if (!this.#owesDrain || this.#bytes > this.parts.fullAtBytes / 2) return;
    this.#owesDrain = false;
    this.parts.onDrained();
  }
}
