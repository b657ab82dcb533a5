/**
 * The number of concurrent deliveries to one target: additive increase and multiplicative decrease, after a slow start,
 * as in TCP. If even one delivery at a time is too much, it adds a pause between deliveries. Pure.
 */
const INITIAL_LIMIT = 4;
const DECREASE = 0.7;
/** Each overload costs a record one attempt, so a limit that has caused one is tried again only this rarely. */
const CAUTIOUS_SUCCESSES = 32;
const PAUSE = { minMs: 5, maxMs: 500, increase: 1.5, decrease: 0.9 };
/** Below this latency, records are fetched ahead. */
const FAST_MS = 50;
const LATENCY_WEIGHT = 0.1;

export interface DeliverySample {
  /** The limit's `generation` when the delivery started. */
  readonly generation: number;
  /** The deliveries in flight or waiting when it ended, including itself. */
  readonly load: number;
  readonly latencyMs: number;
}

export class AdaptiveLimit {
  /** Changes with each decrease, so that the failures of one burst cause only one. */
  generation = 0;
  pauseMs = 0;
  #limit = 0;
  /** The limit at the last overload. Undefined during the slow start. */
  #ceiling: number | undefined;
  #minLatencyMs = Infinity;
  #averageLatencyMs = FAST_MS;

  constructor(
    private readonly max: number,
    private readonly timeoutMs: number,
  ) {
    this.restart();
  }

  get value(): number {
    return Math.floor(this.#limit);
  }

  /** The number of records to hold, including those in flight. */
  get window(): number {
    return this.#averageLatencyMs < FAST_MS && this.pauseMs === 0 ? 2 * this.value : this.value;
  }

  /** The target has been down, so its capacity is unknown. */
  restart(): void {
    this.generation += 1;
    this.pauseMs = 0;
    this.#limit = Math.min(INITIAL_LIMIT, this.max);
    this.#ceiling = undefined;
  }

  onSuccess(sample: DeliverySample): void {
    const { load, latencyMs } = sample;
    this.#minLatencyMs = Math.min(this.#minLatencyMs, latencyMs);
    this.#averageLatencyMs += (latencyMs - this.#averageLatencyMs) * LATENCY_WEIGHT;
    if (this.pauseMs > 0) {
      this.pauseMs = this.pauseMs > PAUSE.minMs ? this.pauseMs * PAUSE.decrease : 0;
    } else if (latencyMs > this.timeoutMs / 2 && latencyMs > 2 * this.#minLatencyMs) {
      // Calls are queueing in the target, and would soon time out.
      this.#decrease(sample);
    } else if (2 * load >= this.value) this.#limit = Math.min(this.max, this.#limit + this.#step());
  }

  onOverload(sample: DeliverySample): void {
    if (this.#limit === 1 && sample.generation === this.generation)
      this.pauseMs = Math.min(PAUSE.maxMs, Math.max(PAUSE.minMs, this.pauseMs * PAUSE.increase));
    this.#decrease(sample);
  }

  #step(): number {
    if (this.#ceiling === undefined) return 1;
    const isNearCeiling = Math.abs(this.value - this.#ceiling) <= 1;
    return 1 / Math.max(this.#limit, isNearCeiling ? CAUTIOUS_SUCCESSES : 1);
  }

  #decrease({ generation }: DeliverySample): void {
    if (generation !== this.generation) return;
    this.generation += 1;
    this.#ceiling = this.value;
    this.#limit = Math.max(1, this.#limit * DECREASE);
  }
}
