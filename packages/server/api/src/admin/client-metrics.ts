/**
 * Keeps the latest metric values that clients have pushed to this node, for its metrics page. Callers pass the time. A
 * client's values expire after two push intervals without a push. Pushes beyond the capacity are dropped and counted.
 */
import type { Sample } from '@barnabas/common';

/** Maximum values across all clients. */
export const MAX_VALUES = 10_000;

interface PushedMetrics {
  readonly principal: string;
  readonly clientId: string;
  readonly values: ReadonlyMap<string, number>;
  readonly untilMs: number;
}

export class ClientMetricsStore {
  readonly #clients = new Map<string, PushedMetrics>();
  #size = 0;
  #leftOut = 0;

  /** Number of clients with stored values. */
  get clients(): number {
    return this.#clients.size;
  }

  /** Number of pushes dropped because the capacity was reached. */
  get leftOut(): number {
    return this.#leftOut;
  }

  /** Whether the values stored for this instance id belong to another principal. */
  isOthers(instance: string, principal: string, nowMs: number): boolean {
    const pushed = this.#clients.get(instance);
    return pushed !== undefined && pushed.untilMs > nowMs && pushed.principal !== principal;
  }

  keep(instance: string, pushed: PushedMetrics, nowMs: number): void {
    this.forget(instance);
    if (this.#size + pushed.values.size > MAX_VALUES) this.#expire(nowMs);
    if (this.#size + pushed.values.size > MAX_VALUES) {
      this.#leftOut += 1;
      return;
    }
    this.#clients.set(instance, pushed);
    this.#size += pushed.values.size;
  }

  forget(instance: string): void {
    this.#size -= this.#clients.get(instance)?.values.size ?? 0;
    this.#clients.delete(instance);
  }

  *samples(nowMs: number): Generator<Sample> {
    this.#expire(nowMs);
    for (const [instance, { clientId, values }] of this.#clients) {
      for (const [metric, value] of values) yield { labels: { metric, client_id: clientId, instance }, value };
    }
  }

  #expire(nowMs: number): void {
    for (const [instance, { untilMs }] of this.#clients) if (untilMs <= nowMs) this.forget(instance);
  }
}
