/** The caller on whose behalf a statement runs. */
import type { BarnabasClient } from '@barnabas/client';
import type { v1 } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';

export interface Caller {
  readonly principal: string;
  /** A client that acts with the caller's permissions. */
  readonly client: BarnabasClient;
  readonly log: ServiceClient<v1.LogServiceDefinition>;
  /**
   * Checks an operation that a query will perform on the caller's behalf. Throws TOPIC_AUTHORIZATION_FAILED if it is
   * not allowed.
   */
  require(operation: 'READ' | 'WRITE', topic: string): void;
  /** Aborted when the caller stops waiting. */
  readonly signal: AbortSignal;
}
