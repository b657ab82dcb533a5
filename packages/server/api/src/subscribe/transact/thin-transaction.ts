/**
 * One transaction that a node runs for a thin client, with a new transactional producer or a cached one. `close` aborts
 * it unless it is committed or prepared.
 *
 * A retry of a committed call writes nothing. A producer reads the committed requests of its id after it has fenced its
 * predecessors, so its list is complete for as long as it can commit.
 * Protocol: docs/protocols/transactions.md, section 2.
 */
import { Producer } from '@barnabas/client';
import type { AppendCondition, OpenTransaction, ProducerRecord } from '@barnabas/client';
import { callTransactionCoordinator, isProducerReplaced } from '@barnabas/client/internals';
import type { ClusterRouter } from '@barnabas/client/internals';
import { assert } from '@barnabas/common';
import { BarnabasError, toStoredHeader, v1 } from '@barnabas/protocol';
import type { IdleProducers } from './idle-producers.js';
import { RequestIdentity } from './request-identity.js';

const DEFAULT_TIMEOUT_MS = 60_000;
const DESCRIBE_TIMEOUT_MS = 10_000;
/** Bounds a cached list. The coordinator stores fewer requests. */
const MAX_CACHED_REQUEST_BYTES = 1_024;
const DUPLICATE: v1.TransactResponse = { committed: true, preparedState: '', duplicate: true };

export class ThinTransaction {
  readonly #router: ClusterRouter;
  readonly #idle: IdleProducers | undefined;
  #transactionalId = '';
  #timeoutMs = DEFAULT_TIMEOUT_MS;
  #identity: RequestIdentity | undefined;
  #producer: Producer | undefined;
  #transaction: OpenTransaction | undefined;
  #committedRequests: Uint8Array | undefined;
  #isReused = false;

  /**
   * With `idle`, the producer is taken from that cache, and returned to it after a commit. Request ids are scoped to
   * `principal`.
   */
  constructor(
    router: ClusterRouter,
    idle?: IdleProducers,
    private readonly principal?: string,
  ) {
    this.#router = router;
    this.#idle = idle;
  }

  /** Whether the cached producer was fenced and this transaction is certainly not committed, so it can be repeated. */
  wasReplaced(error: unknown): boolean {
    if (!isProducerReplaced(error)) return false;
    const isUncommitted = this.#transaction === undefined || this.#producer?.isInTransaction === true;
    return this.#isReused && (isUncommitted || this.#identity?.digest !== undefined);
  }

  /** Executes one message. Resolves with the response if that ends the transaction, and otherwise with undefined. */
  async take(message: v1.TransactRequest): Promise<v1.TransactResponse | undefined> {
    const isFirst = this.#identity === undefined;
    if (isFirst === (message.transactionalId === '') || (!isFirst && message.requestId !== undefined)) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        isFirst
          ? 'The first message of a transaction must have a transactional_id.'
          : 'Only the first message of a stream may have a transactional_id or a request_id. Use one stream for each transaction.',
      );
    }
    const identity = (this.#identity ??= new RequestIdentity(message, this.principal));
    identity.add(message, isFirst);
    if (isFirst) await this.#begin(message);
    if (await this.#isDuplicate(identity)) return message.commit ? DUPLICATE : undefined;
    try {
      return await this.#write(message, identity.digest);
    } catch (error) {
      // Another node may have committed the call since this producer read its list. That explains a failed condition or
      // a fenced producer, and the caller must not be told that its transaction failed.
      if (!(error instanceof BarnabasError) || identity.digest === undefined) throw error;
      const committed = await this.#readCommittedRequests().catch(() => undefined);
      if (committed === undefined || !identity.isAmong(committed)) throw error;
      this.#committedRequests = committed;
      return message.commit ? DUPLICATE : undefined;
    }
  }

  /** Aborts the open transaction, unless it is prepared. */
  async close(): Promise<void> {
    await this.#producer?.close(0);
  }

  async #begin({ transactionalId, transactionTimeoutMs: timeoutMs }: v1.TransactRequest): Promise<void> {
    const transactionTimeoutMs = timeoutMs === 0 ? DEFAULT_TIMEOUT_MS : timeoutMs;
    const cached = this.#idle?.take(transactionalId, transactionTimeoutMs);
    this.#transactionalId = transactionalId;
    this.#timeoutMs = transactionTimeoutMs;
    this.#isReused = cached !== undefined;
    this.#committedRequests = cached?.committedRequests;
    this.#producer =
      cached?.producer ?? new Producer(this.#router, { transactionalId, transactionTimeoutMs, lingerMs: 0 });
    this.#transaction = await this.#producer.transaction();
  }

  async #isDuplicate(identity: RequestIdentity): Promise<boolean> {
    if (identity.digest === undefined) return false;
    this.#committedRequests ??= await this.#readCommittedRequests();
    if (this.#committedRequests !== undefined) return identity.isAmong(this.#committedRequests);
    if (!identity.isExplicit) return false;
    throw new BarnabasError(
      'UNSUPPORTED_VERSION',
      `The coordinator of "${this.#transactionalId}" runs a release without request ids. Upgrade all brokers, or omit request_id.`,
    );
  }

  /** Undefined if the coordinator runs a release that does not store them. */
  async #readCommittedRequests(): Promise<Uint8Array | undefined> {
    const id = this.#transactionalId;
    const { found } = await callTransactionCoordinator(this.#router, id, DESCRIBE_TIMEOUT_MS, async (channel, call) => {
      const stub = channel.client(v1.TransactionServiceDefinition);
      const [described] = (await stub.describeTransactions({ transactionalIds: [id] }, call)).transactions;
      return { found: described, error: described?.error };
    });
    return found?.committedRequests;
  }

  async #write(
    { records, offsets, commit, prepare }: v1.TransactRequest,
    requestDigest: Buffer | undefined,
  ): Promise<v1.TransactResponse | undefined> {
    const [producer, transaction] = this.#open();
    for (const part of records) {
      for (const [index, record] of part.records.entries()) {
        if (!producer.writable) await producer.drained();
        const sent = transaction.send(
          toRecord(part.topic, part.partition, record, this.#router.environment.clock.now()),
          index === 0 ? conditionOf(part) : undefined,
        );
        // The commit reports a failure.
        sent.catch(() => undefined);
      }
    }
    for (const offset of offsets) await commitOffsets(producer, offset);
    if (prepare) return { committed: false, preparedState: await transaction.prepare() };
    if (!commit) return undefined;
    await producer.commitTransaction({ requestDigest });
    if (this.#idle !== undefined) {
      const known = this.#committedRequests;
      const committedRequests =
        known === undefined || requestDigest === undefined
          ? known
          : Buffer.concat([known, requestDigest]).subarray(-MAX_CACHED_REQUEST_BYTES);
      this.#idle.keep(this.#transactionalId, this.#timeoutMs, { producer, committedRequests });
      this.#producer = undefined;
    }
    return { committed: true, preparedState: '' };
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

function toRecord(topic: string, partition: number | undefined, record: v1.Record, now: number): ProducerRecord {
  const { key = null, value = null, headers, timestampMs } = record;
  return {
    topic,
    key,
    value,
    headers: headers.map((header) => toStoredHeader(header, now)),
    ...(partition === undefined ? {} : { partition }),
    ...(timestampMs === undefined ? {} : { timestamp: timestampMs }),
  };
}
