/**
 * The local part of AdminService/DescribeReplicas: the progress that replicas have reported for the partitions that
 * this broker leads. @barnabas/api routes the request to the leaders.
 *
 * Per-partition errors: UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, LEADER_NOT_AVAILABLE, KAFKA_STORAGE_ERROR
 * (the leader's log is offline). A full disk is reported alongside the offsets.
 */
import type { Clock } from '@barnabas/common';
import type { LocalReplicas } from '@barnabas/api';
import { errorToProto } from '@barnabas/protocol';
import type { BarnabasError, v1 } from '@barnabas/protocol';
import { replicaErrors } from '../core/index.js';
import type { ReplicaDriver, ReplicaPartition } from '../runtime/replica-driver.js';

export interface DescribeReplicasAccess {
  readonly brokerId: number;
  /** Undefined before the logs are open. */
  readonly driver: () => ReplicaDriver | undefined;
  readonly clock: Pick<Clock, 'monotonic'>;
  /** Returns a mirror's progress against its source, or undefined for other partitions. */
  readonly mirror?: (partition: ReplicaPartition) => v1.MirrorProgress | undefined;
}

export function localReplicas({ brokerId, driver, clock, mirror }: DescribeReplicasAccess): LocalReplicas {
  const describeReplica = (topic: string, partition: number): v1.DescribeReplicasResult => {
    const replica = driver()?.find(topic, partition);
    const error = replica === undefined ? replicaErrors.unknownPartition({ topic, partition }) : replica.leaderError();
    if (replica === undefined || error !== undefined) return rejectedResult(topic, partition, replica, error);
    const progress = mirror?.(replica);
    const sizeBytes = driver()?.openedLog(replica)?.sizeInBytes;
    const writeError = driver()?.writeError(replica);
    return {
      ...described(replica, clock.monotonic()),
      ...(progress && { mirror: progress }),
      ...(sizeBytes !== undefined && { sizeBytes }),
      ...(writeError !== undefined && { writeError: errorToProto(writeError) }),
    };
  };
  return {
    brokerId,
    describe: (topics) =>
      topics.flatMap(({ topic, partitions }) => partitions.map((number) => describeReplica(topic, number))),
  };
}

function described(partition: ReplicaPartition, now: number): v1.DescribeReplicasResult {
  const { topic, partition: number, leader, leaderEpoch, logStartOffset, highWatermark, logEndOffset } = partition;
  const isOpen = partition.log.kind === 'online';
  const replicaStateOf = (brokerId: number): v1.ReplicaState => {
    const inSync = partition.isr.includes(brokerId);
    if (brokerId === leader) {
      const { stableEndOffset } = partition;
      return { brokerId, logEndOffset: isOpen ? stableEndOffset : -1, lag: isOpen ? 0 : -1, caughtUpMs: 0, inSync };
    }
    const follower = partition.leading?.follower(brokerId);
    if (follower === undefined || follower.logEndOffset < 0) {
      return { brokerId, logEndOffset: -1, lag: -1, caughtUpMs: -1, inSync };
    }
    const lag = Math.max(0, logEndOffset - follower.logEndOffset);
    const caughtUpMs = lag === 0 ? 0 : Math.max(0, Math.round(now - follower.caughtUpAt));
    return { brokerId, logEndOffset: follower.logEndOffset, lag, caughtUpMs, inSync };
  };
  return {
    topic,
    partition: number,
    leader,
    leaderEpoch,
    error: undefined,
    // Logs are opened on first use. Until then their offsets are only on disk.
    ...(isOpen ? { logStartOffset, highWatermark, logEndOffset } : UNKNOWN_OFFSETS),
    replicas: partition.replicas.map(replicaStateOf),
  };
}

const UNKNOWN_OFFSETS = { logStartOffset: -1, highWatermark: -1, logEndOffset: -1 };

function rejectedResult(
  topic: string,
  partition: number,
  replica: ReplicaPartition | undefined,
  error: BarnabasError | undefined,
): v1.DescribeReplicasResult {
  const replicas = (replica?.replicas ?? []).map((brokerId) => {
    const inSync = replica?.isr.includes(brokerId) === true;
    return { brokerId, logEndOffset: -1, lag: -1, caughtUpMs: -1, inSync };
  });
  return {
    topic,
    partition,
    leader: replica?.leader ?? -1,
    leaderEpoch: replica?.leaderEpoch ?? -1,
    ...UNKNOWN_OFFSETS,
    replicas,
    error: error === undefined ? undefined : errorToProto(error),
  };
}
