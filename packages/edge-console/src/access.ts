/** The console's access to the gateway on behalf of one caller. */
import { BarnabasClient } from '@barnabas/client';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';
import { LOCAL_ADDRESS } from '@barnabas/edge/local-server';
import type { Admitted, LocalServer, HttpCaller } from '@barnabas/edge/local-server';
import type { RecentChanges } from './recent-changes.js';

const CLIENT_ID = 'console';
/** A page waits no longer. */
const TIMEOUT_MS = 15_000;

/** The REST interface of Connect's workers. */
export interface ConnectWorkers {
  /** Without a slash at its end. */
  readonly url: string;
  /** USER:PASSWORD, if they ask for them. */
  readonly login: string | undefined;
  /** The URL was not configured, so a worker there may belong to another cluster. */
  readonly isDefault?: boolean;
}

/** The gateway as one caller sees it, for the time of one request. */
export interface CallerView {
  readonly principal: string;
  /** False: the gateway asks for no credentials. */
  readonly isSignedIn: boolean;
  readonly client: BarnabasClient;
  readonly log: ServiceClient<v1.LogServiceDefinition>;
  readonly history: ServiceClient<v1.HistoryServiceDefinition>;
  /** What has changed in the cluster, as this gateway has seen it: `permits` says what of it the caller may know. */
  readonly changes: Pick<RecentChanges, 'sinceMs' | 'all'>;
  readonly permits: Admitted['permits'];
  readonly connect: ConnectWorkers;
  /** Throws once the credentials have ended: for what takes long. */
  check(): void;
  close(): Promise<void>;
}

/** Throws SASL_AUTHENTICATION_FAILED without valid credentials, where they are asked for. */
export async function viewOf(
  localServer: LocalServer,
  from: HttpCaller,
  { connect, changes }: Pick<CallerView, 'connect' | 'changes'>,
): Promise<CallerView> {
  const { identity, principal, channel, permits, connector } = await localServer.admit(from, CLIENT_ID);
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
    isSignedIn: identity !== undefined,
    client,
    log: channel.client(v1.LogServiceDefinition),
    history: channel.client(v1.HistoryServiceDefinition),
    changes,
    permits,
    connect,
    check() {
      if (identity?.isValid() === false) {
        throw new BarnabasError(
          'SASL_AUTHENTICATION_FAILED',
          'The credentials for this search have expired. Sign in again.',
        );
      }
    },
    async close() {
      await client.close(0);
      connector.close();
    },
  };
}
