/** Changes that replace every pod: rolling restarts, and upgrades between releases. */
import assert from 'node:assert/strict';
import type { LoadReport } from '../in-pod/load.js';
import { describeLatencies, log } from '../load.js';
import type { Release } from '../release.js';
import { helmTest } from './installation.js';
import type { Context } from './scenario.js';

async function expectAllPodsReplaced(release: Release, change: () => Promise<unknown>): Promise<void> {
  const before = await release.podFields('.metadata.uid');
  await change();
  await release.waitForRollout();
  const after = await release.podFields('.metadata.uid');
  assert.equal(after.filter((uid) => !before.includes(uid)).length, before.length, 'Every pod must be replaced');
}

/** All roles restart at the same time, as they do when the image changes. */
export async function roll({ namespace, release, load, rolls }: Context): Promise<void> {
  const reports: LoadReport[] = [];
  const restart = () => namespace.kubectl('rollout', 'restart', 'statefulsets,deployments', '-l', release.selector());
  for (let round = 1; round <= rolls; round++) {
    await expectAllPodsReplaced(release, restart);
    reports.push(await load.check(`roll ${round}`));
  }
  const pauses = reports.map(({ pauseMs }) => pauseMs).sort((one, other) => one - other);
  log(`all rolls: ${describeLatencies(reports.flatMap(({ latenciesMs }) => latenciesMs))}`);
  log(`longest pause of each roll: ${pauses.join(', ')} ms`);
}

/** Starts on the earlier release. Its nodes wait for stale addresses, so pauses have no limit while any of them runs. */
export async function upgrade({ release, load }: Context): Promise<void> {
  const earlier = await release.revision();
  await expectAllPodsReplaced(release, () => release.upgrade());
  await load.check('upgrade from the earlier release', { mayPause: true });
  await expectAllPodsReplaced(release, () => release.rollback(earlier));
  await load.check('rollback to the earlier release', { mayPause: true });
  await expectAllPodsReplaced(release, () => release.upgrade());
  await load.check('second upgrade', { mayPause: true });
  await release.cli('features upgrade');
  await helmTest(release);
  await load.check('features upgrade');
}
