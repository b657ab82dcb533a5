import { custom, defineConfig, key, list, password, string } from '@barnabas/common/config';
import type { ConfigOf } from '@barnabas/common/config';
import { DESTINATIONS_KEY, parseDestination } from './targets/destinations.js';

const destination = custom({
  allowed: 'a host name, *.DOMAIN, an IP address or a CIDR range, with an optional :PORT',
  read: parseDestination,
  write: ({ text }) => text,
});

export const callsConfig = defineConfig({
  [DESTINATIONS_KEY]: key(list(destination), {
    default: null,
    doc: 'The destinations to which the gateway may push records, such as `orders.internal:8443`, `*.svc.cluster.local`, `10.0.0.0/8` or `[fd00::/8]:443`. Loopback and link-local addresses must be listed themselves, even if a listed name resolves to them. If not set, nothing is allowed, except that a node without authentication and ACLs that listens only on loopback may call loopback.',
  }),
  'push.ssl.truststore.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'A PEM file of the CA certificates that sign the certificates of https:// and grpcs:// push targets. Default: the CAs that Node.js trusts.',
  }),
  'push.ssl.keystore.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'The client certificate that the gateway presents to push targets: a PEM file with the private key and certificate chain, or a directory with tls.key and tls.crt. Renewed files are reloaded within 10 s. Default: no client certificate.',
  }),
  'push.ssl.key.password': key(password(), {
    default: null,
    sensitive: true,
    doc: 'Password of the private key in push.ssl.keystore.location.',
  }),
});

export type CallsConfig = ConfigOf<typeof callsConfig>;
