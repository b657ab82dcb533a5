/** How these programs connect: plainly, or with TLS and a login, as variables say (../README.md#tls-and-authentication). */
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
  const own = certificate ? readFileSync(certificate) : null; // the file has the private key too
  const tls = credentials.createSsl(readFileSync(ca), own, own);
  if (!login && !token) return tls;
  const headers = new Metadata();
  headers.set('authorization', token ? `Bearer ${token}` : `Basic ${Buffer.from(login ?? '').toString('base64')}`);
  const sender = credentials.createFromMetadataGenerator((_, send) => send(null, headers));
  return credentials.combineChannelCredentials(tls, sender);
}
