/**
 * Charges one call to its server's memory budget, by the rules of the gRPC transport's MeteredCall. A request is reserved
 * before it is delivered, and the later packets of its call wait meanwhile.
 */
import type { MemoryAccount, MemoryBudget, MemoryWait } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import {
  encodedCost,
  isWriteStream,
  memoryExhausted,
  ResponseMemory,
  writesInterrupted,
} from '@barnabas/rpc/transport';
import type { Route } from '@barnabas/rpc/transport';
import type { Counters } from '../../kernel/counters.js';

export interface CallMemoryOptions {
  readonly budget: MemoryBudget;
  /** The account of the call's connection. */
  readonly account: MemoryAccount;
  readonly route: Route;
  readonly counters: Counters;
  /** Ends the call with a status. */
  readonly reject: (error: BarnabasError) => void;
}

class CountedResponses extends ResponseMemory {
  onWait: (() => void) | undefined;

  override whenAvailable(bytes: number, resume: () => void): void {
    this.onWait?.();
    super.whenAvailable(bytes, resume);
  }
}

export class CallMemory {
  readonly responses: CountedResponses;
  /** The charge for the request that is being handled. */
  #requestBytes = 0;
  #hasDelivered = false;
  #wait: MemoryWait | undefined;

  constructor(private readonly options: CallMemoryOptions) {
    const { budget, account, route } = options;
    this.responses = new CountedResponses(budget, account, route.isInternal ? 'reserved' : 'client', {
      abort: () => this.#reject(),
      keepRequest: () => this.#takeRequest(),
    });
    this.responses.onWait = () => options.counters.count('responses that waited for memory');
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined;
  }

  /** Calls `deliver` once a request of this length is reserved, or rejects the call. */
  reserve(length: number, deliver: () => void): void {
    const { account, route, counters } = this.options;
    const bytes = encodedCost(length);
    const onDone = (isGranted: boolean): void => {
      this.#wait = undefined;
      if (!isGranted) return this.#reject();
      this.#requestBytes += bytes;
      this.#hasDelivered = true;
      deliver();
    };
    if (route.isReserved) account.charge('requests', bytes);
    else if (!account.tryReserve('requests', bytes)) {
      counters.count('requests that waited for memory');
      this.#wait = account.wait('requests', bytes, onDone, { bufferedBytes: length });
      if (this.#wait === undefined) onDone(false);
      return;
    }
    onDone(true);
  }

  /** Releases the request, unless its handler has kept it. */
  releaseRequest(): void {
    this.#takeRequest()?.();
  }

  /** A unary handler may outlive its call, so its request stays charged. */
  close(): void {
    this.#wait?.cancel();
    this.#wait = undefined;
    this.responses.close();
  }

  #takeRequest(): (() => void) | undefined {
    const bytes = this.#requestBytes;
    this.#requestBytes = 0;
    return bytes === 0 ? undefined : () => this.options.account.release('requests', bytes);
  }

  #reject(): void {
    const { route, counters, reject } = this.options;
    const mayHaveWritten = this.#hasDelivered && (route.kind === 'unary' || isWriteStream(route.name));
    counters.count('calls ended for lack of memory');
    reject(mayHaveWritten ? writesInterrupted() : memoryExhausted());
  }
}
