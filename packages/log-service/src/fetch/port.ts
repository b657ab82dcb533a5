/**
 * The interface that a node implements for the read path of LogService: pushing a partition from an offset within the
 * client's credit, and looking up offsets. A broker reads from its replicas, and a gateway through its router.
 */
import type { Clock, InvariantError, Timers } from '@barnabas/common';
import type { BarnabasError, v1 } from '@barnabas/protocol';
import type { Caller } from '@barnabas/rpc';

export interface LogReads {
  /** Reads of one client, which share one credit. `caller`: who it is, for a node that reads elsewhere. */
  open(sink: ReadSink, caller?: Caller): PartitionReads;
  /** Tells the answer to each entry, by its index, as soon as it is there; resolves after the last. */
  findOffsets(lookup: OffsetLookup, onResult: (index: number, result: v1.ListOffsetsResult) => void): Promise<void>;
  /** Throws INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION, BROKER_NOT_AVAILABLE. */
  topic(name: string): ReadTopic;
  /** Why no node can read the partition now, as far as metadata tells. */
  outage(topic: string, partition: number): BarnabasError | undefined;
  /** Calls back after each change of metadata. Returns what ends that. */
  onChange(listener: () => void): () => void;
  /** A subscription or a call of the topic has ended with the error. */
  failed(topic: string, error: BarnabasError): void;
  /** Records were sent decoded. */
  consumed(topic: string, records: number): void;
  readonly onFault: (fault: InvariantError) => void;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly limits: ReadLimits;
  /** Partitions that are led elsewhere are read too, so that one without a leader comes back here. */
  readonly isRouted: boolean;
}

export interface ReadLimits {
  /** On one Fetch stream. */
  readonly maxSubscriptions: number;
  /** Fetched for a Consume call and not sent yet. */
  readonly consumeBytes: number;
  /** Batches in one message for a Consume call. */
  readonly consumeMessageBytes: number;
}

export interface ReadTopic {
  readonly topicId: string;
  readonly partitionCount: number;
}

export interface OffsetLookup {
  readonly entries: readonly v1.ListOffsetsEntry[];
  readonly isolationLevel: v1.IsolationLevel;
  /** Where the reader stands; if it says so, followers answer too. */
  readonly rack: string;
  readonly timeoutMs: number;
}

/**
 * Takes a message of a subscription; the last one has `ended`. False: the client's transport is full, and `drained`
 * will be called. `release` is to be called once the batches are not needed any more; absent where credit alone
 * says how much may come.
 */
export type ReadSink = (message: v1.FetchResponse, release?: () => void) => boolean;

/**
 * Invariants:
 *   a message with batches goes to the sink only while credit is above 0, so that it is overdrawn by at most one
 *   batches of a partition come in offset order, each once, none at or above the high watermark
 *   nothing follows `ended`, and nothing at all comes of a read that was closed
 */
export interface PartitionReads {
  /** Begins to push a partition. Throws what it is refused with at once; later refusals come as `ended`. */
  read(request: v1.FetchSubscribe): PartitionRead;
  grant(bytes: number): void;
  /** Granted and not used. */
  readonly credit: number;
  /** The client's transport takes messages again. */
  drained(): void;
  close(): void;
}

export interface PartitionRead {
  close(): void;
}
