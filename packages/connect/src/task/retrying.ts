/**
 * What a running task tries again, or waits for, as its status tells it. Told once for the same text. A text stays for a
 * while after the task goes on, so that a status shows also what fails every other time.
 */

/** The runtime repeats calls of the task; the connector has requests and connections of its own; a sink waits for topics. */
export type RetryingPart = 'runtime' | 'connector' | 'topics';

const HOLD_MS = 10_000;

export class Retrying {
  readonly #texts = new Map<RetryingPart, string>();
  #told: string | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly tell: (text: string | undefined) => void,
    private readonly holdMs = HOLD_MS,
  ) {}

  /** Without a text the part goes on as it should. */
  set(part: RetryingPart, text?: string): void {
    if (text === undefined) this.#texts.delete(part);
    else this.#texts.set(part, text);
    const [now] = this.#texts.values();
    if (now === undefined) {
      if (this.#told !== undefined) this.#timer ??= setTimeout(() => this.#say(undefined), this.holdMs);
      return;
    }
    this.end();
    if (now !== this.#told) this.#say(now);
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #say(text: string | undefined): void {
    this.end();
    this.#told = text;
    this.tell(text);
  }
}
