/**
 * The queue workload and its measurements.
 *
 *   rate      messages that consumers finish per second, with enough in flight that no consumer is idle
 *   latency   from the call to `send` until the consumer's handler runs, at a steady rate below saturation
 */
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { noise } from '../measure.js';
import type { QueueUse } from './system-under-test.js';

export interface LoadOptions {
  readonly consumers: number;
  readonly messageBytes: number;
  readonly seconds: number;
  /** Messages per second while latency is measured. */
  readonly steadyRate: number;
}

export interface Figures {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Messages that are sent but not yet handled. */
const MAX_IN_FLIGHT = 5_000;
/** Messages that are handled before the measurement starts. */
const WARM = 2_000;
const NUMBER_BYTES = 8;
const TICK_MS = 5;
const SETTLE_MS = 60_000;

export async function measure(queue: QueueUse, options: LoadOptions): Promise<Figures> {
  const load = new Load(queue, options);
  for (let started = 0; started < options.consumers; started++) await queue.consume((body) => load.handle(body));
  const perSecond = await load.rate();
  const latencies = await load.latencies();
  return { perSecond, p50Ms: quantile(latencies, 0.5), p99Ms: quantile(latencies, 0.99) };
}

class Load {
  readonly #padding: Buffer;
  /** Indexed by message number. */
  readonly #sentAt: number[] = [];
  readonly #latencies: number[] = [];
  #handled = 0;
  #failure: Error | undefined;

  constructor(
    private readonly queue: QueueUse,
    private readonly options: LoadOptions,
  ) {
    this.#padding = noise(options.messageBytes, 1);
  }

  handle(body: Buffer): void {
    this.#handled += 1;
    this.#latencies.push(performance.now() - (this.#sentAt[body.readDoubleLE(0)] ?? NaN));
  }

  async rate(): Promise<number> {
    const { seconds } = this.options;
    const freeSlots = (): number => Math.max(0, MAX_IN_FLIGHT - (this.#sentAt.length - this.#handled));
    // Consumers have joined, and connections, caches and compilers are warm.
    await this.#send(freeSlots, (passed) => passed >= seconds / 4 && this.#handled >= WARM);
    const [before, fromMs] = [this.#handled, performance.now()];
    await this.#send(freeSlots, (passed) => passed >= seconds);
    const perSecond = ((this.#handled - before) * 1_000) / (performance.now() - fromMs);
    await this.#settle();
    return perSecond;
  }

  async latencies(): Promise<readonly number[]> {
    const { seconds, steadyRate } = this.options;
    this.#latencies.length = 0;
    const [before, fromMs] = [this.#sentAt.length, performance.now()];
    const due = (): number => Math.floor(((performance.now() - fromMs) * steadyRate) / 1_000) + before;
    await this.#send(
      () => due() - this.#sentAt.length,
      (passed) => passed >= seconds,
    );
    await this.#settle();
    return this.#latencies;
  }

  async #send(capacity: () => number, isDone: (passedSeconds: number) => boolean): Promise<void> {
    const fromMs = performance.now();
    while (!isDone((performance.now() - fromMs) / 1_000)) {
      for (let remaining = capacity(); remaining > 0; remaining--) this.#sendOne();
      await sleep(TICK_MS);
      if (this.#failure !== undefined) throw this.#failure;
    }
  }

  #sendOne(): void {
    const body = Buffer.from(this.#padding);
    body.writeDoubleLE(this.#sentAt.length, 0);
    this.#sentAt.push(performance.now());
    this.queue.send(body).catch((error: Error) => (this.#failure ??= error));
  }

  /** Every message must be handled, so neither side may lose any. */
  async #settle(): Promise<void> {
    const deadlineMs = performance.now() + SETTLE_MS;
    while (this.#handled < this.#sentAt.length) {
      if (performance.now() > deadlineMs)
        throw new Error(`${this.#sentAt.length - this.#handled} messages are missing`);
      await sleep(TICK_MS);
    }
  }
}

export function quantile(values: readonly number[], part: number): number {
  const sorted = [...values].sort((one, other) => one - other);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? NaN;
}

export const MIN_MESSAGE_BYTES = NUMBER_BYTES;
