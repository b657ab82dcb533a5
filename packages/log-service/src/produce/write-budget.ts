/**
 * Bounds the bytes of in-flight produce requests per caller. A caller may hold twice as much as remains free. A caller
 * whose writes are stalled therefore gets at most two thirds of the budget, a second one two thirds of the rest, and
 * some capacity always remains for the others.
 *
 * When a caller exceeds its share, its streams are paused until half of the share is free again. Each stream also has
 * its own limit. A unary call cannot be paused, so it waits in its caller's FIFO queue, and is rejected with
 * THROTTLING_QUOTA_EXCEEDED if that queue is full. The queues together hold as many bytes as the budget, shared in the
 * same way.
 *
 * Invariants:
 *   B1  used is the sum of the bytes acquired and not yet released, over all callers
 *   B2  a caller that holds nothing is admitted as long as its request fits
 *   B3  once all bytes have been released, no stream is paused and no call is waiting
 */
import { assert, deferred } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';

/** What can be told to stop and go on. */
export interface Pausable {
  pause(): void;
  resume(): void;
}

/** Where the bytes of a request are accounted for. Each `take` has its `give` of as many bytes. */
export interface ByteAccount {
  take(bytes: number): void;
  give(bytes: number): void;
}

export interface WriteBudgetLimits {
  /** queued.max.request.bytes. */
  readonly totalBytes: number;
  /** Of one caller, however much is free. */
  readonly callerBytes?: number;
  /** barnabas.queued.max.stream.bytes. */
  readonly streamBytes: number;
}

/** Of what is free, how much a caller may have. */
const SHARE_OF_FREE = 2;

/** A call's place in line. */
export interface Turn {
  /**
   * Resolves when the call may go on: its bytes have been taken for it until then, and it gives them back once it has
   * taken its own. Rejects with what it is refused with.
   */
  readonly comes: Promise<void>;
  /** Leaves the line; nothing happens once the turn has come. */
  refuse(error: BarnabasError): void;
}

interface InLine {
  readonly bytes: number;
  readonly enter: () => void;
  readonly refuse: (error: BarnabasError) => void;
}

export class WriteBudget {
  readonly limits: Required<WriteBudgetLimits>;
  #used = 0;
  /** Takes without their give: a request may weigh nothing. */
  #taken = 0;
  lineBytes = 0;
  readonly #shares = new WeakMap<object, CallerShare>();
  /** Callers with paused streams or waiting calls, the one that has waited longest first. */
  readonly #held = new Set<CallerShare>();
  #onEmpty: (() => void) | undefined;

  constructor(limits: WriteBudgetLimits) {
    this.limits = { callerBytes: limits.totalBytes, ...limits };
  }

  get usedBytes(): number {
    return this.#used;
  }

  get freeBytes(): number {
    return this.limits.totalBytes - this.#used;
  }

  /** A caller is one object for all of its calls. */
  of(caller: object): CallerShare {
    let share = this.#shares.get(caller);
    if (share === undefined) {
      share = new CallerShare(this);
      this.#shares.set(caller, share);
    }
    return share;
  }

  /** Calls that wait in line fail. */
  refuseWaiting(error: BarnabasError): void {
    for (const share of [...this.#held]) share.refuseWaiting(error);
  }

  /**
   * Calls back once when all that was taken is given back, at once if that is so now; calls in line have taken
   * nothing. One callback at a time. Returns what ends that.
   */
  whenEmpty(callback: () => void): () => void {
    this.#onEmpty = callback;
    if (this.#taken === 0) this.#becomeEmpty();
    return () => {
      this.#onEmpty = undefined;
    };
  }

  /** For CallerShare alone, as are the two below. */
  taken(bytes: number): void {
    this.#taken += 1;
    this.#used += bytes;
  }

  given(bytes: number): void {
    this.#taken -= 1;
    this.#used -= bytes;
    assert(this.#used >= 0 && this.#taken >= 0, 'B1: no more is given back than was taken', { used: this.#used });
    if (this.#taken === 0) this.#becomeEmpty();
    for (const share of this.#held) share.update();
  }

  hold(share: CallerShare, isHeld: boolean): void {
    if (isHeld) this.#held.add(share);
    else this.#held.delete(share);
  }

  #becomeEmpty(): void {
    const onEmpty = this.#onEmpty;
    this.#onEmpty = undefined;
    onEmpty?.();
  }
}

/** What one caller has of the budget. */
export class CallerShare implements ByteAccount {
  #used = 0;
  #isFull = false;
  #lineBytes = 0;
  readonly #line: InLine[] = [];
  readonly #streams = new Set<StreamShare>();

  constructor(private readonly budget: WriteBudget) {}

  get isFull(): boolean {
    return this.#isFull;
  }

  take(bytes: number): void {
    this.#used += bytes;
    this.budget.taken(bytes);
    if (!this.#isFull && this.#used > this.#allowance) this.#setFull(true);
  }

  give(bytes: number): void {
    this.#used -= bytes;
    this.budget.given(bytes);
  }

  /** Undefined if a call may go on at once and take its bytes. Throws THROTTLING_QUOTA_EXCEEDED where the line is full. */
  admit(bytes: number): Turn | undefined {
    if (this.#line.length === 0 && this.#hasRoomFor(bytes)) return undefined;
    const { limits, lineBytes } = this.budget;
    const lineAllowance = (limits.totalBytes - lineBytes - bytes) * SHARE_OF_FREE;
    if (this.#lineBytes + bytes > lineAllowance) throw throttled(this.#used, limits.totalBytes);
    this.#lineBytes += bytes;
    this.budget.lineBytes += bytes;
    this.budget.hold(this, true);
    const { promise, resolve, reject } = deferred<void>();
    const place: InLine = { bytes, enter: resolve, refuse: reject };
    this.#line.push(place);
    const refuse = (error: BarnabasError): void => {
      this.#refuse(place, error);
      // Those behind it may need less room.
      this.update();
    };
    return { comes: promise, refuse };
  }

  /** The share of one of the caller's streams. */
  stream(stream: Pausable): StreamShare {
    const share = new StreamShare(this, stream, this.budget.limits.streamBytes, () => {
      this.#streams.delete(share);
      this.#updateHold();
    });
    this.#streams.add(share);
    this.#setFull(this.#used > this.#allowance);
    return share;
  }

  /** Something has been given back: goes on as far as there is room now. */
  update(): void {
    if (this.#isFull && this.#used <= this.#allowance / 2) this.#setFull(false);
    for (let next = this.#line[0]; next !== undefined && this.#hasRoomFor(next.bytes); next = this.#line[0]) {
      this.#leaveLine(next);
      this.take(next.bytes);
      next.enter();
    }
    this.#updateHold();
  }

  refuseWaiting(error: BarnabasError): void {
    for (const place of [...this.#line]) this.#refuse(place, error);
    this.#updateHold();
  }

  /** The more the others have, the less is left for this one. */
  get #allowance(): number {
    return Math.min(this.budget.limits.callerBytes, this.budget.freeBytes * SHARE_OF_FREE);
  }

  #hasRoomFor(bytes: number): boolean {
    const { freeBytes, usedBytes, limits } = this.budget;
    if (usedBytes === 0) return true;
    if (this.#used === 0) return bytes <= freeBytes;
    return this.#used + bytes <= Math.min(limits.callerBytes, (freeBytes - bytes) * SHARE_OF_FREE);
  }

  #refuse(place: InLine, error: BarnabasError): void {
    if (!this.#line.includes(place)) return;
    this.#leaveLine(place);
    place.refuse(error);
  }

  #leaveLine(place: InLine): void {
    this.#line.splice(this.#line.indexOf(place), 1);
    this.#lineBytes -= place.bytes;
    this.budget.lineBytes -= place.bytes;
  }

  #setFull(isFull: boolean): void {
    this.#isFull = isFull;
    for (const stream of this.#streams) stream.update();
    this.#updateHold();
  }

  #updateHold(): void {
    this.budget.hold(this, this.#line.length > 0 || (this.#isFull && this.#streams.size > 0));
  }
}

export class StreamShare implements ByteAccount {
  #used = 0;
  #isFull = false;
  #isPaused = false;

  constructor(
    private readonly caller: CallerShare,
    private readonly stream: Pausable,
    private readonly limitBytes: number,
    private readonly onClose: () => void,
  ) {}

  take(bytes: number): void {
    this.#used += bytes;
    if (this.#used > this.limitBytes) this.#isFull = true;
    this.caller.take(bytes);
    this.update();
  }

  give(bytes: number): void {
    this.#used -= bytes;
    if (this.#used <= this.limitBytes / 2) this.#isFull = false;
    this.caller.give(bytes);
    this.update();
  }

  /** Pauses or resumes the stream as both shares say. */
  update(): void {
    const isPaused = this.#isFull || this.caller.isFull;
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.stream.pause();
    else this.stream.resume();
  }

  /** The stream is gone; what it has taken is still given back when it is done. */
  close(): void {
    this.onClose();
  }
}

function throttled(used: number, totalBytes: number): BarnabasError {
  return new BarnabasError(
    'THROTTLING_QUOTA_EXCEEDED',
    `too many bytes wait to be written: ${used} of yours, and queued.max.request.bytes of this node is ${totalBytes}: wait and retry, or produce over ProduceStream`,
    { used, totalBytes },
  );
}
