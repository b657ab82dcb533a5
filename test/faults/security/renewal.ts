/**
 * Renews the certificates of a running cluster as the rollout guide describes: first the CA, then all certificates that
 * it signs, and finally the old CA is removed. Checks from outside which certificate each port presents and which
 * clients it accepts.
 */
import { once } from 'node:events';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { CertificateStore, createConnector, HealthDefinition } from '@barnabas/rpc';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import type { CertifiedKey } from '@barnabas/auth';
import { addressOf, BROKERS, CONTROLLERS, GATEWAYS, NODE_ADDRESSES, until } from './cluster.js';

const DAYS = 30;
/** Listeners that ask for a certificate, and those that ask for a password. */
const NODE_PORTS = [
  ...CONTROLLERS.map((host) => `${addressOf(host)}:7800`),
  ...BROKERS.map((host) => `${addressOf(host)}:7700`),
];
const PORTS = [
  ...NODE_PORTS,
  ...[...BROKERS, ...GATEWAYS].map((host) => `${addressOf(host)}:${host < 'c' ? 7701 : 7601}`),
];

/** Replaces the file atomically, because a node may read it at any time. */
function replace(file: string, text: string): void {
  writeFileSync(`${file}.new`, text, { mode: 0o600 });
  renameSync(`${file}.new`, file);
}

const nodeKey = (authority: CertifiedKey) =>
  makeCertificate({ commonName: 'node', hosts: NODE_ADDRESSES, days: DAYS }, authority);

/** Resolves when every port uses the new certificates and rejects the old ones. */
export async function renewAll(directory: string): Promise<void> {
  const [ca, caKey, node] = ['ca.pem', 'ca.key', 'node.pem'].map((name) => path.join(directory, name));
  if (ca === undefined || caKey === undefined || node === undefined) throw new Error('there are three files');
  const old: CertifiedKey = { certificate: readFileSync(ca, 'utf8'), key: readFileSync(caKey, 'utf8') };
  const fresh = makeAuthority({ commonName: `Renewed ${Date.now()}`, days: DAYS });
  const [oldNode, freshNode] = [nodeKey(old), nodeKey(fresh)];
  const everyNode = async (is: (port: string) => Promise<boolean>, ports = NODE_PORTS) =>
    (await Promise.all(ports.map(is))).every(Boolean);

  replace(ca, old.certificate + fresh.certificate);
  await until('every node trusts the new authority', () =>
    everyNode((port) => acceptsCertificate(port, freshNode, old)),
  );
  // Clients read their files as often as nodes do.
  await sleep(12_000);
  replace(node, freshNode.key + freshNode.certificate);
  await until('every port shows a new certificate', () =>
    everyNode((port) => isSignedBy(port, freshNode, fresh), PORTS),
  );
  replace(caKey, fresh.key);
  replace(ca, fresh.certificate);
  await until('no node trusts the old authority', () =>
    everyNode(
      async (port) =>
        !(await acceptsCertificate(port, oldNode, fresh)) && (await acceptsCertificate(port, freshNode, fresh)),
    ),
  );
}

/** Whether a call with this certificate succeeds. */
export async function acceptsCertificate(
  address: string,
  own: CertifiedKey | undefined,
  trusted: CertifiedKey,
): Promise<boolean> {
  const keys = own === undefined ? {} : { certificateChain: own.certificate, key: own.key };
  const certificates = new CertificateStore({
    name: 'probe',
    sources: { ...keys, truststoreCertificates: trusted.certificate },
  });
  const connector = createConnector({ tls: { certificates } });
  try {
    const health = connector.channel(address).client(HealthDefinition);
    return await health.check({ service: '' }, { timeoutMs: 5_000 }).then(
      () => true,
      () => false,
    );
  } finally {
    connector.close();
    certificates.close();
  }
}

async function isSignedBy(address: string, own: CertifiedKey, { certificate }: CertifiedKey): Promise<boolean> {
  const [host = '', port = ''] = address.split(':');
  const socket = connect({
    host,
    port: Number(port),
    ca: certificate,
    cert: own.certificate,
    key: own.key,
    ALPNProtocols: ['h2'],
    rejectUnauthorized: false,
  });
  try {
    await once(socket, 'secureConnect');
    return socket.authorized;
  } finally {
    socket.destroy();
  }
}
