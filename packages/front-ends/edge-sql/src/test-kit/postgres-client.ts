/** A PostgreSQL client for tests, which sends exactly the bytes it is given and exposes every message it receives. */
import { connect } from 'node:net';
import type { Socket } from 'node:net';

export interface Received {
  /** The message's type byte. */
  readonly type: string;
  readonly body: Buffer;
}

type Part = string | number | Buffer;

/** Strings are null-terminated, and numbers are int32. */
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
  #remainingBytes = Buffer.alloc(0);
  #isDone = false;
  #wake: (() => void) | undefined;
  readonly socket: Socket;

  constructor(port: number) {
    this.socket = connect(port, '127.0.0.1');
    const wake = (): void => this.#wake?.();
    this.socket
      .on('data', (data: Buffer) => {
        this.#remainingBytes = Buffer.concat([this.#remainingBytes, data]);
        wake();
      })
      .on('error', () => undefined)
      .on('close', () => {
        this.#isDone = true;
        wake();
      });
  }

  /** Connects, and waits until the server is ready for a query. */
  static async ready(port: number, user = 'ann'): Promise<PostgresClient> {
    const client = new PostgresClient(port);
    client.start(user);
    await client.until('Z');
    return client;
  }

  start(user: string): void {
    this.first(196_608, 'user', user, Buffer.alloc(1));
  }

  /** Sends a startup-phase message, which has no type byte. */
  first(...parts: readonly Part[]): void {
    const body = bytesOf(parts);
    this.socket.write(bytesOf([body.length + 4, body]));
  }

  send(type: string, ...parts: readonly Part[]): void {
    const body = bytesOf(parts);
    this.socket.write(Buffer.concat([Buffer.from(type), bytesOf([body.length + 4, body])]));
  }

  /** Returns the next message, or undefined if the connection has closed. */
  async next(): Promise<Received | undefined> {
    for (;;) {
      const length =
        this.#remainingBytes.length < 5 ? Number.POSITIVE_INFINITY : 1 + this.#remainingBytes.readInt32BE(1);
      if (this.#remainingBytes.length >= length) {
        const whole = this.#remainingBytes.subarray(0, length);
        this.#remainingBytes = this.#remainingBytes.subarray(length);
        return { type: whole.toString('latin1', 0, 1), body: whole.subarray(5) };
      }
      if (this.#isDone) return undefined;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** Reads messages up to and including one of this type, or until the connection closes. */
  async until(type: string): Promise<readonly Received[]> {
    const results: Received[] = [];
    for (let item = await this.next(); item !== undefined; item = await this.next()) {
      results.push(item);
      if (item.type === type) break;
    }
    return results;
  }

  async query(text: string): Promise<readonly Received[]> {
    this.send('Q', text);
    return this.until('Z');
  }
}

/** Returns the fields of an ErrorResponse by their codes. C is the SQLSTATE. */
export const errorOf = (messages: readonly Received[]): Readonly<Record<string, string>> =>
  Object.fromEntries(
    (messages.find(({ type }) => type === 'E')?.body.toString() ?? '')
      .split('\0')
      .filter((field) => field !== '')
      .map((field) => [field.slice(0, 1), field.slice(1)]),
  );

/** Returns the values of a DataRow as text. */
export function valuesOf({ body }: Received): readonly (string | null)[] {
  const values: (string | null)[] = [];
  for (let position = 2; position < body.length; ) {
    const length = body.readInt32BE(position);
    position += 4;
    values.push(length === -1 ? null : body.toString('utf8', position, position + length));
    position += Math.max(0, length);
  }
  return values;
}
