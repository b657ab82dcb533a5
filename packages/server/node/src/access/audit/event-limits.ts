/**
 * Limits the audit records of events that a client can repeat at will, and counts the rest. Pure; the caller ends each
 * window. A source, which is a principal or an address, cannot use up the records of other sources.
 */
import type { AuditEvent } from './audit-record.js';

export const WINDOW_MS = 60_000;
/** Records per source and window. */
export const MAX_PER_SOURCE = 100;
/** Sources per window. Further ones are counted together. */
export const MAX_SOURCES = 200;

interface Source {
  readonly isPrincipal: boolean;
  recorded: number;
  omitted: number;
  readonly repeats: Map<string, number>;
}

export class EventLimits {
  readonly #sources = new Map<string, Source>();
  #omittedFromOtherSources = 0;

  /** Whether to record the event. Events with the same source and key are repeats of each other. */
  admits(event: AuditEvent, name: string, key: string, maxRepeats: number): boolean {
    const source = this.#sources.get(name) ?? {
      isPrincipal: name === event.principal,
      recorded: 0,
      omitted: 0,
      repeats: new Map<string, number>(),
    };
    if (!this.#sources.has(name) && this.#sources.size >= MAX_SOURCES) {
      this.#omittedFromOtherSources += 1;
      return false;
    }
    this.#sources.set(name, source);
    const repeats = source.repeats.get(key) ?? 0;
    if (repeats >= maxRepeats || source.recorded >= MAX_PER_SOURCE) {
      source.omitted += 1;
      return false;
    }
    source.repeats.set(key, repeats + 1);
    source.recorded += 1;
    return true;
  }

  /** Starts a new window. Returns a summary for each source that had events omitted. */
  endWindow(action: string): readonly AuditEvent[] {
    const summary = (count: number): AuditEvent => ({ action, outcome: 'omitted', details: { count } });
    const summaries = [...this.#sources].flatMap(([source, { isPrincipal, omitted }]) => {
      const origin = isPrincipal ? { principal: source } : { address: source };
      return omitted === 0 ? [] : [{ ...summary(omitted), ...origin }];
    });
    const others = this.#omittedFromOtherSources === 0 ? [] : [summary(this.#omittedFromOtherSources)];
    this.#sources.clear();
    this.#omittedFromOtherSources = 0;
    return [...summaries, ...others];
  }
}
