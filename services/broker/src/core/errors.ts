/** The error codes and messages that the replica manager returns. */
import { formatPartition } from '@barnabas/common';
import { refusal } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { LostOffsets } from './assignment.js';
import type { PartitionName } from './pending-produce.js';

/** A partition and its leader, which is -1 if there is none. */
interface LedPartition extends PartitionName {
  readonly leader: number;
  readonly leaderEpoch: number;
}

export function unknownPartition(name: PartitionName): BarnabasError {
  return refusal(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `${formatPartition(name)} does not exist. Check the name, create the topic, or refresh metadata.`,
    { topic: name.topic, partition: name.partition },
  );
}

/** The first argument is this broker's view of the topic. Either the caller's metadata or the broker's may be stale. */
export function topicIdMismatch(
  { topic, topicId }: { topic: string; topicId: string },
  requested: string,
): BarnabasError {
  return refusal(
    'INCONSISTENT_TOPIC_ID',
    `Topic ${topic} was deleted and recreated, so its id is ${topicId}, not ${requested}. Refresh metadata and retry.`,
    { topic, topicId, asked: requested },
  );
}

export function notLeader(name: PartitionName, leader: number, leaderEpoch: number): BarnabasError {
  return refusal(
    'NOT_LEADER_OR_FOLLOWER',
    `The leader of ${formatPartition(name)} is broker ${leader} in epoch ${leaderEpoch}. Refresh metadata and retry.`,
    { topic: name.topic, partition: name.partition, leader, leaderEpoch },
  );
}

/** The broker has not heard from the controller, so it cannot tell whether it is still the leader. */
export function leadershipUnconfirmed(name: PartitionName, offset: number): BarnabasError {
  return refusal(
    'NOT_LEADER_OR_FOLLOWER',
    `This broker's log of ${formatPartition(name)} does not match the records read up to offset ${offset}, and the broker cannot confirm that it is still the leader. Refresh metadata and retry.`,
    { topic: name.topic, partition: name.partition, offset },
  );
}

/** The offline reason for a replica that has lost records which no other replica has. */
export function lostReason({ topic, partition }: PartitionName, { fromOffset, toOffset }: LostOffsets): string {
  const end = toOffset === undefined ? 'onward' : `to ${toOffset}`;
  const subject = fromOffset === undefined ? 'records' : `records from offset ${fromOffset} ${end}`;
  return `${subject} are lost on the only replica that had them; restore its directory if you have a copy, then accept any remaining loss ("barnabas leader-election --type unclean --topic ${topic} --partition ${partition}")`;
}

/** The error with which a stale leader steps down after a restart. */
export function outdatedLeader(name: PartitionName, followerId: number): BarnabasError {
  return refusal(
    'KAFKA_STORAGE_ERROR',
    `broker ${followerId} has a more recent log of ${formatPartition(name)} and is taking over; this replica rejoins automatically`,
    { topic: name.topic, partition: name.partition, kind: 'behind' },
  );
}

export function noLeader(name: PartitionName): BarnabasError {
  return refusal('LEADER_NOT_AVAILABLE', `${formatPartition(name)} has no leader. Wait and retry.`, {
    topic: name.topic,
    partition: name.partition,
  });
}

/** `name` is this broker's view. The error includes the current leader, so that the caller can go there directly. */
export function fencedLeaderEpoch(name: LedPartition, requested: number): BarnabasError {
  const { topic, partition, leader, leaderEpoch } = name;
  return refusal(
    'FENCED_LEADER_EPOCH',
    `Stale leader epoch ${requested} for ${formatPartition(name)}; the current epoch is ${leaderEpoch}. Refresh metadata.`,
    { topic, partition, asked: requested, leader, leaderEpoch },
  );
}

export function unknownLeaderEpoch(name: PartitionName, requested: number, current: number): BarnabasError {
  return refusal(
    'UNKNOWN_LEADER_EPOCH',
    `Leader epoch ${requested} of ${formatPartition(name)} is newer than this broker's epoch ${current}. Retry the call.`,
    { topic: name.topic, partition: name.partition, asked: requested, current },
  );
}

export function offline(name: PartitionName, reason: string): BarnabasError {
  return refusal('KAFKA_STORAGE_ERROR', `The log of ${formatPartition(name)} is offline: ${reason}`, {
    topic: name.topic,
    partition: name.partition,
  });
}

export const FREE_SPACE_REMEDY =
  'Lower retention, delete records ("barnabas topics delete-records") or topics, or enlarge the disk. Writes then resume automatically.';

/** Nothing was written. Reads and deletions still work. */
export function diskFull(
  name: PartitionName,
  { directory, brokerId, reserveBytes }: { directory: string; brokerId: number; reserveBytes: number },
): BarnabasError {
  const kept = Math.ceil(reserveBytes / 1024 / 1024);
  return refusal(
    'KAFKA_STORAGE_ERROR',
    `Cannot write to ${formatPartition(name)}: the disk of ${directory} on broker ${brokerId} is full (the last ${kept} MiB are reserved for deletions). ${FREE_SPACE_REMEDY}`,
    { topic: name.topic, partition: name.partition, brokerId, directory, kind: 'no-space' },
  );
}

/** Nothing was written. */
export function diskHung(
  name: PartitionName,
  brokerId: number,
  { directory, stalledMs }: { readonly directory: string; readonly stalledMs: number },
): BarnabasError {
  return refusal(
    'KAFKA_STORAGE_ERROR',
    `Cannot use ${formatPartition(name)}: the disk of ${directory} on broker ${brokerId} is hung, and has not responded for ${stalledMs} ms. Retry; the partition resumes when an in-sync replica takes over or the disk responds.`,
    { topic: name.topic, partition: name.partition, brokerId, directory, kind: 'hung' },
  );
}

export function isMirror(name: PartitionName): BarnabasError {
  return refusal(
    'POLICY_VIOLATION',
    `${formatPartition(name)} is a read-only mirror of a topic in another cluster. Produce to the source topic, or promote the mirror ("barnabas mirrors promote").`,
    { topic: name.topic, partition: name.partition },
  );
}

/** For records that arrive from the source after the topic was promoted. */
export function notAMirror(name: PartitionName): BarnabasError {
  return refusal('INVALID_REQUEST', `${formatPartition(name)} is no longer a mirror`, {
    topic: name.topic,
    partition: name.partition,
  });
}

export function notEnoughReplicas(name: PartitionName, isr: number, required: number): BarnabasError {
  return refusal(
    'NOT_ENOUGH_REPLICAS',
    `The number of in-sync replicas of ${formatPartition(name)} is ${isr}, but min.insync.replicas is ${required}. Nothing was written. Retry the call.`,
    { topic: name.topic, partition: name.partition, isr, required },
  );
}

export function notEnoughReplicasAfterAppend(name: PartitionName, isr: number, required: number): BarnabasError {
  return refusal(
    'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
    `The records were written to ${formatPartition(name)}, but the number of in-sync replicas fell to ${isr}, below min.insync.replicas (${required})`,
    { topic: name.topic, partition: name.partition, isr, required },
  );
}

export function timedOut(name: PartitionName): BarnabasError {
  return refusal(
    'REQUEST_TIMED_OUT',
    `Timed out waiting for the required acks for ${formatPartition(name)}. The records may have been written. Retry with an idempotent producer.`,
    { topic: name.topic, partition: name.partition },
  );
}

export function unknownTopicId({ topicId, partition }: { topicId: string; partition: number }): BarnabasError {
  return refusal(
    'UNKNOWN_TOPIC_ID',
    `This broker has no replica of partition ${partition} of topic id ${topicId}. Metadata may still be propagating. Retry the call.`,
    { topicId, partition },
  );
}

export function notReplica(name: PartitionName, brokerId: number): BarnabasError {
  return refusal(
    'NOT_LEADER_OR_FOLLOWER',
    `Broker ${brokerId} is not a replica of ${formatPartition(name)} in this leader's metadata, which may still be propagating. Retry the call.`,
    { topic: name.topic, partition: name.partition, brokerId },
  );
}

export function replicaNotReady(name: PartitionName, reason: string): BarnabasError {
  return refusal(
    'REPLICA_NOT_AVAILABLE',
    `Cannot replicate ${formatPartition(name)} at present: ${reason}. Retry the call.`,
    {
      topic: name.topic,
      partition: name.partition,
    },
  );
}

export function replicaTruncates(name: PartitionName): BarnabasError {
  return refusal(
    'NOT_LEADER_OR_FOLLOWER',
    `This replica of ${formatPartition(name)} is being reconciled with its leader. Send the request to the leader.`,
    { topic: name.topic, partition: name.partition },
  );
}

export function staleFollower(brokerId: number, brokerEpoch: number, known: number): BarnabasError {
  return refusal(
    'STALE_BROKER_EPOCH',
    `Stale epoch ${brokerEpoch} for broker ${brokerId}; the current epoch is ${known}`,
    { brokerId, brokerEpoch, known },
  );
}

/** The error identifies the current leader, if there is one. */
export function notServed(name: LedPartition): BarnabasError {
  return name.leader === -1 ? noLeader(name) : notLeader(name, name.leader, name.leaderEpoch);
}

/**
 * For an entry that was already appended when this broker lost leadership. NOT_LEADER_OR_FOLLOWER would imply that
 * nothing was written, so a non-idempotent producer would retry and duplicate the batch.
 */
export function outcomeUnknown(name: LedPartition): BarnabasError {
  const { topic, partition, leader, leaderEpoch } = name;
  const leaderText =
    leader === -1 ? 'the partition has no leader' : `broker ${leader} is the leader in epoch ${leaderEpoch}`;
  return refusal(
    'REQUEST_TIMED_OUT',
    `This broker lost leadership of ${formatPartition(name)} before the write was committed (${leaderText}). The records may have been kept. Retry with an idempotent producer.`,
    { topic, partition, leader, leaderEpoch },
  );
}

/** Like `outcomeUnknown`, but for a replica that was removed. The other replicas may have its records. */
export function removedOutcomeUnknown(name: PartitionName): BarnabasError {
  return refusal(
    'REQUEST_TIMED_OUT',
    `This broker's replica of ${formatPartition(name)} was removed before the write was committed. If the partition still exists, the records may have been kept. Retry with an idempotent producer.`,
    { topic: name.topic, partition: name.partition },
  );
}

/** For followers of an epoch that has ended. */
export function leaderEpochEnded(name: LedPartition): BarnabasError {
  return fencedLeaderEpoch(name, -1);
}

export function offsetNotAvailable(name: PartitionName): BarnabasError {
  return refusal(
    'OFFSET_NOT_AVAILABLE',
    `The new leader of ${formatPartition(name)} has not established its high watermark yet. Wait and retry.`,
    { topic: name.topic, partition: name.partition },
  );
}

export function notDeletedEverywhere(name: PartitionName, beforeOffset: number): BarnabasError {
  return refusal(
    'REQUEST_TIMED_OUT',
    `Records of ${formatPartition(name)} below offset ${beforeOffset} were deleted on the leader, but not yet on all replicas. Retry the call.`,
    { topic: name.topic, partition: name.partition, beforeOffset },
  );
}

export function offsetNotReplicatedYet(name: PartitionName, offset: number, highWatermark: number): BarnabasError {
  return refusal(
    'OFFSET_NOT_AVAILABLE',
    `Offset ${offset} is beyond the high watermark ${highWatermark} of this replica of ${formatPartition(name)}. Read from the leader.`,
    { topic: name.topic, partition: name.partition, offset, highWatermark },
  );
}
