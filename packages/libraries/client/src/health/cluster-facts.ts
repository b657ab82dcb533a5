/** Collects the cluster state that diagnose.ts evaluates. A failed request is recorded as part of that state. */
import { toBarnabasError } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { AdminCallOptions } from '../admin/admin-types.js';
import type { QuorumDescription, TopicDescription } from '../admin/cluster-types.js';
import type { Admin } from '../admin/admin.js';
import type { BrokerLogDirs } from '../admin/log-dirs.js';
import { listUnwritablePartitions } from '../admin/offline-partitions.js';
import type { NodeScrub } from '../admin/scrub.js';
import { summarizeTopics } from '../admin/topic-summaries.js';
import type { TopicSummaries } from '../admin/topic-summaries.js';
import { isSilent } from './diagnose.js';
import type { ClusterFacts } from './diagnose.js';
import { MAX_ITEMS } from './findings.js';

/** An unhealthy cluster responds late or not at all. */
const OPTIONS = { timeoutMs: 8_000 };
/** An older release lacks some calls, and a missing permission has a finding of its own. */
const EXPECTED_ERRORS: readonly string[] = ['UNSUPPORTED_VERSION', 'CLUSTER_AUTHORIZATION_FAILED'];

/** The topics of one DescribeConfigs request. */
const CONFIG_BATCH = 1_000;

type SummaryFacts = ClusterFacts & {
  readonly clusterId: string;
  readonly summaries: TopicSummaries['topics'];
  readonly shares: TopicSummaries['shares'];
};

/** Like `summaryFacts`, and also loads every partition into `topics`. */
export async function clusterFacts(admin: Admin): Promise<ClusterFacts & { readonly clusterId: string }> {
  const [{ summaries: _summaries, shares: _shares, ...facts }, topics] = await Promise.all([
    summaryFacts(admin),
    admin.listTopics({ ...OPTIONS, internal: true }),
  ]);
  return { ...facts, topics };
}

/** Asks only for counts and problems, so it suits clusters of any size. `topics` is empty. */
export async function summaryFacts(admin: Admin): Promise<SummaryFacts> {
  const [{ clusterId, brokers }, { topics, shares }] = await Promise.all([
    admin.describeCluster(OPTIONS),
    summarizeTopics(admin, { ...OPTIONS, replicaSets: true }),
  ]);
  const unfenced = brokers.filter(({ fenced }) => !fenced).map(({ id }) => id);
  const quorumQuery = attempt(admin.describeQuorum(OPTIONS));
  const [quorum, scrubs, nodes, healing, offline, logDirs, minIsr] = await Promise.all([
    quorumQuery,
    quorumQuery.then(({ value }) => value && attempt(scrubsOf(admin, unfenced, value))),
    attempt(admin.describeNodes(OPTIONS)),
    attempt(admin.describeHealing(OPTIONS)),
    attempt(listUnwritablePartitions(admin, OPTIONS, MAX_ITEMS)),
    unfenced.length === 0 ? undefined : attempt(logReportsOf(admin, unfenced)),
    // A failure hides no partition, because one below its minimum is also under-replicated.
    attempt(minIsrOf(admin, topics, OPTIONS)),
  ]);
  const reports = logDirs?.value ?? [];
  const queries = [
    { subject: 'controllers', error: quorum.error === undefined ? (nodes.error ?? healing.error) : undefined },
    { subject: 'partition leaders', error: offline.error },
    { subject: 'log directories', error: logDirs?.error },
    { subject: 'scrubbers', error: scrubs?.error },
    ...reports.map(({ brokerId, error }) => ({ subject: `broker ${brokerId}`, error })),
  ];
  return {
    clusterId,
    brokers,
    topics: [],
    summaries: topics,
    shares,
    quorum: quorum.value,
    quorumError: quorum.error?.message,
    isUnauthorized: quorum.error?.errorName === 'CLUSTER_AUTHORIZATION_FAILED',
    nodes: nodes.value ?? [],
    healing: healing.value,
    minIsr: minIsr.value ?? new Map<string, number>(),
    offline: offline.value ?? [],
    stalled: reports.flatMap(({ brokerId, cleanup }) =>
      (cleanup?.stalled ?? []).map((task) => ({ ...task, brokerId })),
    ),
    kept: reports.map(({ brokerId, cleanup }) => ({
      brokerId,
      setAsideLogs: cleanup?.setAsideLogs ?? 0,
      strayLogs: cleanup?.strayLogs ?? 0,
    })),
    withFailedDisks: reports.flatMap(({ brokerId, cleanup }) =>
      (cleanup?.failedDirectories ?? 0) > 0 ? [brokerId] : [],
    ),
    scrubs: scrubs?.value ?? [],
    failedQueries: queries.flatMap(({ subject, error }) =>
      error === undefined || EXPECTED_ERRORS.includes(error.errorName) ? [] : [{ subject, reason: error.message }],
    ),
  };
}

/** Retries after a broken connection to a broker, which alone is not a problem of the cluster. */
async function logReportsOf(admin: Admin, brokers: readonly number[], retries = 2): Promise<readonly BrokerLogDirs[]> {
  const reports = await admin.describeLogDirs({ ...OPTIONS, brokers, cleanupOnly: true });
  const broken = reports.flatMap(({ brokerId, error }) => (error?.errorName === 'NETWORK_EXCEPTION' ? [brokerId] : []));
  if (broken.length === 0 || retries === 0) return reports;
  return [
    ...reports.filter(({ brokerId }) => !broken.includes(brokerId)),
    ...(await logReportsOf(admin, broken, retries - 1)),
  ];
}

/** Skips the nodes that are known to be down, which would delay the response. */
function scrubsOf(admin: Admin, brokers: readonly number[], quorum: QuorumDescription): Promise<readonly NodeScrub[]> {
  const controllers = quorum.voters.filter((voter) => !isSilent(voter, quorum)).map(({ id }) => id);
  return admin.describeScrub({ ...OPTIONS, nodes: [...new Set([...brokers, ...controllers])] });
}

/** min.insync.replicas of each topic. */
export async function minIsrOf(
  admin: Admin,
  topics: readonly Pick<TopicDescription, 'name'>[],
  options: AdminCallOptions = {},
): Promise<ReadonlyMap<string, number>> {
  const minIsr = new Map<string, number>();
  for (let start = 0; start < topics.length; start += CONFIG_BATCH) {
    const resources = topics.slice(start, start + CONFIG_BATCH).map(({ name }) => ({ type: 'topic', name }) as const);
    const described = await admin.describeConfigs(resources, { ...options, keys: ['min.insync.replicas'] });
    for (const { resource, entries } of described) minIsr.set(resource.name, Number(entries[0]?.value ?? 1));
  }
  return minIsr;
}

async function attempt<T>(query: Promise<T>): Promise<{ readonly value?: T; readonly error?: BarnabasError }> {
  try {
    return { value: await query };
  } catch (error) {
    return { error: toBarnabasError(error) };
  }
}
