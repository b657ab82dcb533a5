/**
 * The Kerberos AES encryption types: 17 and 18 (RFC 3961, RFC 3962), and 19 and 20 (RFC 8009). RC4 and DES are
 * deprecated (RFC 8429) and not supported.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';

/** Key usage numbers. Each usage has its own derived keys (RFC 4120, section 7.5.1; RFC 4121, section 2). */
export const USAGE = {
  ticket: 2,
  authenticator: 11,
  reply: 12,
  acceptorSeal: 22,
  initiatorSeal: 24,
} as const;

interface EncryptionType {
  readonly name: string;
  readonly keyBytes: 16 | 32;
  readonly hash: 'sha1' | 'sha256' | 'sha384';
  /** Length of a checksum, which is a truncated HMAC. */
  readonly macBytes: number;
}

const TYPES: ReadonlyMap<number, EncryptionType> = new Map([
  [17, { name: 'aes128-cts-hmac-sha1-96', keyBytes: 16, hash: 'sha1', macBytes: 12 }],
  [18, { name: 'aes256-cts-hmac-sha1-96', keyBytes: 32, hash: 'sha1', macBytes: 12 }],
  [19, { name: 'aes128-cts-hmac-sha256-128', keyBytes: 16, hash: 'sha256', macBytes: 16 }],
  [20, { name: 'aes256-cts-hmac-sha384-192', keyBytes: 32, hash: 'sha384', macBytes: 24 }],
]);

export const ENCRYPTION_TYPES: readonly string[] = [...TYPES.values()].map(({ name }) => name);

const BLOCK = 16;
const NO_IV = Buffer.alloc(BLOCK);

/** Throws RangeError for unsupported key types, and for data that was not encrypted with this key. */
export class KerberosKey {
  readonly #type: EncryptionType;

  constructor(
    readonly type: number,
    private readonly bytes: Buffer,
  ) {
    const match = TYPES.get(type);
    if (match?.keyBytes !== bytes.length) throw new RangeError(`invalid or unsupported key of encryption type ${type}`);
    this.#type = match;
  }

  get checksumBytes(): number {
    return this.#type.macBytes;
  }

  checksum(usage: number, data: Buffer): Buffer {
    return this.#mac(this.#deriveKey(usage, 0x99), data);
  }

  encrypt(usage: number, plaintext: Buffer): Buffer {
    const buffer = Buffer.concat([randomBytes(BLOCK), plaintext]);
    const ciphertext = encryptCts(this.#deriveKey(usage, 0xaa), buffer);
    return Buffer.concat([ciphertext, this.#proof(usage, buffer, ciphertext)]);
  }

  decrypt(usage: number, message: Buffer): Buffer {
    const length = message.length - this.#type.macBytes;
    if (length < BLOCK) throw new RangeError('the ciphertext is too short');
    const ciphertext = message.subarray(0, length);
    const decrypted = decryptCts(this.#deriveKey(usage, 0xaa), ciphertext);
    if (!timingSafeEqual(this.#proof(usage, decrypted, ciphertext), message.subarray(length))) {
      throw new RangeError('the ciphertext was encrypted with a different key');
    }
    return decrypted.subarray(BLOCK);
  }

  /** RFC 3961 signs the plaintext. RFC 8009 signs the initialization vector followed by the ciphertext. */
  #proof(usage: number, whole: Buffer, ciphertext: Buffer): Buffer {
    const signed = this.#type.hash === 'sha1' ? whole : Buffer.concat([NO_IV, ciphertext]);
    return this.#mac(this.#deriveKey(usage, 0x55), signed);
  }

  #mac(key: Buffer, data: Buffer): Buffer {
    return createHmac(this.#type.hash, key).update(data).digest().subarray(0, this.#type.macBytes);
  }

  /** `purpose` is 0xaa for encryption, 0x55 for the integrity of encrypted data, and 0x99 for checksums. */
  #deriveKey(usage: number, purpose: number): Buffer {
    const { keyBytes, hash, macBytes } = this.#type;
    const label = Buffer.from([0, 0, 0, usage, purpose]);
    if (hash === 'sha1') {
      const cipher = createCipheriv(`aes-${keyBytes * 8}-ecb`, this.bytes, null).setAutoPadding(false);
      const first = cipher.update(fold(label));
      return keyBytes === BLOCK ? first : Buffer.concat([first, cipher.update(first)]);
    }
    const length = purpose === 0xaa ? keyBytes : macBytes;
    const bits = Buffer.from([0, 0, 0, 0, 0]);
    bits.writeUInt32BE(length * 8, 1);
    const derived = createHmac(hash, this.bytes)
      .update(Buffer.from([0, 0, 0, 1]))
      .update(label)
      .update(bits)
      .digest();
    return derived.subarray(0, length);
  }
}

/**
 * The n-fold operation of RFC 3961, for 16 bytes. It repeats the input up to a common multiple of both lengths,
 * rotating each copy right by 13 more bits, and adds the 16-byte blocks with end-around carry.
 */
export function fold(text: Buffer): Buffer {
  const bits = text.length * 8;
  const bitOf = (at: number): number => {
    const rotated = ((((at % bits) - 13 * Math.floor(at / bits)) % bits) + bits) % bits;
    return ((text[rotated >> 3] ?? 0) >> (7 - (rotated & 7))) & 1;
  };
  const length = leastCommonMultiple(text.length, BLOCK);
  const modulus = (1n << 128n) - 1n;
  let sum = 0n;
  for (let piece = 0; piece < length; piece += BLOCK) {
    let value = 0n;
    for (let bit = piece * 8; bit < (piece + BLOCK) * 8; bit++) value = (value << 1n) | BigInt(bitOf(bit));
    sum += value;
  }
  while (sum > modulus) sum = (sum & modulus) + (sum >> 128n);
  return Buffer.from(sum.toString(16).padStart(BLOCK * 2, '0'), 'hex');
}

function leastCommonMultiple(one: number, other: number): number {
  let multiple = one;
  while (multiple % other !== 0) multiple += one;
  return multiple;
}

const cipherOf = (key: Buffer, mode: 'cbc' | 'ecb'): string => `aes-${key.length * 8}-${mode}`;

/** CBC with ciphertext stealing: swaps the last two blocks and truncates the result to the plaintext's length. */
function encryptCts(key: Buffer, text: Buffer): Buffer {
  const padded = Buffer.alloc(Math.ceil(text.length / BLOCK) * BLOCK);
  text.copy(padded);
  const blocks = createCipheriv(cipherOf(key, 'cbc'), key, NO_IV).setAutoPadding(false).update(padded);
  if (blocks.length === BLOCK) return blocks;
  const [last, before] = [blocks.length - BLOCK, blocks.length - 2 * BLOCK];
  const swapped = [blocks.subarray(0, before), blocks.subarray(last), blocks.subarray(before, last)];
  return Buffer.concat(swapped).subarray(0, text.length);
}

function decryptCts(key: Buffer, text: Buffer): Buffer {
  const cbc = (blocks: Buffer) =>
    createDecipheriv(cipherOf(key, 'cbc'), key, NO_IV).setAutoPadding(false).update(blocks);
  if (text.length === BLOCK) return cbc(text);
  const cut = Math.ceil(text.length / BLOCK) * BLOCK - BLOCK;
  const [head, last, tail] = [text.subarray(0, cut - BLOCK), text.subarray(cut - BLOCK, cut), text.subarray(cut)];
  const open = createDecipheriv(cipherOf(key, 'ecb'), key, null).setAutoPadding(false).update(last);
  const before = Buffer.concat([tail, open.subarray(tail.length)]);
  const end = Buffer.from(tail.map((byte, index) => byte ^ (open[index] ?? 0)));
  return Buffer.concat([cbc(Buffer.concat([head, before])), end]);
}
