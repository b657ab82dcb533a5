/** Classifies hosts as loopback, and maps them to the address that Node.js listens on. */

/** Whether only this machine reaches the host. Brackets around an IPv6 address do not matter. */
export function isLoopback(host: string): boolean {
  const plain = host.replace(/^\[|\]$/g, '').toLowerCase();
  return plain === 'localhost' || plain === '::1' || /^127(\.\d{1,3}){3}$/.test(plain);
}

/**
 * What Node is to listen on: undefined means every interface, by IPv6 and IPv4, or by IPv4 alone on a machine without
 * IPv6. There `::` itself is refused.
 */
export function hostToListenOn(host: string): string | undefined {
  return host === '' || host === '::' ? undefined : host;
}
