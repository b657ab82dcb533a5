/**
 * How a port of a node that speaks another protocol than gRPC (Kafka's, PostgreSQL's) is protected: TLS, logins, who may
 * connect. What its clients do then goes through the local server.
 */
import { BarnabasError } from '@barnabas/protocol';
import { ANONYMOUS_PRINCIPAL, plainLogin } from '@barnabas/rpc';
import type { ConnectionGate, ListenerTls, PeerFacts, SaslMechanism } from '@barnabas/rpc';
import type { CallerAccess } from './local-server.js';

export interface PortAccess {
  readonly tls?: ListenerTls | undefined;
  readonly mechanisms: readonly SaslMechanism[];
  /** Whether a user of this name logs in by SCRAM-SHA-256, where passwords are taken too. Default: all do. */
  readonly usesScram?: ((user: string) => boolean) | undefined;
  /** The principal of a client that has not logged in. Throws where it must, or shows a certificate that is not taken. */
  readonly principalOf: (peer: PeerFacts) => string;
  /** Whether everyone may come in. */
  readonly isOpen: boolean;
  readonly gate?: ConnectionGate | undefined;
  readonly maxConnections?: number | undefined;
  /** Kafka's connections.max.reauth.ms: a login holds for so long. 0 and undefined: as long as its credentials. */
  readonly maxReauthMs?: number | undefined;
  /** A connection without requests ends after this long. Default 600,000. */
  readonly maxIdleMs?: number | undefined;
}

/** As callers of HTTP are treated: without TLS, and by password where one is asked for. */
export function accessOf({ authenticator, refusal }: CallerAccess): PortAccess {
  return {
    // Where no password is asked for, any is taken.
    mechanisms: refusal === undefined ? [plainLogin((value) => authenticator?.authenticate(`Basic ${value}`))] : [],
    principalOf() {
      if (refusal !== undefined) throw new BarnabasError('CLUSTER_AUTHORIZATION_FAILED', refusal);
      if (authenticator === undefined) return ANONYMOUS_PRINCIPAL;
      throw new BarnabasError('SASL_AUTHENTICATION_FAILED', 'the client has not logged in, as this port asks for');
    },
    isOpen: authenticator === undefined && refusal === undefined,
  };
}
