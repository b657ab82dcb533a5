/**
 * A leadership transfer (dissertation, 3.10). The leader stops accepting proposals, sends the target the rest of the
 * log, and tells it to campaign immediately. After an election timeout the leader assumes that the target may be dead,
 * aborts the transfer and accepts proposals again.
 */
import type { NodeId } from './types.js';

export class Transfer {
  #elapsed = 0;
  /** Whether timeoutNow is due. It is resent periodically, because it is never acknowledged. */
  isDue = true;

  constructor(
    readonly to: NodeId,
    readonly timeoutTicks: number,
  ) {}

  /** Returns false once the transfer has timed out. */
  tick(heartbeatTicks: number): boolean {
    this.#elapsed++;
    if (this.#elapsed % heartbeatTicks === 0) this.isDue = true;
    return this.#elapsed < this.timeoutTicks;
  }
}
