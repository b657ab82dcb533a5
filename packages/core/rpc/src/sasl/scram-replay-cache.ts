/** Remembers the SCRAM exchanges that have yielded a token, until they expire, so that none yields a second one. */
import { createHash } from 'node:crypto';

export class ScramReplayCache {
  /** Expiry times by digest, in order of use. Only authenticated clients add entries. */
  readonly #expiries = new Map<string, number>();

  /** Returns false if the exchange has been used. Times are epoch milliseconds. */
  use(exchange: string, expiresAtMs: number, nowMs: number): boolean {
    for (const [key, atMs] of this.#expiries) {
      if (atMs >= nowMs) break;
      this.#expiries.delete(key);
    }
    const key = createHash('sha256').update(exchange).digest('base64');
    if (this.#expiries.has(key)) return false;
    this.#expiries.set(key, expiresAtMs);
    return true;
  }
}
