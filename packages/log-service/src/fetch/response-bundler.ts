/**
 * Puts the responses that a Fetch stream produces in one turn of the event loop into one message. A message costs about
 * 0.1 ms at each end, whatever its size, and one write to the log commits many partitions at once.
 */
import { atEndOfTurn } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import type { v1 } from '@barnabas/protocol';

/** A message is sent as soon as it reaches one of these. A response of this size is sent alone. */
const MAX_BYTES = 256 * 1024;
const MAX_RESPONSES = 1000;

export class ResponseBundler {
  #responses: v1.FetchResponse[] = [];
  #bytes = 0;
  #isScheduled = false;
  #hasRoom = true;

  constructor(
    private readonly timers: Timers,
    private readonly write: (message: v1.FetchResponse) => boolean,
  ) {}

  /** Returns false while the transport is full. */
  add(response: v1.FetchResponse): boolean {
    if (response.batches.length >= MAX_BYTES) this.flush();
    this.#responses.push(response);
    this.#bytes += response.batches.length;
    if (this.#bytes >= MAX_BYTES || this.#responses.length >= MAX_RESPONSES) this.flush();
    else if (!this.#isScheduled) {
      this.#isScheduled = true;
      atEndOfTurn(this.timers, () => {
        this.#isScheduled = false;
        this.flush();
      });
    }
    return this.#hasRoom;
  }

  drained(): void {
    this.#hasRoom = true;
  }

  flush(): void {
    const [first, ...responses] = this.#responses;
    if (first === undefined) return;
    this.#responses = [];
    this.#bytes = 0;
    if (!this.write(responses.length === 0 ? first : { ...first, more: { responses } })) this.#hasRoom = false;
  }
}
