/**
 * `npm run suite -- upgrade`: rolling upgrades from earlier releases, while a client of the old release writes and
 * reads. Exits with status 1 on failure.
 *
 *   0.3.0, 0.2.0         The cluster is upgraded, rolled back and upgraded again. After `barnabas features upgrade`, an
 *                        old node of each role exits with an explanation, and then starts with this release.
 *   before-transactions  Transactions cannot be enabled until every node supports them, and work afterwards.
 *
 *   --from a,b     only these releases
 *   --short        the rollback covers one node of each role instead of all nodes
 *   --old FOLDER   an existing build of the one release that --from names
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { parseArgs, promisify } from 'node:util';
import type { BarnabasClient } from '@barnabas/client';
import { present } from '@barnabas/common';
import { program } from '../../support/node-process.js';
import { findRelease } from '../../support/releases.js';
import { chosen, endWith, withDataDirectory } from '../../support/suite-helpers.js';
import { TOPIC } from './load.js';
import { MixedCluster, TIMEOUT_MS } from './mixed-cluster.js';
import { oldRelease } from './old-release.js';

const RELEASES = {
  '0.3.0': { ...findRelease('0.3.0'), cli: 'packages/tools/cli', scenario: rollBackUntilFeaturesAreRaised },
  '0.2.0': { ...findRelease('0.2.0'), cli: 'packages/tools/cli', scenario: rollBackUntilFeaturesAreRaised },
  'before-transactions': { commit: '7e85dcc', cli: 'packages/cli', scenario: enableTransactions },
};
const NAMES = Object.keys(RELEASES) as (keyof typeof RELEASES)[];
const UNSUPPORTED_LEVEL = /The cluster uses a metadata\.version that this node does not support\. Upgrade this node/;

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
  await assert.rejects(raiseFeatures, { stderr: /metadata\.version/ }, 'levels were raised despite an old broker');
  await cluster.restart(nodes.slice(-1), 'new');
  await raiseFeatures();
  await cluster.waitForMetadata();
  for (const { name, level, maxSupported } of await client.admin().describeFeatures()) {
    assert.equal(level, maxSupported, `${name} was not raised`);
  }
  console.log('the feature levels are raised');

  for (const node of oneOfEachRole) {
    await cluster.expectRollbackToFail(node, UNSUPPORTED_LEVEL);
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
  const names = chosen(values.from, NAMES, 'release');
  if (values.old !== undefined && names.length > 1) throw new Error('--old requires --from with one release.');
  for (const name of names) {
    const old = oldRelease(RELEASES[name], values.old);
    const status = await withDataDirectory(undefined, 'upgrade', async (dataDir) => {
      const problems = await MixedCluster.run(old, dataDir, (cluster) =>
        RELEASES[name].scenario(cluster, values.short),
      );
      for (const problem of problems) console.log(`  problem: ${problem}`);
      console.log(problems.length === 0 ? `GOOD: ${name}` : `BAD: ${name} (data and logs in ${dataDir})`);
      return problems.length === 0 ? 0 : 1;
    });
    if (status !== 0) return status;
  }
  return 0;
});
