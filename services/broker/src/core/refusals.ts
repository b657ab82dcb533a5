/** The error codes and messages that the replica manager returns. */
import { refusal } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { LostOffsets } from './assignment.js';
import type { PartitionName } from './pending-produce.js';

/** A partition and its leader, which is -1 if there is none. */
interface LedPartition extends PartitionName {
  readonly leader: number;
  readonly leaderEpoch: number;
}

function nameOf({ topic, partition }: PartitionName): string {
  return `${topic}-${partition}`;
}

export function unknownPartition(at: PartitionName): BarnabasError {
  return refusal(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `${nameOf(at)} does not exist: check the name, create the topic, or refresh metadata`,
    { topic: at.topic, partition: at.partition },
  );
}

/** The first argument is this broker's view of the topic. Either the caller's metadata or the broker's may be stale. */
export function anotherTopic({ topic, topicId }: { topic: string; topicId: string }, asked: string): BarnabasError {
  return refusal(
    'INCONSISTENT_TOPIC_ID',
    `topic ${topic} has id ${topicId} here, and not ${asked}: it was deleted and created again. Refresh metadata, and retry`,
    { topic, topicId, asked },
  );
}

export function notLeader(at: PartitionName, leader: number, leaderEpoch: number): BarnabasError {
  return refusal(
    'NOT_LEADER_OR_FOLLOWER',
    `broker ${leader} leads ${nameOf(at)} in epoch ${leaderEpoch}: refresh metadata and ask it`,
    { topic: at.topic, partition: at.partition, leader, leaderEpoch },
  );
}

/** The broker has not heard from the controller, so it cannot tell whether it is still the leader. */
export function perhapsNotLeader(at: PartitionName, offset: number): BarnabasError {
  return refusal(
    'NOT_LEADER_OR_FOLLOWER',
    `the log of ${nameOf(at)} does not have here what was read up to offset ${offset}, and this broker cannot tell whether it still leads: refresh metadata, and retry`,
    { topic: at.topic, partition: at.partition, offset },
  );
}

/** The offline reason for a replica that has lost records which no other replica has. */
export function lostReason({ fromOffset, toOffset }: LostOffsets): string {
  const end = toOffset === undefined ? 'on' : `to ${toOffset}`;
  const what = fromOffset === undefined ? 'records' : `records from offset ${fromOffset} ${end}`;
  return `${what} are lost on the only replica that had them; restore its directory, or accept the loss ("barnabas leader-election --type unclean")`;
}

/** The error with which a stale leader steps down after a restart. */
export function outdatedLeader(at: PartitionName, followerId: number): BarnabasError {
  return refusal(
    'KAFKA_STORAGE_ERROR',
    `broker ${followerId} has a more recent log of ${nameOf(at)} and takes over; this replica rejoins automatically`,
    { topic: at.topic, partition: at.partition, kind: 'behind' },
  );
}

export function noLeader(at: PartitionName): BarnabasError {
  return refusal('LEADER_NOT_AVAILABLE', `${nameOf(at)} has no leader now: wait and retry`, {
    topic: at.topic,
    partition: at.partition,
  });
}

/** `at` is this broker's view. The error includes the current leader, so that the caller can go there directly. */
export function fencedLeaderEpoch(at: LedPartition, asked: number): BarnabasError {
  const { topic, partition, leader, leaderEpoch } = at;
  return refusal(
    'FENCED_LEADER_EPOCH',
    `leader epoch ${asked} of ${nameOf(at)} is over, ${leaderEpoch} has begun: refresh metadata`,
    { topic, partition, asked, leader, leaderEpoch },
  );
}

export function unknownLeaderEpoch(at: PartitionName, asked: number, current: number): BarnabasError {
  return refusal(
    'UNKNOWN_LEADER_EPOCH',
    `this broker has not heard of leader epoch ${asked} of ${nameOf(at)} yet, it knows ${current}: retry`,
    { topic: at.topic, partition: at.partition, asked, current },
  );
}

export function offline(at: PartitionName, reason: string): BarnabasError {
  return refusal('KAFKA_STORAGE_ERROR', `the log of ${nameOf(at)} is offline: ${reason}`, {
    topic: at.topic,
    partition: at.partition,
  });
}

export const MAKE_ROOM =
  'lower a retention, delete records ("barnabas topics delete-records") or topics, or enlarge the disk; writes then go on by themselves';

/** Nothing was written. Reads and deletions still work. */
export function diskFull(
  at: PartitionName,
  { directory, brokerId, reserveBytes }: { directory: string; brokerId: number; reserveBytes: number },
): BarnabasError {
  const kept = Math.ceil(reserveBytes / 1024 / 1024);
  return refusal(
    'KAFKA_STORAGE_ERROR',
    `${nameOf(at)} takes no records: the disk of ${directory} on broker ${brokerId} is full (its last ${kept} MiB are held back for deletions): ${MAKE_ROOM}`,
    { topic: at.topic, partition: at.partition, brokerId, directory, kind: 'no-space' },
  );
}

export function isMirror(at: PartitionName): BarnabasError {
  return refusal(
    'POLICY_VIOLATION',
    `${nameOf(at)} mirrors a topic of another cluster and takes no records of producers: write there, or promote it ("barnabas mirrors promote")`,
    { topic: at.topic, partition: at.partition },
  );
}

/** For records that arrive from the source after the topic was promoted. */
export function isNoMirror(at: PartitionName): BarnabasError {
  return refusal('INVALID_REQUEST', `${nameOf(at)} is no mirror any more`, {
    topic: at.topic,
    partition: at.partition,
  });
}

export function notEnoughReplicas(at: PartitionName, isr: number, required: number): BarnabasError {
  return refusal(
    'NOT_ENOUGH_REPLICAS',
    `${nameOf(at)} has ${isr} in-sync replicas, min.insync.replicas is ${required}: nothing was written, retry`,
    { topic: at.topic, partition: at.partition, isr, required },
  );
}

export function notEnoughReplicasAfterAppend(at: PartitionName, isr: number, required: number): BarnabasError {
  return refusal(
    'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
    `${nameOf(at)} was written, but only ${isr} in-sync replicas are left of the ${required} of min.insync.replicas`,
    { topic: at.topic, partition: at.partition, isr, required },
  );
}

export function timedOut(at: PartitionName): BarnabasError {
  return refusal(
    'REQUEST_TIMED_OUT',
    `${nameOf(at)} did not reach the acks asked for in time: the records may be there, retry with an idempotent producer`,
    { topic: at.topic, partition: at.partition },
  );
}

export function unknownTopicId({ topicId, partition }: { topicId: string; partition: number }): BarnabasError {
  return refusal(
    'UNKNOWN_TOPIC_ID',
    `this broker holds no replica of partition ${partition} of topic id ${topicId}: metadata is on its way, retry`,
    { topicId, partition },
  );
}

export function notReplica(at: PartitionName, brokerId: number): BarnabasError {
  return refusal(
    'NOT_LEADER_OR_FOLLOWER',
    `broker ${brokerId} holds no replica of ${nameOf(at)} as this leader knows: metadata is on its way, retry`,
    { topic: at.topic, partition: at.partition, brokerId },
  );
}

export function replicaNotReady(at: PartitionName, why: string): BarnabasError {
  return refusal('REPLICA_NOT_AVAILABLE', `${nameOf(at)} cannot be followed now: ${why}, retry`, {
    topic: at.topic,
    partition: at.partition,
  });
}

export function replicaTruncates(at: PartitionName): BarnabasError {
  return refusal(
    'NOT_LEADER_OR_FOLLOWER',
    `this replica of ${nameOf(at)} is being brought in line with its leader: ask the leader`,
    { topic: at.topic, partition: at.partition },
  );
}

export function staleFollower(brokerId: number, brokerEpoch: number, known: number): BarnabasError {
  return refusal(
    'STALE_BROKER_EPOCH',
    `broker ${brokerId} speaks under broker epoch ${brokerEpoch}, and has spoken under ${known} since`,
    { brokerId, brokerEpoch, known },
  );
}

/** Names the broker that leads instead, if there is one. */
export function notServed(at: LedPartition): BarnabasError {
  return at.leader === -1 ? noLeader(at) : notLeader(at, at.leader, at.leaderEpoch);
}

/**
 * For an entry that was already appended when this broker lost leadership. NOT_LEADER_OR_FOLLOWER would imply that
 * nothing was written, so a non-idempotent producer would retry and duplicate the batch.
 */
export function undecided(at: LedPartition): BarnabasError {
  const { topic, partition, leader, leaderEpoch } = at;
  const who = leader === -1 ? 'the partition has no leader now' : `broker ${leader} leads in epoch ${leaderEpoch}`;
  return refusal(
    'REQUEST_TIMED_OUT',
    `this broker wrote to ${nameOf(at)} and ceased to lead before it was committed (${who}): the records may be kept, retry with an idempotent producer`,
    { topic, partition, leader, leaderEpoch },
  );
}

/** Like `undecided`, but for a replica that was removed. The other replicas may have its records. */
export function removedUndecided(at: PartitionName): BarnabasError {
  return refusal(
    'REQUEST_TIMED_OUT',
    `this broker wrote to ${nameOf(at)}, and its replica was removed before that was committed: if the partition still exists, the records may be kept, retry with an idempotent producer`,
    { topic: at.topic, partition: at.partition },
  );
}

/** For followers of an epoch that has ended. */
export function leadershipOver(at: LedPartition): BarnabasError {
  return fencedLeaderEpoch(at, -1);
}

export function offsetNotAvailable(at: PartitionName): BarnabasError {
  return refusal(
    'OFFSET_NOT_AVAILABLE',
    `the new leader of ${nameOf(at)} is finding out what is committed: wait and retry`,
    { topic: at.topic, partition: at.partition },
  );
}

export function notDeletedEverywhere(at: PartitionName, beforeOffset: number): BarnabasError {
  return refusal(
    'REQUEST_TIMED_OUT',
    `records of ${nameOf(at)} below ${beforeOffset} are gone from its leader, and not from all replicas yet: ask again`,
    { topic: at.topic, partition: at.partition, beforeOffset },
  );
}

export function notReachedHere(at: PartitionName, offset: number, highWatermark: number): BarnabasError {
  return refusal(
    'OFFSET_NOT_AVAILABLE',
    `this replica of ${nameOf(at)} knows of offsets up to ${highWatermark}, not ${offset}: read from the leader`,
    { topic: at.topic, partition: at.partition, offset, highWatermark },
  );
}
