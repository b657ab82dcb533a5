/** Charges an HTTP request and its response to the memory of their connection (connection-memory.ts). */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { ConnectionMemory } from './connection-memory.js';
import type { RequestMemory } from './connection-memory.js';

/** The objects of a request, its response and its calls. */
const EXCHANGE_BYTES = 16 * 1024;

const bodies = new WeakMap<IncomingMessage, RequestMemory>();

/** The memory of the request's body. `admitExchange` releases it when the request has been handled. */
export function bodyMemoryOf(request: IncomingMessage): RequestMemory {
  const memory = bodies.get(request) ?? ConnectionMemory.of(request.socket).newRequest();
  bodies.set(request, memory);
  return memory;
}

/** Runs `handle` once the node has memory for the request. Resolves with false if it is rejected instead. */
export async function admitExchange(request: IncomingMessage, handle: () => Promise<void>): Promise<boolean> {
  const connection = ConnectionMemory.of(request.socket);
  if (!connection.isAdmitted || !connection.keep(EXCHANGE_BYTES)) return false;
  const body = bodyMemoryOf(request);
  try {
    // A response is charged only once it exists, so a request without a body must also wait while memory is exhausted.
    if (!(await body.received(EXCHANGE_BYTES, 0))) return false;
    body.release();
    await handle();
    return true;
  } finally {
    body.release();
    connection.keep(-EXCHANGE_BYTES);
  }
}

/** Writes a part of a streaming response. Returns false if the client has not yet read earlier parts. */
export function writeChunk(response: ServerResponse, text: string): boolean {
  const hasCapacity = response.write(Buffer.from(text), () => chargeUnread(response));
  chargeUnread(response);
  return hasCapacity;
}

/** Call it after the response has ended. */
export function chargeUntilRead(response: ServerResponse): void {
  chargeUnread(response);
  response.once('close', () => chargeUnread(response));
}

function chargeUnread(response: ServerResponse): void {
  ConnectionMemory.of(response.req.socket).setUnread(response, response.destroyed ? 0 : response.writableLength);
}
