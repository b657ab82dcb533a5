/**
 * Appends records to partition 0 of a topic, each on the condition that its key was last written at a given offset. A
 * partition evaluates such conditions one append at a time, so the records that arrive during one append share the next.
 */
import { Producer } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import { deferred } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import { conflictOf, toBarnabasError } from '@barnabas/protocol';

export interface KeyedAppend {
  readonly key: string;
  readonly value: string;
  /** -1 if the key must have no record. */
  readonly lastOffset: number;
}

/** The offset of the key's last record, which is the new one if `isAppended`. */
export interface KeyedOutcome {
  readonly isAppended: boolean;
  readonly offset: number;
}

interface Pending extends KeyedAppend {
  readonly outcome: Deferred<KeyedOutcome>;
}

/** The limit of ConditionalAppend. */
const MAX_KEYS = 100;
const TIMEOUT_MS = 30_000;
const PRODUCER_OPTIONS = {
  allowAutoCreateTopics: false,
  deliveryTimeoutMs: TIMEOUT_MS,
  requestTimeoutMs: TIMEOUT_MS / 2,
  maxBlockMs: TIMEOUT_MS,
};

export class KeyedAppends {
  /** By topic, while an append to it is in flight. */
  readonly #pending = new Map<string, Set<Pending>>();
  #producer: Producer | undefined;

  constructor(private readonly router: ClusterRouter) {}

  append(topic: string, record: KeyedAppend): Promise<KeyedOutcome> {
    const pending = { ...record, outcome: deferred<KeyedOutcome>() };
    if (this.#pending.get(topic)?.add(pending) === undefined) void this.#drain(topic, new Set([pending]));
    return pending.outcome.promise;
  }

  async close(): Promise<void> {
    await this.#producer?.close(0);
  }

  async #drain(topic: string, pending: Set<Pending>): Promise<void> {
    this.#pending.set(topic, pending);
    const settle = (one: Pending | undefined, outcome: KeyedOutcome): void => {
      if (one !== undefined && pending.delete(one)) one.outcome.resolve(outcome);
    };
    while (pending.size > 0) {
      const batch = firstOfEachKey(pending);
      const records = batch.map(({ key, value }) => ({ topic, partition: 0, key, value }));
      try {
        this.#producer ??= new Producer(this.router, PRODUCER_OPTIONS);
        const expectedKeys = batch.map(({ key, lastOffset }) => ({ key, lastOffset }));
        const appended = await this.#producer.append(records, { expectedKeys });
        for (const [index, { offset }] of appended.entries()) settle(batch[index], { isAppended: true, offset });
      } catch (thrown) {
        const error = toBarnabasError(thrown);
        const conflict = conflictOf(error);
        if (conflict?.keyIndex !== undefined) {
          settle(batch[conflict.keyIndex], { isAppended: false, offset: conflict.actualOffset });
          continue;
        }
        // Those that have waited for this append would fail in the same way.
        for (const { outcome } of pending) outcome.reject(error);
        pending.clear();
      }
    }
    this.#pending.delete(topic);
  }
}

function firstOfEachKey(pending: ReadonlySet<Pending>): Pending[] {
  const byKey = new Map<string, Pending>();
  for (const one of pending) {
    if (!byKey.has(one.key)) byKey.set(one.key, one);
    if (byKey.size === MAX_KEYS) break;
  }
  return [...byKey.values()];
}
