/**
 * Requests that a node passes on to the broker that can answer them. A request goes on once at most,
 * which a header says: two nodes that take each other for a third would send it round.
 */
import { formatAddress } from '@barnabas/common/config';
import { BarnabasError } from '@barnabas/protocol';
import type { CallContext, CallOptions, Connector, ServiceClient, ServiceDefinition } from '@barnabas/rpc';
import type { ControllerCallOptions } from '@barnabas/metadata/follower';
import { nodeEndpointOf } from '@barnabas/metadata';
import type { BrokerImage } from '@barnabas/metadata';

const FORWARDED = 'barnabas-forwarded';

/** What says so, for calls that are passed on in other ways than `callBroker`. */
export const FORWARDED_HEADERS: Readonly<Record<string, string>> = Object.freeze({ [FORWARDED]: '1' });

/** For requests that say nothing of their own. */
export const DEFAULT_TIMEOUT_MS = 30_000;

/** Another node has passed this request on to here. */
export function isForwarded(context: CallContext): boolean {
  return context.headers.has(FORWARDED);
}

export interface BrokerCall {
  readonly connector: Connector;
  readonly broker: BrokerImage;
  /** By which nodes reach brokers, where this node is told (inter.broker.listener.name). */
  readonly interBrokerListener?: string | undefined;
  /** Of the request that is passed on: its time and its end are the call's. */
  readonly context: CallContext;
}

/** BROKER_NOT_AVAILABLE if the request was passed on before, or the broker has no place to be reached at. */
export async function callBroker<S extends ServiceDefinition, Res>(
  { connector, broker, interBrokerListener, context }: BrokerCall,
  definition: S,
  call: (client: ServiceClient<S>, options: CallOptions) => Promise<Res>,
): Promise<Res> {
  const endpoint = nodeEndpointOf(broker, interBrokerListener);
  if (isForwarded(context) || endpoint === undefined) {
    throw new BarnabasError('BROKER_NOT_AVAILABLE', `broker ${broker.id} is not where it was: retry`);
  }
  const timeoutMs = Math.min(DEFAULT_TIMEOUT_MS, context.timeoutMs ?? DEFAULT_TIMEOUT_MS);
  const { signal, caller } = context;
  const options = { timeoutMs, signal, headers: FORWARDED_HEADERS, onBehalfOf: caller };
  return await call(connector.channel(formatAddress(endpoint)).client(definition), options);
}

/** As long as the request says, and no longer than its caller waits. */
export function timed({ timeoutMs }: { readonly timeoutMs: number }, context: CallContext): ControllerCallOptions {
  const asked = timeoutMs > 0 ? timeoutMs : DEFAULT_TIMEOUT_MS;
  return { timeoutMs: Math.min(asked, context.timeoutMs ?? asked), signal: context.signal, onBehalfOf: context.caller };
}

/** For requests that do not say how long. */
export function untimed(context: CallContext): ControllerCallOptions {
  return timed({ timeoutMs: 0 }, context);
}
