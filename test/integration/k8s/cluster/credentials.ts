/** The Secrets that the releases of a namespace share. */
import { randomUUID } from 'node:crypto';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import type { CertifiedKey } from '@barnabas/auth';
import type { Namespace } from './namespace.js';

export const RELEASE = 'castle';
export const RESTORED_RELEASE = 'restored';

/** Creates a CA, and a certificate for all nodes. */
export function issueCertificate(namespace: Namespace): { readonly ca: string; readonly node: CertifiedKey } {
  const authority = makeAuthority({ commonName: randomUUID(), days: 90 });
  const hosts = [RELEASE, RESTORED_RELEASE]
    .flatMap((name) => [`*.${name}-broker`, `*.${name}-controller`, `${name}-gateway`, `${name}-connect`])
    // The Services of probes.ts.
    .concat(`${RELEASE}-surviving`, `${RELEASE}-lost`)
    .map((host) => `${host}.${namespace.name}.svc.cluster.local`);
  return { ca: authority.certificate, node: makeCertificate({ commonName: 'node', hosts, days: 90 }, authority) };
}

export function storeCertificate(namespace: Namespace, node: CertifiedKey, trusted: string): Promise<void> {
  const stringData = { 'tls.key': node.key, 'tls.crt': node.certificate, 'ca.crt': trusted };
  return namespace.apply('Secret', 'tls', { stringData });
}

/** Stores the administrator's password. */
export function storePassword(namespace: Namespace, password: string): Promise<void> {
  return namespace.apply('Secret', 'users', { stringData: { users: `admin:${password}` } });
}

export async function createCredentials(namespace: Namespace): Promise<void> {
  const { ca, node } = issueCertificate(namespace);
  await storeCertificate(namespace, node, ca);
  await storePassword(namespace, randomUUID());
}
