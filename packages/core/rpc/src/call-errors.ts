/** Errors for calls that end without a handler's decision. Both transports use the same messages. */
import { BarnabasError } from '@barnabas/protocol';

export function cancelledByCaller(): BarnabasError {
  return new BarnabasError('NETWORK_EXCEPTION', 'The call was cancelled by the caller', { cancelled: true });
}

export function abortedByServer(): BarnabasError {
  return new BarnabasError('NETWORK_EXCEPTION', 'The server aborted the stream', { cancelled: true });
}

/** On a server: the caller cancelled the call, or closed or lost its connection. */
export function callerDisconnected(): BarnabasError {
  return new BarnabasError('NETWORK_EXCEPTION', 'The caller cancelled the call or disconnected');
}

export function heartbeatTimeout(silentMs: number): BarnabasError {
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `The stream received no message or heartbeat for ${silentMs} ms. Reopen the stream.`,
    { silentMs },
  );
}

export function resetByProxy(writtenBytes: number, cause: BarnabasError): BarnabasError {
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `The stream was reset after ${writtenBytes} bytes of requests. If a proxy limits the request size, raise client_max_body_size (nginx) or proxy-body-size (ingress-nginx). See docs/proxies.md.`,
    { writtenBytes },
    { cause },
  );
}

export function deadlineExceeded(): BarnabasError {
  return new BarnabasError('REQUEST_TIMED_OUT', 'The call exceeded its deadline. It may have taken effect.');
}

export function sendBufferOverflow(bufferedBytes: number, maxBufferedBytes: number): BarnabasError {
  return new BarnabasError(
    'THROTTLING_QUOTA_EXCEEDED',
    'The stream was aborted because the peer reads too slowly and the send buffer is full',
    { bufferedBytes, maxBufferedBytes },
  );
}

export function tooLarge(bytes: number, maxBytes: number): BarnabasError {
  return new BarnabasError(
    'MESSAGE_TOO_LARGE',
    `The message has ${bytes} bytes, which exceeds the limit of ${maxBytes}`,
    {
      bytes,
      maxBytes,
    },
  );
}

export function unimplementedMethod(method: string): BarnabasError {
  return new BarnabasError('UNSUPPORTED_VERSION', `The server at this address does not implement ${method}`, {
    method,
  });
}

/** The memory budget has rejected a request before it was processed. */
export function memoryExhausted(): BarnabasError {
  return new BarnabasError(
    'THROTTLING_QUOTA_EXCEEDED',
    'The request was rejected because the node is short of memory. Wait and retry. If this persists, give the node more memory or add nodes.',
  );
}

/** Clients take THROTTLING_QUOTA_EXCEEDED as proof that nothing was written, so a stream of writes ends with this. */
export function writesInterrupted(): BarnabasError {
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    'The stream was ended because the node is short of memory. Requests without a response may have taken effect. Wait and retry.',
  );
}
