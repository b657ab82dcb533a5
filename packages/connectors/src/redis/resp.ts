/**
 * RESP2, the protocol of Redis and Valkey: encodes commands and decodes replies. Pure.
 *
 *   +TEXT\r\n   -ERROR\r\n   :NUMBER\r\n   $LENGTH\r\nBYTES\r\n   *COUNT\r\n and COUNT replies; a length of -1 is null
 */

export type Argument = string | Buffer;
export type Command = readonly Argument[];
export type Reply = string | number | bigint | Buffer | RedisError | null | readonly Reply[];

/** What the server says instead of a result. Its first word is the kind. */
export class RedisError extends Error {
  override readonly name: string = 'RedisError';
}

/** The server could not read what was sent, and closes the connection: an argument is larger than it takes. */
export class ProtocolError extends RedisError {}

/** Kinds of errors that pass by themselves: the server starts, has no memory or disk, or has become a replica. */
const PASSING = 'LOADING|BUSY|READONLY|MASTERDOWN|NOREPLICAS|MISCONF|OOM|TRYAGAIN|CLUSTERDOWN';
const IS_PASSING = new RegExp(`^(?:EXECABORT .*: )?(?:${PASSING})\\b`);

export const mayPass = (error: unknown): boolean => error instanceof RedisError && IS_PASSING.test(error.message);

/** Errors that every record would get: a command or a right is missing, or the server is one of a cluster. */
export const isOfAll = ({ message }: RedisError): boolean =>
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

/** Takes bytes as they come, and remembers what has begun, so that each is read once. */
export class ReplyReader {
  #chunks: Buffer[] = [];
  #size = 0;
  /** Nothing can be read before so many bytes are there. */
  #needed = 1;
  /** Of a text that has begun. */
  #length: number | undefined;
  readonly #open: { readonly left: number; readonly items: Reply[] }[] = [];

  /** The replies that are whole now. Throws where the bytes are none of RESP. */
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
      const reply = this.#length === undefined ? this.#line(bytes, at, end) : Buffer.from(bytes.subarray(at, end));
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

  /** Undefined: the line only begins a reply. */
  #line(bytes: Buffer, from: number, end: number): Reply | undefined {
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

  /** Puts a reply into the array that it is part of. Returns what is whole with it. */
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
