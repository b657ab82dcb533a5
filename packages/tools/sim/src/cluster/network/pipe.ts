/**
 * One direction of one call. In-flight packets are delivered in order, each in its own event. Delivery stops while the
 * reader is paused or the link is cut.
 *
 * Invariant: a packet is delivered only after the previous one has been consumed.
 */
import type { BarnabasError } from '@barnabas/protocol';
import type { Rng } from '../../kernel/rng.js';
import type { Scheduler } from '../../kernel/scheduler.js';
import type { Links } from './links.js';

export type Packet =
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

export interface PipeOptions {
  readonly scheduler: Scheduler;
  readonly rng: Rng;
  readonly links: Links;
  readonly from: string;
  readonly to: string;
  /** For the trace. */
  readonly what: string;
  /** In-flight bytes at which backpressure begins. */
  readonly fullAtBytes: number;
  /** Delivers a packet, and calls `taken` once it has been consumed. */
  readonly deliver: (packet: Packet, onConsumed: () => void) => void;
  /** Called when a writer under backpressure may resume. */
  readonly onDrained: () => void;
  /** Called when `bytes` has changed because a packet was sent or has arrived. */
  readonly onBytes?: (bytes: number) => void;
  /** Called when the writer has aborted the call. */
  readonly onAborted?: () => void;
}

interface InFlightPacket {
  readonly packet: Packet;
  readonly arrivesAtMs: number;
}

const sizeOf = (packet: Packet): number => ('bytes' in packet ? (packet.bytes?.byteLength ?? 0) : 0);

export class Pipe {
  readonly #inFlight: InFlightPacket[] = [];
  readonly #label: string;
  #bytes = 0;
  #lastArrivalMs = 0;
  #isDeliveryScheduled = false;
  #isPaused = false;
  #isClosed = false;
  #hasLost = false;
  #needsDrain = false;

  constructor(private readonly parts: PipeOptions) {
    this.#label = `${parts.from} > ${parts.to} ${parts.what}`;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Returns false if the pipe is full, in which case onDrained follows. */
  push(packet: Packet): boolean {
    if (this.#isClosed || this.#hasLost) return true;
    const { scheduler, links, from, to, what, fullAtBytes } = this.parts;
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, scheduler.elapsedMs + links.delayMs(from, to, what));
    this.#inFlight.push({ packet, arrivesAtMs: this.#lastArrivalMs });
    this.#bytes += sizeOf(packet);
    this.#scheduleDelivery();
    this.#needsDrain ||= this.#bytes >= fullAtBytes;
    if (packet.kind === 'message') this.parts.onBytes?.(this.#bytes);
    return !this.#needsDrain;
  }

  /** Drops the in-flight packets from a random point on, and then notifies the reader of the cause. */
  abort(kind: 'gone' | 'reset'): void {
    if (this.#hasLost || this.#isClosed) return;
    if (kind === 'reset' || !this.parts.links.deliversAfterCancel) this.lose();
    this.#hasLost = false;
    this.#isPaused = false;
    this.push({ kind });
    this.#hasLost = true;
    this.parts.onAborted?.();
  }

  /** Drops packets like abort(), without notifying the reader. */
  lose(): void {
    if (this.#hasLost || this.#isClosed) return;
    const kept = this.parts.rng.below(this.#inFlight.length + 1);
    for (const { packet } of this.#inFlight.splice(kept)) this.#bytes -= sizeOf(packet);
    this.#hasLost = true;
  }

  pause(): void {
    if (!this.#hasLost) this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#scheduleDelivery();
  }

  /** Called when the reader stops reading. */
  close(): void {
    this.#isClosed = true;
    this.#inFlight.length = 0;
    this.#bytes = 0;
  }

  #scheduleDelivery(): void {
    const [head] = this.#inFlight;
    if (head === undefined || this.#isDeliveryScheduled || this.#isPaused || this.#isClosed) return;
    const { scheduler, links, from, to } = this.parts;
    this.#isDeliveryScheduled = true;
    if (links.isCut(from, to)) {
      links.whenRestored(from, to, () => {
        this.#isDeliveryScheduled = false;
        this.#scheduleDelivery();
      });
    } else scheduler.after(Math.max(0, head.arrivesAtMs - scheduler.elapsedMs), this.#label, () => this.#arrive());
  }

  #arrive(): void {
    const { links, from, to, deliver } = this.parts;
    const isHeldUp = this.#isPaused || links.isCut(from, to);
    const head = isHeldUp ? undefined : this.#inFlight.shift();
    if (head === undefined) {
      this.#isDeliveryScheduled = false;
      this.#scheduleDelivery();
      return;
    }
    this.#bytes -= sizeOf(head.packet);
    this.parts.onBytes?.(this.#bytes);
    deliver(head.packet, () => {
      this.#isDeliveryScheduled = false;
      this.#emitDrainIfReady();
      this.#scheduleDelivery();
    });
  }

  #emitDrainIfReady(): void {
    if (!this.#needsDrain || this.#bytes > this.parts.fullAtBytes / 2) return;
    this.#needsDrain = false;
    this.parts.onDrained();
  }
}
