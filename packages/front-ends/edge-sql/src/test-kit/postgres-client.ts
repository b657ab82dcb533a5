/** A PostgreSQL client for tests, which sends exactly the bytes it is given and exposes every message it receives. */
import { connect } from 'node:net';
import type { Socket } from 'node:net';

export interface Received {
  /** The letter of the message. */
  readonly type: string;
  readonly body: Buffer;
}

type Part = string | number | Buffer;

/** Texts end with a zero byte, and numbers are int32. */
function bytesOf(parts: readonly Part[]): Buffer {
  return Buffer.concat(
    parts.map((part) => {
      if (typeof part === 'string') return Buffer.from(`${part}\0`);
      if (typeof part !== 'number') return part;
      const bytes = Buffer.alloc(4);
      bytes.writeInt32BE(part);
      return bytes;
    }),
  );
}

export const int16 = (...values: readonly number[]): Buffer => {
  const bytes = Buffer.alloc(2 * values.length);
  for (const [at, value] of values.entries()) bytes.writeUInt16BE(value, 2 * at);
  return bytes;
};

export class PostgresClient {
  #left = Buffer.alloc(0);
  #isOver = false;
  #wake: (() => void) | undefined;
  readonly socket: Socket;

  constructor(port: number) {
    this.socket = connect(port, '127.0.0.1');
    const wake = (): void => this.#wake?.();
    this.socket
      .on('data', (data: Buffer) => {
        this.#left = Buffer.concat([this.#left, data]);
        wake();
      })
      .on('error', () => undefined)
      .on('close', () => {
        this.#isOver = true;
        wake();
      });
  }

  /** Connected, and ready for a query. */
  static async ready(port: number, user = 'ann'): Promise<PostgresClient> {
    const client = new PostgresClient(port);
    client.start(user);
    await client.until('Z');
    return client;
  }

  start(user: string): void {
    this.first(196_608, 'user', user, Buffer.alloc(1));
  }

  /** A message before the login, which has no letter. */
  first(...parts: readonly Part[]): void {
    const body = bytesOf(parts);
    this.socket.write(bytesOf([body.length + 4, body]));
  }

  send(type: string, ...parts: readonly Part[]): void {
    const body = bytesOf(parts);
    this.socket.write(Buffer.concat([Buffer.from(type), bytesOf([body.length + 4, body])]));
  }

  /** The next message; undefined at the end of the connection. */
  async next(): Promise<Received | undefined> {
    for (;;) {
      const length = this.#left.length < 5 ? Number.POSITIVE_INFINITY : 1 + this.#left.readInt32BE(1);
      if (this.#left.length >= length) {
        const whole = this.#left.subarray(0, length);
        this.#left = this.#left.subarray(length);
        return { type: whole.toString('latin1', 0, 1), body: whole.subarray(5) };
      }
      if (this.#isOver) return undefined;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** All messages up to one of this type, or to the end of the connection. */
  async until(type: string): Promise<readonly Received[]> {
    const found: Received[] = [];
    for (let one = await this.next(); one !== undefined; one = await this.next()) {
      found.push(one);
      if (one.type === type) break;
    }
    return found;
  }

  async query(text: string): Promise<readonly Received[]> {
    this.send('Q', text);
    return this.until('Z');
  }
}

/** Fields of an error, by their letters: C is the SQLSTATE. */
export const errorOf = (messages: readonly Received[]): Readonly<Record<string, string>> =>
  Object.fromEntries(
    (messages.find(({ type }) => type === 'E')?.body.toString() ?? '')
      .split('\0')
      .filter((field) => field !== '')
      .map((field) => [field.slice(0, 1), field.slice(1)]),
  );

/** Values of a row, in text. */
export function valuesOf({ body }: Received): readonly (string | null)[] {
  const values: (string | null)[] = [];
  for (let at = 2; at < body.length; ) {
    const length = body.readInt32BE(at);
    at += 4;
    values.push(length === -1 ? null : body.toString('utf8', at, at + length));
    at += Math.max(0, length);
  }
  return values;
}
