/**
 * Single sign-on for the console: its two routes, and the sessions that they create.
 *
 *   GET /console/oidc/login?page=…   redirects to the provider
 *   GET /console/oidc/callback       verifies the provider's response, and sets the session cookie
 *
 * Each sign-in in progress has its own cookie, so several tabs can sign in at once. Cross-site requests never reach a
 * session (sessions.ts), because the site checks their origin first.
 */
import { createHash, randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { send, statusOf } from '@barnabas/edge/http';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { Identity } from '@barnabas/rpc';
import { CALLBACK_PATH } from '../config.js';
import type { ConsoleConfig } from '../config.js';
import { Provider } from './provider.js';
import type { SignInAttempt } from './provider.js';
import { SealedCookies } from './sealed-cookies.js';
import { Sessions } from './sessions.js';
import type { SessionParts } from './sessions.js';

export interface SignOnOptions extends SessionParts {
  readonly onFailedLogin: (request: IncomingMessage) => void;
}

interface Pending extends SignInAttempt {
  /** The fragment of the page to return to. */
  readonly page: string;
  readonly expiresAtMs: number;
}

const [PENDING, SIGNED_OUT] = ['barnabas-sign-in', 'barnabas-signed-out'];
const SIGN_IN_MS = 600_000;
const SIGNED_OUT_MS = 30 * 86_400_000;
/** These keep the headers within the default limits of nginx. About ten sign-ins can be in progress. */
const MAX_PAGE_LENGTH = 1_500;
const MAX_PENDING_LENGTH = 3_000;

const pendingCookie = (state: string): string =>
  `${PENDING}-${createHash('sha256').update(state).digest('hex').slice(0, 12)}`;

export class SingleSignOn {
  readonly #provider: Provider;
  readonly #cookies: SealedCookies;
  /** The console's page, as browsers reach it. */
  readonly #homeUrl: URL;
  readonly #sessions: Sessions;

  private constructor(
    issuerUrl: string,
    config: ConsoleConfig,
    private readonly parts: SignOnOptions,
  ) {
    const [clientId, redirectUrl] = [config['console.oidc.client.id'] ?? '', config['console.oidc.redirect.url'] ?? ''];
    this.#homeUrl = new URL(`${redirectUrl.slice(0, -CALLBACK_PATH.length)}/console/`);
    this.#provider = new Provider({
      issuerUrl,
      clientId,
      redirectUrl,
      // A Secret that is created from a file ends with a line break.
      clientSecret: config['console.oidc.client.secret']?.replace(/[\r\n]+$/, ''),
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
    this.#sessions = new Sessions(this.#cookies, config['console.oidc.session.max.ms'], parts);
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
  identityOf(request: Pick<IncomingMessage, 'headers'>): Promise<Identity | undefined> {
    return this.#sessions.identityOf(request);
  }

  /** Ends the session. The browser's next sign-in asks for credentials, even if the provider still has a session. */
  async signOut(response: ServerResponse): Promise<void> {
    if (!this.#sessions.hasCookie(response.req)) return;
    this.#cookies.set(response, SIGNED_OUT, {}, SIGNED_OUT_MS);
    await this.#sessions.end(response);
  }

  close(): void {
    this.#sessions.close();
  }

  async #login(query: string, response: ServerResponse): Promise<string> {
    const input = new URLSearchParams(query);
    if (input.toString().length > MAX_PAGE_LENGTH) input.delete('page');
    // The cookie must be set for the host that the provider returns to. A proxy may rewrite the Host header.
    if (response.req.headers.host !== this.#homeUrl.host && !input.has('moved')) {
      input.set('moved', '1');
      return `${this.#homeUrl.href}oidc/login?${input.toString()}`;
    }
    const { url, attempt } = await this.#provider.begin(this.#cookies.get(response.req, SIGNED_OUT) !== undefined);
    const page = input.get('page') ?? '';
    const expiresAtMs = this.parts.clock.now() + SIGN_IN_MS;
    const pending: Pending = { ...attempt, page, expiresAtMs };
    this.#cookies.trim(response, `${PENDING}-`, MAX_PENDING_LENGTH);
    this.#cookies.set(response, pendingCookie(attempt.state), pending, SIGN_IN_MS);
    // During an upgrade, the callback may reach a gateway that knows only this name.
    if (!this.parts.store.isSupported()) this.#cookies.set(response, PENDING, { ...pending, page: '' }, SIGN_IN_MS);
    return url.href;
  }

  async #callback(query: string, response: ServerResponse): Promise<string> {
    const { clock } = this.parts;
    const name = pendingCookie(new URLSearchParams(query).get('state') ?? '');
    const pending = (this.#cookies.get(response.req, name) ?? this.#cookies.get(response.req, PENDING)) as
      | Pending
      | undefined;
    this.#cookies.clear(response, name);
    this.#cookies.clear(response, PENDING);
    if (pending === undefined || pending.expiresAtMs <= clock.now()) {
      throw new BarnabasError(
        'SASL_AUTHENTICATION_FAILED',
        'This browser has not started a sign-in in the last 10 minutes. If several gateways share this address, they need the same console.oidc.session.secret.',
      );
    }
    await this.#sessions.begin(response, await this.#provider.finish(query, pending));
    this.#cookies.clear(response, SIGNED_OUT);
    // Only the fragment comes from the browser, so the redirect cannot leave the console.
    const homeUrl = new URL(this.#homeUrl);
    homeUrl.hash = pending.page;
    return homeUrl.href;
  }
}
