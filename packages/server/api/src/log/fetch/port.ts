/**
 * The interface that a node implements for the read path of LogService: pushing a partition from an offset within the
 * client's credit, and looking up offsets. A broker reads from its replicas, and a gateway through its router.
 */
import type { Clock, InvariantError, ServerTimers } from '@barnabas/common';
import type { BarnabasError, v1 } from '@barnabas/protocol';
import type { Caller, StreamMemory } from '@barnabas/rpc';
import type { SharedMessages } from '../../fan-out/shared-records.js';
import type { SharedWork } from '../../fan-out/shared-work.js';

export interface LogReads {
  /** Opens one client's reads, which share one credit. `caller` identifies the client if the node forwards reads. */
  open(sink: ReadSink, caller: Caller | undefined, memory: StreamMemory): PartitionReads;
  /** Reports each entry's result by index as soon as it is available. Resolves after the last one. */
  findOffsets(lookup: OffsetLookup, onResult: (index: number, result: v1.ListOffsetsResult) => void): Promise<void>;
  /** Throws INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION, BROKER_NOT_AVAILABLE. */
  topic(name: string): ReadTopic;
  /** Why the partition is currently unavailable on every node, according to the metadata. */
  outage(topic: string, partition: number): BarnabasError | undefined;
  /** Calls the listener after each metadata change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
  /** Reports that a subscription or call for the topic has failed. */
  failed(topic: string, error: BarnabasError): void;
  /** Reports that decoded records were sent. */
  consumed(topic: string, records: number): void;
  readonly onFault: (fault: InvariantError) => void;
  readonly clock: Clock;
  readonly timers: ServerTimers;
  readonly limits: ReadLimits;
  /** Whether this node also reads partitions that other nodes lead, and so can resume a leaderless partition. */
  readonly isRouted: boolean;
  /** Present if this node shares fetches between streams. */
  readonly sharedMessages?: SharedMessages;
}

export interface ReadLimits {
  /** The limit per Fetch stream. */
  readonly maxSubscriptions: number;
  /** The limit on bytes that a Consume call has fetched but not sent. */
  readonly consumeBytes: number;
  /** The limit on batch bytes in one message fetched for a Consume call. */
  readonly consumeMessageBytes: number;
}

export interface ReadTopic {
  readonly topicId: string;
  readonly partitionCount: number;
  /** Undefined unless the topic is or was a mirror. */
  readonly lineageOf?: (partition: number) => v1.PartitionLineage | undefined;
}

export interface OffsetLookup {
  readonly entries: readonly v1.ListOffsetsEntry[];
  readonly isolationLevel: v1.IsolationLevel;
  /** The client's rack. If it is set, followers respond too. */
  readonly rack: string;
  readonly timeoutMs: number;
}

/**
 * Receives a subscription's messages, the last of which has `ended`. Returns false if the client's transport is full,
 * in which case `drained` is called later. Call `release` once the batches are no longer needed. It is absent if they
 * are not charged to anything but the credit. `work` is present if other streams get the same batches.
 */
export type ReadSink = (message: v1.FetchResponse, release?: () => void, work?: SharedWork) => boolean;

/**
 * Invariants:
 *   batches go to the sink only while credit is above 0, so the credit is overdrawn by at most one message
 *   a partition's batches arrive once each, in offset order, and none is at or above the high watermark
 *   no message follows `ended`, and a closed read delivers nothing
 */
export interface PartitionReads {
  /** Starts pushing a partition. Throws if it is rejected immediately. Later errors arrive as `ended`. */
  read(request: v1.FetchSubscribe): PartitionRead;
  grant(bytes: number): void;
  /** The credit that is granted and not yet used. */
  readonly credit: number;
  /** Signals that the client's transport accepts messages again. */
  drained(): void;
  close(): void;
}

export interface PartitionRead {
  /** See FetchReaders in log_service.proto. */
  setReaders?(count: number): void;
  close(): void;
}
