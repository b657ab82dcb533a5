/** The memory that one client, usually one connection, keeps alive. The budget makes all decisions. */
import { assert } from '../assert.js';
import type { ClientUse, MemoryClient, MemoryWait, WaitOptions } from './types.js';

/** The part of the budget that only accounts use. */
export interface AccountLedger {
  add(use: ClientUse, bytes: number): void;
  admits(account: MemoryAccount, use: ClientUse, bytes: number): boolean;
  wait(request: WaitRequest): MemoryWait | undefined;
  remove(account: MemoryAccount): void;
}

export interface WaitRequest extends WaitOptions {
  readonly account: MemoryAccount;
  readonly use: ClientUse;
  readonly bytes: number;
  readonly onDone: (isGranted: boolean) => void;
}

export class MemoryAccount {
  #connectionBytes = 0;
  #requestBytes = 0;
  #responseBytes = 0;
  #isClosed = false;
  /** The bytes that the client is waiting for. Only the budget changes it. */
  waitingBytes = 0;

  constructor(
    private readonly ledger: AccountLedger,
    /** Replace it once the client has identified itself. */
    public client: MemoryClient,
  ) {}

  get bytes(): number {
    return this.#connectionBytes + this.inFlightBytes;
  }

  get inFlightBytes(): number {
    return this.#requestBytes + this.#responseBytes;
  }

  bytesOf(use: ClientUse): number {
    if (use === 'connections') return this.#connectionBytes;
    return use === 'requests' ? this.#requestBytes : this.#responseBytes;
  }

  /** Never fails. For memory that is already allocated, and for traffic that may use the reserve. */
  charge(use: ClientUse, bytes: number): void {
    if (use === 'requests') this.#requestBytes += bytes;
    else if (use === 'responses') this.#responseBytes += bytes;
    else this.#connectionBytes += bytes;
    this.ledger.add(use, bytes);
  }

  release(use: ClientUse, bytes: number): void {
    assert(bytes <= this.bytesOf(use), 'MB1: an account must not release more than it holds');
    this.charge(use, -bytes);
    if (this.#isClosed && this.bytes === 0) this.ledger.remove(this);
  }

  canReserve(use: ClientUse, bytes: number): boolean {
    return this.ledger.admits(this, use, bytes);
  }

  /** Charges the bytes if the client may have them now. */
  tryReserve(use: ClientUse, bytes: number): boolean {
    if (!this.canReserve(use, bytes)) return false;
    this.charge(use, bytes);
    return true;
  }

  /**
   * Waits for bytes that `tryReserve` has denied. `onDone` is called once, never synchronously: with true when the bytes
   * have been charged, or with false when the wait is rejected. Returns undefined, and never calls back, if it is
   * rejected immediately.
   */
  wait(use: ClientUse, bytes: number, onDone: WaitRequest['onDone'], options?: WaitOptions): MemoryWait | undefined {
    return this.ledger.wait({ ...options, account: this, use, bytes, onDone });
  }

  /** The client has disconnected. Releases nothing, because its requests may still be running. */
  close(): void {
    this.#isClosed = true;
    if (this.bytes === 0) this.ledger.remove(this);
  }
}
