/**
 * Sends one follower the leader's marks: log end offset, high watermark and log start offset. A change on a quiet stream
 * is sent at once. Further changes travel in a message with batches, and get a message of their own only if there is
 * none for a whole interval. A partition's batches include its mark.
 */
import type { Timer, Timers } from '@barnabas/common';
import type { internal } from '@barnabas/protocol';
import { markToProto, response } from './messages.js';
import type { SendGate } from './send-gate.js';
import type { ServedPartition } from './served-partition.js';

/** No write waits for a mark, but a message for each would be a third of all replication messages. */
export const MARK_INTERVAL_MS = 250;
/** Marks join batches only after this fraction of the interval, so that a busy stream does not carry one for each write. */
const JOIN_AFTER = 1 / 5;

export interface WatermarkSenderOptions {
  readonly timers: Timers;
  /** Default: 0, for consumers that read from followers. */
  readonly markIntervalMs?: number;
}

export class WatermarkSender {
  readonly #marked: ServedPartition[] = [];
  #isDue = false;
  #pause: Timer | undefined;
  #mayJoinBatches = false;

  constructor(
    private readonly sendGate: SendGate,
    private readonly options: WatermarkSenderOptions,
  ) {}

  moved(served: ServedPartition): void {
    // DeleteRecords waits for the followers to move their log start.
    if (served.mark.logStartOffset > served.markedLogStartOffset) {
      served.markedLogStartOffset = served.mark.logStartOffset;
      this.#endPause();
      if (this.#isDue) void Promise.resolve().then(() => this.drained());
    }
    if (served.isMarked) return;
    served.isMarked = true;
    this.#marked.push(served);
    if (this.#isDue) return;
    this.#isDue = true;
    if (this.#pause === undefined) void Promise.resolve().then(() => this.#send());
  }

  /** Marks that are sent now share a message with the batches. */
  onBatchesSent(): void {
    if (!this.#mayJoinBatches) return;
    this.drained();
    this.#startPause();
  }

  /** Called when the stream accepts messages again. */
  drained(): void {
    if (this.#isDue) this.#send();
  }

  close(): void {
    this.#endPause();
  }

  #send(): void {
    if (this.sendGate.isBlocked) return;
    this.#isDue = false;
    const partitions: internal.LeaderMark[] = [];
    let hasBatches = false;
    for (const served of this.#marked.splice(0)) {
      // The mark has been sent along with batches, or will be.
      if (!served.isMarked || served.state === 'ended') continue;
      served.isMarked = false;
      hasBatches ||= served.state === 'reading';
      partitions.push(markToProto(served.handle, served.mark));
    }
    if (partitions.length === 0) return;
    this.sendGate.send(response({ $case: 'marks', marks: { partitions } }));
    if (!hasBatches && this.#pause === undefined) this.#startPause();
  }

  #startPause(): void {
    const { timers, markIntervalMs = 0 } = this.options;
    this.#endPause();
    if (markIntervalMs === 0 || this.sendGate.isClosed) return;
    this.#pause = timers.after(markIntervalMs * JOIN_AFTER, () => {
      this.#mayJoinBatches = true;
      this.#pause = timers.after(markIntervalMs * (1 - JOIN_AFTER), () => {
        this.#endPause();
        this.drained();
      });
    });
  }

  #endPause(): void {
    this.#pause?.cancel();
    this.#pause = undefined;
    this.#mayJoinBatches = false;
  }
}
