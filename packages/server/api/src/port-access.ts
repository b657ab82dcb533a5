/**
 * Security settings for a non-gRPC port, such as the Kafka or PostgreSQL port: TLS, authentication and connection
 * limits. Requests from its clients then go through the local server.
 */
import { BarnabasError } from '@barnabas/protocol';
import { ANONYMOUS_PRINCIPAL, plainLogin } from '@barnabas/rpc';
import type { ConnectionGate, ListenerTls, PeerFacts, SaslMechanism } from '@barnabas/rpc';
import type { CallerAccess } from './local-server.js';

export interface PortAccess {
  readonly tls?: ListenerTls | undefined;
  readonly mechanisms: readonly SaslMechanism[];
  /**
   * Whether this user authenticates with SCRAM-SHA-256 when plain passwords are also accepted. Default: all users do.
   */
  readonly usesScram?: ((user: string) => boolean) | undefined;
  /** Returns the principal of a client without SASL. Throws if SASL is required or the certificate is not accepted. */
  readonly principalOf: (peer: PeerFacts) => string;
  /** Returns the groups of a client without SASL. */
  readonly groupsOf?: ((peer: PeerFacts) => readonly string[] | undefined) | undefined;
  /** Whether clients are accepted without authentication. */
  readonly isOpen: boolean;
  readonly gate?: ConnectionGate | undefined;
  readonly maxConnections?: number | undefined;
  /**
   * Kafka's connections.max.reauth.ms: the session lifetime. If 0 or undefined, a session lasts as long as its
   * credentials.
   */
  readonly maxReauthMs?: number | undefined;
  /** Idle connections are closed after this many milliseconds. Default 600,000. */
  readonly maxIdleMs?: number | undefined;
}

/** Returns settings that match those for HTTP callers: no TLS, and password authentication if it is required. */
export function accessOf({ authenticator, refusal }: CallerAccess): PortAccess {
  return {
    // If no password is required, any password is accepted.
    mechanisms: refusal === undefined ? [plainLogin((value) => authenticator?.authenticate(`Basic ${value}`))] : [],
    principalOf() {
      if (refusal !== undefined) throw new BarnabasError('CLUSTER_AUTHORIZATION_FAILED', refusal);
      if (authenticator === undefined) return ANONYMOUS_PRINCIPAL;
      throw new BarnabasError(
        'SASL_AUTHENTICATION_FAILED',
        'This port requires authentication, and the client has not authenticated',
      );
    },
    isOpen: authenticator === undefined && refusal === undefined,
  };
}
