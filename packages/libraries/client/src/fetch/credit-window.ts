/**
 * Divides a byte window among the streams of a fetch session. Credit cannot be revoked, so no stream is granted more
 * than its share.
 *
 * Invariants:
 *   CW1  unused credit plus unreleased bytes never exceed the window by more than one message per stream
 *   CW2  a stream with no unreleased bytes always has credit, so an idle stream that holds much of the window cannot
 *        starve the others
 */

/** The window's view of a stream. */
export interface CreditedStream {
  /** Unused credit; negative after an overdraft. */
  readonly outstanding: number;
  /** Its data may arrive by another route, so it may never spend its credit. Only its share counts in CW1. */
  readonly hasParked?: boolean;
  grant(bytes: number): void;
}

/** More data than this in flight to one client does not improve throughput. */
const MAX_SHARE_BYTES = 8 * 1024 * 1024;

export class CreditWindow<S extends CreditedStream> {
  readonly #windowBytes: number;
  /** Bytes received and not released, per stream, including closed streams. */
  readonly #unreleased = new Map<S, number>();
  readonly #streams = new Set<S>();
  #totalUnreleased = 0;

  /** With `isPerStream`, each stream has a window of its own, to which the invariants apply. */
  constructor(
    windowBytes: number,
    private readonly isPerStream = false,
  ) {
    this.#windowBytes = windowBytes;
  }

  /** Bytes received and not released. */
  get unreleased(): number {
    return this.#totalUnreleased;
  }

  add(stream: S): void {
    this.#streams.add(stream);
    this.#unreleased.set(stream, 0);
    this.distribute();
  }

  remove(stream: S): void {
    this.#streams.delete(stream);
    if (this.#unreleased.get(stream) === 0) this.#unreleased.delete(stream);
    this.distribute();
  }

  /** Counts bytes received on a stream. The reader returns them with `release`. */
  received(stream: S, bytes: number): void {
    this.#count(stream, bytes);
  }

  release(stream: S, bytes: number): void {
    this.#count(stream, -bytes);
    if (!this.#streams.has(stream) && this.#unreleased.get(stream) === 0) this.#unreleased.delete(stream);
    this.distribute();
  }

  /** Grants the available credit, starting with the streams that have the least. */
  distribute(): void {
    if (this.isPerStream) return this.#topUpEach();
    if (this.#streams.size === 0) return;
    const share = Math.max(1, Math.min(MAX_SHARE_BYTES, Math.floor(this.#windowBytes / this.#streams.size)));
    let free = this.#windowBytes - this.#totalUnreleased;
    let isNeeded = false;
    for (const { outstanding, hasParked } of this.#streams) {
      free -= Math.max(0, hasParked === true ? Math.min(share, outstanding) : outstanding);
      isNeeded ||= outstanding <= share / 2;
    }
    // This runs twice for every response, and usually ends here.
    if (!isNeeded) return;
    const needingCredit = [...this.#streams].filter(({ outstanding }) => outstanding <= share / 2);
    needingCredit.sort((left, right) => left.outstanding - right.outstanding);
    for (const stream of needingCredit) {
      const before = Math.max(0, stream.outstanding);
      this.#topUp(stream, share, free);
      free -= Math.max(0, stream.outstanding) - before;
    }
  }

  #topUpEach(): void {
    for (const stream of this.#streams) {
      if (stream.outstanding > this.#windowBytes / 2) continue;
      const free = this.#windowBytes - (this.#unreleased.get(stream) ?? 0) - Math.max(0, stream.outstanding);
      this.#topUp(stream, this.#windowBytes, free);
    }
  }

  #topUp(stream: S, share: number, free: number): void {
    const { outstanding } = stream;
    // An overdraft is repaid on top of the share, because its bytes are already counted as unreleased.
    const target = Math.min(share, Math.max(0, outstanding) + free);
    const isStarving = outstanding <= 0 && this.#unreleased.get(stream) === 0;
    const goal = isStarving ? Math.max(1, target) : target;
    if (goal > outstanding && goal > 0) stream.grant(goal - outstanding);
  }

  #count(stream: S, bytes: number): void {
    this.#unreleased.set(stream, (this.#unreleased.get(stream) ?? 0) + bytes);
    this.#totalUnreleased += bytes;
  }
}
