/**
 * `npm run suite -- upgrade`: a rolling upgrade from the last release without transactions, while a client of that
 * release writes and reads. Transactions cannot be enabled until every node supports them, and work afterwards. Exits
 * with status 1 on failure. `--old FOLDER` uses an existing build of the old release.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { toBarnabasError } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { ProcessCluster } from '../../support/process-cluster.js';
import { endWith } from '../../support/suite-helpers.js';
import { Load, PARTITIONS, TOPIC } from './load.js';
import { oldRelease } from './old-release.js';

const SHAPE = { controllers: 3, brokers: 3, gateways: 1 };
const TRANSACTIONS = { name: 'transaction.version', level: 2 };
/** How long the load may stall after a node has restarted. */
const TIMEOUT_MS = 120_000;
const PROGRESS = 20;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: { old: { type: 'string' } } });
  const old = oldRelease(values.old);
  const dataDir = mkdtempSync(path.join(os.tmpdir(), 'barnabas-upgrade-'));
  const problems: string[] = [];
  const upgraded = new Set<string>();
  const cluster = await ProcessCluster.start({
    shape: SHAPE,
    dataDir,
    logLevel: 'warn',
    isDirect: true,
    set: { 'offsets.topic.num.partitions': 4 },
    onUnexpectedExit: (node, how) => problems.push(`${node.name} ${how}`),
    programOf: ({ name }) => (upgraded.has(name) ? undefined : old.program),
  });
  const { bootstrap } = cluster;
  const client = new BarnabasClient({ bootstrap, clientId: 'new' });
  const enableTransactions = () => client.admin().updateFeatures([TRANSACTIONS]);
  try {
    const before = new old.BarnabasClient({ bootstrap, clientId: 'old' });
    const configs = { 'min.insync.replicas': '2' };
    await before.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS, replicationFactor: 3, configs }]);
    const load = new Load(before);
    load.begin();
    const nodes = [...cluster.of('gateway'), ...cluster.of('controller'), ...cluster.of('broker')];
    for (const node of nodes) {
      if (node === nodes.at(-1))
        await expectRejected('turning transactions on too early', enableTransactions, problems);
      await cluster.stop(node);
      upgraded.add(node.name);
      await cluster.startNode(node);
      await waitForProgress(load, node.name, problems);
    }
    await expectRejected('a transaction before they are on', () => transact(client), problems, 'UNSUPPORTED_VERSION');
    await enableTransactions();
    await waitForMetadata(client);
    await transact(client);
    console.log('transactions are on, and work');
    problems.push(...(await load.finish(TIMEOUT_MS)));
    console.log(`${load.acknowledged} records of the old client`);
    await client.close();
    await cluster.stopAll();
  } finally {
    await client.close(0);
    await cluster.close();
  }
  for (const problem of problems) console.log(`  problem: ${problem}`);
  console.log(problems.length === 0 ? 'GOOD' : `BAD (data and logs in ${dataDir})`);
  if (problems.length === 0) rmSync(dataDir, { recursive: true, force: true });
  return problems.length === 0 ? 0 : 1;
}

/** Brokers apply metadata in order, so one that replicates a new topic has also applied every earlier change. */
async function waitForMetadata(client: BarnabasClient): Promise<void> {
  const name = `${TOPIC}-barrier`;
  const configs = { 'min.insync.replicas': String(SHAPE.brokers) };
  await client.admin().createTopics([{ name, partitions: 1, replicationFactor: SHAPE.brokers, configs }]);
  const producer = client.producer({ acks: 'all' });
  try {
    await producer.send({ topic: name, value: 'on every broker' });
  } finally {
    await producer.close();
  }
}

async function transact(client: BarnabasClient): Promise<void> {
  const producer = client.producer({ transactionalId: 'upgrade', maxBlockMs: TIMEOUT_MS });
  try {
    await producer.transaction((open) => open.send({ topic: `${TOPIC}-after`, value: 'in a transaction' }));
  } finally {
    await producer.close();
  }
}

async function expectRejected(
  what: string,
  work: () => Promise<void>,
  problems: string[],
  by: ErrorName = 'FEATURE_UPDATE_FAILED',
): Promise<void> {
  const error = await work().then(
    () => undefined,
    (thrown: unknown) => toBarnabasError(thrown),
  );
  console.log(`${what}: ${error?.errorName ?? 'nothing refuses it'}`);
  if (error?.errorName !== by) problems.push(`${what}: ${error?.message ?? 'nothing refuses it'}`);
}

async function waitForProgress(load: Load, node: string, problems: string[]): Promise<void> {
  const [wanted, startMs] = [load.acknowledged + PROGRESS, performance.now()];
  while (load.acknowledged < wanted && performance.now() - startMs < TIMEOUT_MS)
    await new Promise((resolve) => setTimeout(resolve, 20));
  console.log(`${node} is upgraded: ${load.acknowledged} records so far`);
  if (load.acknowledged < wanted) problems.push(`nothing is written after the upgrade of ${node}`);
}

endWith(main);
