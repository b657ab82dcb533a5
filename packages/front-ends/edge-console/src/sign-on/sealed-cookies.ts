/**
 * Stores values in the browser, encrypted and authenticated. A large value is
 * split over several cookies.
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { BarnabasError } from '@barnabas/protocol';

export interface CookieSettings {
  readonly secret: string;
  /** Values that were sealed for another audience are rejected, even with the same secret. */
  readonly audience: string;
  readonly path: string;
  readonly isSecure: boolean;
}

const CIPHER = 'aes-256-gcm';
const [NONCE_BYTES, TAG_BYTES] = [12, 16];
/** Browsers store 4,096 bytes per cookie, and Node.js accepts 16 KiB of headers. */
const PART_LENGTH = 3_800;
const PARTS = [0, 1, 2];

export class SealedCookies {
  readonly #key: Buffer;

  constructor(private readonly settings: CookieSettings) {
    this.#key = Buffer.from(hkdfSync('sha256', settings.secret, settings.audience, 'barnabas console cookies', 32));
  }

  /** Throws SASL_AUTHENTICATION_FAILED if the value is too large. */
  set(response: ServerResponse, name: string, value: object, lifetimeMs: number): void {
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#key, nonce).setAAD(Buffer.from(name));
    const encrypted = Buffer.concat([cipher.update(deflateRawSync(JSON.stringify(value))), cipher.final()]);
    const text = Buffer.concat([nonce, cipher.getAuthTag(), encrypted]).toString('base64url');
    if (text.length > PARTS.length * PART_LENGTH) {
      throw new BarnabasError(
        'SASL_AUTHENTICATION_FAILED',
        'The user\'s groups do not fit in a session cookie. Run "barnabas features upgrade", or configure the provider to include only the groups that ACLs use.',
      );
    }
    this.#write(response, name, text, lifetimeMs);
  }

  /** Undefined if the cookie is absent, was modified, or was sealed with another key or under another name. */
  get(request: Pick<IncomingMessage, 'headers'>, name: string): unknown {
    const cookies = (request.headers.cookie ?? '').split(';').map((cookie) => cookie.trim());
    const partOf = (prefix: string): string =>
      cookies.find((cooky) => cooky.startsWith(prefix))?.slice(prefix.length) ?? '';
    const sealed = Buffer.from(PARTS.map((part) => partOf(`${name}.${part}=`)).join(''), 'base64url');
    if (sealed.length <= NONCE_BYTES + TAG_BYTES) return undefined;
    try {
      const decipher = createDecipheriv(CIPHER, this.#key, sealed.subarray(0, NONCE_BYTES));
      decipher.setAAD(Buffer.from(name)).setAuthTag(sealed.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES));
      const plaintext = Buffer.concat([decipher.update(sealed.subarray(NONCE_BYTES + TAG_BYTES)), decipher.final()]);
      return JSON.parse(inflateRawSync(plaintext).toString());
    } catch {
      return undefined;
    }
  }

  clear(response: ServerResponse, name: string): void {
    const sent = PARTS.filter((part) => response.req.headers.cookie?.includes(`${name}.${part}=`));
    this.#write(response, name, '', 0, sent);
  }

  /** Deletes the oldest values with this prefix until the others fit in `maxLength`. Browsers send the oldest first. */
  trim(response: ServerResponse, prefix: string, maxLength: number): void {
    const cookies = (response.req.headers.cookie ?? '').split(';').map((cookie) => cookie.trim());
    let length = 0;
    for (const cookie of cookies.filter((item) => item.startsWith(prefix)).reverse()) {
      length += cookie.length;
      const [, name] = /^([\w-]+)\.0=/.exec(cookie) ?? [];
      if (length > maxLength && name !== undefined) this.clear(response, name);
    }
  }

  /** Deletes the parts that the text does not need. */
  #write(response: ServerResponse, name: string, text: string, lifetimeMs: number, parts = PARTS): void {
    const { path, isSecure } = this.settings;
    for (const part of parts) {
      const value = text.slice(part * PART_LENGTH, (part + 1) * PART_LENGTH);
      const maxAge = value === '' ? 0 : Math.ceil(lifetimeMs / 1_000);
      // Lax, because the provider returns the browser with a cross-site navigation.
      const attributes = `Path=${path}; Max-Age=${maxAge}; HttpOnly; SameSite=Lax${isSecure ? '; Secure' : ''}`;
      response.appendHeader('set-cookie', `${name}.${part}=${value}; ${attributes}`);
    }
  }
}
