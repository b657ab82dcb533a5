/**
 * Resets HTTP/2 streams at the end of the event loop turn. A call's resets must go through this file.
 *
 * Node.js runs event listeners and promise callbacks while nghttp2 is parsing a frame, and `stream.close` sends the
 * connection's pending frames immediately. Those may close the stream that is being parsed. nghttp2 then uses freed
 * memory, and the process crashes.
 */
import { constants } from 'node:http2';
import type { ClientHttp2Session, Http2Stream } from 'node:http2';
import { setImmediate } from 'node:timers';

/** The part of a grpc-js server call that a reset needs. */
export interface ResettableCall {
  readonly stream: Http2Stream;
  /** Notifies the handler, and discards later messages and the status. */
  notifyOnCancel(): void;
}

export type ResetReason = 'cancelled' | 'too-slow';

/** Ends a server's call immediately, and then resets its stream, discarding any unsent data. */
export function resetCall(call: ResettableCall, reason: ResetReason): void {
  call.notifyOnCancel();
  setImmediate(() => {
    call.stream.close(reason === 'cancelled' ? constants.NGHTTP2_CANCEL : constants.NGHTTP2_ENHANCE_YOUR_CALM);
    // Node destroys a closed stream only when its reset has been sent, which a full socket prevents.
    call.stream.destroy();
  });
}

/** Defers the resets with which grpc-js cancels a client's calls. */
export function deferResets(session: ClientHttp2Session): void {
  const request = session.request.bind(session);
  session.request = (headers, options) => {
    const stream = request(headers, options);
    stream.close = closeLater;
    return stream.on('end', destroyIfReset);
  };
}

function closeLater(this: Http2Stream, code?: number, callback?: () => void): void {
  const { close } = Object.getPrototypeOf(this) as Http2Stream;
  // Node closes the streams of a lost connection, and destroys them in the same turn.
  if (this.closed || this.session?.socket.destroyed === true) close.call(this, code, callback);
  else setImmediate(() => close.call(this, code, callback));
}

/** A listener for `end`. After a peer's reset with NO_ERROR, Node.js 20 would wait forever for a pending write. */
export function destroyIfReset(this: Http2Stream): void {
  if (this.closed && !this.writableFinished) this.destroy();
}
