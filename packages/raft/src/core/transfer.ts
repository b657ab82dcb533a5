/**
 * Hands the lead to another voter (dissertation, 3.10): the leader takes no new proposals, sends the target
 * the rest of the log, and then tells it to stand for election at once. After an election time-out the
 * leader gives the transfer up and takes proposals again: the target may be dead.
 */
import type { NodeId } from './types.js';

export class Transfer {
  #elapsed = 0;
  /** The target is to be told, or told again: nothing says that it has heard it. */
  isDue = true;

  constructor(
    readonly to: NodeId,
    readonly patience: number,
  ) {}

  /** False when it is time to give up. */
  tick(heartbeatTicks: number): boolean {
    this.#elapsed++;
    if (this.#elapsed % heartbeatTicks === 0) this.isDue = true;
    return this.#elapsed < this.patience;
  }
}
