/** The caller on whose behalf a statement runs. */
import type { BarnabasClient } from '@barnabas/client';
import type { v1 } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';

export interface Caller {
  readonly principal: string;
  /** Calls the cluster as the caller, with its rights. */
  readonly client: BarnabasClient;
  readonly log: ServiceClient<v1.LogServiceDefinition>;
  /** Throws TOPIC_AUTHORIZATION_FAILED where the caller may not do this: for what a query will do in its name. */
  require(operation: 'READ' | 'WRITE', topic: string): void;
  /** Aborted when the caller does not wait any more. */
  readonly signal: AbortSignal;
}
