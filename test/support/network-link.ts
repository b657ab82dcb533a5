/**
 * One direction of the network between two nodes, and the bytes that a connection sends over it.
 *
 * A cut link loses no data, because TCP would retransmit it once the link is restored. Data is buffered in the
 * meantime, and so is the closing of a connection.
 */
import type { Socket } from 'node:net';
import type { Clock, Timer, Timers } from '@barnabas/common';

export interface LinkTime {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly timers: Timers;
}

/** The bytes that a connection buffers before it stops reading. The kernel buffers the rest. */
const MAX_HELD_BYTES = 256 * 1024;

/** One direction of all connections between two nodes. */
export class Link {
  readonly #flows = new Set<Flow>();
  #cuts = 0;
  #delayMs = 0;
  #bytesPerSecond = Number.POSITIVE_INFINITY;
  /** Earlier bytes use the link's bandwidth until this time. */
  #busyUntilMs = 0;

  constructor(private readonly time: LinkTime) {}

  get isCut(): boolean {
    return this.#cuts > 0;
  }

  get delayMs(): number {
    return this.#delayMs;
  }

  /** The bytes buffered on this link, over all connections. */
  get heldBytes(): number {
    return [...this.#flows].reduce((sum, flow) => sum + flow.heldBytes, 0);
  }

  /** Cuts may overlap. The link is restored when all of them are removed. */
  cut(): void {
    this.#cuts++;
  }

  restore(): void {
    this.#cuts = Math.max(0, this.#cuts - 1);
    if (!this.isCut) for (const flow of [...this.#flows]) flow.pump();
  }

  slow({ delayMs, bytesPerSecond }: { readonly delayMs: number; readonly bytesPerSecond: number }): void {
    this.#delayMs = delayMs;
    this.#bytesPerSecond = bytesPerSecond;
    this.#busyUntilMs = 0;
  }

  quicken(): void {
    this.slow({ delayMs: 0, bytesPerSecond: Number.POSITIVE_INFINITY });
  }

  /** The time at which bytes that are sent now will arrive. */
  dueMs(bytes: number): number {
    const nowMs = this.time.clock.monotonic();
    const startMs = Math.max(nowMs, this.#busyUntilMs);
    this.#busyUntilMs = startMs + (bytes / this.#bytesPerSecond) * 1000;
    return this.#busyUntilMs + this.#delayMs;
  }

  add(flow: Flow): void {
    this.#flows.add(flow);
  }

  remove(flow: Flow): void {
    this.#flows.delete(flow);
  }
}

type BufferedItem = { readonly dueMs: number } & ({ readonly bytes: Buffer } | { readonly end: 'fin' | 'reset' });

/** The bytes of one connection, one way: from the socket that reads to the one that writes. */
export class Flow {
  readonly #heldItems: BufferedItem[] = [];
  #heldBytes = 0;
  #timer: Timer | undefined;
  #isDone = false;

  constructor(
    private readonly link: Link,
    private readonly from: Socket,
    private readonly to: Socket,
    private readonly time: LinkTime,
  ) {
    link.add(this);
    from.on('data', (bytes: Buffer) => this.#take({ bytes, dueMs: link.dueMs(bytes.length) }));
    from.on('end', () => this.#take({ end: 'fin', dueMs: link.dueMs(0) }));
    from.on('close', (hadError: boolean) => this.#take({ end: hadError ? 'reset' : 'fin', dueMs: link.dueMs(0) }));
    to.on('drain', () => this.pump());
    to.on('close', () => this.stop());
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Forwards the bytes that are due. */
  pump(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    while (!this.#isDone && !this.link.isCut) {
      const [next] = this.#heldItems;
      if (next === undefined) break;
      const waitMs = next.dueMs - this.time.clock.monotonic();
      if (waitMs > 0) {
        this.#timer = this.time.timers.after(waitMs, () => this.pump());
        break;
      }
      if ('bytes' in next && this.to.writableNeedDrain) return;
      this.#heldItems.shift();
      this.#pass(next);
    }
    if (this.#heldBytes < MAX_HELD_BYTES && this.from.isPaused()) this.from.resume();
  }

  stop(): void {
    this.#isDone = true;
    this.#timer?.cancel();
    this.#heldItems.length = 0;
    this.#heldBytes = 0;
    this.link.remove(this);
  }

  #take(held: BufferedItem): void {
    if (this.#isDone) return;
    this.#heldItems.push(held);
    if ('bytes' in held) this.#heldBytes += held.bytes.length;
    if (this.#heldBytes >= MAX_HELD_BYTES) this.from.pause();
    this.pump();
  }

  #pass(held: BufferedItem): void {
    if ('bytes' in held) {
      this.#heldBytes -= held.bytes.length;
      this.to.write(held.bytes);
    } else if (held.end === 'fin') this.to.end();
    else this.to.resetAndDestroy();
  }
}
