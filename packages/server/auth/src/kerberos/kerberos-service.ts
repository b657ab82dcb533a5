/**
 * Kerberos (GSSAPI) authentication over gRPC. Other protocols use kerberos/gssapi-login.ts. A client sends its ticket
 * once to AuthenticationService/Authenticate and gets a token for `authorization: Bearer`, as with SCRAM.
 *
 * All nodes share one service principal and keytab, since a client may be routed to any of them. Tokens are signed with
 * a key derived from the keytab, so a token is valid on every node until it expires or the keytab is replaced.
 *
 * The npm package `kerberos` implements the protocol. It is loaded only if GSSAPI is configured.
 */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Identity, KerberosContext, KerberosLibrary, Mechanism } from '@barnabas/rpc';
import { hostBased, loadKerberos, notAuthenticated } from '@barnabas/rpc';
import type { KerberosAcceptor } from './acceptor.js';
import type { KerberosNames } from './kerberos-names.js';

export interface KerberosServiceOptions {
  /** sasl.kerberos.service.name, for example `barnabas/castle.example.org`. */
  readonly service: string;
  readonly keytab: string;
  readonly names: KerberosNames;
  /** Reads a ticket's expiry, which the library does not report. */
  readonly acceptor?: Pick<KerberosAcceptor, 'expiryOf'>;
  readonly library?: KerberosLibrary;
  /** Epoch milliseconds. */
  readonly now?: () => number;
}

interface Token {
  readonly user: string;
  readonly until: number;
}

const TOKEN_MS = 3_600_000;
const PREFIX = 'gssapi.';

export class KerberosService implements Mechanism {
  readonly scheme = 'bearer';
  readonly #library: KerberosLibrary;
  readonly #service: string;
  readonly #key: Buffer;

  constructor(private readonly options: KerberosServiceOptions) {
    this.#service = hostBased(options.service);
    this.#key = createHash('sha256').update('barnabas token').update(readFileSync(options.keytab)).digest();
    // This variable is the only way to pass the keytab's path to the MIT library.
    process.env['KRB5_KTNAME'] = options.keytab;
    this.#library = options.library ?? loadKerberos();
  }

  readonly takes = (value: string): boolean => value.startsWith(PREFIX);

  /** Exchanges a ticket for a token. The returned `message` lets the client authenticate the server. */
  async accept(ticket: string): Promise<{ message: string; token: string; lifetimeMs: number }> {
    let context: KerberosContext;
    let message: string | null;
    try {
      context = await this.#library.initializeServer(this.#service);
      message = await context.step(ticket);
    } catch {
      throw notAuthenticated();
    }
    if (!context.contextComplete) throw notAuthenticated();
    const expiresAtMs = this.options.acceptor?.expiryOf(Buffer.from(ticket, 'base64')) ?? Infinity;
    const lifetimeMs = Math.max(0, Math.min(TOKEN_MS, expiresAtMs - this.#now()));
    const token: Token = { user: this.#userOf(context.username), until: this.#now() + lifetimeMs };
    const body = Buffer.from(JSON.stringify(token)).toString('base64url');
    return { message: message ?? '', token: `${PREFIX}${body}.${this.#sign(body)}`, lifetimeMs };
  }

  async authenticate(value: string): Promise<Identity> {
    const [, body = '', signature = ''] = value.split('.');
    const [expected, actual] = [Buffer.from(this.#sign(body)), Buffer.from(signature)];
    if (expected.length !== actual.length || !timingSafeEqual(expected, actual)) throw notAuthenticated();
    const { user, until } = JSON.parse(Buffer.from(body, 'base64url').toString('utf8')) as Token;
    const isValid = () => this.#now() < until;
    if (!isValid()) throw notAuthenticated();
    return { principal: `User:${user}`, isValid };
  }

  #userOf(principal: string): string {
    const index = principal.lastIndexOf('@');
    return this.options.names.userOf(principal.slice(0, index), principal.slice(index + 1));
  }

  #sign(body: string): string {
    return createHmac('sha256', this.#key).update(body).digest('base64url');
  }

  #now(): number {
    return this.options.now?.() ?? Date.now();
  }
}
