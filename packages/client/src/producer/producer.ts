/**
 * The producer: records in, promises of where they went out. Batching, memory and waiting are the
 * accumulator's; order, retries and leaders are the senders' and the dispatcher's.
 */
import type { Counter } from '@barnabas/common';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { PartitionMetadata } from '../cluster/cluster-view.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { sleep } from '../cluster/backoff.js';
import { extendedBatchSize, resolveProducerOptions } from '../options/producer-options.js';
import type { Acks, AllProducerOptions, ResolvedProducerOptions } from '../options/producer-options.js';
import { isFailure } from './dispatch/outbound.js';
import type { AppendResult, WireCondition } from './dispatch/outbound.js';
import { ProduceDispatcher } from './dispatch/produce-dispatcher.js';
import type { AppendCondition, ProducerRecord, RecordMetadata } from '../records.js';
import { Accumulator } from './accumulator.js';
import { BufferMemory } from './buffer-memory.js';
import { ConditionalSender, nothingToAppend } from './conditional-sender.js';
import { toWire } from './conditions.js';
import { encodeRecord } from './encode.js';
import type { ProducerBatch, Resolve } from './producer-batch.js';
import { ProducerIds, TransactionId } from './producer-ids.js';
import type { ProducerIdSource } from './producer-ids.js';
import { injectTraceContext } from '../trace-context.js';
import { traceSends } from '../tracing.js';
import { Transactions } from '../transactions/transactions.js';
import type { OpenTransaction, Transaction } from '../transactions/transaction.js';
import { sendOffsets, sendOffsetsOf } from '../transactions/offsets.js';
import type { ConsumerGroupMetadata } from '../consumer/consumer.js';
import type { OffsetToCommit } from '../group/group-types.js';

const ACKS_ON_THE_WIRE: Readonly<Record<Acks, v1.Acks>> = {
  all: v1.Acks.ALL,
  1: v1.Acks.LEADER,
  0: v1.Acks.NONE,
};

// One executor for all promises: a closure a record would cost a third of what sending it does.
let lastResolve: Resolve;
const capture = (resolve: Resolve): void => {
  lastResolve = resolve;
};

/** Names are those of Kafka's metrics. */
export interface ProducerMetrics {
  /** Records acknowledged as `acks` asks. */
  readonly recordSendTotal: number;
  /** Records that failed. */
  readonly recordErrorTotal: number;
  /** Of buffer.memory. */
  readonly bufferAvailableBytes: number;
  readonly bufferTotalBytes: number;
}

export class Producer {
  readonly #router: ClusterRouter;
  readonly #options: ResolvedProducerOptions;
  readonly #dispatcher: ProduceDispatcher;
  readonly #memory: BufferMemory;
  /** Of a transactional producer: of its open transaction, or the last one. */
  #accumulator: Accumulator;
  readonly #transactions: Transactions | undefined;
  readonly #conditional: ConditionalSender;
  /** Appends on a condition that have no outcome yet. */
  readonly #appending = new Set<Promise<unknown>>();
  readonly #stopListening: () => void;
  readonly #onClosed: () => void;
  readonly #records: Counter;
  readonly #errors: Counter;
  #sent = 0;
  #failed = 0;
  #closing: Promise<void> | undefined;

  /** Made by BarnabasClient.producer. */
  constructor(router: ClusterRouter, given: AllProducerOptions = {}, onClosed: () => void = () => undefined) {
    const options = traced(resolveProducerOptions(given), router);
    this.#router = router;
    this.#options = options;
    this.#onClosed = onClosed;
    this.#memory = new BufferMemory(options.bufferMemory, options.batchSize, extendedBatchSize(options));
    this.#dispatcher = new ProduceDispatcher(router, {
      acks: ACKS_ON_THE_WIRE[options.acks],
      maxInFlight: options.maxInFlight,
      maxRequestSize: options.maxRequestSize,
      requestTimeoutMs: options.requestTimeoutMs,
      transactionalId: options.transactionalId,
      registersPartitions: () => this.#transactions?.registersPartitions === true,
    });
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
   * Sends a record. The promise resolves when the record is acknowledged as `acks` asks, and rejects
   * with a BarnabasError when it has failed for good; records of a partition are appended in the
   * order of the calls. Past buffer.memory the record waits; see `writable`.
   *
   * With a condition it is appended only if that holds, and otherwise rejects with APPEND_CONFLICT: see `append`.
   */
  send(record: ProducerRecord, condition?: AppendCondition): Promise<RecordMetadata> {
    if (condition !== undefined)
      return this.append([record], condition).then(([metadata]) => metadata as RecordMetadata);
    if (this.#closing !== undefined) return Promise.reject(closed());
    if (this.#transactions !== undefined) return this.#sendWithin(this.#transactions, record);
    return this.#send(record);
  }

  /**
   * Appends records of one partition together, or none of them, if the condition holds when the leader appends. Waits
   * for no other record of this producer, nor they for it. Retries are recognised, so that APPEND_CONFLICT always means
   * that something else has come. In a transaction the condition is judged with the first record, and a conflict leaves
   * the transaction to be aborted. Needs acks=all.
   */
  async append(records: readonly ProducerRecord[], condition: AppendCondition): Promise<readonly RecordMetadata[]> {
    if (this.#closing !== undefined) throw closed();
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
      for (const source of sources) this.#onRefused(source, error);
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

  /** The transaction says what became of its records, so that each of them need not be awaited. */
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

  #send(given: ProducerRecord): Promise<RecordMetadata> {
    const record = injectTraceContext(given);
    return this.#enter(this.#options.interceptors.length === 0 ? record : this.#intercept(record));
  }

  #enter(source: ProducerRecord, condition?: WireCondition): Promise<RecordMetadata> {
    const promise = new Promise<RecordMetadata>(capture);
    const resolve = lastResolve;
    try {
      const failure = this.#transactions?.failure;
      if (failure !== undefined) throw failure;
      this.#accumulator.add(source, resolve, condition);
    } catch (thrown) {
      const error = toBarnabasError(thrown);
      resolve(Promise.reject(error));
      this.#onRefused(source, error);
    }
    return promise;
  }

  /**
   * False: buffer.memory is full. Stop sending and wait for `drained`, or records wait up to max.block.ms and then fail.
   * Once `drained` has been called, it is also false for a moment after a burst of small records, so that they get sent.
   */
  get writable(): boolean {
    return this.#accumulator.isWritable;
  }

  /** Resolves when `writable` is true. */
  drained(): Promise<void> {
    return this.#accumulator.drained();
  }

  /** Sends what lingers, and resolves when every record sent before has its outcome. Does not reject: `send` tells. */
  async flush(): Promise<void> {
    await Promise.all([this.#accumulator.flush(), Promise.allSettled(this.#appending)]);
  }

  // --- transactions; for producers with a transactionalId ---

  /**
   * Runs `work` in a transaction: what it sends becomes visible together when it has resolved, and never where it
   * throws or something could not be written. Rejects with what went wrong; the next call begins afresh. One at a
   * time. Without `work` it resolves with an open transaction, to be ended by `commit` or `abort`.
   */
  transaction(): Promise<OpenTransaction>;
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

  /** A transaction is open: nothing of it is committed. */
  get isInTransaction(): boolean {
    return this.#transactions?.isOpen === true;
  }

  /** Kafka's: begins the producer, fences those before it with the same id, and ends what they left open. */
  async initTransactions(): Promise<void> {
    await this.#transactional().init();
  }

  /** Kafka's: what is sent from here on belongs to a transaction. */
  beginTransaction(): void {
    this.#transactional().begin();
  }

  /** Kafka's: commits offsets with the transaction. */
  async sendOffsetsToTransaction(offsets: readonly OffsetToCommit[], group: ConsumerGroupMetadata): Promise<void> {
    await sendOffsetsOf(this.#transactional(), this.#router, offsets, group);
  }

  /**
   * Kafka's: rejects, and leaves the transaction to be aborted, where something sent in it could not be written.
   * `requestDigest` is for nodes that serve Transact: see EndTransactionRequest.
   */
  async commitTransaction(options?: { readonly requestDigest?: Buffer | undefined }): Promise<void> {
    await this.#transactional().commit(options?.requestDigest);
  }

  /** Kafka's. */
  async abortTransaction(): Promise<void> {
    await this.#transactional().abort();
  }

  /** Kafka's: as `prepare` of an open transaction. */
  prepareTransaction(): Promise<string> {
    return this.#transactional().prepare();
  }

  /**
   * Before the first transaction after a crash: commits what was prepared if `state` names it, which is what the other
   * half of the last commit has kept, and aborts anything else that is open. Resolves with whether it was committed;
   * undefined: nothing was open.
   */
  async completeTransaction(state?: string): Promise<boolean | undefined> {
    return this.#transactional().complete(state ?? '');
  }

  /** What this producer has done so far. */
  metrics(): ProducerMetrics {
    const { bufferMemory } = this.#options;
    const totals = { recordSendTotal: this.#sent, recordErrorTotal: this.#failed };
    return { ...totals, bufferAvailableBytes: this.#accumulator.freeBytes, bufferTotalBytes: bufferMemory };
  }

  /** The topic's partitions and their leaders. Waits for a topic that is not known, for max.block.ms at most. */
  async partitionsFor(topic: string): Promise<readonly PartitionMetadata[]> {
    const { maxBlockMs, allowAutoCreateTopics } = this.#options;
    const options = { timeoutMs: maxBlockMs, allowAutoTopicCreation: allowAutoCreateTopics };
    return (await this.#router.view.ensureTopic(topic, options)).partitions;
  }

  /**
   * Refuses new records, waits for those under way (delivery.timeout.ms bounds that) but no longer
   * than `timeoutMs`, and ends. What is not acknowledged by then fails with REQUEST_TIMED_OUT.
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
    const error = new BarnabasError('REQUEST_TIMED_OUT', 'the producer was closed before the acknowledgement came');
    this.#stopListening();
    this.#accumulator.abort(error);
    this.#dispatcher.close(error);
    this.#onClosed();
  }

  /** Aborts an open transaction, or waits for its commit, and waits for the outcome of all records. */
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
      onRefused: (source, error) => this.#onRefused(source, error),
    });
  }

  #makeTransactions(transactionalId: string): Transactions {
    const { transactionTimeoutMs, maxBlockMs } = this.#options;
    return new Transactions({
      router: this.#router,
      transactionalId,
      transactionTimeoutMs,
      timeoutMs: maxBlockMs,
      // Sequences begin again with each epoch.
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
    throw new BarnabasError('INVALID_REQUEST', 'this producer has no transactions: give it the option transactionalId');
  }

  #abortFailed(error: unknown): void {
    this.#router.environment.logger.warn('a transaction could not be aborted', {
      transactionalId: this.#options.transactionalId,
      error,
      action: 'nothing: the cluster aborts it after transaction.timeout.ms, or when this producer begins the next one',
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

  #onRefused(source: ProducerRecord, error: BarnabasError): void {
    this.#errors.add(1, { error: error.errorName });
    this.#failed++;
    this.#transactions?.failed(error);
    this.#acknowledge(undefined, error, source);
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
    this.#router.environment.logger.warn('a producer interceptor threw and was passed over', {
      where,
      error,
      action: 'correct the interceptor',
    });
  }
}

/** What other interceptors have done to a record is seen by the last one. */
function traced(options: ResolvedProducerOptions, { environment }: ClusterRouter): ResolvedProducerOptions {
  const { tracer } = environment;
  if (tracer === undefined) return options;
  return { ...options, interceptors: [...options.interceptors, traceSends(tracer)] };
}

function closed(): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', 'the producer is closed');
}
