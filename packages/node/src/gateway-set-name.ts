/**
 * Which gateways name each other to Kafka's clients (kafka.gateway.set). A client goes to every one that it is told of, with
 * the settings that it has for the first: so they must be protected alike, and be in one network. Where the set has no name,
 * only addresses that are numbered copies of each other are taken to be in one network.
 */
import { isIP } from 'node:net';
import { isLoopback } from '@barnabas/common/config';
import type { PortAccess } from '@barnabas/handlers';

export interface SetFacts {
  /** kafka.gateway.set */
  readonly given: string | null;
  /** What stands before :// in kafka.listener. */
  readonly listenerName: string | undefined;
  /** Where clients reach the gateway; undefined: wherever they come in. */
  readonly host: string | undefined;
  /** The name of this machine. */
  readonly machine: string;
  readonly access: Pick<PortAccess, 'tls' | 'isOpen'> & { readonly mechanisms: readonly { readonly name: string }[] };
}

/** Undefined: the gateway stays alone. */
export function gatewaySetName({ given, listenerName, host, machine, access }: SetFacts): string | undefined {
  if (given === 'none') return undefined;
  const logins = access.isOpen ? ['open'] : access.mechanisms.map(({ name }) => name).toSorted();
  const protection = [access.tls === undefined ? 'plaintext' : 'tls', ...logins].join('+');
  if (given !== null) return `${given} ${protection}`;
  if (host === undefined) return undefined;
  return `${listenerName ?? ''}://${networkOf(host.toLowerCase(), machine)} ${protection}`;
}

function networkOf(host: string, machine: string): string {
  if (isLoopback(host)) return `loopback@${machine}`;
  if (isIP(host) !== 0) return host.replace(/[\da-f]*$/, '*');
  return host.replace(/^[^.]*/, (label) => label.replaceAll(/\d+/g, '*'));
}
