/**
 * Pods that authenticate with only their service account token. Kubernetes issues tokens for at least ten minutes, so
 * the producer starts early and runs through the other scenarios.
 */
import assert from 'node:assert/strict';
import { until } from '../../../../support/until.js';
import { startClientPod } from '../client-pod.js';
import type { TokenWrite } from '../in-pod/token-producer.js';
import { log } from '../load.js';
import { Namespace } from '../namespace.js';
import type { Release, Values } from '../release.js';
import type { Context } from './scenario.js';

const POD = 'token-producer';
const AUDIENCE = 'barnabas';
/** Longer than the allowed clock skew (30 s) plus the time to close a stream with an expired token (5 s). */
const AFTER_EXPIRY_MS = 45_000;

/** The values that make a release accept the cluster's tokens. */
export const TOKEN_VALUES: Values = { 'auth.serviceAccounts': { enabled: true, audience: AUDIENCE } };

function startProducer(namespace: Namespace, release: Release, topic: string): Promise<void> {
  const serviceAccountToken = { path: 'token', audience: AUDIENCE, expirationSeconds: 600 };
  return startClientPod(namespace, {
    name: POD,
    image: release.version.image,
    env: { GATEWAY: release.host('gateway'), TOPIC: topic },
    volumes: { identity: { projected: { sources: [{ serviceAccountToken }] } } },
  });
}

async function writesOf(namespace: Namespace): Promise<readonly TokenWrite[]> {
  const lines = (await namespace.kubectl('logs', POD)).split('\n');
  return lines.filter((line) => line.startsWith('{')).map((line) => JSON.parse(line) as TokenWrite);
}

export async function startTokenProducer({ namespace, release, load }: Context): Promise<void> {
  const topic = `${load.prefix}tokens`;
  await release.cli(`topics create ${topic} --partitions 1`);
  await release.cli(`acls add --principal Group:system:serviceaccounts:${namespace.name} --producer --topic ${topic}`);
  await startProducer(namespace, release, topic);
}

export async function tokens({ namespace, release, load }: Context): Promise<void> {
  const topic = `${load.prefix}tokens`;
  const other = new Namespace(`${namespace.name}-other`, namespace.tools);
  await other.create();
  try {
    await other.apply('Secret', 'tls', { stringData: { 'ca.crt': await namespace.secret('tls', 'ca.crt') } });
    await startProducer(other, release, topic);
    const options = { what: 'a write from the other namespace', intervalMs: 2_000, timeoutMs: 180_000 };
    const { error = 'accepted' } = await until(async () => (await writesOf(other))[0], options);
    assert.match(error, /AUTHORIZATION_FAILED/);
    log(`a pod in another namespace: ${error}`);
  } finally {
    await other.delete();
  }

  const writes = await until(
    async () => {
      const all = await writesOf(namespace);
      assert.equal(
        all.find(({ error }) => error !== undefined),
        undefined,
      );
      return all.some(({ timeMs }) => timeMs > (all[0]?.expiresMs ?? 0) + AFTER_EXPIRY_MS) && all;
    },
    { what: 'a write after the first token has expired', intervalMs: 10_000, timeoutMs: 900_000 },
  );
  await namespace.kubectl('delete', 'pod', POD);
  const { size } = new Set(writes.map(({ expiresMs }) => expiresMs));
  assert.ok(size > 1, 'The token was not rotated');
  const stored = await release.cli(
    `consume ${topic} --from-beginning --max-messages ${writes.length} --timeout-ms 60000`,
  );
  assert.deepEqual(
    stored.trim().split('\n').map(Number),
    writes.map(({ timeMs }) => timeMs),
  );
  await load.check(`${writes.length} records with ${size} successive service account tokens`);
}
