/** Opens connections, with the TLS settings and credentials from the environment (../README.md#tls-and-authentication). */
import { readFileSync } from 'node:fs';
import { credentials, Metadata } from '@grpc/grpc-js';
import type { ChannelCredentials } from '@grpc/grpc-js';

export function channelCredentials(): ChannelCredentials {
  const {
    BARNABAS_CA: ca,
    BARNABAS_CERTIFICATE: certificate,
    BARNABAS_LOGIN: login,
    BARNABAS_TOKEN: token,
  } = process.env;
  if (!ca) return credentials.createInsecure();
  const identity = certificate ? readFileSync(certificate) : null; // the file also contains the private key
  const tls = credentials.createSsl(readFileSync(ca), identity, identity);
  if (!login && !token) return tls;
  const headers = new Metadata();
  headers.set('authorization', token ? `Bearer ${token}` : `Basic ${Buffer.from(login ?? '').toString('base64')}`);
  const sender = credentials.createFromMetadataGenerator((_, send) => send(null, headers));
  return credentials.combineChannelCredentials(tls, sender);
}
