/**
 * Caches the producer of each transactional id between calls of Transact, so that the next call need not initialize one.
 * Another producer of the id fences a cached one, which then fails before it can commit anything.
 */
import type { Producer } from '@barnabas/client';
import type { Timer, Timers } from '@barnabas/common';

const IDLE_MS = 60_000;
/** Each idle producer may hold a stream to every broker. */
const MAX_IDLE = 100;

export interface CachedProducer {
  readonly producer: Producer;
  /** Digests of the requests that the id has committed, oldest first; undefined until a call needs them. */
  readonly committedRequests: Uint8Array | undefined;
}

interface IdleEntry extends CachedProducer {
  readonly timer: Timer;
}

export class IdleProducers {
  /** Keyed by transactional id and timeout, least recently used first. */
  readonly #idle = new Map<string, IdleEntry>();

  constructor(private readonly timers: Timers) {}

  take(transactionalId: string, timeoutMs: number): CachedProducer | undefined {
    const key = keyOf(transactionalId, timeoutMs);
    const found = this.#idle.get(key);
    this.#idle.delete(key);
    found?.timer.cancel();
    return found;
  }

  keep(transactionalId: string, timeoutMs: number, cached: CachedProducer): void {
    const key = keyOf(transactionalId, timeoutMs);
    this.#drop(key);
    const timer = this.timers.after(IDLE_MS, () => this.#drop(key));
    this.#idle.set(key, { ...cached, timer });
    const [oldest] = this.#idle.keys();
    if (this.#idle.size > MAX_IDLE && oldest !== undefined) this.#drop(oldest);
  }

  close(): void {
    for (const key of [...this.#idle.keys()]) this.#drop(key);
  }

  #drop(key: string): void {
    const idle = this.#idle.get(key);
    this.#idle.delete(key);
    idle?.timer.cancel();
    void idle?.producer.close(0);
  }
}

const keyOf = (transactionalId: string, timeoutMs: number): string => `${timeoutMs}/${transactionalId}`;
