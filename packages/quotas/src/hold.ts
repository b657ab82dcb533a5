/** Something that is held because its caller is over a quota: for a time, or until the quota has been raised. */
import type { Timer, Timers } from '@barnabas/common';

/** What a caller owes. */
export interface Debt {
  /** For how long the caller would be held now. */
  waitMs(): number;
  /** Monotonic milliseconds. */
  now(): number;
}

/** A quota that is raised or taken away has its effect after so long. */
const LOOK_MS = 1_000;

export class Hold {
  #untilMs = 0;
  #timer: Timer | undefined;

  constructor(
    private readonly debt: Debt,
    private readonly timers: Timers,
    private readonly release: () => void,
  ) {}

  get isOn(): boolean {
    return this.#timer !== undefined;
  }

  get leftMs(): number {
    return this.isOn ? Math.max(0, Math.ceil(this.#untilMs - this.debt.now())) : 0;
  }

  extend(byMs: number): void {
    this.#untilMs = Math.max(this.#untilMs, this.debt.now() + byMs);
    if (!this.isOn) this.#arm(byMs);
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #arm(leftMs: number): void {
    this.#timer = this.timers.after(Math.min(leftMs, LOOK_MS), () => {
      this.#timer = undefined;
      // Others of the same quota may have overdrawn it since: that holds them, and not this one.
      const left = Math.min(this.#untilMs - this.debt.now(), this.debt.waitMs());
      if (left > 0) this.#arm(left);
      else this.release();
    });
  }
}
