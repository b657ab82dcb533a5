/**
 * AES-256-GCM with one data key, in the format nonce (12) | ciphertext | tag (16). Each value is bound to a label, its
 * database key, so a value that was moved fails authentication just like one that was modified.
 *
 * A nonce consists of a random per-cipher prefix and a counter, so nonces do not repeat however many values a database
 * receives.
 */
import { createCipheriv, createDecipheriv, createSecretKey } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import { CIPHER, NONCE_BYTES, TAG_BYTES } from './master-keys.js';
import type { RandomBytes } from './master-keys.js';

/** The number of bytes that encryption adds to a value. */
export const SEAL_BYTES = NONCE_BYTES + TAG_BYTES;

const COUNT_AT = 8;
const COUNTS = 2 ** 32;

export class ValueCipher {
  readonly #key: KeyObject;
  readonly #nonce = Buffer.alloc(NONCE_BYTES);
  #count = COUNTS;

  constructor(
    dataKey: Buffer,
    private readonly random: RandomBytes,
  ) {
    this.#key = createSecretKey(dataKey);
  }

  seal(label: Uint8Array, value: Uint8Array): Buffer {
    const nonce = this.#nextNonce();
    const cipher = createCipheriv(CIPHER, this.#key, nonce);
    cipher.setAAD(label);
    const sealed = Buffer.allocUnsafe(SEAL_BYTES + value.length);
    sealed.set(nonce, 0);
    // Node.js encrypts into its own buffer, so this copy is unavoidable.
    sealed.set(cipher.update(value), NONCE_BYTES);
    cipher.final();
    sealed.set(cipher.getAuthTag(), NONCE_BYTES + value.length);
    return sealed;
  }

  /** Decrypts a value. Returns undefined unless this cipher sealed it under this label. */
  open(label: Uint8Array, sealed: Buffer): Buffer | undefined {
    const end = sealed.length - TAG_BYTES;
    if (end < NONCE_BYTES) return undefined;
    const nonce = sealed.subarray(0, NONCE_BYTES);
    const decipher = createDecipheriv(CIPHER, this.#key, nonce, { authTagLength: TAG_BYTES });
    decipher.setAAD(label);
    decipher.setAuthTag(sealed.subarray(end));
    const value = decipher.update(sealed.subarray(NONCE_BYTES, end));
    try {
      decipher.final();
      return value;
    } catch {
      return undefined;
    }
  }

  #nextNonce(): Buffer {
    if (this.#count === COUNTS) {
      this.#nonce.set(this.random(COUNT_AT), 0);
      this.#count = 0;
    }
    this.#nonce.writeUInt32BE(this.#count++, COUNT_AT);
    return this.#nonce;
  }
}
