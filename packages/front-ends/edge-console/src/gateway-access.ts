/** The console's access to the gateway on behalf of one caller. */
import { BarnabasClient } from '@barnabas/client';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { ANONYMOUS_PRINCIPAL } from '@barnabas/rpc';
import type { ServiceClient } from '@barnabas/rpc';
import { addressOfHttpCaller, LOCAL_ADDRESS } from '@barnabas/edge/local-server';
import type { Admitted, LocalServer, HttpCaller } from '@barnabas/edge/local-server';
import type { RecentChanges } from './recent-changes.js';
import type { SingleSignOn } from './sign-on/single-sign-on.js';

const CLIENT_ID = 'console';
/** The maximum time that a page waits. */
const TIMEOUT_MS = 15_000;

/** The REST API of the Connect workers. */
export interface ConnectWorkers {
  /** Without a trailing slash. */
  readonly url: string;
  /** USER:PASSWORD, if the workers require authentication. */
  readonly login: string | undefined;
  /** The URL was not configured, so a worker there may belong to another cluster. */
  readonly isDefault?: boolean;
}

/** One caller's view of the gateway, for the duration of one request. */
export interface CallerView {
  readonly principal: string;
  readonly address: string;
  /** False if the gateway does not require credentials. */
  readonly isSignedIn: boolean;
  /** The remaining lifetime of the credentials, if they expire. */
  readonly expiresInMs: number | undefined;
  readonly client: BarnabasClient;
  readonly log: ServiceClient<v1.LogServiceDefinition>;
  readonly security: ServiceClient<v1.SecurityServiceDefinition>;
  readonly shares: ServiceClient<v1.ShareServiceDefinition>;
  readonly history: ServiceClient<v1.HistoryServiceDefinition>;
  /** The cluster changes that this gateway has observed. `permits` determines which of them the caller may see. */
  readonly changes: Pick<RecentChanges, 'sinceMs' | 'all'>;
  readonly permits: Admitted['permits'];
  readonly permitsOnSomeTopic: Admitted['permitsOnSomeTopic'];
  readonly startBrowsing: Admitted['startBrowsing'];
  readonly connect: ConnectWorkers;
  /** Throws once the credentials have expired. Long-running requests call it. */
  check(): void;
  close(): Promise<void>;
}

/** With single sign-on, a session counts unless the request has credentials of its own, and nobody is anonymous. */
async function admit(localServer: LocalServer, from: HttpCaller, signOn: SingleSignOn | undefined): Promise<Admitted> {
  if (signOn === undefined) return localServer.admit(from, CLIENT_ID);
  const identity = from.headers.authorization === undefined ? await signOn.identityOf(from) : undefined;
  if (identity !== undefined) {
    return localServer.open({
      identity,
      principal: identity.principal,
      address: addressOfHttpCaller(from),
      clientId: CLIENT_ID,
    });
  }
  const signInNeeded = new BarnabasError('SASL_AUTHENTICATION_FAILED', 'The console requires you to sign in');
  const admitted = await localServer.admit(from, CLIENT_ID).catch((error: unknown) => {
    // The gateway's listeners require a certificate, but a session would do as well.
    throw error instanceof BarnabasError && error.errorName === 'CLUSTER_AUTHORIZATION_FAILED' ? signInNeeded : error;
  });
  if (admitted.principal !== ANONYMOUS_PRINCIPAL) return admitted;
  admitted.connector.close();
  throw signInNeeded;
}

/** Throws SASL_AUTHENTICATION_FAILED if credentials are required and are missing or invalid. */
export async function viewOf(
  localServer: LocalServer,
  from: HttpCaller,
  { connect, changes }: Pick<CallerView, 'connect' | 'changes'>,
  signOn?: SingleSignOn,
): Promise<CallerView> {
  const admitted = await admit(localServer, from, signOn);
  const { identity, principal, caller, channel, permits, permitsOnSomeTopic, startBrowsing, connector } = admitted;
  const { clock, timers, random } = localServer.environment;
  const client = new BarnabasClient({
    bootstrap: LOCAL_ADDRESS,
    route: 'bootstrap',
    connector,
    defaultApiTimeoutMs: TIMEOUT_MS,
    requestTimeoutMs: TIMEOUT_MS,
    environment: { clock, timers, random },
  });
  return {
    principal,
    address: caller?.address ?? '',
    isSignedIn: identity !== undefined,
    expiresInMs: identity?.expiresAtMs === undefined ? undefined : identity.expiresAtMs - clock.now(),
    client,
    log: channel.client(v1.LogServiceDefinition),
    security: channel.client(v1.SecurityServiceDefinition),
    shares: channel.client(v1.ShareServiceDefinition),
    history: channel.client(v1.HistoryServiceDefinition),
    changes,
    permits,
    permitsOnSomeTopic,
    startBrowsing,
    connect,
    check() {
      if (identity?.isValid() === false) {
        throw new BarnabasError(
          'SASL_AUTHENTICATION_FAILED',
          'The credentials for this request have expired. Sign in again.',
        );
      }
    },
    async close() {
      await client.close(0);
      connector.close();
    },
  };
}
