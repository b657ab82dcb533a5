/**
 * The transactions of one producer, one after the other.
 *
 *   new        no identity yet: `init` brings one            -> ready
 *   ready      between two transactions                      -> open
 *   open       records and offsets are sent                  -> ending
 *   ending     everything sent is waited for, and then the outcome -> ready, new; open where it cannot commit
 *   prepared   everything is written, and no time-out ends it  -> ending
 *   over       another producer has the transactional id, or the producer is closed
 *
 * Invariants:
 *   TR1  a transaction commits only if every record and offset sent in it was acknowledged
 *   TR2  each transaction writes under an epoch of its own, which the coordinator gives; a batch that is late
 *        of an earlier one is refused
 *   TR3  after a commit without an answer nothing is sent before the coordinator has said how it ended
 *   TR4  a consumer whose offsets are sent goes on behind them only when they are committed: until then, and where the
 *        next transaction cannot begin, it reads on from its last commit
 *   TR5  where it is unknown whether a leader has committed a transaction, nothing is sent before the coordinator has
 *        raised the epoch
 *   TR6  a leader or the coordinator is asked to end a transaction, never both
 *
 * A transaction in one partition is committed by its leader, without the coordinator: as a single batch where nothing of
 * it has been sent, else by a marker behind its batches. That holds from the second one of a producer on, since the
 * coordinator has to hear of the partition first.
 * Protocol: docs/protocols/transactions.md.
 */
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import type { ProducerId } from '../producer/producer-ids.js';
import { mayHaveBeenAppended } from '../producer/dispatch/outbound.js';
import { callTransactionCoordinator } from './coordinator-calls.js';

export interface TransactionsParts {
  readonly router: ClusterRouter;
  readonly transactionalId: string;
  /** transaction.timeout.ms. */
  readonly transactionTimeoutMs: number;
  /** max.block.ms: how long `init` and an end of a transaction may take, with their retries. */
  readonly timeoutMs: number;
  /** From here on records are sent under this identity, which may be that of the transaction before. */
  readonly open: (identity: ProducerId, isSame: boolean) => void;
  /** The batch that makes up the open transaction, and commits it when it is written; undefined: there is more to it. */
  readonly sendDirectly: () => CommittingBatch | undefined;
  /** The marker that commits the open transaction at the leader of its partition; undefined: it has several, or none. */
  readonly sendMarker: () => CommittingBatch | undefined;
  /** Resolves when everything sent has its outcome. */
  readonly flush: () => Promise<void>;
  /** Nothing more is sent of the transaction; what has no outcome yet fails with the error. */
  readonly abandon: (error: BarnabasError) => void;
}

/** Its leader commits the transaction by appending it. */
export interface CommittingBatch {
  /** False: it was too large, and has gone into several that commit nothing. */
  readonly commits: boolean;
  readonly attempts: number;
  readonly isUncertain: boolean;
}

/** Offsets of a consumer that are committed with the transaction. */
export interface TransactionPart {
  /** Rejects where their group refuses them. */
  readonly sent: Promise<void>;
  committed(): void;
  aborted(): void;
  /** It is not known how the transaction has ended, or the next one cannot begin. */
  doubted(): void;
}

/** With these a coordinator says that the transaction has not been committed by this producer. */
const DECIDED: ReadonlySet<ErrorName> = new Set([
  'INVALID_TXN_STATE',
  'PRODUCER_FENCED',
  'INVALID_PRODUCER_ID_MAPPING',
]);

/**
 * After a pause the log may have forgotten the producer, and with it where its sequences stand (producer.id.expiration.ms):
 * they begin again, with another epoch.
 */
const DIRECT_PAUSE_MS = 600_000;

type State = 'new' | 'ready' | 'open' | 'ending' | 'prepared' | 'over';

export class Transactions {
  readonly #parts: TransactionsParts;
  #state: State = 'new';
  #identity: ProducerId | undefined;
  /** Something was sent that a coordinator may have heard of. */
  #hasParts = false;
  /** Why the open transaction can only be aborted. */
  #failure: BarnabasError | undefined;
  #offsets: TransactionPart[] = [];
  /** Settled when what is sent beside records has its outcome. */
  #sending: Promise<unknown>[] = [];
  /** The last commit has had no answer. */
  #isInDoubt = false;
  #beginning: Promise<void> | undefined;
  #ending: Promise<void> = Promise.resolve();
  /** The coordinator knows transactions of a single batch. */
  #knowsDirect = false;
  /** And transactions that leaders commit by a marker. */
  #knowsMarkers = false;
  /** Every part of the last transaction has been told. */
  #isTold = true;
  /** A leader may commit the open transaction. */
  #mayBeDirect = false;
  #registersPartitions = false;
  /** Only the marker of the transaction was refused. */
  #isMarkerRefused = false;
  /** When the last one was committed under this identity. */
  #directMs: number | undefined;
  /** That the last transaction had. */
  #lastIdentity: ProducerId | undefined;
  /** Stored by the coordinator with the commit that is in flight or in doubt. */
  #requestDigest: Buffer | undefined;

  constructor(parts: TransactionsParts) {
    this.#parts = parts;
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get transaction(): v1.OffsetTransaction {
    this.#mustBe('open');
    const { producerId, producerEpoch } = this.#identity as ProducerId;
    return { transactionalId: this.#parts.transactionalId, producerId, producerEpoch };
  }

  /** Batches of the open transaction are sent so that its leader may commit it. */
  get registersPartitions(): boolean {
    return this.#registersPartitions;
  }

  /**
   * Fences producers of this id that began before, and ends what they left open. Again after an error: goes on as the
   * same producer. Rejects once where the last commit, which had no answer, proves to have succeeded and consumers have
   * gone back meanwhile: they are where they should be then, and not where the application is.
   */
  init(): Promise<void> {
    this.#beginning ??= this.#init().finally(() => {
      this.#beginning = undefined;
    });
    return this.#beginning;
  }

  async #init(): Promise<void> {
    if (this.#state === 'ready') {
      if (this.#directMs !== undefined && this.#now() - this.#directMs > DIRECT_PAUSE_MS) await this.#identify();
      return;
    }
    if (this.#state !== 'new') this.#refuse('new');
    try {
      if (!this.#isInDoubt || !(await this.#hasCommitted())) {
        await this.#identify();
        return;
      }
    } catch (error) {
      for (const part of this.#offsets) part.doubted();
      throw error;
    }
    for (const part of this.#offsets) part.committed();
    if (this.#offsets.length > 0) throw committedAfterAll(this.#parts.transactionalId);
    await this.#init();
  }

  async #identify(): Promise<void> {
    const { router, transactionalId, transactionTimeoutMs, timeoutMs } = this.#parts;
    const { producerId, producerEpoch } = this.#identity ?? {};
    const request = { transactionalId, transactionTimeoutMs, producerId, producerEpoch };
    try {
      const begun = await callTransactionCoordinator(router, transactionalId, timeoutMs, (channel, options) =>
        channel.client(v1.TransactionServiceDefinition).initTransactions(request, options),
      );
      this.#begins(begun);
      this.#knowsDirect = begun.directCommits === true;
      this.#knowsMarkers = begun.leaderCommits === true;
      this.#isTold = true;
      this.#state = 'ready';
    } catch (thrown) {
      throw this.#ended(toBarnabasError(thrown));
    }
  }

  #begins(identity: ProducerId): void {
    this.#identity = identity;
    this.#directMs = undefined;
  }

  /** `mayBeDirect`: `init` has been awaited before. */
  begin({ mayBeDirect = false } = {}): void {
    this.#mustBe('ready');
    this.#state = 'open';
    this.#mayBeDirect = mayBeDirect && this.#knowsDirect && this.#isTold && this.#lastIdentity !== undefined;
    this.#registersPartitions = this.#mayBeDirect && this.#knowsMarkers;
    this.#isMarkerRefused = false;
    this.#hasParts = false;
    this.#failure = undefined;
    this.#offsets = [];
    this.#sending = [];
    this.#parts.open(this.#identity as ProducerId, this.#identity === this.#lastIdentity);
    this.#lastIdentity = this.#identity;
  }

  /** A record or offsets are about to be sent. */
  sending(): void {
    this.#mustBe('open');
    this.#hasParts = true;
  }

  /**
   * A record or offset of the transaction could not be written, so that it can only be aborted: nothing more is sent of
   * it, and no caller waits for batches in flight.
   */
  failed(error: BarnabasError, isOfMarker = false): void {
    if ((this.#state !== 'open' && this.#state !== 'ending') || this.#failure !== undefined) return;
    this.#failure = error;
    this.#isMarkerRefused = isOfMarker;
    // The producer may call this in the midst of its batches.
    void Promise.resolve().then(() => {
      if (this.#failure === error) this.#parts.abandon(notCommitted(error));
    });
  }

  /** What is sent now fails with this. */
  get failure(): BarnabasError | undefined {
    return this.#failure === undefined ? undefined : notCommitted(this.#failure);
  }

  /** Sends offsets. The transaction ends after that, and commits only if it resolves: it need not be awaited. */
  include(send: () => Promise<void>): Promise<void> {
    try {
      this.sending();
    } catch (error) {
      return Promise.reject(error);
    }
    const sent = new Promise<void>((resolve) => resolve(send())).catch((thrown: unknown) => {
      const error = toBarnabasError(thrown);
      this.failed(error);
      throw error;
    });
    this.#sending.push(sent.catch(() => undefined));
    return sent;
  }

  /** Offsets of a consumer, which hears how the transaction ends. */
  add(part: TransactionPart): void {
    this.#offsets.push(part);
  }

  /**
   * Rejects, and leaves the transaction open for `abort`, where something sent in it has failed. Rejects with
   * INVALID_TXN_STATE where it has been aborted, by its time-out for example. Any other failure leaves open how it
   * has ended; the next `init` brings it to an end.
   */
  async commit(requestDigest?: Buffer): Promise<void> {
    if (this.#state !== 'prepared') this.#mustBe('open');
    this.#requestDigest = requestDigest;
    if (requestDigest !== undefined) this.#mayBeDirect = false;
    this.#state = 'ending';
    const committing = this.#commit();
    this.#ending = committing.catch(() => undefined);
    await committing;
  }

  /**
   * Resolves, once everything is written, with what names the transaction to `complete`. From then on it waits for its
   * end, also when this process dies. Rejects as `commit` does, and leaves the transaction to be aborted.
   */
  async prepare(): Promise<string> {
    this.#mustBe('open');
    this.#state = 'ending';
    const preparing = this.#prepare();
    this.#ending = preparing.then(
      () => undefined,
      () => undefined,
    );
    return preparing;
  }

  /** Ends what a producer before this one has left open: commits what `state` names, and aborts all else. */
  async complete(state: string): Promise<boolean | undefined> {
    if (this.#state !== 'ready') this.#mustBe('new');
    const { router, transactionalId, timeoutMs } = this.#parts;
    const { committed } = await callTransactionCoordinator(router, transactionalId, timeoutMs, (channel, options) =>
      channel.client(v1.TransactionServiceDefinition).completeTransaction({ transactionalId, state }, options),
    );
    return committed;
  }

  async abort(): Promise<void> {
    if (this.#state !== 'prepared') this.#mustBe('open');
    this.#failure ??= new BarnabasError('INVALID_TXN_STATE', 'the transaction was aborted');
    this.#parts.abandon(this.#failure);
    for (const part of this.#offsets) part.aborted();
    await this.#end(false);
  }

  /** The producer closes: aborts what is open, and waits for a commit that is under way. */
  async end(): Promise<void> {
    await this.#ending;
    if (this.isOpen) await this.abort().catch(() => undefined);
  }

  close(): void {
    this.#state = 'over';
  }

  async #prepare(): Promise<string> {
    await this.#allWritten();
    const { router, transactionalId, timeoutMs } = this.#parts;
    const hasWritten = this.#registersPartitions && this.#hasParts;
    const request = { transactionalId, ...(this.#identity as ProducerId), hasWritten };
    try {
      const { state } = await callTransactionCoordinator(router, transactionalId, timeoutMs, (channel, options) =>
        channel.client(v1.TransactionServiceDefinition).prepareTransaction(request, options),
      );
      this.#state = 'prepared';
      this.#mayBeDirect = false;
      return state;
    } catch (error) {
      this.#state = 'open';
      throw error;
    }
  }

  /** Rejects, and leaves the transaction open, where something sent in it has failed. */
  async #allWritten(last?: CommittingBatch): Promise<void> {
    await Promise.all([this.#parts.flush(), ...this.#sending]);
    if (this.#failure === undefined) return;
    if (last?.commits === true && last.attempts > 0 && (last.isUncertain || mayHaveBeenAppended(this.#failure))) {
      this.#state = 'new';
      throw perhapsCommitted(this.#failure);
    }
    if (this.#isMarkerRefused && this.#failure.errorName === 'INVALID_PRODUCER_EPOCH') {
      this.#state = 'new';
      // Rejects where another producer has begun.
      await this.#identify();
      throw aborted(this.#parts.transactionalId, this.#failure);
    }
    this.#state = 'open';
    throw notCommitted(this.#failure);
  }

  /** Sends what makes a leader commit the transaction; undefined: that is the coordinator's. */
  #sendCommit(): CommittingBatch | undefined {
    if (!this.#mayBeDirect || this.#sending.length > 0 || this.#failure !== undefined) return undefined;
    return this.#parts.sendDirectly() ?? (this.#registersPartitions ? this.#parts.sendMarker() : undefined);
  }

  async #commit(): Promise<void> {
    const last = this.#sendCommit();
    await this.#allWritten(last);
    if (last?.commits === true) {
      this.#directMs = this.#now();
      this.#state = 'ready';
      return;
    }
    try {
      await this.#end(true);
    } catch (error) {
      this.#isInDoubt = !isDecided(error);
      for (const part of this.#offsets) {
        if (this.#isInDoubt) part.doubted();
        else part.aborted();
      }
      throw error;
    }
    for (const part of this.#offsets) part.committed();
  }

  /** Asks again to commit the transaction that is in doubt; rejects while there is no answer. */
  async #hasCommitted(): Promise<boolean> {
    try {
      await this.#end(true);
      this.#isInDoubt = false;
      return true;
    } catch (error) {
      if (!isDecided(error)) throw error;
      this.#isInDoubt = false;
      for (const part of this.#offsets) part.aborted();
      if (this.#state === 'over') throw error;
      return false;
    }
  }

  async #end(commit: boolean): Promise<void> {
    this.#state = 'ending';
    if (!this.#hasParts) {
      this.#state = 'ready';
      return;
    }
    const { router, transactionalId, timeoutMs } = this.#parts;
    const keepsPartitions = this.#registersPartitions;
    const digest = commit && this.#requestDigest !== undefined ? { requestDigest: this.#requestDigest } : {};
    const request = { transactionalId, ...(this.#identity as ProducerId), commit, keepsPartitions, ...digest };
    try {
      const next = await callTransactionCoordinator(router, transactionalId, timeoutMs, (channel, options) =>
        channel.client(v1.TransactionServiceDefinition).endTransaction(request, options),
      );
      // An epoch of -1: the producer id is used up, and `init` brings another.
      this.#state = next.producerEpoch < 0 ? 'new' : 'ready';
      if (next.producerEpoch >= 0) this.#begins(next);
      this.#isTold = next.isTold !== false;
    } catch (thrown) {
      throw this.#ended(toBarnabasError(thrown));
    }
  }

  /** What a refusal means for the producer. */
  #ended(error: BarnabasError): BarnabasError {
    const isFenced = error.errorName === 'PRODUCER_FENCED';
    this.#state = isFenced ? 'over' : 'new';
    // Forgotten, or of a coordinator that has lost it: begins as a new producer.
    if (error.errorName === 'INVALID_PRODUCER_ID_MAPPING') this.#identity = undefined;
    return error;
  }

  #now(): number {
    return this.#parts.router.environment.clock.monotonic();
  }

  #mustBe(state: State): void {
    if (this.#state !== state) this.#refuse(state);
  }

  #refuse(wanted: State): never {
    const { transactionalId } = this.#parts;
    const why: Record<State, string> = {
      new: 'the producer has to begin first: initTransactions',
      ready: 'no transaction is open: beginTransaction',
      open: 'a transaction is open, and a producer has one at a time: end it first',
      ending: 'the transaction is being ended: wait for that',
      prepared: 'the transaction is prepared: commit or abort it',
      over: 'another producer has begun with this transactional id, or this one is closed: make a new producer',
    };
    const name = this.#state === 'over' ? 'PRODUCER_FENCED' : 'INVALID_TXN_STATE';
    throw new BarnabasError(name, `${transactionalId}: ${why[this.#state]}`, { wanted });
  }
}

function isDecided(error: unknown): boolean {
  return DECIDED.has(toBarnabasError(error).errorName);
}

function committedAfterAll(transactionalId: string): BarnabasError {
  return new BarnabasError(
    'INVALID_TXN_STATE',
    `the last transaction of ${transactionalId}, whose commit had no answer, has committed: its consumers go on behind it, and what they gave since is not to be worked on`,
    { transactionalId },
  );
}

function aborted(transactionalId: string, cause: BarnabasError): BarnabasError {
  return new BarnabasError(
    'INVALID_TXN_STATE',
    `the transaction of ${transactionalId} has been aborted: it took longer than its time-out, or an operator has ended it`,
    { transactionalId },
    { cause },
  );
}

function perhapsCommitted(cause: BarnabasError): BarnabasError {
  const { errorName, message, facts } = cause;
  const text = `whether the transaction was committed is unknown, since its records had no clear answer: ${message}`;
  return new BarnabasError(errorName, text, facts, { cause });
}

function notCommitted(cause: BarnabasError): BarnabasError {
  const { errorName, message, facts } = cause;
  const text = `the transaction cannot be committed, only aborted, since something sent in it failed: ${message}`;
  return new BarnabasError(errorName, text, facts, { cause });
}
