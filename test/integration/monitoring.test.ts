/**
 * Monitoring: a node's metrics, consumer group lag, and a check that the chart's alerts and dashboards use only
 * existing metrics.
 */
import { readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { PrometheusMetrics } from '@barnabas/common/node';
import { formatAddress } from '@barnabas/common/config';
import type { RunningNode } from '@barnabas/node';
import { CertificateStore } from '@barnabas/rpc';
import { makeAuthority } from '@barnabas/auth';
import { parse } from 'yaml';
import { command } from '../support/command';
import { Nodes, until } from '../support/nodes';

const root = path.join(__dirname, '../..');
const monitoring = path.join(root, 'k8s/chart/monitoring');

let nodes: Nodes;
let node: RunningNode;
beforeAll(async () => {
  nodes = new Nodes();
  node = await nodes.start({ name: 'node', config: { 'offsets.topic.num.partitions': 2 } });
});
afterAll(() => nodes?.close());

async function scrape(): Promise<string> {
  const { http } = node;
  // The node shares this event loop, so its idle timeout can close a kept connection just as it is reused.
  const options = { headers: { connection: 'close' } };
  return (await fetch(`http://${http === undefined ? '' : formatAddress(http)}/metrics`, options)).text();
}

test('a node exports log sizes, free disk space and consumer group lag', async () => {
  const client = nodes.client(node);
  const admin = client.admin();
  await admin.createTopics([{ name: 'clicks', partitions: 2 }]);
  const producer = client.producer();
  const timestamp = Date.now() - 3_600_000;
  for (let n = 0; n < 10; n++) await producer.send({ topic: 'clicks', partition: n % 2, value: 'v', timestamp });
  await admin.alterGroupOffsets('billing', [
    { topic: 'clicks', partition: 0, offset: 5 },
    { topic: 'clicks', partition: 1, offset: 2 },
  ]);

  await until(async () => (await scrape()).includes('barnabas_group_lag_records{'));
  const text = await scrape();
  expect(text).toContain('barnabas_group_lag_records{group="billing",topic="clicks"} 3');
  const [, seconds] = /barnabas_group_lag_seconds\{group="billing",topic="clicks"\} (\S+)/.exec(text) ?? [];
  expect(Math.round(Number(seconds) / 60)).toBe(60);
  expect(text).toContain('barnabas_log_end_offset{topic="clicks",partition="1"} 5');
  expect(text).toMatch(/barnabas_log_size_bytes\{topic="clicks",partition="0"\} [1-9]/);
  expect(text).toMatch(/barnabas_disk_free_bytes\{role="broker"\} [1-9]/);
  expect(text).toMatch(/barnabas_disk_used_bytes\{role="controller"\} [1-9]/);
  expect(text).toMatch(/barnabas_request_local_seconds_count\{request="Produce"\} 10/);
  expect(text).toContain('barnabas_controller_quorum_leader_id 1');
});

test("barnabas explain has a counterpart for each of Kafka's well-known metrics", async () => {
  const wellKnown = `UnderReplicatedPartitions UnderMinIsrPartitionCount AtMinIsrPartitionCount OfflinePartitionsCount
    OfflineReplicaCount ActiveControllerCount ActiveBrokerCount FencedBrokerCount LeaderElectionRateAndTimeMs
    UncleanLeaderElectionsPerSec IsrShrinksPerSec IsrExpandsPerSec FailedIsrUpdatesPerSec ReassigningPartitions
    PreferredReplicaImbalanceCount MessagesInPerSec BytesInPerSec BytesOutPerSec ReplicationBytesInPerSec
    ReplicationBytesOutPerSec BytesRejectedPerSec FailedProduceRequestsPerSec FailedFetchRequestsPerSec TotalTimeMs
    RequestQueueTimeMs LocalTimeMs RemoteTimeMs ResponseQueueTimeMs ResponseSendTimeMs RequestHandlerAvgIdlePercent
    NetworkProcessorAvgIdlePercent PurgatorySize MaxLag ConsumerLag records-lag-max LogFlushRateAndTimeMs LogEndOffset
    NumLogSegments Size ProducerIdCount InvalidMessageCrcRecordsPerSec RemoteCopyLagBytes current-leader current-epoch
    high-watermark LatestSnapshotGeneratedAgeMs metadata-apply-error-count`;
  const { out } = await command(['explain', '--all', '--json'], { bootstrap: node.bootstrap ?? '' });
  const entries = JSON.parse(out) as readonly { readonly kind: string; readonly name: string; kafka?: string[] }[];
  const known = new Set(entries.flatMap(({ kind, name, kafka = [] }) => (kind === 'kafka-metric' ? [name] : kafka)));
  expect(wellKnown.split(/\s+/).filter((name) => !known.has(name))).toEqual([]);
});

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: { readonly summary: string; readonly runbook: string };
}

/** Every metric that a process can have: those of this node, Node.js and certificates, and all that are explained. */
async function exportedMetrics(): Promise<ReadonlySet<string>> {
  const metrics = new PrometheusMetrics({ processMetrics: true });
  const truststoreCertificates = makeAuthority({ commonName: 'a', days: 1 }).certificate;
  new CertificateStore({ name: 'a', sources: { truststoreCertificates }, metrics }).close();
  const text = (await scrape()) + (await metrics.expose());
  const names = [...text.matchAll(/^# TYPE (\S+) (\w+)/gm)].flatMap(([, name = '', type]) =>
    type === 'histogram' ? [`${name}_bucket`, `${name}_sum`, `${name}_count`] : [name],
  );
  const { out } = await command(['explain', 'metrics', '--json'], { bootstrap: node.bootstrap ?? '' });
  const explained = (JSON.parse(out) as readonly { readonly name: string }[]).map(({ name }) => name);
  return new Set([...names, ...explained]);
}

const metricsIn = (expression: string) => expression.match(/\b(barnabas|nodejs|process)_\w+/g) ?? [];

test('alerts and dashboards use only exported metrics, and each alert has a runbook', async () => {
  const known = await exportedMetrics();
  const { groups } = parse(readFileSync(path.join(monitoring, 'alerts.yaml'), 'utf8')) as {
    readonly groups: readonly { readonly rules: readonly Rule[] }[];
  };
  const rules = groups.flatMap((group) => group.rules);
  const runbooks = readFileSync(path.join(root, 'docs/runbooks.md'), 'utf8');
  expect(rules.length).toBeGreaterThan(10);
  for (const { alert, expr, annotations } of rules) {
    expect({ alert, unknown: metricsIn(expr).filter((name) => !known.has(name)) }).toEqual({ alert, unknown: [] });
    expect(runbooks).toContain(`\n### ${alert}\n`);
    expect(annotations.runbook).toBe(`docs/runbooks.md#${alert.toLowerCase()}`);
  }
  const dashboards = readdirSync(monitoring).filter((name) => name.endsWith('.json'));
  expect(dashboards.length).toBeGreaterThan(0);
  for (const file of dashboards) {
    const text = readFileSync(path.join(monitoring, file), 'utf8');
    JSON.parse(text);
    const metricNames = metricsIn(text);
    expect(metricNames.length).toBeGreaterThan(10);
    expect({ file, unknown: metricNames.filter((name) => !known.has(name)) }).toEqual({ file, unknown: [] });
  }
});
