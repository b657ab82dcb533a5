/**
 * Charges the responses of one call to the memory budget, on either transport: the data that its handler holds, and the
 * messages that the client has not read. Aborts the call if the budget needs that memory back.
 *
 * Invariants:
 *   RM1  after `close` nothing is charged, whatever the handler has not released
 *   RM2  after a wait the next `tryHold` succeeds whatever its size, unless the grant has expired
 *   RM3  a call waits for the budget only while its client has read everything
 * Protocol: docs/protocols/memory.md.
 */
import type { MemoryAccount, MemoryBudget, MemoryWait, Transfer } from '@barnabas/common';
import type { StreamMemory } from '../types.js';

/** Held data is copied when it is encoded, up to the write buffer's size. That copy is reserved with the data. */
const MAX_COPY_BYTES = 1024 * 1024;
/** Long, because taking grants back from a slow leader's readers would only send it more readers. */
const UNUSED_GRANT_MS = 20_000;

const costOf = (heldBytes: number, unsentBytes: number): number =>
  heldBytes + Math.max(unsentBytes, Math.min(heldBytes, MAX_COPY_BYTES));

export interface ResponseOwner {
  /** Fails the call with a retriable error, and discards its unsent messages. Must not call the handler back. */
  abort(): void;
  keepRequest?(): (() => void) | undefined;
}

/**
 *   client    waits for its turn
 *   inner     a call between roles of this process. Its caller has already waited, so it does not queue again
 *   reserved  never waits, and is never aborted
 */
export type Priority = 'client' | 'inner' | 'reserved';

export class ResponseMemory implements StreamMemory, Transfer {
  movedBytes = 0;
  isAborted = false;
  #heldBytes = 0;
  #unsentBytes = 0;
  /** Granted after a wait, and not used yet. */
  #grant: Transfer | undefined;
  #chargedBytes = 0;
  #wanted: { readonly bytes: number; readonly resume: () => void } | undefined;
  #wait: MemoryWait | undefined;
  #isClosed = false;

  constructor(
    private readonly budget: MemoryBudget,
    private account: MemoryAccount,
    private readonly priority: Priority,
    private readonly owner: ResponseOwner,
  ) {
    if (priority !== 'reserved') budget.watch(this);
  }

  get heldBytes(): number {
    return costOf(this.#heldBytes, this.#unsentBytes);
  }

  keepRequest(): (() => void) | undefined {
    return this.owner.keepRequest?.();
  }

  tryHold(bytes: number): boolean {
    if (this.#isClosed) return false;
    const isDue = this.#grant !== undefined || (this.priority !== 'client' && !this.budget.isOverdrawn(0));
    if (!isDue) {
      const more = costOf(this.#heldBytes + bytes, this.#unsentBytes) - this.#chargedBytes;
      if (!this.account.tryReserve('responses', more)) return false;
      this.#chargedBytes += more;
    }
    this.#endGrant();
    this.#heldBytes += bytes;
    this.#settle();
    return true;
  }

  hold(bytes: number): void {
    this.#heldBytes += bytes;
    this.#settleOrAbort();
  }

  release(bytes: number): void {
    this.#heldBytes -= bytes;
    this.movedBytes += bytes;
    this.#settle();
  }

  whenAvailable(bytes: number, resume: () => void): void {
    if (!this.#isClosed && this.#unsentBytes === 0 && this.account.tryReserve('responses', costOf(bytes, 0))) {
      this.#onGranted(costOf(bytes, 0));
      resume();
      return;
    }
    this.#wanted = { bytes, resume };
    this.#startWaiting();
  }

  /** The transport reports the memory of the messages that the client has not read. */
  setUnsent(bytes: number): void {
    this.movedBytes += Math.max(0, this.#unsentBytes - bytes);
    this.#unsentBytes = bytes;
    this.#settleOrAbort();
    this.#startWaiting();
  }

  /** Charges another account from now on. Call it before any wait. */
  moveTo(account: MemoryAccount): void {
    account.charge('responses', this.#chargedBytes);
    this.account.release('responses', this.#chargedBytes);
    this.account = account;
  }

  abort(): void {
    if (this.#isClosed) return;
    this.isAborted = true;
    this.close();
    this.owner.abort();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#wait?.cancel();
    this.#endGrant();
    this.budget.unwatch(this);
    this.account.release('responses', this.#chargedBytes);
    this.#chargedBytes = 0;
  }

  #startWaiting(): void {
    const wanted = this.#wanted;
    if (wanted === undefined || this.#unsentBytes > 0 || this.#wait !== undefined || this.#isClosed) return;
    const bytes = costOf(wanted.bytes, 0);
    this.#wait = this.account.wait('responses', bytes, (isGranted) => {
      this.#wait = undefined;
      this.#wanted = undefined;
      if (!isGranted) return this.abort();
      this.#onGranted(bytes);
      wanted.resume();
    });
  }

  /** If no data comes for a grant, the budget takes it back. That is not the client's fault, so the call continues. */
  #onGranted(bytes: number): void {
    this.#endGrant();
    this.#chargedBytes += bytes;
    const abort = (): void => {
      this.#endGrant();
      this.#settle();
    };
    this.#grant = { heldBytes: bytes, movedBytes: 0, stallMs: UNUSED_GRANT_MS, abort };
    this.budget.watch(this.#grant);
  }

  #endGrant(): void {
    if (this.#grant !== undefined) this.budget.unwatch(this.#grant);
    this.#grant = undefined;
  }

  /** Returns the change of the charge. */
  #settle(): number {
    if (this.#isClosed) return 0;
    const change = this.heldBytes + (this.#grant?.heldBytes ?? 0) - this.#chargedBytes;
    this.#chargedBytes += change;
    if (change > 0) this.account.charge('responses', change);
    else if (change < 0) this.account.release('responses', -change);
    return change;
  }

  #settleOrAbort(): void {
    if (this.#settle() <= 0 || this.priority === 'reserved' || this.budget.mayKeep(this.#chargedBytes)) return;
    this.budget.counts.aborts += 1;
    this.abort();
  }
}
