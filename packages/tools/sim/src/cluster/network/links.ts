/**
 * The links between hosts, with a separate latency and reachability for each direction. Messages sent over a cut link
 * are held, because TCP would retransmit them.
 */
import type { Dice } from '../../kernel/dice.js';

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
  readonly #heldUp = new Map<string, { readonly extraMs: number; readonly onHeldUp: () => void }>();
  #isCalm = false;
  /** Whether a call that is cancelled still delivers everything that it has sent. Otherwise a random part is lost. */
  deliversAfterCancel = false;

  constructor(
    private readonly dice: Dice,
    private readonly plan: LinkPlan,
  ) {}

  cut(from: string, to: string): void {
    const way = `${from}>${to}`;
    const known = this.#cut.get(way);
    if (known === undefined) this.#cut.set(way, { outages: 1, waiting: [] });
    else known.outages += 1;
  }

  /** Ends one outage. */
  mend(from: string, to: string): void {
    const way = `${from}>${to}`;
    const known = this.#cut.get(way);
    if (known === undefined) return;
    known.outages -= 1;
    if (known.outages > 0) return;
    this.#cut.delete(way);
    for (const goOn of known.waiting) goOn();
  }

  /** Delays every message by up to `extraMs`. 0 restores normal latency. */
  slow(from: string, to: string, extraMs: number): void {
    this.#slow.set(`${from}>${to}`, extraMs);
  }

  /** Delays the next message of a kind by `extraMs`. In a stream, later messages wait for it. */
  holdUp(from: string, to: string, kind: string, extraMs: number, onHeldUp = () => {}): void {
    this.#heldUp.set(`${from}>${to} ${kind}`, { extraMs, onHeldUp });
  }

  /** Restores all links to normal. */
  join(): void {
    this.#heldUp.clear();
    const waiting = [...this.#cut.values()].flatMap((way) => way.waiting);
    this.#cut.clear();
    this.#slow.clear();
    for (const goOn of waiting) goOn();
  }

  /** Disables late delivery from now on. */
  calm(): void {
    this.#isCalm = true;
  }

  isCut(from: string, to: string): boolean {
    return this.#cut.has(`${from}>${to}`);
  }

  /** Call only for a link that is cut. */
  whenJoined(from: string, to: string, goOn: () => void): void {
    this.#cut.get(`${from}>${to}`)?.waiting.push(goOn);
  }

  delayMs(from: string, to: string, kind: string): number {
    const { dice, plan } = this;
    const way = `${from}>${to}`;
    const heldUpMs = this.#heldUp.size === 0 ? 0 : this.#heldUpMs(`${way} ${kind}`);
    const delayMs = dice.between(0, plan.maxLatencyMs) + dice.between(0, this.#slow.get(way) ?? 0) + heldUpMs;
    return !this.#isCalm && dice.chance(plan.lateness) ? delayMs + dice.between(1, plan.maxLateMs) : delayMs;
  }

  #heldUpMs(message: string): number {
    const heldUp = this.#heldUp.get(message);
    if (heldUp === undefined) return 0;
    this.#heldUp.delete(message);
    heldUp.onHeldUp();
    return heldUp.extraMs;
  }
}
