/**
 * Detects that the node at the other end of a consumer's stream has vanished. No metadata reports a lost gateway, and
 * until its stream ends, it is sent records that nobody processes.
 *
 * The node gets the same time as a broker does, so one that is only busy keeps its records. Ticks are counted, so a stall
 * of this process is not silence.
 */
import type { Timer, Timers } from '@barnabas/common';

const TICK_MS = 1_000;
/** Applies if the session timeout is shorter, because an ended stream costs its records an attempt. */
const MIN_SILENCE_MS = 3_000;

export interface RelayWatchParts {
  readonly timers: Timers;
  ping(): Promise<void>;
  /** broker.session.timeout.ms. */
  sessionTimeoutMs(): number;
  onSilent(silentMs: number): void;
}

export class RelayWatch {
  #timer: Timer;
  /** The age of the ping that has had no response yet. */
  #silentMs: number | undefined;

  constructor(private readonly parts: RelayWatchParts) {
    this.#timer = parts.timers.after(TICK_MS, () => this.#tick());
  }

  stop(): void {
    this.#timer.cancel();
  }

  #tick(): void {
    const { parts } = this;
    if (this.#silentMs === undefined) {
      this.#silentMs = 0;
      // A ping fails only with its connection, which ends the stream.
      parts.ping().then(
        () => (this.#silentMs = undefined),
        () => {},
      );
    } else this.#silentMs += TICK_MS;
    if (this.#silentMs >= Math.max(MIN_SILENCE_MS, parts.sessionTimeoutMs())) parts.onSilent(this.#silentMs);
    else this.#timer = parts.timers.after(TICK_MS, () => this.#tick());
  }
}
