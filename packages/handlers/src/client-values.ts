/**
 * The newest values that clients have pushed to this node, for its metrics page. Pure: time comes from outside. A client
 * that stays away is forgotten after two of its intervals. Bounded: what finds no room is counted and left out.
 */
import type { Sample } from '@barnabas/common';

/** Of all clients together. */
export const MAX_VALUES = 10_000;

interface Pushed {
  readonly principal: string;
  readonly clientId: string;
  readonly values: ReadonlyMap<string, number>;
  readonly untilMs: number;
}

export class ClientValues {
  readonly #clients = new Map<string, Pushed>();
  #size = 0;
  #leftOut = 0;

  /** Clients whose values are here. */
  get clients(): number {
    return this.#clients.size;
  }

  /** Pushes for which there was no room. */
  get leftOut(): number {
    return this.#leftOut;
  }

  /** Whether the values that are shown for this instance id are another principal's. */
  isOthers(instance: string, principal: string, nowMs: number): boolean {
    const pushed = this.#clients.get(instance);
    return pushed !== undefined && pushed.untilMs > nowMs && pushed.principal !== principal;
  }

  keep(instance: string, pushed: Pushed, nowMs: number): void {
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
