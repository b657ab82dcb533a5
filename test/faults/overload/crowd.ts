/** Thousands of clients in one process, each on its own connection. Plain HTTP/2, because gRPC libraries read ahead. */
import { connect, constants } from 'node:http2';
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';

/** A message in pieces, which clients may share. */
export type Message = readonly Uint8Array[];

/** Runs task(0) to task(count - 1), `width` at a time. */
export async function times(count: number, width: number, task: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await task(next++);
  };
  await Promise.all(Array.from({ length: width }, work));
}

const hasRecords = (stream: ClientHttp2Stream): boolean => stream.readableLength > 10_000;

export class Crowd {
  readonly #sessions: ClientHttp2Session[] = [];
  readonly #stalled: ClientHttp2Stream[] = [];
  readonly #ended = new Set<ClientHttp2Stream>();

  constructor(private readonly address: string) {}

  get connected(): number {
    return this.#sessions.filter((session) => !session.destroyed).length;
  }

  /** The number of stalled streams that the server has sent records on. */
  get served(): number {
    return this.#stalled.filter(hasRecords).length;
  }

  /** Whether every stalled stream has been sent records, or has been rejected. */
  get hasArrived(): boolean {
    return this.#stalled.every((stream) => hasRecords(stream) || this.#ended.has(stream));
  }

  async connect(count: number): Promise<void> {
    await times(count, 20, async () => {
      const session = connect(`http://${this.address}`);
      this.#sessions.push(session);
      await new Promise((resolve) => session.on('remoteSettings', resolve).on('error', resolve).on('close', resolve));
    });
  }

  /** Opens a stream that is never read. */
  stall(client: number, method: string, messages: readonly Message[], isLast: boolean): void {
    const stream = this.#open(client, method, messages);
    if (stream === undefined) return;
    this.#stalled.push(stream.on('readable', () => {}));
    const onEnded = (): void => void this.#ended.add(stream);
    stream.on('close', onEnded).on('trailers', onEnded);
    stream.on('response', (headers) => 'grpc-status' in headers && onEnded());
    if (isLast) stream.end();
  }

  /** Resolves with the response, or with undefined after a retriable failure. */
  call(client: number, method: string, message: Message): Promise<Buffer | undefined> {
    return new Promise((resolve, reject) => {
      const stream = this.#open(client, method, [message]);
      if (stream === undefined) return resolve(undefined);
      const chunks: Buffer[] = [];
      const onStatus = (headers: IncomingHttpHeaders): void => {
        if ((headers['grpc-status'] ?? '0') === '0') return;
        if (headers['barnabas-retriable'] !== 'true')
          reject(new Error(`${method}: ${String(headers['grpc-message'])}`));
        stream.close(constants.NGHTTP2_CANCEL);
      };
      stream.on('response', onStatus).on('trailers', onStatus);
      stream.on('data', (chunk: Buffer) => chunks.push(chunk));
      stream.on('close', () => resolve(chunks.length === 0 ? undefined : Buffer.concat(chunks).subarray(5)));
      stream.end();
    });
  }

  close(): void {
    for (const session of this.#sessions) session.destroy();
  }

  #open(client: number, method: string, messages: readonly Message[]): ClientHttp2Stream | undefined {
    const session = this.#sessions[client];
    if (session === undefined || session.closed || session.destroyed) return undefined;
    const headers = { ':method': 'POST', ':path': `/barnabas.v1.${method}`, 'content-type': 'application/grpc' };
    const stream = session.request({ ...headers, te: 'trailers' }).on('error', () => {});
    for (const pieces of messages) {
      const prefix = Buffer.alloc(5);
      prefix.writeUInt32BE(
        pieces.reduce((bytes, { length }) => bytes + length, 0),
        1,
      );
      for (const piece of [prefix, ...pieces]) stream.write(piece);
    }
    return stream;
  }
}
