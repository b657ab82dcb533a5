/** Classifies hosts as loopback or wildcard, and maps them to the address that Node.js listens on. */

/** Whether the host is a loopback address. Brackets around an IPv6 address are ignored. */
export function isLoopback(host: string): boolean {
  const normalizedHost = host.replace(/^\[|\]$/g, '').toLowerCase();
  return normalizedHost === 'localhost' || normalizedHost === '::1' || /^127(\.\d{1,3}){3}$/.test(normalizedHost);
}

/**
 * Returns the host for Node.js to listen on. Undefined means all interfaces, using IPv6 and IPv4, or only IPv4 on a
 * machine without IPv6, where listening on `::` would fail.
 */
export function hostToListenOn(host: string): string | undefined {
  return host === '' || host === '::' ? undefined : host;
}

/** Whether a listener on this host accepts connections on all interfaces. */
export function isWildcardHost(host: string): boolean {
  return host === '' || host === '0.0.0.0' || host === '::';
}
