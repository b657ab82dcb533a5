/**
 * Handles produce entries: accepts them, appends them, and responds when their acks are satisfied, when the partition
 * can no longer satisfy them, or when they time out.
 *
 * Does not own: the high watermark (leader-control.ts reports when it advances).
 * Protocol: docs/protocols/produce.md.
 */
import { Purgatory } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { Emit, EventOf } from './events.js';
import type { Partition } from './partition.js';
import { PendingProduce } from './pending-produce.js';
import type { ProduceOutcome } from './pending-produce.js';
import * as replicaErrors from './errors.js';

export class ProduceControl<Token> {
  readonly #purgatory = new Purgatory<PendingProduce<Token>>();
  #wakeAt = Infinity;

  constructor(
    private readonly emit: Emit<Token>,
    private readonly openLog: (partition: Partition<Token>) => void,
  ) {}

  /** Number of produce entries waiting for their acks. */
  get purgatorySize(): number {
    return this.#purgatory.size;
  }

  produce(event: EventOf<Token, 'produce'>): void {
    const { partition } = event;
    const produce = new PendingProduce<Token>(partition, event.input);
    const error = partition.leaderError() ?? wrongOrigin(partition, produce) ?? tooFewReplicas(partition, produce);
    if (error !== undefined) {
      this.reject(produce, error);
      return;
    }
    if (partition.log.kind === 'online') {
      this.#append(partition, produce);
      return;
    }
    partition.waitingForLog.push(produce);
    this.#wait(produce);
    this.openLog(partition);
  }

  /** Appends the entries that were waiting for the log to open. */
  opened(partition: Partition<Token>): void {
    for (const produce of partition.waitingForLog.drain()) {
      if (produce.hasResponded) continue;
      const error = wrongOrigin(partition, produce) ?? tooFewReplicas(partition, produce);
      if (error === undefined) this.#append(partition, produce);
      else this.reject(produce, error);
    }
  }

  appended(event: EventOf<Token, 'appended'>): void {
    const { partition, produce } = event;
    produce.placed(event.baseOffset, event.endOffset, event.logAppendTimeMs);
    if (event.duplicate) {
      this.#appendedBefore(partition, produce);
      return;
    }
    partition.appended(produce);
    if (produce.acks === 'none') this.#succeed(partition, produce);
    else this.#wait(produce);
  }

  /**
   * The log rejected the append. An append conflict is reported only after the conflicting records are committed.
   * Otherwise:
   *   1. Leader A appends r1 from producer P at offset 3, and dies before B has it. B leads and appends r2 there.
   *   2. P retries r1. B rejects it because of r2, so P assumes r1 was not written and reuses its sequence for r3.
   *   3. B dies before r2 is replicated. A leads again with r1, mistakes r3 for a retry, and reports it at offset 3.
   */
  onRejected({ partition, produce, error }: EventOf<Token, 'refused'>): void {
    if (error.errorName !== 'APPEND_CONFLICT' || partition.logEndOffset <= partition.highWatermark) {
      this.reject(produce, error);
      return;
    }
    produce.conflicts(error, partition.logEndOffset);
    partition.appends.pushDuplicate(produce);
    this.#wait(produce);
  }

  /** The leader's stable end offset has advanced. */
  stable(partition: Partition<Token>): void {
    for (const produce of partition.appends.stable(partition.stableEndOffset)) this.#succeed(partition, produce);
  }

  /** The high watermark has moved. */
  committed(partition: Partition<Token>): void {
    for (const produce of partition.appends.commit(partition.highWatermark)) this.#succeed(partition, produce);
  }

  /**
   * Fails all waiting entries, because this broker can no longer decide their outcome. Entries that were not appended
   * get `error`, and the others get `errorForWritten`.
   */
  abandon(partition: Partition<Token>, error: BarnabasError, errorForWritten: () => BarnabasError): void {
    for (const produce of partition.waitingForLog.drain()) if (!produce.hasResponded) this.reject(produce, error);
    const written = partition.appends.abandon();
    if (written.length === 0) return;
    const writtenError = errorForWritten();
    for (const produce of written) this.reject(produce, writtenError);
  }

  reject(produce: PendingProduce<Token>, error: BarnabasError): void {
    this.#respond(produce, { kind: 'refused', error });
  }

  expire(now: number): void {
    for (const produce of this.#purgatory.expire(now)) this.reject(produce, timeoutError(produce));
    this.#wakeAt = Infinity;
    this.#wake();
  }

  #append(partition: Partition<Token>, produce: PendingProduce<Token>): void {
    const { leaderEpoch } = partition;
    this.emit({ type: 'append', partition, produce, leaderEpoch });
  }

  /** Handles a retry whose original append is either still in flight or already complete. */
  #appendedBefore(partition: Partition<Token>, produce: PendingProduce<Token>): void {
    const reached = produce.acks === 'all' ? partition.highWatermark : partition.stableEndOffset;
    if (produce.acks === 'none' || produce.endOffset <= reached) {
      this.#succeed(partition, produce);
      return;
    }
    partition.appends.pushDuplicate(produce);
    this.#wait(produce);
  }

  #succeed(partition: Partition<Token>, produce: PendingProduce<Token>): void {
    if (produce.conflict !== undefined) {
      this.reject(produce, produce.conflict);
      return;
    }
    const quiet = produce.acks === 'none';
    this.#respond(produce, {
      kind: 'appended',
      baseOffset: quiet ? -1 : produce.baseOffset,
      logAppendTimeMs: produce.logAppendTimeMs,
      logStartOffset: quiet ? -1 : partition.logStartOffset,
    });
  }

  #respond(produce: PendingProduce<Token>, outcome: ProduceOutcome): void {
    produce.markResponded();
    this.#purgatory.remove(produce);
    this.emit({ type: 'respond', token: produce.token, outcome });
  }

  #wait(produce: PendingProduce<Token>): void {
    this.#purgatory.add(produce);
    if (produce.deadline < this.#wakeAt) this.#wake();
  }

  #wake(): void {
    const deadline = this.#purgatory.nextDeadline();
    if (deadline === undefined || deadline >= this.#wakeAt) return;
    this.#wakeAt = deadline;
    this.emit({ type: 'wakeAt', at: deadline });
  }
}

/** Only the source cluster may write to a mirror. */
function wrongOrigin<Token>(partition: Partition<Token>, { origin }: PendingProduce<Token>): BarnabasError | undefined {
  if (partition.isMirror === (origin === 'mirror')) return undefined;
  return partition.isMirror ? replicaErrors.isMirror(partition) : replicaErrors.notAMirror(partition);
}

function tooFewReplicas<Token>(partition: Partition<Token>, produce: PendingProduce<Token>): BarnabasError | undefined {
  if (produce.acks !== 'all' || !partition.isUnderMinIsr) return undefined;
  return replicaErrors.notEnoughReplicas(partition, partition.isr.length, partition.requiredIsr);
}

/** The error for an expired entry. Its outcome is unknown in both cases, but the error names the cause of the delay. */
function timeoutError<Token>({ at, acks, endOffset }: PendingProduce<Token>): BarnabasError {
  if (acks !== 'all' || endOffset < 0 || !at.isUnderMinIsr) return replicaErrors.timedOut(at);
  return replicaErrors.notEnoughReplicasAfterAppend(at, at.isr.length, at.requiredIsr);
}
