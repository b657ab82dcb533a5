/**
 * Single sign-on for the console: its two routes, and the sessions that they create.
 *
 *   GET /console/oidc/login?page=…   redirects to the provider
 *   GET /console/oidc/callback       verifies the provider's response, and sets the session cookie
 *
 * A session is a sealed cookie with the principal, its groups and an expiry. It holds no token of the provider. Signing
 * out deletes the cookie, and this gateway also rejects copies of it. Cross-site requests never reach a session,
 * because the site checks their origin first.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from '@barnabas/common';
import { send, statusOf } from '@barnabas/edge/http';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { Identity } from '@barnabas/rpc';
import { CALLBACK_PATH } from '../config.js';
import type { ConsoleConfig } from '../config.js';
import { Provider } from './provider.js';
import type { SignInAttempt, VerifiedUser } from './provider.js';
import { SealedCookies } from './sealed-cookies.js';

export interface SignOnOptions {
  readonly clock: Clock;
  readonly onFailedLogin: (request: IncomingMessage) => void;
}

interface Session extends VerifiedUser {
  readonly id: string;
}

interface Pending extends SignInAttempt {
  /** The fragment of the page to return to. */
  readonly page: string;
  readonly expiresAtMs: number;
}

const [SESSION, PENDING, SIGNED_OUT] = ['barnabas-session', 'barnabas-sign-in', 'barnabas-signed-out'];
const SIGN_IN_MS = 600_000;
const SIGNED_OUT_MS = 30 * 86_400_000;
const MAX_PAGE_LENGTH = 2_000;

export class SingleSignOn {
  readonly #provider: Provider;
  readonly #cookies: SealedCookies;
  /** The console's page, as browsers reach it. */
  readonly #homeUrl: URL;
  /** The expiry of each session that was ended here, by id. */
  readonly #ended = new Map<string, number>();

  private constructor(
    issuerUrl: string,
    private readonly config: ConsoleConfig,
    private readonly parts: SignOnOptions,
  ) {
    const [clientId, redirectUrl] = [config['console.oidc.client.id'] ?? '', config['console.oidc.redirect.url'] ?? ''];
    this.#homeUrl = new URL(`${redirectUrl.slice(0, -CALLBACK_PATH.length)}/console/`);
    this.#provider = new Provider({
      issuerUrl,
      clientId,
      redirectUrl,
      clientSecret: config['console.oidc.client.secret'] ?? undefined,
      scopes: config['console.oidc.scopes'],
      userClaim: config['console.oidc.sub.claim.name'],
      groupsClaim: config['console.oidc.groups.claim.name'],
    });
    this.#cookies = new SealedCookies({
      secret: config['console.oidc.session.secret'] ?? randomBytes(32).toString('base64'),
      audience: JSON.stringify([issuerUrl, clientId, redirectUrl]),
      path: this.#homeUrl.pathname,
      isSecure: this.#homeUrl.protocol === 'https:',
    });
  }

  /** Undefined if single sign-on is not configured. */
  static of(config: ConsoleConfig, parts: SignOnOptions): SingleSignOn | undefined {
    const issuerUrl = config['console.oidc.issuer.url'];
    return issuerUrl === null ? undefined : new SingleSignOn(issuerUrl, config, parts);
  }

  /** The host name by which browsers reach the console. */
  get host(): string {
    return this.#homeUrl.hostname;
  }

  /** Returns false if `name`, the path below /console, is not a route of single sign-on. */
  async answer(name: string, query: string, response: ServerResponse): Promise<boolean> {
    if (name !== '/oidc/login' && name !== '/oidc/callback') return false;
    try {
      const location = await (name === '/oidc/login' ? this.#login(query, response) : this.#callback(query, response));
      response.writeHead(303, { location, 'content-length': 0 }).end();
    } catch (caught) {
      const error = toBarnabasError(caught);
      if (error.errorName === 'SASL_AUTHENTICATION_FAILED') this.parts.onFailedLogin(response.req);
      const text = `Sign-in failed. ${error.message}\n\nTo try again, open ${this.#homeUrl.href}\n`;
      send(response, statusOf(error) === 401 ? 403 : statusOf(error), 'text/plain; charset=utf-8', Buffer.from(text));
    }
    return true;
  }

  /** Undefined if the request has no session, or its session has ended. */
  identityOf(request: Pick<IncomingMessage, 'headers'>): Identity | undefined {
    const session = this.#cookies.get(request, SESSION) as Session | undefined;
    if (session === undefined) return undefined;
    const { id, principal, groups, expiresAtMs } = session;
    const isValid = (): boolean => this.parts.clock.now() < expiresAtMs && !this.#ended.has(id);
    return isValid() ? { principal, groups, expiresAtMs, isValid } : undefined;
  }

  /** Ends the session. The browser's next sign-in asks for credentials, even if the provider still has a session. */
  signOut(response: ServerResponse): void {
    const session = this.#cookies.get(response.req, SESSION) as Session | undefined;
    if (session === undefined) return;
    const now = this.parts.clock.now();
    for (const [id, expiresAtMs] of this.#ended) if (expiresAtMs <= now) this.#ended.delete(id);
    this.#ended.set(session.id, session.expiresAtMs);
    this.#cookies.clear(response, SESSION);
    this.#cookies.set(response, SIGNED_OUT, {}, SIGNED_OUT_MS);
  }

  async #login(query: string, response: ServerResponse): Promise<string> {
    const input = new URLSearchParams(query);
    // The cookie must be set for the host that the provider returns to. A proxy may rewrite the Host header.
    if (response.req.headers.host !== this.#homeUrl.host && !input.has('moved')) {
      input.set('moved', '1');
      return `${this.#homeUrl.href}oidc/login?${input.toString()}`;
    }
    const { url, attempt } = await this.#provider.begin(this.#cookies.get(response.req, SIGNED_OUT) !== undefined);
    const page = input.get('page') ?? '';
    const expiresAtMs = this.parts.clock.now() + SIGN_IN_MS;
    const pending: Pending = { ...attempt, page: page.length > MAX_PAGE_LENGTH ? '' : page, expiresAtMs };
    this.#cookies.set(response, PENDING, pending, SIGN_IN_MS);
    return url.href;
  }

  async #callback(query: string, response: ServerResponse): Promise<string> {
    const { clock } = this.parts;
    const pending = this.#cookies.get(response.req, PENDING) as Pending | undefined;
    this.#cookies.clear(response, PENDING);
    if (pending === undefined || pending.expiresAtMs <= clock.now()) {
      throw new BarnabasError(
        'SASL_AUTHENTICATION_FAILED',
        'This browser has not started a sign-in in the last 10 minutes. If several gateways share this address, they need the same console.oidc.session.secret.',
      );
    }
    const user = await this.#provider.finish(query, pending);
    const expiresAtMs = Math.min(user.expiresAtMs, clock.now() + this.config['console.oidc.session.max.ms']);
    const session: Session = { ...user, expiresAtMs, id: randomUUID() };
    this.#cookies.set(response, SESSION, session, expiresAtMs - clock.now());
    this.#cookies.clear(response, SIGNED_OUT);
    // Only the fragment comes from the browser, so the redirect cannot leave the console.
    const homeUrl = new URL(this.#homeUrl);
    homeUrl.hash = pending.page;
    return homeUrl.href;
  }
}
