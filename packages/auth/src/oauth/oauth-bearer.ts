/**
 * OAUTHBEARER in gRPC's terms: `authorization: Bearer JWT`. A token is checked as Kafka's broker checks it (KIP-768):
 * signed by a key of the JWKS, issued by and for whom it should be, in its time, with a principal.
 *
 * Keys come from a file or an address; they are read again when a token names one that is not known, or names none and
 * is signed by none that is known, at most once in REFRESH_MS, and when they are older than `jwksRefreshMs`.
 */
import { verify } from 'node:crypto';
import { readTextFile } from '@barnabas/common/text';
import type { Identity } from '@barnabas/rpc';
import { BarnabasError } from '@barnabas/protocol';
import { notAuthenticated } from '@barnabas/rpc';
import { ALGORITHMS, JwkSet } from './jwks.js';

export interface OauthBearerOptions {
  /** `file:///…`, `https://…`, or a path. */
  readonly jwksUrl: string;
  readonly expectedAudience?: readonly string[] | undefined;
  readonly expectedIssuer?: string | undefined;
  /** Default `sub`. */
  readonly principalClaim?: string | undefined;
  /** Default `scope`. */
  readonly scopeClaim?: string | undefined;
  /** Scopes that a token must have. */
  readonly requiredScopes?: readonly string[] | undefined;
  /** Default 30. */
  readonly clockSkewSeconds?: number | undefined;
  /** Default 3,600,000. */
  readonly jwksRefreshMs?: number | undefined;
  /** Epoch milliseconds. */
  readonly now?: () => number;
}

/** Kafka's sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms. */
const REFRESH_MS = 10_000;
const FETCH_TIMEOUT_MS = 10_000;

export class OauthBearerMechanism {
  readonly scheme = 'bearer';
  #keys: JwkSet | undefined;
  #readAt = -Infinity;
  /** Why the keys could not be read. */
  #problem: unknown;
  #reading: Promise<void> | undefined;

  constructor(private readonly options: OauthBearerOptions) {}

  async authenticate(token: string): Promise<Identity> {
    const [head = '', body = '', signature = '', ...rest] = token.split('.');
    const header = decode(head);
    const { alg, kid, crit } = header;
    // `crit` names extensions that a token is not to be taken without (RFC 7515, section 4.1.11). None is known here.
    const isUnderstood = typeof alg === 'string' && ALGORITHMS.has(alg) && crit === undefined;
    if (!isUnderstood || rest.length > 0 || signature === '') throw notAuthenticated();
    const id = typeof kid === 'string' && kid !== '' ? kid : undefined;
    const signed = Buffer.from(`${head}.${body}`);
    const isSigned = (): boolean =>
      this.#keys
        ?.candidates(alg, id)
        .some(([key, { keyType: _, curve: __, hash, ...options }]) =>
          verify(hash, signed, { key, ...options }, Buffer.from(signature, 'base64url')),
        ) === true;
    await this.#refresh(
      this.#keys === undefined ? REFRESH_MS : (this.options.jwksRefreshMs ?? 3_600_000),
      this.#keys === undefined,
    );
    if (this.#keys === undefined) throw notReadable(this.#problem);
    if (!isSigned()) {
      if (id !== undefined && this.#keys.has(id)) throw notAuthenticated();
      await this.#refresh(REFRESH_MS, true);
      if (!isSigned()) throw notAuthenticated();
    }
    return this.#identityOf(decode(body));
  }

  #identityOf(claims: Readonly<Record<string, unknown>>): Identity {
    const { expectedAudience = [], expectedIssuer, requiredScopes = [], clockSkewSeconds = 30 } = this.options;
    const { principalClaim = 'sub', scopeClaim = 'scope' } = this.options;
    const { exp, nbf, iss } = claims;
    const name = claims[principalClaim];
    const skewMs = clockSkewSeconds * 1000;
    const endsAtMs = typeof exp === 'number' ? exp * 1000 : -skewMs;
    const endsAt = endsAtMs + skewMs;
    const isInTime = this.#now() < endsAt && (typeof nbf !== 'number' || this.#now() >= nbf * 1000 - skewMs);
    const { aud } = claims;
    const audience = typeof aud === 'string' ? [aud, ...texts(aud)] : texts(aud);
    const scopes = texts(claims[scopeClaim]);
    const isMeant = expectedAudience.length === 0 || expectedAudience.some((one) => audience.includes(one));
    const isIssued = expectedIssuer === undefined || iss === expectedIssuer;
    const mayCome = requiredScopes.every((scope) => scopes.includes(scope));
    if (!isInTime || !isMeant || !isIssued || !mayCome || typeof name !== 'string' || name === '') {
      throw notAuthenticated();
    }
    return { principal: `User:${name}`, endsAtMs, isValid: () => this.#now() < endsAt };
  }

  /** Reads the keys again if they are older than this; `joins`: waits too if they are being read for others. */
  async #refresh(maxAgeMs: number, joins: boolean): Promise<void> {
    const isDue = this.#now() - this.#readAt > maxAgeMs;
    if (isDue) this.#reading ??= this.#read().finally(() => (this.#reading = undefined));
    if (isDue || joins) await this.#reading;
  }

  /** Keys that cannot be read leave those before in use. */
  async #read(): Promise<void> {
    this.#readAt = this.#now();
    try {
      const read = new JwkSet(await load(this.options.jwksUrl));
      if (read.isEmpty) throw new Error(`no key of it can be used: ${read.problems.join('; ') || 'it is empty'}`);
      this.#keys = read;
    } catch (error) {
      this.#problem = error;
    }
  }

  #now(): number {
    return this.options.now?.() ?? Date.now();
  }
}

async function load(url: string): Promise<string> {
  if (!/^https?:/.test(url)) return readTextFile(url.startsWith('file:') ? new URL(url) : url);
  const response = await fetch(url, { signal: AbortSignal.timeout(FETCH_TIMEOUT_MS) });
  if (!response.ok) throw new Error(`${url} answers ${response.status}`);
  return await response.text();
}

function decode(part: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(Buffer.from(part, 'base64url').toString('utf8'));
    if (typeof value === 'object' && value !== null) return value as Readonly<Record<string, unknown>>;
  } catch {
    // No JSON.
  }
  throw notAuthenticated();
}

/** One text with spaces between, or a list. */
function texts(value: unknown): readonly string[] {
  if (typeof value === 'string') return value.split(' ');
  return Array.isArray(value) ? value.filter((one): one is string => typeof one === 'string') : [];
}

/** The client may be right: it is this node that cannot tell. */
function notReadable(error: unknown): BarnabasError {
  const text = error instanceof Error ? error.message : String(error);
  return new BarnabasError('BROKER_NOT_AVAILABLE', `the keys that tokens are checked with cannot be read: ${text}`);
}
