/**
 * Sends one follower the leader's marks: log end offset, high watermark and log start offset. Changes within one event
 * loop turn share a message. Marks that have meanwhile been sent along with batches are omitted.
 */
import type { internal } from '@barnabas/protocol';
import { markToProto, response } from './messages.js';
import type { SendGate } from './follower-channel.js';
import type { ServedPartition } from './served-partition.js';

export class WatermarkSender {
  readonly #marked: ServedPartition[] = [];
  #isDue = false;

  constructor(private readonly sendGate: SendGate) {}

  moved(served: ServedPartition): void {
    if (served.isMarked) return;
    served.isMarked = true;
    this.#marked.push(served);
    if (this.#isDue) return;
    this.#isDue = true;
    void Promise.resolve().then(() => this.#send());
  }

  /** Called when the stream accepts messages again. */
  drained(): void {
    if (this.#isDue) this.#send();
  }

  #send(): void {
    if (this.sendGate.isBlocked) return;
    this.#isDue = false;
    const partitions: internal.LeaderMark[] = [];
    for (const served of this.#marked.splice(0)) {
      // The mark has been sent along with batches, or will be.
      if (!served.isMarked || served.state === 'ended') continue;
      served.isMarked = false;
      partitions.push(markToProto(served.handle, served.mark));
    }
    if (partitions.length > 0) this.sendGate.send(response({ $case: 'marks', marks: { partitions } }));
  }
}
