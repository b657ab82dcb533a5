/**
 * The flow control window of a connection's streams. A client fills it before the server can deny a request, so a full
 * window for each of thousands of producers would be gigabytes to buffer or discard. Such connections get a narrow
 * window until one of their large requests is admitted.
 *
 * Invariant: the window does not grow while a stream is paused, because that stream has charged the current size.
 */
import type { Http2Session } from 'node:http2';

/** HTTP/2's default. */
const NARROW_BYTES = 65_535;

export class StreamWindow {
  /** The most that the client may assume. */
  bytes: number;
  pausedStreams = 0;
  #isChanging = false;

  constructor(
    private readonly session: Http2Session,
    private readonly fullBytes: number,
  ) {
    this.bytes = fullBytes;
  }

  narrow(): void {
    if (this.bytes > NARROW_BYTES) this.#change(NARROW_BYTES);
  }

  /** A call has been admitted to send this much in total. */
  onAdmitted(bytes: number): void {
    if (this.bytes < this.fullBytes && bytes > NARROW_BYTES / 2 && this.pausedStreams === 0)
      this.#change(this.fullBytes);
  }

  #change(bytes: number): void {
    if (this.#isChanging || this.session.destroyed) return;
    this.#isChanging = true;
    this.bytes = Math.max(this.bytes, bytes);
    this.session.settings({ initialWindowSize: bytes }, () => {
      this.#isChanging = false;
      this.bytes = bytes;
    });
  }
}
