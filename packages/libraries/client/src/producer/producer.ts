/**
 * The producer's public facade. The accumulator handles batching, memory and backpressure. The senders and the
 * dispatcher handle ordering, retries and routing to leaders.
 */
import { sleep } from '@barnabas/common';
import type { Counter } from '@barnabas/common';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { PartitionMetadata } from '../cluster/cluster-view.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { extendedBatchSize, resolveProducerOptions } from '../options/producer-options.js';
import type { Acks, AllProducerOptions, ResolvedProducerOptions } from '../options/producer-options.js';
import { isFailure } from '../dispatch/outbound.js';
import type { AppendResult, WireCondition } from '../dispatch/outbound.js';
import { ProduceDispatcher } from '../dispatch/produce-dispatcher.js';
import type { AppendCondition, ProducerRecord, RecordMetadata } from '../records/records.js';
import { Accumulator } from '../batching/accumulator.js';
import { BufferMemory } from '../batching/buffer-memory.js';
import { ConditionalSender, nothingToAppend, toWire } from './conditional-sender.js';
import { encodeRecord } from '../batching/encode.js';
import type { ProducerBatch, Resolve } from '../batching/producer-batch.js';
import { ProducerIds, TransactionId } from '../batching/producer-ids.js';
import type { ProducerIdSource } from '../batching/producer-ids.js';
import { inSendSpan, injectTraceContext, isTracing } from '../observability/trace-context.js';
import { traceSends } from '../observability/tracing.js';
import { Transactions } from '../transactions/transactions.js';
import type { OpenTransaction, Transaction } from './transaction.js';
import { sendOffsets, sendOffsetsOf } from './transaction.js';
import type { ConsumerGroupMetadata } from '../consumer/consumer.js';
import type { OffsetToCommit } from '../group/group-types.js';

const WIRE_ACKS: Readonly<Record<Acks, v1.Acks>> = {
  all: v1.Acks.ALL,
  1: v1.Acks.LEADER,
  0: v1.Acks.NONE,
};

// All promises share one executor: a closure per record would add a third to the cost of sending it.
let lastResolve: Resolve;
const capture = (resolve: Resolve): void => {
  lastResolve = resolve;
};

/** @internal A record that its sender can take back. */
export interface WithdrawableSend {
  readonly sent: Promise<RecordMetadata>;
  readonly withdraw: (error: BarnabasError) => void;
}

/** Producer metrics, named after Kafka's. */
export interface ProducerMetrics {
  /** Records acknowledged according to `acks`. */
  readonly recordSendTotal: number;
  /** Records that failed. */
  readonly recordErrorTotal: number;
  /** The unused part of buffer.memory. */
  readonly bufferAvailableBytes: number;
  /** The configured `bufferMemory`. */
  readonly bufferTotalBytes: number;
}

/**
 * Sends records to topics in batches, with retries, preserving their order within each partition.
 *
 * @example
 * const producer = client.producer({ compressionType: 'zstd' });
 * const { partition, offset } = await producer.send({ topic: 'orders', key: 'alice', value: '{"total":42}' });
 * await producer.close();
 */
export class Producer {
  readonly #router: ClusterRouter;
  readonly #options: ResolvedProducerOptions;
  #dispatcher: ProduceDispatcher;
  readonly #memory: BufferMemory;
  /** In a transactional producer, the accumulator of the open or most recent transaction. */
  #accumulator: Accumulator;
  readonly #transactions: Transactions | undefined;
  #conditional: ConditionalSender;
  /** Conditional appends in progress. */
  readonly #appending = new Set<Promise<unknown>>();
  #stopListening: () => void;
  readonly #onClosed: () => void;
  readonly #records: Counter;
  readonly #errors: Counter;
  #sent = 0;
  #failed = 0;
  /** Records passed to the accumulator. */
  #entered = 0;
  #lastEntered: Resolve | undefined;
  /** Of those, the records that have succeeded or failed. */
  #settled = 0;
  #isSuspended = false;
  #onResumed: () => void = () => undefined;
  #closing: Promise<void> | undefined;

  /** @internal Use BarnabasClient.producer to create a producer. */
  constructor(router: ClusterRouter, given: AllProducerOptions = {}, onClosed: () => void = () => undefined) {
    const options = traced(resolveProducerOptions(given), router);
    this.#router = router;
    this.#options = options;
    this.#onClosed = onClosed;
    this.#memory = new BufferMemory(options.bufferMemory, options.batchSize, extendedBatchSize(options));
    this.#dispatcher = this.#newDispatcher();
    this.#accumulator = this.#newAccumulator(options.enableIdempotence ? this.#producerIds() : undefined);
    this.#transactions =
      options.transactionalId === undefined ? undefined : this.#makeTransactions(options.transactionalId);
    this.#conditional = new ConditionalSender(router, this.#dispatcher, options);
    this.#stopListening = router.onChange(() => this.#accumulator.refreshTopics());
    const { metrics } = router.environment;
    this.#records = metrics.counter({
      name: 'barnabas_producer_records_total',
      help: 'Records acknowledged',
    });
    this.#errors = metrics.counter({
      name: 'barnabas_producer_record_errors_total',
      help: 'Records that failed',
      labels: ['error'],
    });
  }

  /**
   * Sends a record. Resolves when the record is acknowledged according to `acks`, and rejects with a BarnabasError if
   * it fails permanently. Records for the same partition are appended in call order. If buffer.memory is full, the
   * record waits; see `writable`.
   *
   * With a condition, the record is appended only if the condition holds. Otherwise the call rejects with
   * APPEND_CONFLICT; see `append`.
   */
  send(record: ProducerRecord, condition?: AppendCondition): Promise<RecordMetadata> {
    if (condition !== undefined)
      return this.append([record], condition).then(([metadata]) => metadata as RecordMetadata);
    if (this.#closing !== undefined) return Promise.reject(closed());
    if (this.#transactions !== undefined) return this.#sendWithin(this.#transactions, record);
    return this.#send(record);
  }

  /**
   * @internal Like `send`, for a producer that is open and not transactional. `withdraw` fails the record at once, and
   * keeps it from being written unless an attempt has already been made.
   */
  sendWithdrawable(record: ProducerRecord): WithdrawableSend {
    const sent = this.#send(record);
    const resolve = this.#lastEntered as Resolve;
    return { sent, withdraw: (error) => this.#accumulator.withdraw(resolve, error) };
  }

  /**
   * Atomically appends records to one partition, if the condition holds when the leader appends them. The append is not
   * ordered with respect to this producer's other records. Retries are deduplicated, so APPEND_CONFLICT always means
   * that another write came first. In a transaction, the condition is checked with the first record, and after a
   * conflict the transaction must be aborted. Requires acks=all.
   */
  async append(records: readonly ProducerRecord[], condition: AppendCondition): Promise<readonly RecordMetadata[]> {
    return inSendSpan(records[0]?.topic, () => this.#append(records, condition));
  }

  async #append(records: readonly ProducerRecord[], condition: AppendCondition): Promise<readonly RecordMetadata[]> {
    if (this.#closing !== undefined) throw closed();
    if (this.#isSuspended) this.#resume();
    const sources = records.map((record) => this.#intercept(injectTraceContext(record)));
    if (this.#transactions !== undefined) return this.#appendWithin(this.#transactions, sources, condition);
    const appending = this.#conditional.append(sources, condition);
    this.#appending.add(appending);
    try {
      const appended = await appending;
      this.#records.add(records.length);
      this.#sent += records.length;
      sources.forEach((source, index) => this.#acknowledge(appended[index], undefined, source));
      return appended;
    } catch (thrown) {
      const error = toBarnabasError(thrown);
      for (const source of sources) this.#onRejected(source, error);
      throw error;
    } finally {
      this.#appending.delete(appending);
    }
  }

  async #appendWithin(
    transactions: Transactions,
    sources: readonly ProducerRecord[],
    condition: AppendCondition,
  ): Promise<readonly RecordMetadata[]> {
    transactions.sending();
    const [first] = sources;
    if (first === undefined) throw nothingToAppend();
    const wire = toWire(condition, encodeRecord(first, 0));
    const sent = sources.map((source, index) => this.#enter(source, index === 0 ? wire : undefined));
    for (const one of sent) one.catch(() => undefined);
    return Promise.all(sent);
  }

  /** The transaction reports the failure of any of its records, so callers need not await each one. */
  #sendWithin(transactions: Transactions, record: ProducerRecord): Promise<RecordMetadata> {
    try {
      transactions.sending();
    } catch (error) {
      return Promise.reject(error);
    }
    const sent = this.#send(record);
    sent.catch(() => undefined);
    return sent;
  }

  #send(record: ProducerRecord): Promise<RecordMetadata> {
    if (this.#isSuspended) this.#resume();
    if (isTracing()) return inSendSpan(record.topic, () => this.#enter(this.#intercept(injectTraceContext(record))));
    return this.#enter(this.#options.interceptors.length === 0 ? record : this.#intercept(record));
  }

  #enter(source: ProducerRecord, condition?: WireCondition): Promise<RecordMetadata> {
    const promise = new Promise<RecordMetadata>(capture);
    const resolve = lastResolve;
    this.#entered++;
    this.#lastEntered = resolve;
    try {
      const failure = this.#transactions?.failure;
      if (failure !== undefined) throw failure;
      this.#accumulator.add(source, resolve, condition);
    } catch (thrown) {
      const error = toBarnabasError(thrown);
      resolve(Promise.reject(error));
      this.#settled++;
      this.#onRejected(source, error);
    }
    return promise;
  }

  /**
   * False while buffer.memory is full. Stop sending and await `drained`; otherwise records wait up to max.block.ms and
   * then fail. Once `drained` has been called, this is also briefly false after a burst of small records, so that they
   * can be sent.
   */
  get writable(): boolean {
    return this.#accumulator.isWritable;
  }

  /** Resolves when `writable` is true. */
  drained(): Promise<void> {
    return this.#accumulator.drained();
  }

  /**
   * Sends lingering records immediately, and resolves when every earlier record has succeeded or failed. Never rejects:
   * errors are reported by `send`.
   */
  async flush(): Promise<void> {
    await Promise.all([this.#accumulator.flush(), Promise.allSettled(this.#appending)]);
  }

  // --- transactions; for producers with a transactionalId ---

  /**
   * Runs `work` in a transaction. The records that it sends become visible atomically after it resolves. If it throws
   * or a write fails, the transaction is aborted and the call rejects with the error; the next call starts a new
   * transaction. Only one transaction may be open at a time. Without `work`, resolves with an open transaction that the
   * caller must `commit` or `abort`.
   */
  transaction(): Promise<OpenTransaction>;
  /** Runs `work` in a transaction and returns its result. Commits if it resolves, and aborts if it throws. */
  transaction<T>(work: (transaction: Transaction) => Promise<T>): Promise<T>;
  async transaction<T>(work?: (transaction: Transaction) => Promise<T>): Promise<T | OpenTransaction> {
    const transactions = this.#transactional();
    await transactions.init();
    transactions.begin({ mayBeDirect: true });
    const open: OpenTransaction = {
      send: (record, condition) => this.send(record, condition),
      sendOffsets: (consumer, offsets) => sendOffsets(transactions, consumer, offsets),
      prepare: () => transactions.prepare(),
      commit: () => transactions.commit(),
      abort: () => transactions.abort(),
    };
    if (work === undefined) return open;
    try {
      const result = await work(open);
      await transactions.commit();
      return result;
    } catch (error) {
      if (transactions.isOpen) await transactions.abort().catch((failure: unknown) => this.#abortFailed(failure));
      throw error;
    }
  }

  /** Whether a transaction is open, in which case none of it is committed yet. */
  get isInTransaction(): boolean {
    return this.#transactions?.isOpen === true;
  }

  /**
   * As in Kafka: initializes the producer, fences earlier producers with the same id, and ends any transaction they
   * left open.
   */
  async initTransactions(): Promise<void> {
    await this.#transactional().init();
  }

  /** As in Kafka: begins a transaction that includes all records sent from now on. */
  beginTransaction(): void {
    this.#transactional().begin();
  }

  /** As in Kafka: commits offsets as part of the transaction. */
  async sendOffsetsToTransaction(offsets: readonly OffsetToCommit[], group: ConsumerGroupMetadata): Promise<void> {
    await sendOffsetsOf(this.#transactional(), this.#router, offsets, group);
  }

  /**
   * As in Kafka: commits the transaction. If any of its writes failed, rejects, and the transaction must be aborted.
   * `requestDigest` is for nodes that serve Transact; see EndTransactionRequest.
   */
  async commitTransaction(options?: { readonly requestDigest?: Buffer | undefined }): Promise<void> {
    await this.#transactional().commit(options?.requestDigest);
  }

  /** As in Kafka: aborts the transaction. */
  async abortTransaction(): Promise<void> {
    await this.#transactional().abort();
  }

  /** As in Kafka: prepares the transaction for a two-phase commit. See `OpenTransaction.prepare`. */
  prepareTransaction(): Promise<string> {
    return this.#transactional().prepare();
  }

  /**
   * Recovers a two-phase commit after a crash; call it before the first transaction. `state` is the value that the
   * other participant stored with its last commit. Commits the prepared transaction if `state` identifies it, and
   * aborts any other open transaction. Resolves with whether the transaction was committed, or undefined if none was
   * open.
   */
  async completeTransaction(state?: string): Promise<boolean | undefined> {
    return this.#transactional().complete(state ?? '');
  }

  /** Returns the producer's totals and buffer usage. */
  metrics(): ProducerMetrics {
    const { bufferMemory } = this.#options;
    const totals = { recordSendTotal: this.#sent, recordErrorTotal: this.#failed };
    return { ...totals, bufferAvailableBytes: this.#memory.freeBytes, bufferTotalBytes: bufferMemory };
  }

  /** Returns the partitions of a topic and their leaders. Waits up to max.block.ms for an unknown topic. */
  async partitionsFor(topic: string): Promise<readonly PartitionMetadata[]> {
    const { maxBlockMs, allowAutoCreateTopics } = this.#options;
    const options = { timeoutMs: maxBlockMs, allowAutoTopicCreation: allowAutoCreateTopics };
    return (await this.#router.view.ensureTopic(topic, options)).partitions;
  }

  /**
   * Stops accepting records, waits up to `timeoutMs` for pending ones (which delivery.timeout.ms also limits), and
   * closes the producer. Records still unacknowledged then fail with REQUEST_TIMED_OUT.
   */
  close(timeoutMs: number = Number.POSITIVE_INFINITY): Promise<void> {
    this.#closing ??= this.#close(timeoutMs);
    return this.#closing;
  }

  async #close(timeoutMs: number): Promise<void> {
    const { timers } = this.#router.environment;
    const ended = this.#end();
    await (timeoutMs === Number.POSITIVE_INFINITY ? ended : Promise.race([ended, sleep(timers, timeoutMs)]));
    this.#transactions?.close();
    const error = new BarnabasError('REQUEST_TIMED_OUT', 'The producer was closed before the acknowledgement arrived');
    if (!this.#isSuspended) this.#release(error);
    this.#onClosed();
  }

  #release(error: BarnabasError): void {
    this.#stopListening();
    this.#accumulator.abort(error);
    this.#dispatcher.close(error);
  }

  /**
   * @internal For BarnabasClient: releases the streams of an idle producer, so that nothing refers to it any more. The
   * next record opens them again and calls `onResumed`. Returns false if the producer is busy or transactional.
   */
  suspend(onResumed: () => void): boolean {
    const isBusy = this.#entered !== this.#settled || this.#appending.size > 0 || this.#closing !== undefined;
    if (isBusy || this.#transactions !== undefined || this.#isSuspended) return false;
    this.#isSuspended = true;
    this.#onResumed = onResumed;
    this.#release(closed());
    return true;
  }

  #resume(): void {
    this.#isSuspended = false;
    this.#dispatcher = this.#newDispatcher();
    this.#accumulator = this.#newAccumulator(this.#options.enableIdempotence ? this.#producerIds() : undefined);
    this.#conditional = new ConditionalSender(this.#router, this.#dispatcher, this.#options);
    this.#stopListening = this.#router.onChange(() => this.#accumulator.refreshTopics());
    this.#onResumed();
  }

  #newDispatcher(): ProduceDispatcher {
    const { acks, maxInFlight, maxRequestSize, requestTimeoutMs, transactionalId } = this.#options;
    return new ProduceDispatcher(this.#router, {
      acks: WIRE_ACKS[acks],
      maxInFlight,
      maxRequestSize,
      requestTimeoutMs,
      transactionalId,
      registersPartitions: () => this.#transactions?.registersPartitions === true,
    });
  }

  /** Aborts an open transaction or waits for its commit, then waits until all records have succeeded or failed. */
  async #end(): Promise<void> {
    await this.#transactions?.end();
    await this.flush();
  }

  #newAccumulator(ids: ProducerIdSource | undefined): Accumulator {
    return new Accumulator({
      router: this.#router,
      dispatcher: this.#dispatcher,
      ids,
      options: this.#options,
      memory: this.#memory,
      onSettled: (batch, outcome) => this.#onSettled(batch, outcome),
      onRefused: (source, error) => {
        this.#settled++;
        this.#onRejected(source, error);
      },
    });
  }

  #makeTransactions(transactionalId: string): Transactions {
    const { transactionTimeoutMs, maxBlockMs } = this.#options;
    return new Transactions({
      router: this.#router,
      transactionalId,
      transactionTimeoutMs,
      timeoutMs: maxBlockMs,
      // Sequence numbers restart with each epoch.
      open: (identity, isSame) => {
        if (!isSame) this.#accumulator = this.#newAccumulator(new TransactionId(identity));
        this.#accumulator.transactionBegins();
      },
      sendDirectly: () => this.#accumulator.sendDirectly(),
      sendMarker: () => this.#accumulator.sendMarker(),
      flush: () => this.#accumulator.flush(),
      abandon: (error) => this.#accumulator.abandon(error),
    });
  }

  #transactional(): Transactions {
    if (this.#closing !== undefined) throw closed();
    if (this.#transactions !== undefined) return this.#transactions;
    throw new BarnabasError('INVALID_REQUEST', 'This producer is not transactional. Set the transactionalId option.');
  }

  #abortFailed(error: unknown): void {
    this.#router.environment.logger.warn('Failed to abort transaction', {
      transactionalId: this.#options.transactionalId,
      error,
      action:
        'no action is needed; the cluster aborts it after transaction.timeout.ms, or when this producer begins its next transaction',
    });
  }

  #producerIds(): ProducerIds {
    return new ProducerIds({
      router: this.#router,
      timeoutMs: this.#options.deliveryTimeoutMs,
      onReady: () => this.#accumulator.idReady(),
      onFailed: (error) => this.#accumulator.abort(error),
    });
  }

  #intercept(record: ProducerRecord): ProducerRecord {
    return this.#options.interceptors.reduce((current, interceptor) => {
      try {
        return interceptor.onSend?.(current) ?? current;
      } catch (error) {
        this.#interceptorFailed('onSend', error);
        return current;
      }
    }, record);
  }

  #onSettled(batch: ProducerBatch, outcome: AppendResult | BarnabasError): void {
    if (batch.isMarker) {
      if (isFailure(outcome)) this.#transactions?.failed(outcome, true);
      return;
    }
    this.#settled += batch.recordCount;
    if (isFailure(outcome)) {
      this.#errors.add(batch.recordCount, { error: outcome.errorName });
      this.#failed += batch.recordCount;
      this.#transactions?.failed(outcome);
    } else {
      this.#records.add(batch.recordCount);
      this.#sent += batch.recordCount;
    }
    batch.sources.forEach((source, index) => {
      if (isFailure(outcome)) this.#acknowledge(undefined, outcome, source);
      else this.#acknowledge(batch.metadata(outcome, index), undefined, source);
    });
  }

  #onRejected(source: ProducerRecord | undefined, error: BarnabasError): void {
    this.#errors.add(1, { error: error.errorName });
    this.#failed++;
    this.#transactions?.failed(error);
    if (source !== undefined) this.#acknowledge(undefined, error, source);
  }

  #acknowledge(metadata: RecordMetadata | undefined, error: BarnabasError | undefined, source: ProducerRecord): void {
    for (const interceptor of this.#options.interceptors) {
      try {
        interceptor.onAcknowledgement?.(metadata, error, source);
      } catch (thrown) {
        this.#interceptorFailed('onAcknowledgement', thrown);
      }
    }
  }

  #interceptorFailed(where: string, error: unknown): void {
    this.#router.environment.logger.warn('Ignored an error thrown by a producer interceptor', {
      where,
      error,
      action: 'fix the interceptor',
    });
  }
}

/** The tracing interceptor runs last, so that it sees the changes made by the others. */
function traced(options: ResolvedProducerOptions, { environment }: ClusterRouter): ResolvedProducerOptions {
  const { tracer } = environment;
  if (tracer === undefined) return options;
  return { ...options, interceptors: [...options.interceptors, traceSends(tracer)] };
}

function closed(): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', 'The producer is closed');
}
