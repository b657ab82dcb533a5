/** Opens connections, with the TLS settings and credentials from the environment (../README.md#tls-and-authentication). */
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { checkServerIdentity, createSecureContext } from 'node:tls';
import { credentials, Metadata } from '@grpc/grpc-js';
import type { ChannelCredentials, ChannelOptions, Client } from '@grpc/grpc-js';

const hostOf = (address: string): string => address.replace(/^\[|\]?:\d+$/g, '');

/** These settings detect a gateway whose machine is lost (docs/writing-a-client.md#lost-gateways). */
export function channelOptions(address: string): ChannelOptions {
  return {
    'grpc.keepalive_time_ms': 10_000,
    'grpc.keepalive_timeout_ms': 5_000,
    'grpc.use_local_subchannel_pool': 1, // so that a new client has a new connection
    ...tlsOptions(address),
  };
}

/** grpc-js has no connect timeout. This closes a client that does not connect, so that its calls fail. */
export function limitConnectTime(client: Client): void {
  client.waitForReady(Date.now() + 4_000, (error) => error && client.close());
}

/** grpc-js sends the host as the TLS server name, but Node.js 26 rejects an IP address there. */
function tlsOptions(address: string): ChannelOptions {
  if (!process.env.BARNABAS_CA || isIP(hostOf(address)) === 0) return {};
  return { 'grpc.ssl_target_name_override': 'unnamed.invalid', 'grpc.default_authority': address };
}

export function channelCredentials(address: string): ChannelCredentials {
  const {
    BARNABAS_CA: ca,
    BARNABAS_CERTIFICATE: certificate,
    BARNABAS_LOGIN: login,
    BARNABAS_TOKEN: token,
  } = process.env;
  if (!ca) return credentials.createInsecure();
  const identity = certificate ? readFileSync(certificate) : undefined; // the file also contains the private key
  // Without allowPartialTrustChain, the CA file must contain a root CA.
  const context = createSecureContext({
    ca: readFileSync(ca),
    allowPartialTrustChain: true,
    cert: identity,
    key: identity,
  });
  const tls = credentials.createFromSecureContext(context, {
    checkServerIdentity: (_, server) => checkServerIdentity(hostOf(address), server),
  });
  if (!login && !token) return tls;
  const headers = new Metadata();
  headers.set('authorization', token ? `Bearer ${token}` : `Basic ${Buffer.from(login ?? '').toString('base64')}`);
  const sender = credentials.createFromMetadataGenerator((_, send) => send(null, headers));
  return credentials.combineChannelCredentials(tls, sender);
}
