/**
 * The responses to recent changes, by request key. A client that retries after a lost response gets the response of the
 * attempt that made the change, instead of an error such as TOPIC_ALREADY_EXISTS. They are kept in memory only, so a
 * retry that reaches the next active controller is decided as a new request.
 */
import type { Decision } from '../core/index.js';

const MAX_CHANGES = 1_000;

export class RecentChanges {
  /** Oldest first. */
  readonly #responses = new Map<string, unknown>();

  /** Calls `decide` unless a request with this key has already made a change. */
  decide<R>(key: string | undefined, decide: () => Decision<R>): Decision<R> {
    if (key === undefined) return decide();
    if (this.#responses.has(key)) return { units: [], response: this.#responses.get(key) as R };
    const decision = decide();
    if (decision.units.length === 0 || decision.isUnfinished === true) return decision;
    this.#responses.set(key, decision.response);
    const [oldest = key] = this.#responses.keys();
    if (this.#responses.size > MAX_CHANGES) this.#responses.delete(oldest);
    return decision;
  }

  /** Must be called when decided changes may not commit. */
  clear(): void {
    this.#responses.clear();
  }
}
