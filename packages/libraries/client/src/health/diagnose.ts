/**
 * The definition of cluster health, which `cluster health`, `doctor` and the console share. Pure: it turns the state that
 * the nodes report (cluster-facts.ts) into problems with remedies. The gauges behind the alerts read the same state.
 *
 * Invariants, once the cluster has settled (checked by the simulator's `healing` scenario):
 *   H1  without findings, every partition accepts writes at full replication
 *   H2  every finding is real
 */
import { TopicSummarizer } from '@barnabas/common';
import type {
  BrokerDescription,
  HealingDescription,
  NodeDescription,
  OfflinePartition,
  QuorumDescription,
  QuorumReplica,
  TopicDescription,
} from '../admin/cluster-types.js';
import type { StalledCleanup } from '../admin/log-dirs.js';
import type { NodeScrub } from '../admin/scrub.js';
import type { TopicSummary } from '../admin/topic-summaries.js';
import { assessFaultTolerance, REASSIGN } from './fault-tolerance.js';
import type { FaultTolerance } from './fault-tolerance.js';
import { about, isCritical, MAX_ITEMS } from './findings.js';
import type { Finding } from './findings.js';

/** Each check, and the chart's alert for the same condition. Null if Prometheus has no equivalent. */
export const ALERT_BY_CHECK = {
  quorum: 'BarnabasNoActiveController',
  controllers: 'BarnabasControllerDown',
  'fenced-brokers': 'BarnabasBrokerFenced',
  'offline-partitions': 'BarnabasPartitionsOffline',
  'under-min-isr': 'BarnabasPartitionsUnderMinIsr',
  'under-replicated': 'BarnabasPartitionsUnderReplicated',
  'internal-topics': 'BarnabasInternalTopicsUnderReplicated',
  'healing-stuck': 'BarnabasHealingStuck',
  'stray-logs': 'BarnabasStrayLogs',
  'set-aside-logs': 'BarnabasDataSetAside',
  'set-aside-files': 'BarnabasDataSetAside',
  'audit-log': 'BarnabasAuditLogFailing',
  'failed-disks': 'BarnabasReplicasOffline',
  'damaged-logs': 'BarnabasScrubProblems',
  'hung-disks': 'BarnabasDiskHung',
  'retention-stalled': 'BarnabasCleanupStalled',
  'compaction-stalled': 'BarnabasCleanupStalled',
  'tiering-stalled': 'BarnabasCleanupStalled',
  brokers: null,
  'one-machine': null,
  'quorum-placement': null,
  'replica-placement': null,
  'missing-voters': null,
  incomplete: null,
  unauthorized: null,
} as const;

export interface ClusterFacts {
  readonly brokers: readonly BrokerDescription[];
  /** Undefined if the controllers could not be queried; `quorumError` gives the reason. */
  readonly quorum: QuorumDescription | undefined;
  readonly quorumError: string | undefined;
  /** Not used if `summaries` is set. */
  readonly topics: readonly TopicDescription[];
  readonly summaries?: readonly TopicSummary[];
  /** Each topic's min.insync.replicas. Empty if it could not be queried. */
  readonly minIsr: ReadonlyMap<string, number>;
  /** Partitions that their leaders report as offline. Absent if the leaders could not be queried. */
  readonly offline?: readonly OfflinePartition[];
  /** The nodes with their hung disks. Absent if the controllers could not be queried. */
  readonly nodes?: readonly NodeDescription[];
  /** Stalled background work. Absent if the brokers could not be queried. */
  readonly stalled?: readonly (StalledCleanup & { readonly brokerId: number })[];
  /** The logs that each broker keeps because they may be the last copy. `setAsideLogs` includes the strays. */
  readonly kept?: readonly { readonly brokerId: number; readonly setAsideLogs: number; readonly strayLogs: number }[];
  /** Absent if the controllers could not be queried. */
  readonly healing?: Pick<HealingDescription, 'problems' | 'underReplicatedInternalTopics'> | undefined;
  /** The brokers that have a log directory with I/O errors. */
  readonly withFailedDisks?: readonly number[];
  readonly scrubs?: readonly NodeScrub[];
  /** The queries that failed, and may therefore hide a problem. */
  readonly failedQueries?: readonly { readonly subject: string; readonly reason: string }[];
  /** The caller may not describe the cluster, and sees only the brokers and its own topics. */
  readonly isUnauthorized?: boolean;
}

/** A controller that has been silent for this long counts as down. */
const SILENT_MS = 10_000;

export function isSilent({ id, lastContactMs }: QuorumReplica, { leaderId }: QuorumDescription): boolean {
  return id !== leaderId && (lastContactMs < 0 || lastContactMs > SILENT_MS);
}

/** Returns the findings, most severe first. */
export function diagnose(facts: ClusterFacts): readonly Finding[] {
  const { brokers, minIsr } = facts;
  const topics = summariesOf(facts);
  const unwritable = withLeader(facts.offline ?? [], topics);
  const findings = [
    ...hungDiskFindings(facts),
    ...auditFindings(facts),
    ...(facts.isUnauthorized === true ? [unauthorized] : quorumFindings(facts)),
    ...(brokers.length > 0 ? [] : [noBrokers]),
    ...aboutPartitions(topics, ({ leaderless }) => leaderless, {
      check: 'offline-partitions',
      severity: 'critical',
      text: 'without a leader: reads and writes fail',
      advice: 'start the brokers that host their replicas',
    }),
    ...about(
      unwritable.map(({ topic, partition }) => `${topic}-${partition}`),
      'partition',
      {
        check: 'offline-partitions',
        severity: 'critical',
        text: `${unwritable.length >= MAX_ITEMS ? 'or more ' : ''}offline: writes fail (${unwritable[0]?.reason.message ?? ''})`,
        advice:
          'follow the remedy in the error, or free up space on the leaders\' disks or repair them; see "barnabas topics describe --unavailable"',
      },
    ),
    ...aboutPartitions(topics, (topic) => underMinIsrOf(topic, minIsr), {
      check: 'under-min-isr',
      severity: 'critical',
      text: 'with fewer in-sync replicas than min.insync.replicas: writes with acks=all are rejected',
      advice: 'start the brokers that host their replicas',
    }),
    ...aboutPartitions(topics, ({ underReplicated }) => underReplicated, {
      check: 'under-replicated',
      severity: 'warning',
      text: 'with out-of-sync replicas',
      advice:
        'wait for the replicas to catch up, or start their brokers; see "barnabas topics describe --under-replicated"',
    }),
    ...damageFindings(facts),
    ...keptLogFindings(facts),
    ...healingFindings(facts),
    ...stallFindings(facts),
    ...aboutPartitions(topics, ({ onOneMachine }) => onOneMachine, {
      check: 'one-machine',
      severity: 'warning',
      text: 'with all replicas on one machine, although other machines are available: one failure takes all replicas offline',
      advice: `spread the replicas: ${REASSIGN}`,
    }),
    ...fencedFindings(brokers, topics),
    ...assessFaultTolerance(facts, topics).findings,
    ...failedQueryFindings(facts),
  ];
  return [...findings.filter(isCritical), ...findings.filter((item) => !isCritical(item))];
}

/** Whether the cluster survives the loss of a machine or zone. `diagnose` includes the findings, but not the notes. */
export function faultToleranceOf(facts: ClusterFacts): FaultTolerance {
  return assessFaultTolerance(facts, summariesOf(facts));
}

function fencedFindings(brokers: ClusterFacts['brokers'], topics: readonly TopicSummary[]): readonly Finding[] {
  const ids = brokers.filter(({ fenced }) => fenced).map(({ id }) => id);
  const eligible = brokers.filter(({ fenced, decommissioning }) => !fenced && !decommissioning).length;
  // A broker can be unregistered only without replicas. Moving them needs a leader, and enough other brokers.
  const canMove = ({ leaderless, replicaSets }: TopicSummary): boolean =>
    leaderless.length === 0 &&
    replicaSets?.sets.every((set) => set.brokers.length <= eligible || !set.brokers.some((id) => ids.includes(id))) ===
      true;
  // With several fenced brokers, only the operator knows which are lost and which are restarting.
  const id = ids.length === 1 ? ids.join() : 'ID';
  const removal = `, or remove it with "barnabas brokers decommission ${id}", then "barnabas brokers unregister ${id}"`;
  return about(ids.map(String), 'broker', {
    check: 'fenced-brokers',
    severity: 'warning',
    text: 'fenced: not sending heartbeats, or not ready yet',
    advice: `start the brokers; if one is lost for good, start a replacement with the same node id and an empty data directory${topics.every(canMove) ? removal : ''}; see docs/operations.md#replace-a-failed-broker`,
  });
}

const noBrokers: Finding = {
  check: 'brokers',
  severity: 'critical',
  text: 'no broker has registered: reads and writes fail',
  advice: 'start one with "barnabas start --role broker"',
  items: [],
};

const unauthorized: Finding = {
  check: 'unauthorized',
  severity: 'warning',
  text: 'controllers and disks were not checked: you are not authorized to describe the cluster',
  advice: 'authenticate as a user with the DESCRIBE permission on the cluster',
  items: [],
};

/** The topics of the facts, as summaries. */
export function summariesOf({ summaries, topics, brokers }: ClusterFacts): readonly TopicSummary[] {
  const summarizer = new TopicSummarizer(brokers, { replicaSets: true });
  return summaries ?? topics.map(({ partitions, ...topic }) => ({ ...topic, ...summarizer.summarize(partitions) }));
}

/** The partitions that have a leader, but fewer in-sync replicas than the topic's min.insync.replicas. */
export function underMinIsrOf(
  { name, underReplicated, isrSizes }: TopicSummary,
  minIsr: ClusterFacts['minIsr'],
): readonly number[] {
  const minimum = minIsr.get(name) ?? 1;
  return underReplicated.filter((_, index) => (isrSizes[index] ?? 0) < minimum);
}

/** Leaderless partitions have a finding of their own. */
function withLeader(
  offline: readonly OfflinePartition[],
  topics: readonly TopicSummary[],
): readonly OfflinePartition[] {
  const names = new Set(offline.map(({ topic }) => topic));
  const affected = topics.filter(({ name }) => names.has(name));
  const leaderless = new Map(affected.map((topic) => [topic.name, new Set(topic.leaderless)]));
  return offline.filter(({ topic, partition }) => leaderless.get(topic)?.has(partition) !== true);
}

/** Counts all selected partitions, but names only the first. */
function aboutPartitions(
  topics: readonly TopicSummary[],
  select: (topic: TopicSummary) => readonly number[],
  finding: Omit<Finding, 'items'>,
): readonly Finding[] {
  const names: string[] = [];
  let total = 0;
  for (const topic of topics) {
    const numbers = select(topic);
    total += numbers.length;
    for (const number of numbers.slice(0, MAX_ITEMS - names.length)) names.push(`${topic.name}-${number}`);
  }
  return about(names, 'partition', finding, total);
}

function auditFindings({ nodes = [] }: ClusterFacts): readonly Finding[] {
  const failures = nodes.flatMap(({ auditFailures = [] }) => auditFailures);
  return about(
    failures.map(({ node }) => node),
    'node',
    {
      check: 'audit-log',
      severity: 'critical',
      text: `cannot write the audit log: ${[...new Set(failures.map(({ reason }) => reason))].join('; ')}`,
      advice:
        'fix the cause; if __audit_log is unavailable, do not restart these nodes, which queue its records in memory',
    },
  );
}

function hungDiskFindings({ nodes = [], quorum }: ClusterFacts): readonly Finding[] {
  const hung = nodes.filter(({ hungDisks = [] }) => hungDisks.length > 0);
  const disks = hung.flatMap(({ role, id, hungDisks = [] }) => hungDisks.map((disk) => ({ ...disk, role, id })));
  const isHung = (voterId: number): boolean => hung.some(({ role, id }) => role === 'controller' && id === voterId);
  const blocksQuorum =
    quorum !== undefined &&
    (isHung(quorum.leaderId) || quorum.voters.filter(({ id }) => isHung(id)).length >= quorum.voters.length / 2);
  const seconds = Math.round(Math.max(...disks.map(({ stalledMs }) => stalledMs)) / 1000);
  return about(
    disks.map(({ directory, role, id }) => `${directory} on ${role} ${id}`),
    'disk',
    {
      check: 'hung-disks',
      severity: blocksQuorum ? 'critical' : 'warning',
      text: `hung: no response for ${seconds} s${blocksQuorum ? ', so topics and leaders cannot change' : ''}`,
      advice: 'check the disks and the kernel log; a node recovers automatically when its disk responds',
    },
  );
}

function damageFindings({ withFailedDisks = [], scrubs = [], nodes = [] }: ClusterFacts): readonly Finding[] {
  // A scrubber also lists a hung disk, which has a finding of its own.
  const isHung = ({ role, nodeId }: NodeScrub): boolean =>
    nodes.some((node) => node.role === role && node.id === nodeId && (node.hungDisks?.length ?? 0) > 0);
  const damaged = scrubs
    .filter((scrub) => !isHung(scrub))
    .flatMap(({ role, nodeId, disks }) =>
      disks.filter(({ problems }) => problems.length > 0).map(({ path }) => `${path} on ${role} ${nodeId}`),
    );
  return [
    ...about(withFailedDisks.map(String), 'broker', {
      check: 'failed-disks',
      severity: 'warning',
      text: 'with a disk that returns I/O errors',
      advice: 'replace the disk; see docs/runbooks.md#barnabasreplicasoffline',
    }),
    ...about(damaged, 'disk', {
      check: 'damaged-logs',
      severity: 'warning',
      text: 'with logs that the latest scrub could not read or repair',
      advice: '"barnabas scrub status" names them; after a repair, run "barnabas scrub start"',
    }),
  ];
}

const REVIEW_COPIES =
  'on that node, inspect them with "barnabas copies list", then remove them; see docs/runbooks.md#barnabasdatasetaside';

function keptLogFindings({ kept = [], scrubs = [] }: ClusterFacts): readonly Finding[] {
  const files = scrubs.flatMap(({ role, nodeId, disks }) =>
    disks.flatMap(({ copies }) => copies?.pathsToReview ?? []).map((path) => `${path} on ${role} ${nodeId}`),
  );
  const idsOf = (brokers: typeof kept): string[] => brokers.map(({ brokerId }) => String(brokerId));
  return [
    ...about(idsOf(kept.filter(({ strayLogs }) => strayLogs > 0)), 'broker', {
      check: 'stray-logs',
      severity: 'warning',
      text: 'with stray logs that may be the last copy of their records: clients cannot read them',
      advice: 'if topics are missing, recover the metadata; see docs/runbooks.md#barnabasstraylogs',
    }),
    ...about(idsOf(kept.filter(({ setAsideLogs, strayLogs }) => setAsideLogs > strayLogs)), 'broker', {
      check: 'set-aside-logs',
      severity: 'warning',
      text: 'with truncated or damaged logs that were set aside, and may be the last copy of their records',
      advice: REVIEW_COPIES,
    }),
    ...about(files, 'file', {
      check: 'set-aside-files',
      severity: 'warning',
      text: 'with journal records or metadata that recovery has set aside',
      advice: REVIEW_COPIES,
    }),
  ];
}

function healingFindings({ healing }: ClusterFacts): readonly Finding[] {
  const findings = about(healing?.underReplicatedInternalTopics ?? [], 'internal topic', {
    check: 'internal-topics',
    severity: 'warning',
    text: 'with fewer replicas than configured, although more brokers are available',
    advice: 'self-healing adds the replicas; "barnabas healing status" shows when, or why it cannot',
  });
  const [problem] = healing?.problems ?? [];
  if (problem === undefined) return findings;
  const text = `self-healing is stuck: ${problem}`;
  const advice = 'run "barnabas healing status" for all of its problems';
  return [...findings, { check: 'healing-stuck', severity: 'warning', text, advice, items: [] }];
}

function failedQueryFindings({ failedQueries = [] }: ClusterFacts): readonly Finding[] {
  return about(
    failedQueries.map(({ subject }) => subject),
    'component',
    {
      check: 'incomplete',
      severity: 'warning',
      text: `could not be checked: ${failedQueries[0]?.reason ?? ''}`,
      advice: 'retry, and check that the nodes are running and can reach each other',
    },
  );
}

function stallFindings({ stalled = [] }: ClusterFacts): readonly Finding[] {
  return [...new Set(stalled.map(({ task }) => task))].flatMap((task) => {
    const replicas = stalled.filter((item) => item.task === task).sort((a, b) => b.stalledMs - a.stalledMs);
    const names = replicas.map(({ topic, partition, brokerId }) => `${topic}-${partition} on broker ${brokerId}`);
    return about(names, 'replica', {
      check: `${task}-stalled`,
      severity: 'warning',
      text: `where ${task} is stalled, so disk space is not freed`,
      advice: `${names[0] ?? ''}: ${replicas[0]?.reason ?? ''}`,
    });
  });
}

function quorumFindings({ quorum, quorumError }: ClusterFacts): readonly Finding[] {
  if (quorum === undefined || quorum.leaderId < 0) {
    const reason = quorumError === undefined ? '' : ` (${quorumError})`;
    const text = `the controllers have no leader or do not respond${reason}: topics and leaders cannot change`;
    return [
      {
        check: 'quorum',
        severity: 'critical',
        text,
        advice:
          'start a majority of the controllers with their original disks; if too many disks are lost, see docs/recovery.md',
        items: [],
      },
    ];
  }
  const silent = quorum.voters.filter((voter) => isSilent(voter, quorum));
  const needed = Math.floor(quorum.voters.length / 2) + 1;
  const isLast = quorum.voters.length - silent.length <= needed;
  return about(
    silent.map(({ id }) => String(id)),
    'controller',
    {
      check: 'controllers',
      severity: 'warning',
      text: `unresponsive ${[...new Set(silent.map(silenceOf))].join(' and ')}${isLast ? '; one more failure would lose the quorum' : ''}`,
      advice:
        'start the controllers; if one is lost for good, start a replacement with the same node id and an empty data directory, which becomes a voter automatically; see docs/operations.md#replace-a-failed-controller',
    },
  );
}

function silenceOf({ lastContactMs }: QuorumReplica): string {
  if (lastContactMs < 0) return 'since before the last election';
  const seconds = Math.floor(lastContactMs / 1000);
  if (seconds < 120) return `for ${seconds} s`;
  return seconds < 7200 ? `for ${Math.floor(seconds / 60)} min` : `for ${Math.floor(seconds / 3600)} h`;
}
