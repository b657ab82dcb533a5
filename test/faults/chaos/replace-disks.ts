/**
 * `npm run suite -- replace-disks`: three controllers and three brokers run under load, with the configuration of
 * k8s/manifests/cluster.yaml. Each node in turn is killed and restarted with an empty disk, and the next one follows
 * once it is ready. No command is run. Exits with status 1 unless every acknowledged record is read back, and all
 * voters have new disks.
 *
 *   --rate N         records per second (default 500)
 *   --set KEY=VALUE  overrides the manifests' configuration; may be repeated
 *   --data-dir DIR   keep data and logs here
 */
import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { parse, parseAllDocuments } from 'yaml';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode } from '../../support/process-cluster.js';
import { endWith, settingsOf, withDataDirectory } from '../../support/suite-helpers.js';
import { until } from '../../support/until.js';
import { check } from './checker.js';
import { DirectWriter } from './producers.js';
import { endOffsets, readEverything } from './readers.js';
import { Recorder } from './recorder.js';

type Settings = Record<string, string | number>;

const TOPIC = 'orders';
const PARTITIONS = 6;
const WAIT_MS = 180_000;

const { values } = parseArgs({
  options: {
    rate: { type: 'string', default: '500' },
    set: { type: 'string', multiple: true, default: [] },
    'data-dir': { type: 'string' },
  },
});

/** The manifests' settings for a node, with this cluster's addresses and id. */
function manifestSettings(cluster: ProcessCluster, { role }: ClusterNode): Settings {
  const text = parseAllDocuments(readFileSync('k8s/manifests/cluster.yaml', 'utf8'))
    .find((one) => one.get('kind') === 'ConfigMap' && one.getIn(['metadata', 'name']) === `barnabas-${role}`)
    ?.getIn(['data', 'barnabas.yaml']);
  if (typeof text !== 'string') throw new Error(`The manifests have no configuration for the ${role} role.`);
  const local: Settings = {
    'cluster.id': cluster.clusterId,
    'controller.quorum.voters': cluster.voters,
    'controller.quorum.bootstrap.servers': cluster.voters.replaceAll(/\d+@/g, ''),
  };
  return Object.fromEntries(Object.entries(parse(text) as Settings).map(([key, value]) => [key, local[key] ?? value]));
}

async function start(cluster: ProcessCluster, node: ClusterNode): Promise<void> {
  void cluster.startNode(node, { set: { ...manifestSettings(cluster, node), ...settingsOf(values.set) } });
  const isReady = async (): Promise<boolean> => (await fetch(`http://127.0.0.1:${node.httpPort}/readyz`)).ok;
  await until(isReady, { what: `${node.name} to be ready`, timeoutMs: WAIT_MS, retryErrors: true });
}

async function replaceAll(cluster: ProcessCluster, recorder: Recorder, rate: number): Promise<void> {
  const writesContinue = (): Promise<unknown> => {
    const target = recorder.totalAcknowledged + rate;
    return until(() => recorder.totalAcknowledged >= target, { what: 'more acknowledgements', timeoutMs: WAIT_MS });
  };
  await writesContinue();
  for (const node of [...cluster.of('controller'), ...cluster.of('broker')]) {
    await cluster.kill(node);
    await rm(cluster.dataDirOf(node), { recursive: true });
    await start(cluster, node);
    console.log(`${node.name} is ready with a new disk; ${recorder.totalAcknowledged} records acknowledged so far`);
  }
  await writesContinue();
}

async function run(dataDir: string, rate: number): Promise<number> {
  const recorder = new Recorder(PARTITIONS);
  const cluster = await ProcessCluster.start({
    shape: { controllers: 3, brokers: 3, gateways: 1 },
    dataDir,
    logLevel: 'info',
    isDirect: true,
    set: {},
    isDeferred: () => true,
    onUnexpectedExit: (node, how) => recorder.problem(`${node.name} ${how}`),
  });
  const client = new BarnabasClient({ bootstrap: cluster.bootstrap });
  const load = { bootstrap: cluster.bootstrap, recorder, topic: TOPIC };
  try {
    await Promise.all(cluster.nodes.map((node) => start(cluster, node)));
    const admin = client.admin();
    await admin.createTopics([{ name: TOPIC, partitions: PARTITIONS }]);
    const formerDisks = (await admin.describeQuorum()).voters.map(({ directoryId }) => directoryId);
    const writer = new DirectWriter({ ...load, name: 'writer', recordsPerSecond: rate, route: 'bootstrap' }, true);
    await Promise.all([writer.run(), replaceAll(cluster, recorder, rate).finally(() => writer.stop())]);
    const { voters } = await admin.describeQuorum();
    const replaced = voters.filter(({ directoryId }) => !formerDisks.includes(directoryId));
    if (replaced.length !== 3) recorder.problem(`only ${replaced.length} of 3 voters were replaced`);
    await readEverything(load, await endOffsets(cluster.bootstrap, TOPIC, PARTITIONS));
  } finally {
    await client.close(0);
    await cluster.close();
  }
  const anomalies = check(recorder.history).anomalies.map(({ kind, detail }) => `${kind}: ${detail}`);
  const failures = [...recorder.problems, ...anomalies];
  for (const failure of failures.slice(0, 20)) console.log(`  ${failure}`);
  if (failures.length === 0) console.log(`GOOD: all ${recorder.totalAcknowledged} acknowledged records were read back`);
  else console.log(`BAD: ${failures.length} failures; data and logs are in ${dataDir}`);
  return failures.length === 0 ? 0 : 1;
}

endWith(() => withDataDirectory(values['data-dir'], 'replace-disks', (dataDir) => run(dataDir, Number(values.rate))));
