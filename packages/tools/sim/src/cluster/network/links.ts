/**
 * The links between hosts, with a separate latency and reachability for each direction. Messages sent over a cut link
 * are held, because TCP would retransmit them.
 */
import type { Rng } from '../../kernel/rng.js';

export interface LinkPlan {
  /** The maximum latency when there are no faults. */
  readonly maxLatencyMs: number;
  /** The probability that a message is retransmitted, and therefore late. */
  readonly lateness: number;
  readonly maxLateMs: number;
}

export class Links {
  /** By `from>to`: the number of active outages, and the callbacks waiting for the link to recover. */
  readonly #cut = new Map<string, { outages: number; readonly waiting: (() => void)[] }>();
  readonly #slow = new Map<string, number>();
  /** By `from>to kind`: the extra delay for the next message of that kind, and a callback for when it applies. */
  readonly #delayed = new Map<string, { readonly extraMs: number; readonly onDelayed: () => void }>();
  #isReliable = false;
  /** Whether a call that is cancelled still delivers everything that it has sent. Otherwise a random part is lost. */
  deliversAfterCancel = false;

  constructor(
    private readonly rng: Rng,
    private readonly plan: LinkPlan,
  ) {}

  cut(from: string, to: string): void {
    const direction = `${from}>${to}`;
    const existing = this.#cut.get(direction);
    if (existing === undefined) this.#cut.set(direction, { outages: 1, waiting: [] });
    else existing.outages += 1;
  }

  /** Ends one outage. */
  restoreLink(from: string, to: string): void {
    const direction = `${from}>${to}`;
    const existing = this.#cut.get(direction);
    if (existing === undefined) return;
    existing.outages -= 1;
    if (existing.outages > 0) return;
    this.#cut.delete(direction);
    for (const resume of existing.waiting) resume();
  }

  /** Delays every message by up to `extraMs`. 0 restores normal latency. */
  slow(from: string, to: string, extraMs: number): void {
    this.#slow.set(`${from}>${to}`, extraMs);
  }

  /** Delays the next message of a kind by `extraMs`. In a stream, later messages wait for it. */
  delayNext(from: string, to: string, kind: string, extraMs: number, onDelayed = () => {}): void {
    this.#delayed.set(`${from}>${to} ${kind}`, { extraMs, onDelayed });
  }

  /** Restores all links to normal. */
  join(): void {
    this.#delayed.clear();
    const waiting = [...this.#cut.values()].flatMap((direction) => direction.waiting);
    this.#cut.clear();
    this.#slow.clear();
    for (const resume of waiting) resume();
  }

  /** Disables late delivery from now on. */
  disableLateDelivery(): void {
    this.#isReliable = true;
  }

  isCut(from: string, to: string): boolean {
    return this.#cut.has(`${from}>${to}`);
  }

  /** Call only for a link that is cut. */
  whenRestored(from: string, to: string, resume: () => void): void {
    this.#cut.get(`${from}>${to}`)?.waiting.push(resume);
  }

  delayMs(from: string, to: string, kind: string): number {
    const { rng, plan } = this;
    const direction = `${from}>${to}`;
    const extraDelayMs = this.#delayed.size === 0 ? 0 : this.#extraDelayMs(`${direction} ${kind}`);
    const delayMs = rng.between(0, plan.maxLatencyMs) + rng.between(0, this.#slow.get(direction) ?? 0) + extraDelayMs;
    return !this.#isReliable && rng.chance(plan.lateness) ? delayMs + rng.between(1, plan.maxLateMs) : delayMs;
  }

  #extraDelayMs(message: string): number {
    const delayed = this.#delayed.get(message);
    if (delayed === undefined) return 0;
    this.#delayed.delete(message);
    delayed.onDelayed();
    return delayed.extraMs;
  }
}
