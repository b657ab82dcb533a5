/**
 * Verifies the `authorization` header of calls with a listener's mechanisms. Verified identities are cached by a hash
 * of the header until they become invalid. Repeated calls therefore cost one hash each, and stream messages cost
 * nothing.
 */
import { createHash } from 'node:crypto';
import { ConcurrencyLimit } from '@barnabas/common';
import type { Authenticator, Identity } from '../admission.js';
import { noCredentials, notAuthenticated } from './errors.js';

/** An authentication mechanism, selected by the header's scheme: `Basic …` or `Bearer …`. */
export interface Mechanism {
  /** Lower case. */
  readonly scheme: string;
  /** Whether the value may belong to this mechanism. Used if several mechanisms share a scheme. */
  readonly takes?: (value: string) => boolean;
  /** Rejects with SASL_AUTHENTICATION_FAILED. */
  authenticate(value: string): Promise<Identity>;
}

const MAX_REMEMBERED = 10_000;
/** Maximum number of concurrent checks, so that password guessing slows the client down but costs this node little. */
const MAX_CHECKS = 64;

export class CredentialsAuthenticator implements Authenticator {
  readonly #verified = new Map<string, Identity>();
  readonly #limit = new ConcurrencyLimit(MAX_CHECKS);
  /** Running and waiting checks. */
  readonly #checking = new Map<string, Promise<Identity>>();

  /**
   * `onChecked` is called for each credential check and for each call without credentials, but not for cache hits.
   * If credentials are rejected, it also receives the claimed user and the client's address.
   */
  constructor(
    private readonly mechanisms: readonly Mechanism[],
    private readonly onChecked: (isTaken: boolean, user?: string, address?: string) => void = () => {},
  ) {}

  authenticate(authorization: string | undefined, address?: string): Identity | Promise<Identity> {
    if (authorization === undefined) {
      this.onChecked(false);
      throw noCredentials();
    }
    const key = createHash('sha256').update(authorization).digest('base64');
    const existing = this.#verified.get(key);
    if (existing?.isValid() === true) return existing;
    this.#verified.delete(key);
    const running = this.#checking.get(key);
    if (running !== undefined) return running;
    const check = this.#limit
      .run(() => this.#check(authorization, key))
      .then(
        (identity) => {
          this.onChecked(true);
          return identity;
        },
        (error: unknown) => {
          this.onChecked(false, claimedUser(authorization), address);
          throw error;
        },
      )
      .finally(() => this.#checking.delete(key));
    this.#checking.set(key, check);
    return check;
  }

  async #check(authorization: string, key: string): Promise<Identity> {
    const space = authorization.indexOf(' ');
    const scheme = authorization.slice(0, Math.max(0, space)).toLowerCase();
    const value = authorization.slice(space + 1).trim();
    const mechanism = this.mechanisms.find(
      (candidate) => candidate.scheme === scheme && candidate.takes?.(value) !== false,
    );
    if (mechanism === undefined) throw notAuthenticated();
    const identity = await mechanism.authenticate(value);
    if (this.#verified.size >= MAX_REMEMBERED) this.#verified.clear();
    this.#verified.set(key, identity);
    return identity;
  }
}

/** Returns the user name in a `Basic` header, which holds `user:password` in base64. */
function claimedUser(authorization: string): string | undefined {
  const [, value] = /^basic +(\S+)$/i.exec(authorization) ?? [];
  // Without a colon, the whole value may be a secret.
  return value === undefined ? undefined : /^([^:]*):/.exec(Buffer.from(value, 'base64').toString('utf8'))?.[1];
}
