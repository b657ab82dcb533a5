/** A time slicer whose turns a test runs by hand. Each turn has time for one step. */
import { TimeSlicer } from '@barnabas/common';

export class ManualSlicer extends TimeSlicer {
  readonly #callbacks: (() => void)[];

  constructor() {
    const callbacks: (() => void)[] = [];
    let nowMs = 0;
    super(
      () => (nowMs += 1_000),
      (callback) => callbacks.push(callback),
    );
    this.#callbacks = callbacks;
  }

  override get isOver(): boolean {
    return true;
  }

  /** Runs turns until no work is left, and returns their number. */
  finish(): number {
    let turns = 0;
    for (; this.#callbacks.length > 0; turns++) this.#callbacks.shift()?.();
    return turns;
  }
}
