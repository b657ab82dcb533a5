/**
 * The trace of a run: a hash of all lines, for comparing two runs of a seed, and the most recent lines, for diagnosing
 * a failure.
 */
import { createHash } from 'node:crypto';

/** More lines than most runs produce. */
const LINES_KEPT = 100_000;

export class Trace {
  readonly #hash = createHash('sha256');
  readonly #lines: string[] = [];
  #next = 0;

  note(line: string): void {
    this.#hash.update(line).update('\n');
    this.#lines[this.#next] = line;
    this.#next = (this.#next + 1) % LINES_KEPT;
  }

  /** Returns the hash of all lines. No lines can be added afterwards. */
  digest(): string {
    return this.#hash.digest('hex').slice(0, 16);
  }

  /** Oldest first. */
  last(): readonly string[] {
    return [...this.#lines.slice(this.#next), ...this.#lines.slice(0, this.#next)];
  }
}
