/**
 * Authenticates the callers of one listener: by client certificate, by the credentials in a call's `authorization`
 * header, or not at all. Each connection is examined once, and authenticators cache credentials.
 *
 * Invariants:
 *   AD1  no handler runs before its caller is determined
 *   AD2  a stream ends within REAUTH_INTERVAL_MS after the credentials that opened it become invalid
 */
import type { Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { ANONYMOUS_PRINCIPAL, ConnectionCallers } from './caller.js';
import type { Forwarding } from './caller.js';
import type { StreamEnd } from './stream-base.js';
import type { AlternativeName } from './tls/alternative-names.js';

/** An authenticated identity. */
export interface Identity {
  /** `User:name`. */
  readonly principal: string;
  /** Whether the caller authenticated with one of the principal's delegation tokens. */
  readonly isByToken?: boolean;
  /** The groups that the credentials claim. */
  readonly groups?: readonly string[];
  /** The expiry time in epoch milliseconds, if the credentials specify one. */
  readonly expiresAtMs?: number;
  /** Returns false once the credentials have expired or the user has been deleted. */
  isValid(): boolean;
}

/** Verifies the credentials in a call's headers. */
export interface Authenticator {
  /**
   * Verifies the `authorization` header's value. Throws SASL_AUTHENTICATION_FAILED. Cached results return
   * synchronously. `address` is the client's, for reporting failures.
   */
  authenticate(authorization: string | undefined, address?: string): Identity | Promise<Identity>;
}

/** Derives an identity from a client certificate's subject (RFC 2253) and alternative names. */
export interface CertificateMapping {
  /**
   * If absent, certificates are ignored. If there is also an authenticator, this applies only to calls with a trusted
   * certificate and no credentials.
   */
  readonly principalOf?: ((subject: string, names?: readonly AlternativeName[]) => string) | undefined;
  readonly groupsOf?: ((subject: string, names?: readonly AlternativeName[]) => readonly string[]) | undefined;
}

/** How a listener identifies its callers. */
export interface ListenerIdentity extends CertificateMapping {
  /** The listener name, as in Kafka: `CLIENT`, for example. */
  readonly name: string;
  /** For SASL_PLAINTEXT and SASL_SSL. */
  readonly authenticator?: Authenticator | undefined;
  /** Whether an authenticated principal may call on behalf of others. By default none may. */
  readonly mayForward?: ((principal: string) => boolean) | undefined;
  /** Whether a principal may use the listener at all. By default every identified caller may. */
  readonly admits?: ((principal: string) => boolean) | undefined;
  /** The listener is only for clients. Without authentication, no caller is treated as a node. */
  readonly isForClients?: boolean | undefined;
}

/** The transport's information about the remote end of a connection. */
export interface PeerFacts {
  /** Without a port. */
  readonly address: string;
  /** The client's certificate, if it presented one. */
  readonly certificate?:
    | { readonly subject: string; readonly names?: readonly AlternativeName[]; readonly isTrusted: boolean }
    | undefined;
}

/** Interval at which streams are checked for invalid credentials. */
export const REAUTH_INTERVAL_MS = 5_000;

/** The admission of one call. `admit` must determine the caller before `callers` is read. */
export interface CallAdmission {
  admit(authorization: () => string | undefined): Promise<void> | undefined;
  callers(): ConnectionCallers;
  /** Called when a streaming call has been admitted. */
  opened(stream: StreamEnd<unknown, unknown>): void;
}

export class ListenerAdmission {
  /** By connection, then by principal. */
  readonly #connections = new WeakMap<object, Connection>();
  readonly #streams = new Map<StreamEnd<unknown, unknown>, Identity>();
  #isRechecking = false;

  constructor(
    private readonly listener: ListenerIdentity,
    private readonly timers: Timers,
  ) {}

  /** `connection` is undefined if it has already closed. */
  call(connection: object | undefined, facts: () => PeerFacts): CallAdmission {
    const { authenticator } = this.listener;
    const peer = this.#connection(connection, facts);
    if (authenticator === undefined) {
      return {
        admit: () => {
          if (peer.rejection !== undefined) throw peer.rejection;
          return undefined;
        },
        callers: () => peer.callersOf(peer.principal, false, peer.groups),
        opened() {},
      };
    }
    let identity: Identity | undefined;
    const settle = (authenticated: Identity): undefined => {
      if (this.listener.admits?.(authenticated.principal) === false)
        throw principalNotAllowed(this.listener, authenticated.principal);
      identity = authenticated;
    };
    return {
      admit: (authorization) => {
        const credentials = authorization();
        if (credentials === undefined && peer.certified !== undefined) return settle(peer.certified());
        const response = authenticator.authenticate(credentials, peer.address);
        return response instanceof Promise ? response.then(settle) : settle(response);
      },
      // Health checks are served without credentials.
      callers: () => peer.callersOf(identity?.principal ?? ANONYMOUS_PRINCIPAL, identity?.isByToken, identity?.groups),
      opened: (stream) => {
        if (identity === undefined) return;
        this.#streams.set(stream, identity);
        this.#recheckCredentials();
      },
    };
  }

  #connection(connection: object | undefined, facts: () => PeerFacts): Connection {
    const known = connection === undefined ? undefined : this.#connections.get(connection);
    if (known !== undefined) return known;
    const fresh = new Connection(this.listener, facts());
    if (connection !== undefined) this.#connections.set(connection, fresh);
    return fresh;
  }

  /** Repeats as long as there are open streams. */
  #recheckCredentials(): void {
    if (this.#isRechecking || this.#streams.size === 0) return;
    this.#isRechecking = true;
    this.timers.after(REAUTH_INTERVAL_MS, () => {
      this.#isRechecking = false;
      for (const [stream, identity] of this.#streams) {
        if (stream.isOver) this.#streams.delete(stream);
        else if (!identity.isValid()) {
          this.#streams.delete(stream);
          stream.end(credentialsExpired());
        }
      }
      this.#recheckCredentials();
    });
  }
}

/**
 * Returns the principal of the connection itself, ignoring per-call credentials. Throws for an untrusted certificate.
 */
export function principalOfPeer({ principalOf }: Pick<ListenerIdentity, 'principalOf'>, peer: PeerFacts): string {
  const { certificate } = peer;
  if (principalOf === undefined || certificate === undefined) return ANONYMOUS_PRINCIPAL;
  if (!certificate.isTrusted) throw untrustedError(certificate.subject);
  return principalOf(certificate.subject, certificate.names);
}

/** The groups of a client that its certificate identifies. Undefined if certificates carry no groups. */
export function groupsOfPeer(
  { groupsOf }: CertificateMapping,
  { certificate }: PeerFacts,
): readonly string[] | undefined {
  return certificate?.isTrusted === true ? groupsOf?.(certificate.subject, certificate.names) : undefined;
}

/**
 * Whether a client without credentials is identified by its certificate, on a listener that otherwise requires them.
 */
export function isCertified(
  { principalOf }: Pick<ListenerIdentity, 'principalOf'>,
  { certificate }: PeerFacts,
): boolean {
  return principalOf !== undefined && certificate?.isTrusted === true;
}

class Connection {
  readonly principal: string;
  readonly groups: readonly string[] | undefined;
  /** The certificate's identity, for calls without credentials; undefined if credentials are required. */
  readonly certified: (() => Identity) | undefined;
  readonly rejection: BarnabasError | undefined;
  readonly #callers = new Map<string, ConnectionCallers>();

  constructor(
    private readonly listener: ListenerIdentity,
    private readonly peer: PeerFacts,
  ) {
    const { authenticator } = listener;
    let principal = ANONYMOUS_PRINCIPAL;
    let rejection: BarnabasError | undefined;
    if (authenticator === undefined) {
      try {
        principal = principalOfPeer(listener, peer);
        this.groups = groupsOfPeer(listener, peer);
      } catch (error) {
        if (!(error instanceof BarnabasError)) throw error;
        rejection = error;
      }
    }
    if (authenticator === undefined && listener.admits?.(principal) === false) {
      rejection ??= principalNotAllowed(listener, principal);
    }
    this.principal = principal;
    this.rejection = rejection;
    let identity: Identity | undefined;
    this.certified = isCertified(listener, peer) ? () => (identity ??= certifiedIdentity(listener, peer)) : undefined;
  }

  get address(): string {
    return this.peer.address;
  }

  callersOf(principal: string, isByToken = false, groups?: readonly string[]): ConnectionCallers {
    const key = isByToken || groups !== undefined ? JSON.stringify([principal, isByToken, groups]) : principal;
    const existing = this.#callers.get(key);
    if (existing !== undefined) return existing;
    const { name } = this.listener;
    const callers = new ConnectionCallers(
      principal,
      name,
      this.peer.address,
      this.#forwardingOf(principal),
      isByToken,
      groups,
    );
    this.#callers.set(key, callers);
    return callers;
  }

  #forwardingOf(principal: string): Forwarding {
    const { authenticator, principalOf, mayForward, isForClients = false } = this.listener;
    if (authenticator === undefined && principalOf === undefined) return isForClients ? 'own-calls' : 'client-id';
    return mayForward?.(principal) === true ? 'everything' : 'nothing';
  }
}

/** It stays valid, because the server closes the connection when the certificate expires. */
function certifiedIdentity(mapping: CertificateMapping, peer: PeerFacts): Identity {
  const groups = groupsOfPeer(mapping, peer);
  return { principal: principalOfPeer(mapping, peer), ...(groups && { groups }), isValid: () => true };
}

function principalNotAllowed({ name }: ListenerIdentity, principal: string): BarnabasError {
  return new BarnabasError(
    'CLUSTER_AUTHORIZATION_FAILED',
    `Listener ${name} accepts only cluster nodes, and ${principal} is not in barnabas.node.principals`,
  );
}

function untrustedError(subject: string): BarnabasError {
  return new BarnabasError(
    'SASL_AUTHENTICATION_FAILED',
    `The client certificate (${subject}) has expired or is not signed by a CA that this listener trusts`,
  );
}

/** Retriable, so that a client with newer credentials reconnects with them. */
function credentialsExpired(): BarnabasError {
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    'The credentials of this stream have expired or been revoked. Reopen the stream with valid credentials.',
  );
}
