/** Reads keytabs in the MIT format 0x0502: size-prefixed entries, with holes where entries were removed. */
import { readFileSync, statSync } from 'node:fs';
import { messageOf } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';

export interface KeytabEntry {
  /** `kafka/gateway-1.example.com` */
  readonly principal: string;
  readonly realm: string;
  /** The key version number. Newer keys have higher versions. */
  readonly version: number;
  readonly type: number;
  readonly key: Buffer;
}

const FORMAT = 0x0502;

/** A keytab that is reloaded when its file changes. */
export class Keytab {
  #entries: readonly KeytabEntry[];
  #changedAt: number;

  /** Throws INVALID_CONFIG if the file is unreadable or contains no keys. */
  constructor(private readonly file: string) {
    this.#entries = readKeytab(file);
    this.#changedAt = statSync(file).mtimeMs;
  }

  /** The realm of the first key. */
  get realm(): string {
    return this.#entries[0]?.realm ?? '';
  }

  entries(): readonly KeytabEntry[] {
    try {
      const changedAt = statSync(this.file).mtimeMs;
      if (changedAt !== this.#changedAt) this.#entries = readKeytab(this.file);
      this.#changedAt = changedAt;
    } catch {
      // The file is being replaced. Keep using the previous keys.
    }
    return this.#entries;
  }
}

function readKeytab(file: string): readonly KeytabEntry[] {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    throw unusable(`cannot be read: ${messageOf(error)}`);
  }
  return parseKeytab(bytes);
}

/** Throws INVALID_CONFIG if the bytes are damaged or contain no key. */
export function parseKeytab(bytes: Buffer): readonly KeytabEntry[] {
  try {
    const entries = bytes.length < 2 || bytes.readUInt16BE(0) !== FORMAT ? [] : parse(bytes);
    if (entries.length > 0) return entries;
  } catch {
    throw unusable('is damaged. Recreate it with the kadmin command ktadd.');
  }
  throw unusable('contains no key. Add one with the kadmin command ktadd.');
}

function parse(bytes: Buffer): KeytabEntry[] {
  const entries: KeytabEntry[] = [];
  for (let position = 2; position + 4 <= bytes.length; ) {
    const size = bytes.readInt32BE(position);
    position += 4;
    if (size > 0) entries.push(readEntry(bytes.subarray(position, position + size)));
    position += Math.abs(size);
    if (size === 0) break;
  }
  return entries;
}

function readEntry(bytes: Buffer): KeytabEntry {
  let position = 2;
  const readLengthPrefixed = (): Buffer => {
    const length = bytes.readUInt16BE(position);
    position += 2 + length;
    if (position > bytes.length) throw new RangeError('truncated keytab entry');
    return bytes.subarray(position - length, position);
  };
  const realm = readLengthPrefixed().toString('utf8');
  const components = Array.from({ length: bytes.readUInt16BE(0) }, () => readLengthPrefixed().toString('utf8'));
  // Skip the name type and the timestamp.
  position += 8;
  const shortVersion = bytes.readUInt8(position);
  const type = bytes.readUInt16BE(position + 1);
  position += 3;
  const key = readLengthPrefixed();
  // Newer entries repeat the version as a full 32-bit number.
  const version = position + 4 <= bytes.length ? bytes.readUInt32BE(position) : 0;
  return { principal: components.join('/'), realm, version: version || shortVersion, type, key };
}

const unusable = (reason: string): BarnabasError => new BarnabasError('INVALID_CONFIG', `The keytab ${reason}`);
