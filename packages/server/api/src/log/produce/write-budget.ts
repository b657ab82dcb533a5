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

/** A stream that can be paused and resumed. */
export interface Pausable {
  pause(): void;
  resume(): void;
}

/** The account to which a request's bytes are charged. Each `take` is matched by a `release` of the same size. */
export interface ByteAccount {
  take(bytes: number): void;
  release(bytes: number): void;
}

export interface WriteBudgetLimits {
  /** queued.max.request.bytes. */
  readonly totalBytes: number;
  /** The limit for one caller, regardless of how much is free. */
  readonly callerBytes?: number;
  /** barnabas.queued.max.stream.bytes. */
  readonly streamBytes: number;
}

/** The multiple of the free bytes that one caller may hold. */
const SHARE_OF_FREE = 2;

/** A call's place in the queue. */
export interface Admission {
  /**
   * Resolves when the call may proceed. Its bytes are reserved by then, and the call releases that reservation once it
   * has acquired its own. Rejects if the call is rejected.
   */
  readonly granted: Promise<void>;
  /** Leaves the queue. Has no effect once the call has been admitted. */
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
  /** The number of `take` calls without a matching `release`. Counted separately, because a request may weigh 0 bytes. */
  #taken = 0;
  lineBytes = 0;
  readonly #shares = new WeakMap<object, CallerShare>();
  /** Callers with paused streams or queued calls, longest waiting first. */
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

  /** All calls of one caller must pass the same object. */
  of(caller: object): CallerShare {
    let share = this.#shares.get(caller);
    if (share === undefined) {
      share = new CallerShare(this);
      this.#shares.set(caller, share);
    }
    return share;
  }

  /** Fails all queued calls. */
  rejectWaiting(error: BarnabasError): void {
    for (const share of [...this.#held]) share.rejectWaiting(error);
  }

  /**
   * Calls back once, when all bytes have been released, or immediately if they already are. Queued calls hold no bytes.
   * Supports one callback at a time. Returns a function that cancels it.
   */
  whenEmpty(callback: () => void): () => void {
    this.#onEmpty = callback;
    if (this.#taken === 0) this.#becomeEmpty();
    return () => {
      this.#onEmpty = undefined;
    };
  }

  /** For use by CallerShare only, like the next two methods. */
  taken(bytes: number): void {
    this.#taken += 1;
    this.#used += bytes;
  }

  given(bytes: number): void {
    this.#taken -= 1;
    this.#used -= bytes;
    assert(this.#used >= 0 && this.#taken >= 0, 'B1: released bytes must not exceed acquired bytes', {
      used: this.#used,
    });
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

/** One caller's share of the budget. */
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

  release(bytes: number): void {
    this.#used -= bytes;
    this.budget.given(bytes);
  }

  /** Undefined if the call may acquire its bytes immediately. Throws THROTTLING_QUOTA_EXCEEDED if the queue is full. */
  admit(bytes: number): Admission | undefined {
    if (this.#line.length === 0 && this.#hasCapacityFor(bytes)) return undefined;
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
      // The calls queued after it may need fewer bytes.
      this.update();
    };
    return { granted: promise, refuse };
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

  /** Called after bytes are released. Resumes streams and calls as far as capacity allows. */
  update(): void {
    if (this.#isFull && this.#used <= this.#allowance / 2) this.#setFull(false);
    for (let next = this.#line[0]; next !== undefined && this.#hasCapacityFor(next.bytes); next = this.#line[0]) {
      this.#leaveLine(next);
      this.take(next.bytes);
      next.enter();
    }
    this.#updateHold();
  }

  rejectWaiting(error: BarnabasError): void {
    for (const place of [...this.#line]) this.#refuse(place, error);
    this.#updateHold();
  }

  /** Shrinks as other callers hold more. */
  get #allowance(): number {
    return Math.min(this.budget.limits.callerBytes, this.budget.freeBytes * SHARE_OF_FREE);
  }

  #hasCapacityFor(bytes: number): boolean {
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

  release(bytes: number): void {
    this.#used -= bytes;
    if (this.#used <= this.limitBytes / 2) this.#isFull = false;
    this.caller.release(bytes);
    this.update();
  }

  /** Pauses or resumes the stream according to its own share and its caller's. */
  update(): void {
    const isPaused = this.#isFull || this.caller.isFull;
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.stream.pause();
    else this.stream.resume();
  }

  /** The stream has ended. Its bytes are still released as its requests complete. */
  close(): void {
    this.onClose();
  }
}

function throttled(used: number, totalBytes: number): BarnabasError {
  return new BarnabasError(
    'THROTTLING_QUOTA_EXCEEDED',
    `Too many bytes are queued for writing: this caller has ${used} queued, and this node's queued.max.request.bytes is ${totalBytes}. Wait and retry, or use ProduceStream.`,
    { used, totalBytes },
  );
}
