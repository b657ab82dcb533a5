/**
 * Console sessions. A session is a sealed cookie with the principal, its groups and an expiry, and holds no token of
 * the provider. Two kinds of state are shared by all gateways:
 *
 *   groups/HASH   a list of groups that is too long for the header limits of proxies
 *   ended/ID      a session that has been signed out
 *
 * A session ends with the store in which it began, because another store does not know whether it was signed out.
 */
import { createHash, randomUUID } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock, Timers } from '@barnabas/common';
import type { SessionStore } from '@barnabas/edge/local-server';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { Identity } from '@barnabas/rpc';
import type { VerifiedUser } from './provider.js';
import type { SealedCookies } from './sealed-cookies.js';

export interface SessionParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly store: SessionStore;
}

interface StoredGroups {
  readonly key: string;
  readonly offset: number;
  /** Not a field of the session, so that a release which cannot load the groups rejects the cookie. */
  readonly expiresAtMs: number;
}

type Session = { readonly id: string; readonly storeId?: string | undefined } & (
  | VerifiedUser
  | { readonly principal: string; readonly stored: StoredGroups }
);

const COOKIE = 'barnabas-session';
/** By default, nginx allows 4 KiB for all response headers, and 8 KiB for all cookies of a request. */
const MAX_INLINE_BYTES = 1_024;
const RETRY_MS = 5_000;

const expiryOf = (session: Session): number => ('stored' in session ? session.stored : session).expiresAtMs;

export class Sessions {
  /** The sessions that were ended here, with their expiry. They are rejected even if the store is unavailable. */
  readonly #ended = new Map<string, number>();
  #isClosed = false;

  constructor(
    private readonly cookies: SealedCookies,
    private readonly maxMs: number,
    private readonly parts: SessionParts,
  ) {}

  async begin(response: ServerResponse, user: VerifiedUser): Promise<void> {
    const { clock, store } = this.parts;
    const { principal, groups } = user;
    const expiresAtMs = Math.min(user.expiresAtMs, clock.now() + this.maxMs);
    // A sign-in in a second tab continues the session, so that one sign-out ends both cookies.
    const previous = this.#read(response.req);
    const id = previous?.principal === principal && this.#isValid(previous) ? previous.id : randomUUID();
    const text = JSON.stringify(groups);
    let session: Session = { id, principal, groups, expiresAtMs };
    if (Buffer.byteLength(text) > MAX_INLINE_BYTES && store.isSupported()) {
      const key = `groups/${createHash('sha256').update(text).digest('base64url')}`;
      session = { id, principal, stored: { key, offset: await store.put(key, text, expiresAtMs), expiresAtMs } };
    }
    this.cookies.set(response, COOKIE, { ...session, storeId: store.id() }, expiresAtMs - clock.now());
  }

  /** Undefined if the request has no session, or its session has ended. */
  async identityOf(request: Pick<IncomingMessage, 'headers'>): Promise<Identity | undefined> {
    const session = this.#read(request);
    if (session === undefined || !this.#isValid(session)) return undefined;
    const groups = 'stored' in session ? await this.#load(session.stored) : session.groups;
    const isValid = (): boolean => this.#isValid(session);
    if (groups === undefined || !isValid()) return undefined;
    return { principal: session.principal, groups, expiresAtMs: expiryOf(session), isValid };
  }

  hasCookie(request: Pick<IncomingMessage, 'headers'>): boolean {
    return this.#read(request) !== undefined;
  }

  /** Deletes the cookie in any case. Rejects if other gateways could not be notified, and then keeps trying. */
  async end(response: ServerResponse): Promise<void> {
    const session = this.#read(response.req);
    if (session === undefined) return;
    this.cookies.clear(response, COOKIE);
    const now = this.parts.clock.now();
    if (expiryOf(session) <= now) return;
    for (const [id, expiresAtMs] of this.#ended) if (expiresAtMs <= now) this.#ended.delete(id);
    if (this.#ended.has(session.id)) return;
    const untilMs = Math.max(expiryOf(session), now + this.maxMs);
    this.#ended.set(session.id, untilMs);
    await this.#publishEnd(session.id, untilMs).catch((error: unknown) => {
      throw new BarnabasError(
        'BROKER_NOT_AVAILABLE',
        `This browser is signed out, but other gateways have not been notified yet. The gateway keeps trying. ${toBarnabasError(error).message}`,
      );
    });
  }

  close(): void {
    this.#isClosed = true;
  }

  async #publishEnd(id: string, untilMs: number): Promise<void> {
    const { clock, timers, store } = this.parts;
    if (this.#isClosed || clock.now() >= untilMs) return;
    try {
      if (store.get(`ended/${id}`) === undefined && store.isSupported()) await store.put(`ended/${id}`, '', untilMs);
    } catch (error) {
      // The user has received the first error.
      timers.after(RETRY_MS, () => void this.#publishEnd(id, untilMs).catch(() => undefined));
      throw error;
    }
  }

  #read(request: Pick<IncomingMessage, 'headers'>): Session | undefined {
    return this.cookies.get(request, COOKIE) as Session | undefined;
  }

  #isValid(session: Session): boolean {
    const { clock, store } = this.parts;
    if (session.storeId !== undefined && session.storeId !== store.id()) return false;
    return (
      clock.now() < expiryOf(session) && !this.#ended.has(session.id) && store.get(`ended/${session.id}`) === undefined
    );
  }

  async #load({ key, offset }: StoredGroups): Promise<readonly string[] | undefined> {
    const { store } = this.parts;
    if (store.get(key) === undefined) await store.catchUp(offset);
    const text = store.get(key);
    return text === undefined ? undefined : (JSON.parse(text) as string[]);
  }
}
