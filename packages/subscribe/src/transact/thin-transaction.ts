/**
 * A transaction that a node keeps for a client in any language: a transactional producer of its own client,
 * for as long as the transaction lasts, or one that an earlier transaction has left. What is not committed is aborted by
 * `close`.
 * Protocol: docs/protocols/transactions.md, section 2.
 */
import { Producer } from '@barnabas/client';
import type { AppendCondition, OpenTransaction, ProducerRecord } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import { assert } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { ErrorName, v1 } from '@barnabas/protocol';
import type { IdleProducers } from './idle-producers.js';

const DEFAULT_TIMEOUT_MS = 60_000;
/** What a producer hears when another has begun with its id, or when its id was forgotten. */
const REPLACED: ReadonlySet<ErrorName> = new Set([
  'PRODUCER_FENCED',
  'INVALID_PRODUCER_EPOCH',
  'INVALID_PRODUCER_ID_MAPPING',
  'INVALID_TXN_STATE',
]);

export class ThinTransaction {
  readonly #router: ClusterRouter;
  #producer: Producer | undefined;
  #transaction: OpenTransaction | undefined;
  readonly #idle: IdleProducers | undefined;
  #kept: { readonly transactionalId: string; readonly timeoutMs: number } | undefined;
  #isReused = false;

  /** With `idle`, the producer comes from there and goes back, if the transaction is committed. */
  constructor(router: ClusterRouter, idle?: IdleProducers) {
    this.#router = router;
    this.#idle = idle;
  }

  /** Another producer has begun since the last transaction, and nothing of this one was written: it may be done again. */
  wasReplaced(error: unknown): boolean {
    if (!(error instanceof BarnabasError) || !REPLACED.has(error.errorName)) return false;
    return this.#isReused && (this.#transaction === undefined || this.#producer?.isInTransaction === true);
  }

  /** Does what one message says. Resolves with how that has ended the transaction; undefined: it goes on. */
  async take({
    transactionalId,
    transactionTimeoutMs,
    records,
    offsets,
    commit,
    prepare,
  }: v1.TransactRequest): Promise<v1.TransactResponse | undefined> {
    if (this.#producer === undefined) await this.#begin(transactionalId, transactionTimeoutMs);
    else if (transactionalId !== '') throw new BarnabasError('INVALID_REQUEST', 'a stream is one transaction');
    const [producer, transaction] = this.#open();
    for (const part of records) {
      for (const [index, record] of part.records.entries()) {
        if (!producer.writable) await producer.drained();
        const sent = transaction.send(
          toRecord(part.topic, part.partition, record),
          index === 0 ? conditionOf(part) : undefined,
        );
        // The commit says what became of it.
        sent.catch(() => undefined);
      }
    }
    for (const one of offsets) await commitOffsets(producer, one);
    if (prepare) return { committed: false, preparedState: await transaction.prepare() };
    if (!commit) return undefined;
    await transaction.commit();
    if (this.#kept !== undefined) {
      this.#idle?.keep(this.#kept.transactionalId, this.#kept.timeoutMs, producer);
      this.#producer = undefined;
    }
    return { committed: true, preparedState: '' };
  }

  /** Aborts what is open, unless it is prepared. */
  async close(): Promise<void> {
    await this.#producer?.close(0);
  }

  async #begin(transactionalId: string, timeoutMs: number): Promise<void> {
    if (transactionalId === '') {
      throw new BarnabasError('INVALID_REQUEST', 'the first message of a transaction names its transactional id');
    }
    const transactionTimeoutMs = timeoutMs === 0 ? DEFAULT_TIMEOUT_MS : timeoutMs;
    const left = this.#idle?.take(transactionalId, transactionTimeoutMs);
    this.#isReused = left !== undefined;
    this.#producer = left ?? new Producer(this.#router, { transactionalId, transactionTimeoutMs, lingerMs: 0 });
    if (this.#idle !== undefined) this.#kept = { transactionalId, timeoutMs: transactionTimeoutMs };
    this.#transaction = await this.#producer.transaction();
  }

  #open(): [Producer, OpenTransaction] {
    assert(this.#producer !== undefined && this.#transaction !== undefined, 'a transaction is open once it has begun');
    return [this.#producer, this.#transaction];
  }
}

async function commitOffsets(
  producer: Producer,
  { groupId, memberId, memberEpoch = -1, incarnation, positions }: v1.TransactOffsets,
): Promise<void> {
  await producer.sendOffsetsToTransaction(
    positions.map(({ topic, topicId, partition, offset, leaderEpoch = -1, metadata }) => ({
      topic,
      partition,
      offset,
      leaderEpoch,
      metadata,
      ...(topicId === '' ? {} : { topicId }),
    })),
    { groupId, memberId, memberEpoch, groupInstanceId: '', incarnation },
  );
}

function conditionOf({ expectedEndOffset, expectedKeys }: v1.TransactRecords): AppendCondition | undefined {
  if (expectedEndOffset === undefined && expectedKeys.length === 0) return undefined;
  return { expectedKeys, ...(expectedEndOffset === undefined ? {} : { expectedEndOffset }) };
}

function toRecord(topic: string, partition: number | undefined, record: v1.Record): ProducerRecord {
  const { key = null, value = null, headers, timestampMs } = record;
  return {
    topic,
    key,
    value,
    headers: headers.map((header) => ({ key: header.key, value: header.value ?? null })),
    ...(partition === undefined ? {} : { partition }),
    ...(timestampMs === undefined ? {} : { timestamp: timestampMs }),
  };
}
