/**
 * A subscription's on-demand stream to its share group, reopened whenever it ends. Acknowledgements and demand are sent
 * once per turn of the event loop.
 *
 * Invariant: an ACCEPT or REJECT is resent on each new stream until it has a response. Until then, a redelivery of its
 * record is ignored. A new coordinator refuses it if it has not read the record yet, so it is then sent once more, under
 * the lock of that redelivery.
 */
import { atEndOfTurn, Backoff, deferred } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { Environment, MessageStream, ServiceClient } from '@barnabas/rpc';

export type Verdict = Pick<v1.ShareAcknowledge, 'type' | 'reason' | 'retryDelayMs' | 'unattempted' | 'failureCode'>;

export interface ShareStreamOptions {
  readonly shares: Pick<ServiceClient<typeof v1.ShareServiceDefinition>, 'shareConsume'>;
  readonly start: v1.ShareStart;
  readonly environment: Environment;
  /** The number of records that are wanted now. */
  readonly demand: () => number;
  readonly onRecords: (records: readonly v1.SharedRecord[]) => void;
  /** The stream has ended, so its records are available to other consumers. */
  readonly onBroken: () => void;
}

const RETRIES = { minMs: 100, maxMs: 2_000 };
const START_TIMEOUT_MS = 30_000;
/** A retriable error is a problem once it has occurred this often in a row. */
const PERSISTENT_FAILURES = 5;
const MAX_BUNDLED = 500;

export const positionOf = (partition: number, offset: number): string => `${partition}/${offset}`;

const isFinal = ({ type }: Verdict): boolean =>
  type === v1.AcknowledgeType.ACCEPT || type === v1.AcknowledgeType.REJECT;

export class ShareStream {
  /** 0 while no stream is open. */
  lockDurationMs = 0;
  /** Why the stream cannot be opened. */
  problem: BarnabasError | undefined;
  #stream: MessageStream<v1.ShareConsumeResponse, v1.ShareConsumeRequest> | undefined;
  #memberId: string | undefined;
  #timer: Timer | undefined;
  readonly #backoff: Backoff;
  #failures = 0;
  #nextId = 1;
  /** Records with the same verdict object and partition share an acknowledgement. */
  #unsent = new Map<Verdict, Map<number, v1.ShareAcknowledge>>();
  #resend: v1.ShareAcknowledge[] = [];
  readonly #sent = new Map<number, v1.ShareAcknowledge>();
  /** Whether each record with a pending ACCEPT or REJECT has been redelivered since that was sent. */
  readonly #finishing = new Map<string, boolean>();
  /** The last demand, minus the records received since. The coordinator may have more, if some were in flight. */
  #demand = 0;
  #hasDemanded = false;
  #isFlushDue = false;
  #isClosing = false;
  readonly #closed = deferred<void>();

  constructor(private readonly options: ShareStreamOptions) {
    this.#backoff = new Backoff(RETRIES, options.environment.random);
    this.#open();
  }

  acknowledge(
    { topic, partition, offset }: Pick<v1.ConsumedRecord, 'topic' | 'partition' | 'offset'>,
    verdict: Verdict,
  ): void {
    if (isFinal(verdict)) this.#finishing.set(positionOf(partition, offset), false);
    else if (this.lockDurationMs === 0) return;
    let byPartition = this.#unsent.get(verdict);
    if (byPartition === undefined) this.#unsent.set(verdict, (byPartition = new Map<number, v1.ShareAcknowledge>()));
    const request = byPartition.get(partition);
    if (request !== undefined) request.offsets.push(offset);
    else byPartition.set(partition, { ...verdict, correlationId: this.#nextId++, topic, partition, offsets: [offset] });
    this.flushSoon();
  }

  /** Takes over a redelivery, and returns true, if the record's ACCEPT or REJECT has no response yet. */
  absorbRedelivery(position: string): boolean {
    if (!this.#finishing.has(position)) return false;
    this.#finishing.set(position, true);
    return true;
  }

  flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    atEndOfTurn(this.options.environment.timers, () => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  /** Ends the stream gracefully once all acknowledgements have responses, or cancels it after the timeout. */
  async close(timeoutMs: number): Promise<void> {
    this.#flush();
    this.#isClosing = true;
    this.#timer?.cancel();
    const stream = this.#stream;
    if (stream === undefined) return;
    this.#timer = this.options.environment.timers.after(timeoutMs, () => stream.cancel());
    if (this.#sent.size === 0) stream.end();
    await this.#closed.promise;
  }

  #open(): void {
    const { shares, start, environment, onRecords } = this.options;
    const stream = (this.#stream = shares.shareConsume());
    this.#timer = environment.timers.after(START_TIMEOUT_MS, () => stream.cancel());
    stream.handle({
      onMessage: ({ response }) => {
        if (response?.$case === 'records') {
          this.#demand = Math.max(0, this.#demand - response.records.records.length);
          if (!this.#isClosing) onRecords(response.records.records);
        } else if (response?.$case === 'acknowledged') {
          this.#onResponse(response.acknowledged);
          for (const result of response.acknowledged.more?.results ?? []) this.#onResponse(result);
          if (this.#isClosing && this.#sent.size === 0) stream.end();
        } else if (response?.$case === 'started' && !this.#isClosing) {
          this.#timer?.cancel();
          this.lockDurationMs = response.started.recordLockDurationMs;
          this.#memberId = response.started.memberId;
          this.#failures = 0;
          this.problem = undefined;
          this.#flush();
        }
      },
      onClose: (error) => this.#onClose(error),
    });
    stream.write({ request: { $case: 'start', start: { ...start, replacesMemberId: this.#memberId } } });
  }

  #onClose(error: BarnabasError | undefined): void {
    const { timers, clock } = this.options.environment;
    this.#timer?.cancel();
    this.#stream = undefined;
    this.lockDurationMs = 0;
    this.#demand = 0;
    if (this.#isClosing) return this.#closed.resolve();
    this.#resend = [...this.#sent.values(), ...this.#takeUnsent()].filter(isFinal);
    this.#sent.clear();
    if (++this.#failures >= PERSISTENT_FAILURES || error?.retriable === false) this.problem = error;
    this.options.onBroken();
    this.#timer = timers.after(this.#backoff.afterEnd(clock.monotonic()), () => this.#open());
  }

  #onResponse({ correlationId, refusedOffsets }: v1.ShareAcknowledged): void {
    const request = this.#sent.get(correlationId);
    this.#sent.delete(correlationId);
    if (request === undefined || !isFinal(request)) return;
    const { topic, partition, offsets, type, reason, failureCode } = request;
    const redelivered = refusedOffsets.filter((offset) => this.#finishing.get(positionOf(partition, offset)));
    for (const offset of offsets) this.#finishing.delete(positionOf(partition, offset));
    const verdict = { type, reason, failureCode };
    for (const offset of redelivered) this.acknowledge({ topic, partition, offset }, verdict);
  }

  #takeUnsent(): v1.ShareAcknowledge[] {
    const requests = this.#resend;
    for (const byPartition of this.#unsent.values()) for (const request of byPartition.values()) requests.push(request);
    this.#resend = [];
    this.#unsent = new Map();
    return requests;
  }

  #flush(): void {
    const stream = this.#stream;
    if (stream === undefined || this.lockDurationMs === 0 || this.#isClosing) return;
    // The demand goes first, so that released records do not come straight back.
    const records = this.options.demand();
    if (records !== this.#demand || (records === 0 && this.#hasDemanded))
      stream.write({ request: { $case: 'demand', demand: { records, partitions: [] } } });
    this.#demand = records;
    this.#hasDemanded = records > 0;
    const requests = this.#takeUnsent();
    for (const request of requests) this.#sent.set(request.correlationId, request);
    for (let index = 0; index < requests.length; index += MAX_BUNDLED) {
      const [first, ...acknowledgements] = requests.slice(index, index + MAX_BUNDLED);
      if (first === undefined) continue;
      const acknowledge = acknowledgements.length === 0 ? first : { ...first, more: { acknowledgements } };
      stream.write({ request: { $case: 'acknowledge', acknowledge } });
    }
  }
}
