/** The interface between push delivery and the clients that call its targets. */
import { unzipSync } from 'node:zlib';
import { messageOf, MiB } from '@barnabas/common';

/** The result of a call, from the target's status or from the state of the connection. */
export type Outcome =
  | 'ok'
  /** The target rejected the record, and would do so again. */
  | 'final'
  /** The target failed to process the record. */
  | 'retry'
  /** The target asked for fewer calls, or reported a timeout. */
  | 'overloaded'
  /** The status that a proxy also returns when the target behind it is down. */
  | 'unavailable'
  /** The call timed out, and the whole connection or the target may be dead. */
  | 'stalled'
  /** The connection or stream broke after the record was sent. */
  | 'interrupted'
  /** A draining server refused the call without processing it. */
  | 'refused'
  /** There is no connection, so nothing was sent. */
  | 'unreachable'
  /** The destination is not allowed, so nothing was sent. */
  | 'forbidden';

export type TargetHeaders = Record<string, string | string[]>;

export interface TargetRequest {
  /** Default: the path of the target's URL. */
  readonly path?: string | undefined;
  /** Valid names and values only. The target may add its own to this object. */
  readonly headers: TargetHeaders;
  readonly body: Buffer;
  readonly timeoutMs: number;
  /** Called for each part of the response's body, and returns whether it may be kept. If absent, none is needed. */
  readonly mayKeep?: ((bytes: number) => boolean) | undefined;
}

export interface TargetResponse {
  readonly outcome: Outcome;
  /** A gRPC status name, or `HTTP_` and the status. */
  readonly code: string;
  readonly message: string;
  /** Absent if it was not needed, or if it could not be kept. `message` then gives the reason. */
  readonly body?: Buffer | undefined;
  /** The delay that the target asked for. */
  readonly retryDelayMs?: number | undefined;
  readonly trailers?: readonly { readonly key: string; readonly value: Buffer }[] | undefined;
}

/** `connect` only opens a connection. `request` also sends a request that has no effect on the target. */
export type ProbeKind = 'connect' | 'request';

/** Its promises never reject. */
export interface Target {
  send(request: TargetRequest): Promise<TargetResponse>;
  probe(kind: ProbeKind): Promise<TargetResponse>;
  /** Aborts all calls. */
  close(): void;
}

export const PROBE_TIMEOUT_MS = 3_000;
export const CONNECTED: TargetResponse = { outcome: 'ok', code: 'OK', message: '' };
const MAX_RESPONSE_BYTES = 4 * MiB;

export const connectionFailure = (outcome: Outcome, message: string): TargetResponse => ({
  outcome,
  code: 'UNAVAILABLE',
  message,
});

export const timedOut = (outcome: Outcome, timeoutMs: number): TargetResponse => ({
  outcome,
  code: 'DEADLINE_EXCEEDED',
  message: `The target did not respond within ${timeoutMs} ms`,
});

/** Collects the body of a response, within the size limit and the memory budget. */
export class ResponseBody {
  /** Why the body was not kept; empty if it was. */
  problem = '';
  #chunks: Buffer[] = [];
  #bytes = 0;

  /** `framingBytes` do not count towards the size limit. */
  constructor(
    private readonly mayKeep: TargetRequest['mayKeep'],
    private readonly framingBytes = 0,
  ) {}

  get isTooLarge(): boolean {
    return this.#bytes > MAX_RESPONSE_BYTES + this.framingBytes;
  }

  add(chunk: Buffer): void {
    this.#bytes += chunk.length;
    if (this.mayKeep === undefined || this.problem !== '') return;
    if (this.isTooLarge) this.problem = `The target's response exceeds ${MAX_RESPONSE_BYTES} bytes`;
    else if (!this.mayKeep(chunk.length)) this.problem = "The gateway has no memory for the target's response";
    if (this.problem === '') this.#chunks.push(chunk);
    else this.#chunks = [];
  }

  /** Replaces the content with that of a gzip or deflate stream. */
  decompress(compressed: Buffer): Buffer | undefined {
    this.#chunks = [];
    this.#bytes = 0;
    try {
      this.add(unzipSync(compressed, { maxOutputLength: MAX_RESPONSE_BYTES }));
    } catch (error) {
      this.problem = `The target's response cannot be decompressed: ${messageOf(error)}`;
    }
    return this.content;
  }

  get content(): Buffer | undefined {
    if (this.mayKeep === undefined || this.problem !== '') return undefined;
    return this.#chunks.length === 1 ? this.#chunks[0] : Buffer.concat(this.#chunks);
  }
}
