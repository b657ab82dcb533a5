/**
 * Resolves the hosts of targets, and applies the list of allowed destinations to the result.
 *
 * Invariant: connections are made only to the numeric addresses that `addressesOf` returns, so a name is never resolved
 * again after it was checked.
 */
import { isIP } from 'node:net';
import { BarnabasError } from '@barnabas/protocol';
import { allowsAddress, DESTINATIONS_KEY, listsName, mayAllow } from './destinations.js';
import type { Destination, Endpoint } from './destinations.js';

/** Returns the numeric addresses of a host name. */
export type Resolver = (host: string) => Promise<readonly string[]>;

export const isForbidden = (error: unknown): error is BarnabasError =>
  error instanceof BarnabasError && error.errorName === 'POLICY_VIOLATION';

/** The error omits the resolved addresses, so that it cannot be used to explore the gateway's DNS. */
function forbidden({ host, port }: Endpoint, isNameListed: boolean): BarnabasError {
  const destination = `${host.includes(':') ? `[${host}]` : host}:${port}`;
  return new BarnabasError(
    'POLICY_VIOLATION',
    isNameListed
      ? `Destination ${destination} is not allowed, because it resolves to a loopback, link-local or reserved address. Add that address to ${DESTINATIONS_KEY} on every gateway.`
      : `Destination ${destination} is not allowed. Add it to ${DESTINATIONS_KEY} on every gateway.`,
  );
}

export class DestinationGuard {
  /** Lookups occupy the thread pool that disk I/O uses, so concurrent connections share one. */
  readonly #lookups = new Map<string, Promise<readonly string[]>>();

  constructor(
    private readonly list: readonly Destination[],
    private readonly resolve: Resolver,
  ) {}

  /** Throws POLICY_VIOLATION if the endpoint is forbidden whatever it resolves to. */
  checkName(endpoint: Endpoint): void {
    if (!mayAllow(this.list, endpoint)) throw forbidden(endpoint, false);
  }

  /** The check for a new subscription. A listed name need not resolve yet. */
  async check(endpoint: Endpoint): Promise<void> {
    try {
      await this.addressesOf(endpoint);
    } catch (error) {
      if (isForbidden(error)) throw error;
      if (!listsName(this.list, endpoint)) throw forbidden(endpoint, false);
    }
  }

  /** Returns at least one allowed address. Rejects with POLICY_VIOLATION, or with the resolver's error. */
  async addressesOf(endpoint: Endpoint): Promise<readonly string[]> {
    this.checkName(endpoint);
    const addresses = isIP(endpoint.host) === 0 ? await this.#lookUp(endpoint.host) : [endpoint.host];
    const allowed = addresses.filter((address) => allowsAddress(this.list, endpoint, address));
    if (allowed.length === 0) throw forbidden(endpoint, listsName(this.list, endpoint));
    return allowed;
  }

  #lookUp(host: string): Promise<readonly string[]> {
    let lookup = this.#lookups.get(host);
    if (lookup === undefined) {
      lookup = this.resolve(host).finally(() => this.#lookups.delete(host));
      this.#lookups.set(host, lookup);
    }
    return lookup;
  }
}
