/**
 * RESP2, the protocol of Redis and Valkey: encodes commands and decodes replies. Pure.
 *
 *   +TEXT\r\n   -ERROR\r\n   :NUMBER\r\n   $LENGTH\r\nBYTES\r\n   *COUNT\r\n and COUNT replies; a length of -1 is null
 */

export type Argument = string | Buffer;
export type Command = readonly Argument[];
export type Reply = string | number | bigint | Buffer | RedisError | null | readonly Reply[];

/** An error reply. Its first word is the error type. */
export class RedisError extends Error {
  override readonly name: string = 'RedisError';
}

/** The server could not parse the request and closes the connection, because an argument exceeds its size limit. */
export class ProtocolError extends RedisError {}

/** Transient error types: the server is starting, is out of memory or disk space, or has become a replica. */
const RETRIABLE_PREFIXES = 'LOADING|BUSY|READONLY|MASTERDOWN|NOREPLICAS|MISCONF|OOM|TRYAGAIN|CLUSTERDOWN';
const RETRIABLE_PATTERN = new RegExp(`^(?:EXECABORT .*: )?(?:${RETRIABLE_PREFIXES})\\b`);

export const isRetriable = (error: unknown): boolean =>
  error instanceof RedisError && RETRIABLE_PATTERN.test(error.message);

/** Errors that would affect every record: an unknown command, a missing permission, or a server in cluster mode. */
export const affectsAllRecords = ({ message }: RedisError): boolean =>
  /^(?:ERR unknown command|NOPERM .*\bcommand\b|NOAUTH|MOVED|ASK|CROSSSLOT|EXECABORT)/.test(message);

export function encode(commands: readonly Command[]): Buffer {
  const parts: Buffer[] = [];
  for (const command of commands) {
    parts.push(Buffer.from(`*${command.length}\r\n`));
    for (const argument of command) {
      const bytes = Buffer.from(argument);
      parts.push(Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from('\r\n'));
    }
  }
  return Buffer.concat(parts);
}

const END = Buffer.from('\r\n');

/** An incremental parser. It keeps partial replies, so that each byte is parsed once. */
export class ReplyReader {
  #chunks: Buffer[] = [];
  #size = 0;
  /** The number of buffered bytes needed before parsing can continue. */
  #needed = 1;
  /** The length of a partly received bulk string. */
  #length: number | undefined;
  readonly #open: { readonly left: number; readonly items: Reply[] }[] = [];

  /** Returns the replies that are now complete. Throws if the bytes are not valid RESP. */
  push(chunk: Buffer): Reply[] {
    this.#chunks.push(chunk);
    this.#size += chunk.length;
    if (this.#size < this.#needed) return [];
    const bytes = Buffer.concat(this.#chunks);
    const replies: Reply[] = [];
    let at = 0;
    for (;;) {
      const end = this.#length === undefined ? bytes.indexOf(END, at) : at + this.#length;
      if (end < 0 || end + END.length > bytes.length) {
        this.#needed = end < 0 ? bytes.length - at + 1 : end + END.length - at;
        break;
      }
      const reply = this.#length === undefined ? this.#parseLine(bytes, at, end) : Buffer.from(bytes.subarray(at, end));
      at = end + END.length;
      if (reply === undefined) continue;
      this.#length = undefined;
      const whole = this.#close(reply);
      if (whole !== undefined) replies.push(whole);
    }
    this.#chunks = [bytes.subarray(at)];
    this.#size = bytes.length - at;
    return replies;
  }

  /** Returns undefined if the line only starts a reply. */
  #parseLine(bytes: Buffer, from: number, end: number): Reply | undefined {
    const [kind, text] = [String.fromCharCode(bytes[from] ?? 0), bytes.toString('utf8', from + 1, end)];
    if (kind === '+') return text;
    if (kind === '-') return new RedisError(text);
    const number = Number(text);
    if (!':$*'.includes(kind) || !Number.isInteger(number)) {
      throw new Error(
        'The server’s response is not in the Redis protocol. Check the port and whether the server requires TLS.',
      );
    }
    if (kind === ':') return Number.isSafeInteger(number) ? number : BigInt(text);
    if (number < 0) return null;
    if (kind === '$') {
      this.#length = number;
      return undefined;
    }
    if (number === 0) return [];
    this.#open.push({ left: number, items: [] });
    return undefined;
  }

  /** Adds a reply to its enclosing array. Returns the top-level reply if that is now complete. */
  #close(reply: Reply): Reply | undefined {
    let whole = reply;
    for (let array = this.#open.at(-1); array !== undefined; array = this.#open.at(-1)) {
      array.items.push(whole);
      if (array.items.length < array.left) return undefined;
      whole = array.items;
      this.#open.pop();
    }
    return whole;
  }
}
