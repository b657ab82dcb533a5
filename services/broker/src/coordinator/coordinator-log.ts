/**
 * A coordinator's interface to one partition of an internal topic. It is valid while this broker leads the partition in
 * one leader epoch. The production implementation is in replica-coordinator-log.ts.
 *
 * Rules for implementations:
 *   COL1  `append` reports synchronously whether the batch is in the log; nothing else is appended meanwhile
 *   COL2  the listener is notified of every high watermark advance, and once when leadership ends;
 *         it must not append from either callback
 *   COL3  the caller may reuse the batch's buffer once `append` returns
 */
import type { ReadRequest, ReadResult } from '@barnabas/log';
import type { BarnabasError } from '@barnabas/protocol';

export interface CoordinatorLogListener {
  onHighWatermark(): void;
  /** This broker no longer leads the partition, or its log is unusable. No further calls follow. */
  onUnavailable(error: BarnabasError): void;
}

export interface CoordinatorLog {
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  readonly highWatermark: number;
  /** Maximum size of a batch. */
  readonly maxBatchBytes: number;
  /** Appends one batch with acks=all. Returns undefined if it is in the log, or else the error. */
  append(batch: Buffer, timeoutMs: number): BarnabasError | undefined;
  /**
   * Whether every replica that could have succeeded this broker still follows it, as of a moment after this call. False
   * means unknown. The promise never rejects, but stays pending while a replica does not respond.
   */
  confirmWithReplicas(): boolean | Promise<boolean>;
  read(request: ReadRequest): Promise<ReadResult>;
  /** Registers a listener. Returns a function that removes it. */
  listen(listener: CoordinatorLogListener): () => void;
}
