/** Lets a step of self-healing look at a part of a large cluster, so that successive steps cover all of it. */
import type { TopicImage } from '@barnabas/metadata';
import type { PartitionAt } from './leader-election.js';

/** One step looks at about this many partitions for each kind of move. */
export const SCAN_PARTITIONS = 10_000;

export class RotatingScan {
  /** Where the next scan begins. Topics that come and go shift it, which only changes the order of visits. */
  #position = 0;
  #number = 0;
  #budget = 0;

  /**
   * Yields each partition at most once, until the budget is used up. The next scan continues from there. If the caller
   * stops earlier, or all partitions fit, the next scan begins where this one did.
   */
  *partitions(all: Iterable<TopicImage>): Generator<PartitionAt, void, undefined> {
    const topics = [...all];
    const [first, firstNumber] = [this.#position, this.#number];
    this.#budget = SCAN_PARTITIONS;
    for (let step = 0; step <= topics.length; step++) {
      const position = (first + step) % topics.length;
      const topic = topics[position];
      const end = step === topics.length ? firstNumber : Infinity;
      for (let number = step === 0 ? firstNumber : 0; number < end; number++) {
        const partition = topic?.partitions[number];
        if (topic === undefined || partition === undefined) break;
        if (this.#budget-- <= 0) {
          [this.#position, this.#number] = [position, number];
          return;
        }
        yield { topic, number, partition };
      }
    }
  }

  /** Accounts for work that takes as long as looking at this many partitions. */
  charge(partitions: number): void {
    this.#budget -= partitions;
  }
}
