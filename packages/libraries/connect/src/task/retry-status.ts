/**
 * Reports in a running task's status the operation that it is retrying or waiting for. Repeated messages are reported
 * once. A message remains briefly after the task recovers, so that intermittent failures are visible too.
 */
import type { Timer, Timers } from '@barnabas/common';

/**
 * The source of a retry: the runtime's calls to the task, the connector's own requests and connections, or a sink
 * waiting for topics.
 */
export type RetryingPart = 'runtime' | 'connector' | 'topics';

const HOLD_MS = 10_000;

export class RetryStatus {
  readonly #texts = new Map<RetryingPart, string>();
  #reported: string | undefined;
  #timer: Timer | undefined;

  constructor(
    private readonly timers: Timers,
    private readonly report: (text: string | undefined) => void,
    private readonly holdMs = HOLD_MS,
  ) {}

  /** Sets the message for `part`. Omit `text` when the part has recovered. */
  set(part: RetryingPart, text?: string): void {
    if (text === undefined) this.#texts.delete(part);
    else this.#texts.set(part, text);
    const [now] = this.#texts.values();
    if (now === undefined) {
      if (this.#reported !== undefined) this.#timer ??= this.timers.after(this.holdMs, () => this.#publish(undefined));
      return;
    }
    this.end();
    if (now !== this.#reported) this.#publish(now);
  }

  end(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #publish(text: string | undefined): void {
    this.end();
    this.#reported = text;
    this.report(text);
  }
}
