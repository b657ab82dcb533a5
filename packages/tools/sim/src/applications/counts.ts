/**
 * The output of an exactly-once count by key.
 *
 *   output   each committed count exceeds the key's previous one, and not the key's input records
 */
import { Violation } from '../kernel/violation.js';
import { firstShortfall } from './application.js';
import type { ApplicationsWorld } from './world.js';

export class Counts {
  readonly expected = new Map<string, number>();
  readonly actual = new Map<string, number>();

  constructor(world: ApplicationsWorld, input: string, output: string, countIn: (value: string) => number) {
    world.records.onRecord(input, ({ key }) => this.expected.set(key, (this.expected.get(key) ?? 0) + 1));
    world.records.onRecord(output, ({ key, value }) => {
      const [count, previous, inputs] = [countIn(value), this.actual.get(key) ?? 0, this.expected.get(key) ?? 0];
      world.counters.count('results');
      this.actual.set(key, count);
      if (count > previous && count <= inputs) return;
      throw new Violation('output', 'a wrong count was committed', { key, count, previous, inputs });
    });
  }

  pending(): string | undefined {
    return firstShortfall(this.expected, this.actual);
  }
}
