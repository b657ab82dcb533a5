/** Lets a step of self-healing look at a part of a large cluster, so that successive steps cover all of it. */
import type { TopicImage } from '@barnabas/metadata';
import type { PartitionAt } from './leader-election.js';

/** One step looks at about this many partitions for each kind of move. */
export const SCAN_PARTITIONS = 10_000;

/** What a step leaves to the next: where each kind of search continues, and the problems that it has found. */
export class HealingScans {
  /** The partitions that were reported as unrepairable. Every step checks them again, so that alerts do not flap. */
  unrepairable: readonly { readonly topicId: string; readonly partition: number }[] = [];

  /** Whether the latest step ran out of budget while it searched for partitions to repair. */
  isRepairUnfinished = false;

  constructor(
    readonly repair = new RotatingScan(),
    readonly spread = new RotatingScan(),
    readonly fill = new RotatingScan(),
  ) {}

  copy(): HealingScans {
    const copy = new HealingScans(this.repair.copy(), this.spread.copy(), this.fill.copy());
    copy.unrepairable = this.unrepairable;
    return copy;
  }
}

class RotatingScan {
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

  /** Whether the latest scan has used up its budget. */
  get isExhausted(): boolean {
    return this.#budget < 0;
  }

  copy(): RotatingScan {
    const copy = new RotatingScan();
    [copy.#position, copy.#number] = [this.#position, this.#number];
    return copy;
  }

  /** Accounts for work that takes as long as looking at this many partitions. */
  charge(partitions: number): void {
    this.#budget -= partitions;
  }
}
