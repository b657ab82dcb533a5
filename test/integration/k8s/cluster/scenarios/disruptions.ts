/** Evictions, as by `kubectl drain`, lost volumes, and a lost quorum. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterDescription } from '@barnabas/client';
import { waitFor } from '../../../../support/until.js';
import type { Namespace } from '../namespace.js';
import { POLLING } from '../release.js';
import type { Context } from './scenario.js';

/** Prints "True," for each pod that is ready and not terminating. */
const POD_STATES =
  'jsonpath={range .items[*]}{.metadata.deletionTimestamp}{.status.conditions[?(@.type=="Ready")].status},{end}';

/** Returns false if the disruption budget rejects the eviction. */
async function tryEvict(namespace: Namespace, name: string): Promise<boolean> {
  const request = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } });
  try {
    await namespace.pipe(
      request,
      'create',
      '--raw',
      `/api/v1/namespaces/${namespace.name}/pods/${name}/eviction`,
      '-f',
      '-',
    );
    return true;
  } catch (error) {
    if (String(error).includes('disruption budget')) return false;
    throw error;
  }
}

/** Evicts every pod as soon as its disruption budget allows. */
export async function eviction({ namespace, release, load }: Context): Promise<void> {
  const evictAll = async (role: string): Promise<void> => {
    const pods = await release.pods(role);
    for (const pod of pods) {
      await waitFor(`the eviction of ${pod}`, () => tryEvict(namespace, pod), { intervalMs: 2_000 });
      // A replacement may be ready before the next request arrives, so the pods show whether the budget held.
      const states = await namespace.kubectl('get', 'pods', '-l', release.selector(role), '-o', POD_STATES);
      const available = states.split(',').filter((state) => state === 'True');
      assert.ok(available.length >= pods.length - 1, `Two ${role} pods were unavailable at once: ${states}`);
    }
  };
  await Promise.all(['controller', 'broker', 'gateway', 'connect'].map(evictAll));
  await load.check('eviction of every pod');
}

/** Gateways and Connect workers have only emptyDir volumes, which every eviction deletes. */
export async function volumes({ namespace, release, load }: Context): Promise<void> {
  const { controllerId } = await release.json<ClusterDescription>('cluster describe');
  for (const pod of [`${release.name}-controller-${controllerId}`, `${release.name}-broker-0`]) {
    const claim = `pvc/data-${pod}`;
    const volume = await namespace.field(claim, '.spec.volumeName');
    await namespace.kubectl('delete', claim, `pod/${pod}`);
    const isReplaced = async () => !['', volume].includes(await namespace.field(claim, '.spec.volumeName'));
    await waitFor(`a new volume for ${pod}`, isReplaced, POLLING);
    await load.check(`deleted volume of ${pod}`);
  }
  assert.equal((await release.json<ClusterDescription>('cluster describe')).controllers.length, 3, 'voters');
}

/** Longer than DNS caches keep the controllers' names, so that both stale addresses and unknown names occur. */
const OUTAGE_MS = 45_000;

/** Without any controller pod, the other pods stay ready and the load continues. */
export async function quorum({ namespace, release, load }: Context): Promise<void> {
  const scaleTo = (count: number) =>
    namespace.kubectl('scale', `statefulset/${release.name}-controller`, `--replicas=${count}`);
  const readySince = () =>
    release.podFields('.status.conditions[?(@.type=="Ready")].lastTransitionTime', 'broker,gateway,connect');
  const before = await readySince();
  await scaleTo(0);
  await sleep(OUTAGE_MS);
  await scaleTo(3);
  await load.check('loss of all controllers');
  assert.deepEqual(await readySince(), before, 'The other pods must stay ready');
}
