/** Latency samples in milliseconds, and their summary statistics. */
export class Latencies {
  readonly #values: number[] = [];

  add(ms: number): void {
    this.#values.push(ms);
  }

  get count(): number {
    return this.#values.length;
  }

  /** The quantile for the given fraction, or 0 without samples. */
  percentile(share: number): number {
    const sorted = this.#values.toSorted((a, b) => a - b);
    return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? 0;
  }

  toString(): string {
    const [min, p50, p90, p99, max] = [0, 0.5, 0.9, 0.99, 1].map((share) => Math.round(this.percentile(share)));
    return `min ${min}, p50 ${p50}, p90 ${p90}, p99 ${p99}, max ${max} ms (${this.count})`;
  }
}
