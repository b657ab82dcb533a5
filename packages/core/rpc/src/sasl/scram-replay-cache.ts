/** Remembers the SCRAM exchanges that have yielded a token, until they expire, so that none yields a second one. */

export class ScramReplayCache {
  /** Expiry times by digest, in order of use. Only authenticated clients add entries. */
  readonly #expiries = new Map<string, number>();

  has(digest: string): boolean {
    return this.#expiries.has(digest);
  }

  /** Returns false if the exchange has been used. */
  use(digest: string, expiresAtMs: number, nowMs: number): boolean {
    for (const [key, atMs] of this.#expiries) {
      if (atMs >= nowMs) break;
      this.#expiries.delete(key);
    }
    if (this.#expiries.has(digest)) return false;
    this.#expiries.set(digest, expiresAtMs);
    return true;
  }
}
