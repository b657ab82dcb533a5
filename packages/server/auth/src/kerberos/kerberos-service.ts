/**
 * Kerberos (GSSAPI) authentication over gRPC. Other protocols use kerberos/gssapi-login.ts. A client sends its ticket
 * once to AuthenticationService/Authenticate and gets a token for `authorization: Bearer`, as with SCRAM.
 *
 * All nodes share one service principal and keytab, since a client may be routed to any of them. Tokens are signed with
 * a key derived from the keytab, so a token is valid on every node. After the keytab is replaced, a running node signs
 * with the new key, and accepts tokens of the previous keys until they have expired.
 *
 * The npm package `kerberos` implements the protocol. It is loaded only if GSSAPI is configured.
 */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { SECRET_CHECK_MS } from '@barnabas/common';
import type { Identity, KerberosContext, KerberosLibrary, Mechanism } from '@barnabas/rpc';
import { hostBased, loadKerberos, notAuthenticated } from '@barnabas/rpc';
import type { KerberosAcceptor } from './acceptor.js';
import type { KerberosNames } from './kerberos-names.js';
import { parseKeytab } from './keytab.js';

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

const signingKeyOf = (keytab: Buffer): Buffer => createHash('sha256').update('barnabas token').update(keytab).digest();
const sign = (key: Buffer, body: string): string => createHmac('sha256', key).update(body).digest('base64url');

export class KerberosService implements Mechanism {
  readonly scheme = 'bearer';
  readonly #library: KerberosLibrary;
  readonly #service: string;
  #key: Buffer;
  #keyReadAt: number;
  #previousKeys: readonly { readonly key: Buffer; readonly until: number }[] = [];

  constructor(private readonly options: KerberosServiceOptions) {
    this.#service = hostBased(options.service);
    this.#key = signingKeyOf(readFileSync(options.keytab));
    this.#keyReadAt = this.#now();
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
    return { message: message ?? '', token: `${PREFIX}${body}.${sign(this.#currentKey(), body)}`, lifetimeMs };
  }

  async authenticate(value: string): Promise<Identity> {
    const [, body = '', signature = ''] = value.split('.');
    const isSignedWith = (key: Buffer): boolean => {
      const [expected, actual] = [Buffer.from(sign(key, body)), Buffer.from(signature)];
      return expected.length === actual.length && timingSafeEqual(expected, actual);
    };
    const isAccepted =
      isSignedWith(this.#currentKey()) ||
      this.#previousKeys.some(({ key, until }) => this.#now() < until && isSignedWith(key));
    if (!isAccepted) throw notAuthenticated();
    const { user, until } = JSON.parse(Buffer.from(body, 'base64url').toString('utf8')) as Token;
    const isValid = () => this.#now() < until;
    if (!isValid()) throw notAuthenticated();
    return { principal: `User:${user}`, isValid };
  }

  #userOf(principal: string): string {
    const index = principal.lastIndexOf('@');
    return this.options.names.userOf(principal.slice(0, index), principal.slice(index + 1));
  }

  #currentKey(): Buffer {
    const now = this.#now();
    if (Math.abs(now - this.#keyReadAt) < SECRET_CHECK_MS) return this.#key;
    this.#keyReadAt = now;
    try {
      const keytab = readFileSync(this.options.keytab);
      // Anyone could derive the key of a file that has no secret yet.
      parseKeytab(keytab);
      const key = signingKeyOf(keytab);
      if (key.equals(this.#key)) return key;
      // Counted from the file's change, because an idle node may notice that much later.
      const previous = { key: this.#key, until: Math.min(now, statSync(this.options.keytab).ctimeMs) + TOKEN_MS };
      this.#previousKeys = [previous, ...this.#previousKeys.filter(({ until }) => now < until)];
      this.#key = key;
    } catch {
      // The file is being replaced. If it stays unreadable, the Kerberos library rejects new tickets.
    }
    return this.#key;
  }

  #now(): number {
    return this.options.now?.() ?? Date.now();
  }
}
