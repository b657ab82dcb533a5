/**
 * Kafka's controller metrics, computed at scrape time. Elections are counted as they occur, in
 * state-machine/election-metrics.ts.
 */
import type { Metrics } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import type { RaftStatus } from '@barnabas/raft';
import type { ControllerRuntime } from './state-machine/controller-runtime.js';

const SILENT_MS = 10_000;

export function registerMetrics(metrics: Metrics, runtime: ControllerRuntime): void {
  const sample = (name: string, help: string, read: (image: MetadataImage) => number) =>
    metrics.sampled({ name: `barnabas_controller_${name}`, help }, () => read(runtime.timeline.committed));
  const quorum = (name: string, help: string, read: (status: RaftStatus) => number) =>
    sample(name, help, () => (runtime.raft === undefined ? 0 : read(runtime.raft.status)));
  sample('active_count', '1 if this controller is active (ActiveControllerCount).', () => (runtime.isActive ? 1 : 0));
  sample('active_broker_count', 'Registered brokers that are active (ActiveBrokerCount).', (image) =>
    brokers(image, false),
  );
  sample('fenced_broker_count', 'Registered brokers that are fenced (FencedBrokerCount).', (image) =>
    brokers(image, true),
  );
  sample('global_topic_count', 'Topics in the cluster (GlobalTopicCount).', (image) => image.topics.size);
  sample(
    'global_partition_count',
    'Partitions in the cluster (GlobalPartitionCount).',
    (image) => image.topics.index.size,
  );
  sample('offline_partitions_count', 'Partitions without a leader (OfflinePartitionsCount).', (image) =>
    image.topics.index.count('leaderless'),
  );
  sample(
    'preferred_replica_imbalance_count',
    'Partitions not led by their preferred leader (PreferredReplicaImbalanceCount).',
    (image) => image.topics.index.count('notPreferred'),
  );
  sample('reassigning_partitions', 'Partitions that are being reassigned (ReassigningPartitions).', (image) =>
    image.topics.index.count('reassigning'),
  );
  sample(
    'healing_problems',
    'Problems that self-healing cannot solve, up to 20; reported by the active controller.',
    () => runtime.healer.problemCount,
  );
  sample(
    'under_replicated_internal_topics',
    'Internal topics that lack replicas although brokers are available; reported by the active controller.',
    (image) => (runtime.isActive ? runtime.healer.underReplicatedInternalTopics(image).length : 0),
  );
  quorum('quorum_epoch', 'Current Raft term according to this controller (current-epoch).', ({ term }) => term);
  quorum(
    'quorum_leader_id',
    'Id of the quorum leader according to this controller, or -1 if there is none (current-leader).',
    ({ leaderId }) => leaderId ?? -1,
  );
  quorum(
    'quorum_log_end_index',
    "Index of the last entry in this controller's Raft log (log-end-offset).",
    ({ lastIndex }) => lastIndex,
  );
  quorum(
    'quorum_commit_index',
    'Index of the last entry replicated to a majority of controllers (high-watermark).',
    ({ commitIndex }) => commitIndex,
  );
  quorum('quorum_voters', 'Voters in the quorum (number-of-voters).', ({ voters }) => voters.length);
  quorum(
    'quorum_silent_voters',
    `Voters not heard from for ${SILENT_MS / 1000} s; reported by the active controller, 0 on the others.`,
    ({ role, voters }) =>
      role !== 'leader'
        ? 0
        : voters.filter(({ lastContactMs }) => lastContactMs < 0 || lastContactMs > SILENT_MS).length,
  );
  sample('committed_metadata_offset', 'First metadata offset that is not committed.', (image) => image.offset);
  sample(
    'metadata_followers',
    'Brokers and gateways that follow the metadata log from this controller.',
    () => runtime.feeds.size,
  );
}

function brokers(image: MetadataImage, fenced: boolean): number {
  return [...image.brokers.values()].filter((broker) => broker.fenced === fenced).length;
}
