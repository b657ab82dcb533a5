/**
 * Kerberos' encryption types with AES: 17 and 18 (RFC 3961, RFC 3962), 19 and 20 (RFC 8009). Nobody is to use the older
 * ones (RFC 8429), so there is no RC4 and no DES.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';

/** What a key is used for; each use has keys of its own (RFC 4120, section 7.5.1; RFC 4121, section 2). */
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
  /** Of a checksum, which is a shortened HMAC. */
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

/** Functions throw RangeError for what was not made with the key, and for keys of other types. */
export class KerberosKey {
  readonly #type: EncryptionType;

  constructor(
    readonly type: number,
    private readonly bytes: Buffer,
  ) {
    const known = TYPES.get(type);
    if (known?.keyBytes !== bytes.length) throw new RangeError(`no key of a type that is taken: ${type}`);
    this.#type = known;
  }

  get checksumBytes(): number {
    return this.#type.macBytes;
  }

  checksum(usage: number, data: Buffer): Buffer {
    return this.#mac(this.#derived(usage, 0x99), data);
  }

  encrypt(usage: number, plaintext: Buffer): Buffer {
    const whole = Buffer.concat([randomBytes(BLOCK), plaintext]);
    const ciphertext = encryptCts(this.#derived(usage, 0xaa), whole);
    return Buffer.concat([ciphertext, this.#proof(usage, whole, ciphertext)]);
  }

  decrypt(usage: number, message: Buffer): Buffer {
    const length = message.length - this.#type.macBytes;
    if (length < BLOCK) throw new RangeError('too short to be encrypted');
    const ciphertext = message.subarray(0, length);
    const whole = decryptCts(this.#derived(usage, 0xaa), ciphertext);
    if (!timingSafeEqual(this.#proof(usage, whole, ciphertext), message.subarray(length))) {
      throw new RangeError('encrypted with another key');
    }
    return whole.subarray(BLOCK);
  }

  /** RFC 3961 signs what is encrypted, RFC 8009 the result, behind the initial vector. */
  #proof(usage: number, whole: Buffer, ciphertext: Buffer): Buffer {
    const signed = this.#type.hash === 'sha1' ? whole : Buffer.concat([NO_IV, ciphertext]);
    return this.#mac(this.#derived(usage, 0x55), signed);
  }

  #mac(key: Buffer, data: Buffer): Buffer {
    return createHmac(this.#type.hash, key).update(data).digest().subarray(0, this.#type.macBytes);
  }

  /** `purpose`: 0xaa to encrypt, 0x55 to sign what is encrypted, 0x99 for checksums. */
  #derived(usage: number, purpose: number): Buffer {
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
 * RFC 3961's n-fold to 16 bytes: copies of the text, each turned right by 13 bits more than the one before, up to a common
 * multiple of both lengths; their pieces of 16 bytes are added with end-around carry.
 */
export function fold(text: Buffer): Buffer {
  const bits = text.length * 8;
  const bitOf = (at: number): number => {
    const turned = ((((at % bits) - 13 * Math.floor(at / bits)) % bits) + bits) % bits;
    return ((text[turned >> 3] ?? 0) >> (7 - (turned & 7))) & 1;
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

/** CBC whose last two blocks change places, so that the last may be cut to the length of the text. */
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
  const end = Buffer.from(tail.map((byte, at) => byte ^ (open[at] ?? 0)));
  return Buffer.concat([cbc(Buffer.concat([head, before])), end]);
}
