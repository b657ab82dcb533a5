/** Errors for calls that end without a handler's decision. Both transports use the same messages. */
import { BarnabasError } from '@barnabas/protocol';

export function cancelledHere(): BarnabasError {
  return new BarnabasError('NETWORK_EXCEPTION', 'the call was cancelled by its caller', { cancelled: true });
}

export function brokenOffHere(): BarnabasError {
  return new BarnabasError('NETWORK_EXCEPTION', 'the server broke the stream off', { cancelled: true });
}

/** On a server: the caller cancelled the call, or closed or lost its connection. */
export function callerGone(): BarnabasError {
  return new BarnabasError('NETWORK_EXCEPTION', 'the caller has cancelled the call or is gone');
}

export function peerSilent(silentMs: number): BarnabasError {
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `no message or heartbeat has arrived on the stream for ${silentMs} ms: open the stream again`,
    { silentMs },
  );
}

export function resetByProxy(writtenBytes: number, cause: BarnabasError): BarnabasError {
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `the stream was reset after ${writtenBytes} bytes of requests. If a proxy limits their size, raise client_max_body_size (nginx) or proxy-body-size (ingress-nginx): see docs/proxies.md`,
    { writtenBytes },
    { cause },
  );
}

export function deadlinePassed(): BarnabasError {
  return new BarnabasError('REQUEST_TIMED_OUT', 'the deadline of the call has passed; it may have taken effect');
}

export function readsTooSlowly(bufferedBytes: number, maxBufferedBytes: number): BarnabasError {
  return new BarnabasError(
    'THROTTLING_QUOTA_EXCEEDED',
    'the other side reads too slowly: too much waits for it, so the stream was broken off',
    { bufferedBytes, maxBufferedBytes },
  );
}

export function tooLarge(bytes: number, maxBytes: number): BarnabasError {
  return new BarnabasError('MESSAGE_TOO_LARGE', `the message has ${bytes} bytes; at most ${maxBytes} are allowed`, {
    bytes,
    maxBytes,
  });
}

export function notServed(method: string): BarnabasError {
  return new BarnabasError('UNSUPPORTED_VERSION', `nothing at this address serves ${method}`, { method });
}
