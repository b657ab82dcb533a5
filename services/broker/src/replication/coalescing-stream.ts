/**
 * Coalesces the parts written in one event loop turn into a single stream message, up to a size limit.
 *
 * Each message costs about 0.1 ms at each end, regardless of its size. After a broker failure, a thousand partitions
 * may send requests to their new leader and receive responses and batches at the same time. Writes leave the process
 * only when it becomes idle, so a thousand messages would also delay the first one.
 *
 * Invariants:
 *   parts are delivered once each, in the order in which they were written
 *   nothing is delivered after `end`, `cancel` or the end of the stream, not even the rest of the current message
 */
import { atEndOfTurn } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { MessageStream, StreamListener } from '@barnabas/rpc';

interface Message<Part> {
  readonly parts: Part[];
}

/** A message is sent as soon as it has this many bytes ... */
const FLUSH_BYTES = 256 * 1024;
/** ... or this many parts, so that the receiver can process them while the next ones are collected. */
const FLUSH_PARTS = 128;

export class CoalescingStream<In, Out> implements MessageStream<In, Out> {
  #buffered: Out[] = [];
  #gatheredBytes = 0;
  #isDue = false;
  #isFull = false;
  #isStopped = false;

  constructor(
    private readonly stream: MessageStream<Message<In>, Message<Out>>,
    private readonly timers: Timers,
    /** Returns the approximate size of a part in bytes. */
    private readonly sizeOf: (part: Out) => number,
  ) {}

  get bufferedBytes(): number {
    return this.stream.bufferedBytes + this.#gatheredBytes;
  }

  handle(listener: StreamListener<In>): void {
    this.stream.handle({
      onMessage: ({ parts }) => {
        for (const part of parts) {
          if (this.#isStopped) return;
          listener.onMessage(part);
        }
      },
      onDrain: () => {
        this.#isFull = false;
        listener.onDrain?.();
      },
      onEnd: () => listener.onEnd?.(),
      onClose: (error) => {
        this.#isStopped = true;
        listener.onClose(error);
      },
    });
  }

  /** Returns false if the transport's buffer was full when the last message was sent. */
  write(part: Out): boolean {
    if (this.#isStopped) return true;
    this.#buffered.push(part);
    this.#gatheredBytes += this.sizeOf(part);
    if (this.#gatheredBytes >= FLUSH_BYTES || this.#buffered.length >= FLUSH_PARTS) this.#send();
    else this.#sendSoon();
    return !this.#isFull;
  }

  end(error?: BarnabasError): void {
    this.#send();
    this.#isStopped = true;
    this.stream.end(error);
  }

  cancel(): void {
    this.#isStopped = true;
    this.stream.cancel();
  }

  pause(): void {
    this.stream.pause();
  }

  resume(): void {
    this.stream.resume();
  }

  #sendSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    atEndOfTurn(this.timers, () => {
      this.#isDue = false;
      this.#send();
    });
  }

  #send(): void {
    if (this.#isStopped || this.#buffered.length === 0) return;
    const parts = this.#buffered;
    this.#buffered = [];
    this.#gatheredBytes = 0;
    if (!this.stream.write({ parts })) this.#isFull = true;
  }
}
