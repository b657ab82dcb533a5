/**
 * A gRPC client built from raw HTTP/2 frames, for sending what a conforming client cannot: malformed messages,
 * incorrect lengths, and calls aborted midway. Each uses its own connection.
 */
import http2 from 'node:http2';
import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2';

export interface Outcome {
  /** gRPC's numeric status; undefined if the stream ended without one. */
  readonly status: number | undefined;
  /** The name in Barnabas' error table, where the server gave one. */
  readonly error: string | undefined;
  readonly text: string;
  /** Whole messages received. */
  readonly messages: readonly Buffer[];
}

export class Wire {
  readonly #session: ClientHttp2Session;

  constructor(address: string) {
    this.#session = http2.connect(`http://${address}`);
    this.#session.on('error', () => {});
  }

  get isClosed(): boolean {
    return this.#session.closed || this.#session.destroyed;
  }

  /** Starts a call. The caller writes frames to it or aborts it. */
  open(method: string, headers: Readonly<Record<string, string>> = {}): ClientHttp2Stream {
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': `/${method}`,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...headers,
    });
    stream.on('error', () => {});
    return stream;
  }

  /** Makes one call with arbitrary bytes as its body, and waits for it to finish. */
  call(method: string, body: Buffer): Promise<Outcome> {
    const stream = this.open(method);
    const outcome = outcomeOf(stream);
    stream.end(body);
    return outcome;
  }

  /** Drops the connection without a GOAWAY, like a client whose machine loses power. */
  destroy(): Promise<void> {
    if (this.#session.destroyed) return Promise.resolve();
    const closed = new Promise<void>((resolve) => this.#session.once('close', resolve));
    this.#session.destroy();
    return closed;
  }
}

/** Resolves with the outcome of a call. */
export function outcomeOf(stream: ClientHttp2Stream): Promise<Outcome> {
  const chunks: Buffer[] = [];
  let headers: Readonly<Record<string, unknown>> = {};
  stream.on('response', (given) => (headers = { ...headers, ...given }));
  stream.on('trailers', (given) => (headers = { ...headers, ...given }));
  stream.on('data', (chunk: Buffer) => chunks.push(chunk));
  return new Promise((resolve) => {
    // A server may finish a call while the client is still sending. The stream closes only after both are done.
    stream.once('end', finish);
    stream.once('close', finish);

    function finish(): void {
      const status = headers['grpc-status'];
      resolve({
        status: status === undefined ? undefined : Number(status),
        error: headers['barnabas-error-code'] as string | undefined,
        text: decodeURIComponent(String(headers['grpc-message'] ?? '')),
        messages: splitFrames(Buffer.concat(chunks)),
      });
    }
  });
}

/** A gRPC frame: the uncompressed flag, the length, and the message. */
export function framed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function splitFrames(bytes: Buffer): Buffer[] {
  const messages: Buffer[] = [];
  for (let position = 0; position + 5 <= bytes.length; ) {
    const end = position + 5 + bytes.readUInt32BE(position + 1);
    messages.push(bytes.subarray(position + 5, end));
    position = end;
  }
  return messages;
}
