/**
 * `npm run suite -- upgrade`: rolling upgrades from earlier releases, while a client of the old release writes and
 * reads. Exits with status 1 on failure.
 *
 *   VERSION              Each release in config/releases.json. The cluster is upgraded, rolled back and upgraded again.
 *                        If `barnabas features upgrade` raises a level, an old node of each affected role then exits
 *                        with an explanation, and starts with this release.
 *   shared-files         Brokers dissolve the shared files of 0.4.0, despite kills and a rollback (shared-files.ts).
 *   before-transactions  Transactions cannot be enabled until every node supports them, and work afterwards.
 *
 *   --from a,b     only these of the above; "last" is the last release
 *   --short        the rollback covers one node of each role instead of all nodes
 *   --old FOLDER   an existing build of the release that --from names
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { parseArgs, promisify } from 'node:util';
import type { BarnabasClient } from '@barnabas/client';
import { present } from '@barnabas/common';
import { program } from '../../support/node-process.js';
import { findRelease, releaseVersions } from '../../support/releases.js';
import { chosen, endWith, withDataDirectory } from '../../support/suite-helpers.js';
import { TOPIC } from './load.js';
import { MixedCluster, TIMEOUT_MS } from './mixed-cluster.js';
import { oldRelease } from './old-release.js';
import type { ReleaseSource } from './old-release.js';
import { dissolveSharedFiles } from './shared-files.js';

interface Upgrade extends ReleaseSource {
  readonly scenario: (cluster: MixedCluster, isShort: boolean) => Promise<void>;
}

const from = (version: string, scenario: Upgrade['scenario']): Upgrade => ({
  commit: findRelease(version).commit,
  cli: 'packages/tools/cli',
  scenario,
});
const UPGRADES = new Map<string, Upgrade>([
  ...releaseVersions().map((version) => [version, from(version, rollBackUntilFeaturesAreRaised)] as const),
  ['shared-files', from('0.4.0', dissolveSharedFiles)],
  ['before-transactions', { commit: '7e85dcc', cli: 'packages/cli', scenario: enableTransactions }],
]);
const NAMES = [...UPGRADES.keys()];
const UNSUPPORTED_LEVEL = /The cluster uses a metadata\.version that this node does not support\. Upgrade this node/;
const UNSUPPORTED_BY_BROKER = /does not support \w+\.version \d+, which this cluster uses\. Upgrade the broker/;

async function rollBackUntilFeaturesAreRaised(cluster: MixedCluster, isShort: boolean): Promise<void> {
  const { nodes, processes, client } = cluster;
  const args = [program, 'features', 'upgrade', '--bootstrap', processes.bootstrap.join()];
  const raiseFeatures = (): Promise<unknown> => promisify(execFile)(process.execPath, args);
  const oneOfEachRole = (['gateway', 'broker', 'controller'] as const).map((role) =>
    present(processes.of(role)[0], `a ${role}`),
  );
  const rolledBack = isShort ? nodes.filter((node) => oneOfEachRole.includes(node)) : nodes;
  await cluster.restart(rolledBack, 'new');
  await transact(client);
  await cluster.restart(rolledBack, 'old');
  await cluster.verifyStoredRecords();
  await transact(client);

  await cluster.restart(nodes.slice(0, -1), 'new');
  const levels = async (): Promise<string> =>
    (await client.admin().describeFeatures()).map(({ level }) => level).join();
  const metadataVersion = async (): Promise<number | undefined> =>
    (await client.admin().describeFeatures()).find(({ name }) => name === 'metadata.version')?.level;
  const [before, metadataVersionBefore] = [await levels(), await metadataVersion()];
  const rejection = await raiseFeatures().then(
    () => undefined,
    (error: { readonly stderr: string }) => error.stderr,
  );
  assert.equal(await levels(), before, 'levels were raised despite an old broker');
  await cluster.restart(nodes.slice(-1), 'new');
  await raiseFeatures();
  await cluster.waitForMetadata();
  for (const { name, level, maxSupported } of await client.admin().describeFeatures()) {
    assert.equal(level, maxSupported, `${name} was not raised`);
  }
  if ((await levels()) === before) {
    assert.equal(rejection, undefined);
    console.log('this release adds no feature level');
    return cluster.verifyStoredRecords();
  }
  assert.match(rejection ?? '', /\w+\.version/, 'raising the levels did not fail despite an old broker');
  console.log('the feature levels are raised');

  // The other features concern only what brokers store.
  const affectsAll = (await metadataVersion()) !== metadataVersionBefore;
  for (const node of affectsAll ? oneOfEachRole : processes.of('broker').slice(0, 1)) {
    await cluster.expectRollbackToFail(node, affectsAll ? UNSUPPORTED_LEVEL : UNSUPPORTED_BY_BROKER);
    await cluster.restart([node], 'new');
  }
  await cluster.verifyStoredRecords();
}

async function enableTransactions(cluster: MixedCluster): Promise<void> {
  const { nodes, client } = cluster;
  const enable = (): Promise<void> => client.admin().updateFeatures([{ name: 'transaction.version', level: 2 }]);
  await cluster.restart(nodes.slice(0, -1), 'new');
  await assert.rejects(enable, { errorName: 'FEATURE_UPDATE_FAILED' });
  await cluster.restart(nodes.slice(-1), 'new');
  await assert.rejects(transact(client), { errorName: 'UNSUPPORTED_VERSION' });
  await enable();
  await cluster.waitForMetadata();
  await transact(client);
  console.log('transactions are enabled, and work');
}

async function transact(client: BarnabasClient): Promise<void> {
  const producer = client.producer({ transactionalId: 'upgrade', maxBlockMs: TIMEOUT_MS });
  try {
    await producer.transaction((open) => open.send({ topic: `${TOPIC}-after`, value: 'in a transaction' }));
  } finally {
    await producer.close();
  }
}

endWith(async () => {
  const { values } = parseArgs({
    options: {
      from: { type: 'string', default: NAMES.join() },
      old: { type: 'string' },
      short: { type: 'boolean', default: false },
    },
  });
  const names = chosen(values.from.replace(/\blast\b/, findRelease().version), NAMES, 'release');
  const upgrades = [...UPGRADES].filter(([name]) => names.includes(name));
  if (values.old !== undefined && new Set(upgrades.map(([, { commit }]) => commit)).size > 1)
    throw new Error('--old requires --from with one release.');
  for (const [name, upgrade] of upgrades) {
    const old = oldRelease(upgrade, values.old);
    const status = await withDataDirectory(undefined, 'upgrade', async (dataDir) => {
      const problems = await MixedCluster.run(old, dataDir, (cluster) => upgrade.scenario(cluster, values.short));
      for (const problem of problems) console.log(`  problem: ${problem}`);
      console.log(problems.length === 0 ? `GOOD: ${name}` : `BAD: ${name} (data and logs in ${dataDir})`);
      return problems.length === 0 ? 0 : 1;
    });
    if (status !== 0) return status;
  }
  return 0;
});
