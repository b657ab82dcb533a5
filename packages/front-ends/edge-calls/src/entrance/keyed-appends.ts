/**
 * Appends records to partition 0 of a topic, each on the condition that its key was last written at a given offset. A
 * partition evaluates such conditions one append at a time, so the records that arrive during one append share the next.
 *
 * An append reports only its first conflict, so the other keys are then looked up together. With one append for each
 * conflict, retries after a failover would arrive faster than they are resolved, and no call would succeed again.
 */
import { Producer } from '@barnabas/client';
import { keyHistory } from '@barnabas/client/internals';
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
  readonly signal: AbortSignal;
  readonly outcome: Deferred<KeyedOutcome>;
}

/** The limit of ConditionalAppend. */
const MAX_KEYS = 100;
const TIMEOUT_MS = 30_000;
export const READ_OPTIONS = { partition: 0, isolationLevel: 'read_uncommitted', timeoutMs: TIMEOUT_MS } as const;
const PRODUCER_OPTIONS = {
  allowAutoCreateTopics: false,
  deliveryTimeoutMs: TIMEOUT_MS,
  requestTimeoutMs: TIMEOUT_MS / 2,
  maxBlockMs: TIMEOUT_MS,
};

/** Partition 0 of any topic. */
export interface KeyedLog {
  /** Appends all records and returns their offsets, or rejects with the first conflict. */
  append(topic: string, records: readonly KeyedAppend[]): Promise<readonly { readonly offset: number }[]>;
  /** The offset of the key's last committed record after `lastOffset`, if there is one. */
  findLater(topic: string, record: KeyedAppend): Promise<number | undefined>;
  close(): Promise<void>;
}

export function keyedLogOf(router: ClusterRouter): KeyedLog {
  let producer: Producer | undefined;
  return {
    append: (topic, records) =>
      (producer ??= new Producer(router, PRODUCER_OPTIONS)).append(
        records.map(({ key, value }) => ({ topic, partition: 0, key, value })),
        { expectedKeys: records.map(({ key, lastOffset }) => ({ key, lastOffset })) },
      ),
    async findLater(topic, { key, lastOffset }) {
      const options = { ...READ_OPTIONS, from: lastOffset + 1 };
      let last: number | undefined;
      for await (const { offset } of keyHistory(router, topic, key, options)) last = offset;
      return last;
    },
    close: async () => producer?.close(0),
  };
}

export class KeyedAppends {
  /** By topic, while an append to it is in flight. */
  readonly #pending = new Map<string, Set<Pending>>();

  constructor(private readonly log: KeyedLog) {}

  /** If the signal aborts while the record waits for its turn, it is not appended. */
  append(topic: string, record: KeyedAppend, signal: AbortSignal): Promise<KeyedOutcome> {
    const pending = { ...record, signal, outcome: deferred<KeyedOutcome>() };
    if (this.#pending.get(topic)?.add(pending) === undefined) void this.#drain(topic, new Set([pending]));
    return pending.outcome.promise;
  }

  close(): Promise<void> {
    return this.log.close();
  }

  async #drain(topic: string, pending: Set<Pending>): Promise<void> {
    this.#pending.set(topic, pending);
    const settle = (one: Pending | undefined, outcome: KeyedOutcome): void => {
      if (one !== undefined && pending.delete(one)) one.outcome.resolve(outcome);
    };
    const settleIfWritten = async (one: Pending): Promise<void> => {
      const offset = pending.has(one) ? await this.log.findLater(topic, one) : undefined;
      if (offset !== undefined) settle(one, { isAppended: false, offset });
    };
    for (let batch: Pending[] = []; ; ) {
      for (const one of pending) if (one.signal.aborted && pending.delete(one)) one.outcome.reject(one.signal.reason);
      if (pending.size === 0) break;
      // The rest of a batch goes first and alone, or the conflicts of later arrivals could delay it forever.
      batch = batch.filter((one) => pending.has(one));
      if (batch.length === 0) batch = firstOfEachKey(pending);
      try {
        const appended = await this.log.append(topic, batch);
        for (const [index, { offset }] of appended.entries()) settle(batch[index], { isAppended: true, offset });
      } catch (thrown) {
        const error = toBarnabasError(thrown);
        const conflict = conflictOf(error);
        if (conflict?.keyIndex !== undefined) {
          settle(batch[conflict.keyIndex], { isAppended: false, offset: conflict.actualOffset });
          // If a lookup fails, the next append decides.
          await Promise.allSettled(batch.map(settleIfWritten));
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
