/**
 * The partition log's interface to brokers. It uses Kafka's terms, and every …EndOffset is exclusive.
 * For the layout, recovery and invariants, see docs/protocols/partition-log.md.
 */
import type { DestructionPermit } from '@barnabas/common';
import type { BarnabasError, BatchBudget } from '@barnabas/protocol';
import type { CleanupTime } from './cleanup-time.js';
import type { CompactOptions, CompactionInput, CompactionPlan, CompactionResult } from './compaction.js';
import type { AppendCondition, KeyReadRequest, KeyReadResult } from './key-lookups.js';
import type { LogConfig } from './log-config.js';
import type { ScrubStep, AcceptedLoss } from './repair.js';
import type { TopicPartition } from './topic-partition.js';
import type { LogTier } from './tiered-storage.js';

/** The offset at which a leader epoch starts in a log. */
export interface EpochStart {
  readonly leaderEpoch: number;
  readonly startOffset: number;
}

/** Everything below `endOffset` was written in an epoch no higher than `leaderEpoch`. */
export interface EpochEndOffset {
  readonly leaderEpoch: number;
  readonly endOffset: number;
}

export interface TransactionalProducer {
  readonly producerId: number;
  readonly producerEpoch: number;
  /** Whether the producer may itself commit a transaction that writes only to this partition. */
  readonly mayCommit?: boolean;
  /** The producer's sequence numbers continue from its transactions in this and later epochs, instead of from 0. */
  readonly sequencesSinceEpoch?: number | undefined;
}

/** A transaction that has no marker yet. */
export interface OpenTransaction {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly firstOffset: number;
  /** It began before an unclean election, in which its marker may have been lost. */
  readonly isInDoubt?: boolean;
}

export interface LeaderAppendOptions {
  readonly leaderEpoch: number;
  /** Milliseconds since the Unix epoch. Used as the log append time, and to validate CreateTime timestamps. */
  readonly now: number;
  /**
   * Control batches are accepted from coordinators, from producers with `mayCommit`, and from a mirror's source.
   * Mirrored batches keep their offsets.
   */
  readonly origin?: 'client' | 'coordinator' | 'mirror';
  /** The producer whose transaction the coordinator has verified as open and as including this partition. */
  readonly inTransaction?: TransactionalProducer | undefined;
  /** No earlier batch of the producer can still arrive, so an unknown producer may start at any sequence. */
  readonly isOldestUnacknowledged?: boolean | undefined;
  /** The condition's keys must be loaded first: see learnKeys. */
  readonly condition?: AppendCondition | undefined;
  /**
   * Transfers ownership of the buffer, avoiding a copy. No other code may hold it, and batches should fill most of its
   * backing memory.
   */
  readonly ownsBuffer?: boolean;
  /** Shared by the entries of one request. By default, an entry has its own. */
  readonly budget?: BatchBudget | undefined;
}

export interface FollowerAppendOptions extends Pick<LeaderAppendOptions, 'ownsBuffer'> {
  /** The leader's `expiredRequestsEndOffset`. Request ids below it are not tracked. */
  readonly expiredRequestsEndOffset?: number | undefined;
}

export interface AppendResult {
  readonly baseOffset: number;
  readonly lastOffset: number;
  /** -1 if the topic keeps the producer's timestamps. */
  readonly logAppendTime: number;
  /** Resolves when the batches satisfy the flush policy, or rejects with KAFKA_STORAGE_ERROR. Need not be awaited. */
  readonly stable: Promise<void>;
}

export interface LeaderAppendResult extends AppendResult {
  /** Whether these batches were appended before. If so, the offsets are the original ones. */
  readonly duplicate: boolean;
}

export interface ReadRequest {
  /** The first batch returned contains this offset, or is the next one after it. */
  readonly offset: number;
  readonly maxBytes: number;
  /** Exclusive: no batch that reaches this offset or beyond is returned. The high watermark for consumers. */
  readonly maxOffset: number;
  /** Returns the first batch even if it is larger than maxBytes. */
  readonly minOneBatch: boolean;
  /** Replaces the batches of aborted transactions with gaps. For readers below the last stable offset. */
  readonly committedOnly?: boolean;
}

export interface ReadResult {
  /** Whole, contiguous batches in order. They are shared with other readers and must not be modified. */
  readonly batches: readonly Buffer[];
  /** The offset to continue from, or the request's offset if nothing was found. */
  readonly nextOffset: number;
}

export interface TimestampAndOffset {
  readonly timestamp: number;
  readonly offset: number;
  readonly leaderEpoch: number;
}

export interface RetentionInput extends CleanupTime {
  readonly highWatermark: number;
  /** A follower takes its log start from the leader, and does the rest of retention itself. */
  readonly isFollower?: boolean;
}

export interface RetentionResult {
  readonly logStartOffset: number;
  readonly deletedSegments: number;
  readonly deletedBytes: number;
}

export interface VerifyReport {
  readonly batches: number;
  readonly records: number;
  readonly bytes: number;
  /** The first corruption found. If set, the log is offline. */
  readonly corruption: BarnabasError | undefined;
}

/** The identity, offsets and size of a log, which every caller sees. */
export interface LogStatus extends TopicPartition {
  readonly config: LogConfig;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  /** The end of the data that satisfies the flush policy: synced with flush.messages=1, otherwise written to the OS. */
  readonly stableEndOffset: number;
  /** The last noted high watermark, initially the checkpointed one. Never above the log end offset. */
  readonly highWatermark: number;
  readonly sizeInBytes: number;
  /** The error that took the log offline, if any. An offline log serves no reads or appends. */
  readonly offline: BarnabasError | undefined;
  /** The log's tiered storage. */
  readonly tier?: LogTier;
}

/** For the write path. Appends assign offsets synchronously, and write to disk in the background. */
export interface AppendableLog extends LogStatus {
  /**
   * Appends one or more concatenated producer batches at the log end. The buffer is copied unless `ownsBuffer` is set.
   * Batches are recompressed first if the topic's compression.type differs from theirs.
   */
  appendAsLeader(batches: Buffer, options: LeaderAppendOptions): LeaderAppendResult;
  /**
   * Appends a leader's batches unchanged. They must start at the log end. Copies the buffer unless `ownsBuffer` is set.
   */
  appendAsFollower(batches: Buffer, options?: FollowerAppendOptions): AppendResult;
  /** Call on every high watermark change. Updates the value to checkpoint, and forgets committed markers. */
  noteHighWatermark(offset: number): void;
  /**
   * Loads the last offsets of the keys, so that a subsequent conditional append can be evaluated synchronously. Rejects
   * with INVALID_REQUEST unless the topic has key.index.enable.
   */
  learnKeys(keys: readonly Uint8Array[]): Promise<void>;
  /** Whether the last offsets of all these keys are loaded. */
  knowsKeys(keys: readonly Uint8Array[]): boolean;
  /**
   * Resolves when the key lookups that a large append has restarted are over. Undefined if there are none. The next
   * large append should wait for it, or a series of them would keep the lookups from ending.
   */
  restartedKeyLookups(): Promise<void> | undefined;
  /** Bytes appended and not yet stable. */
  readonly unstableBytes: number;
  /** Whether too many bytes are waiting for the disk. If so, callers await whenDrained() before appending. */
  readonly isSaturated: boolean;
  whenDrained(): Promise<void>;
  /** Resolves when everything appended so far is stable. */
  whenStable(): Promise<void>;
  /** Syncs everything appended so far to disk. */
  flush(): Promise<void>;
  /** The end of the data that is known to be synced, regardless of the flush policy. */
  readonly recoveryPoint: number;
}

/** For consumers, followers and offset lookups. */
export interface ReadableLog extends LogStatus {
  read(request: ReadRequest): Promise<ReadResult>;
  /** The result of `read` if it is available from memory at once, as it usually is for a reader that has caught up. */
  readCached?(request: ReadRequest): ReadResult | undefined;
  /** Reads the records of one key. Rejects with INVALID_REQUEST unless the topic has key.index.enable. */
  readKey(request: KeyReadRequest): Promise<KeyReadResult>;
  /** The first record at or after the timestamp, below maxOffset; undefined when there is none. */
  offsetForTimestamp(
    timestamp: number,
    options: { readonly maxOffset: number },
  ): Promise<TimestampAndOffset | undefined>;
  /**
   * The first record at or after the offset, below maxOffset, wherever the log starts; undefined when there is none.
   * `committedOnly` is for the age of a backlog: it skips aborted records, but only for a bounded number of reads.
   */
  recordAtOrAfter(
    offset: number,
    options: Pick<ReadRequest, 'maxOffset' | 'committedOnly'>,
  ): Promise<TimestampAndOffset | undefined>;
  /** The record with the largest timestamp, the first of them if there are several. */
  offsetOfMaxTimestamp(): Promise<TimestampAndOffset | undefined>;
  /** Counts the records from `from` up to `to`, without gaps, markers and, by default, aborted records. */
  countRecords(from: number, to: number, options?: { readonly includesAborted?: boolean | undefined }): Promise<number>;
  /** Returns the end offset of the largest epoch that does not exceed the given one, or undefined if there is none. */
  endOffsetForEpoch(leaderEpoch: number): EpochEndOffset | undefined;
  /** Below this offset the log has no record that a later record below it supersedes. */
  readonly compactedTo: number;
  /** Compaction is unfinished, and may have removed records in favor of ones above `compactedTo`. */
  readonly isPartlyCompacted: boolean;
  /** Expired tombstones below this offset may be missing. So are the records that they deleted. */
  readonly tombstonesExpiredTo: number;
  /** The unclean elections that this log's contents reflect, oldest first. */
  readonly losses: readonly AcceptedLoss[];
  /** An offset below which all request ids have expired. */
  expiredRequestsEndOffset(): number;
}

/** For transaction coordinators and descriptions of a partition's producers. */
export interface LogProducers extends LogStatus {
  /** The idempotent and transactional producers in the log's producer state. */
  producers(): readonly ProducerDescription[];
  /** In the order of their first offsets. */
  openTransactions(): readonly OpenTransaction[];
  /** Whether the producer has a transaction open here at this epoch. */
  isInTransaction(producerId: number, producerEpoch: number): boolean;
  /** First offset of an undecided transaction, or the high watermark. */
  lastStableOffset(highWatermark: number): number;
}

/** For configuration changes, DeleteRecords, retention and compaction. */
export interface MaintainableLog extends LogStatus {
  /** Sets new flush, size, time and retention settings, which apply from the next append. */
  configure(config: LogConfig): void;
  /** Moves the log start offset up, durably. Never beyond the log end offset. */
  deleteRecordsBefore(offset: number, permit: DestructionPermit): Promise<void>;
  /** Counts the delayed records below the offset that are not yet due. If deleted, they would never be delivered. */
  delayedRecordsBelow(offset: number, now: number): Promise<number>;
  /** Deletes old segments by time, size and log start offset, below the high watermark. */
  applyRetention(input: RetentionInput): Promise<RetentionResult>;
  /** Closes the active segment if segment.ms, max.compaction.lag.ms or retention requires it. */
  closeSegmentIfDue(input: RetentionInput): Promise<void>;
  /** The range that can be compacted now and whether compaction is due, or undefined if there is none. */
  compactionPlan(input: CompactionInput): CompactionPlan | undefined;
  /** Removes records below the high watermark that later records with the same key supersede. Offsets are preserved. */
  compact(options: CompactOptions): Promise<CompactionResult>;
}

/** For finding damage, and for making a replica match its leader. */
export interface RepairableLog extends LogStatus {
  /** Reads every stored batch and checks its CRC and offset. */
  verify(): Promise<VerifyReport>;
  /** Verifies about 1 MiB on the local disk from the offset on, or repairs the damage that starts there. */
  scrub(offset: number): Promise<ScrubStep>;
  /** -1 while the log has never held a batch. */
  readonly latestEpoch: number;
  /** The checkpointed high watermark at open, uncapped. If it exceeds the log end, records are missing. */
  readonly checkpointedHighWatermark: number;
  /** Followers only: removes everything from the offset on, including the whole batch that contains it. */
  truncateTo(offset: number, permit: DestructionPermit): Promise<void>;
  /** Followers only: drops everything; the log is then empty and starts at the offset. */
  truncateFullyAndStartAt(offset: number, permit: DestructionPermit, source?: CopySource): Promise<void>;
  /** Replaces `losses` durably. */
  setLosses(losses: readonly AcceptedLoss[]): Promise<void>;
}

/**
 * One replica's log. Only its owner needs all of it: other callers take one of the interfaces above. The log's state
 * can be read at any time, even while the underlying database is closed.
 *
 * All errors are BarnabasError:
 *   - OFFSET_OUT_OF_RANGE for an offset outside the log.
 *   - CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, INVALID_RECORD, INVALID_TIMESTAMP, INVALID_REQUEST, INVALID_TXN_STATE,
 *     OUT_OF_ORDER_SEQUENCE_NUMBER, UNKNOWN_PRODUCER_ID and INVALID_PRODUCER_EPOCH for a rejected append.
 *   - APPEND_CONFLICT if an append's condition does not hold, and LEADER_NOT_AVAILABLE if one of its keys is not
 *     loaded. Nothing is appended in these cases.
 *   - KAFKA_STORAGE_ERROR from every operation once the log is offline.
 */
export interface PartitionLog extends AppendableLog, ReadableLog, LogProducers, MaintainableLog, RepairableLog {}

/** The state that an emptied follower adopts from the leader whose log it is about to copy. */
export interface CopySource {
  /** The leader's `compactedTo`. */
  readonly compactedTo: number;
  /** From the leader's `describeRemotePart`: the follower reads these offsets from tiered storage and does not copy them. */
  readonly remotePart?: Uint8Array | undefined;
}

/** A producer in a log's producer state. */
export interface ProducerDescription {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly lastSeenMs: number;
  /** -1 if unknown. */
  readonly lastSequence: number;
  /** The first offset of the producer's open transaction in this log, or -1 if there is none. */
  readonly transactionStart: number;
}

export interface OffsetRange {
  readonly fromOffset: number;
  /** Exclusive. */
  readonly toOffset: number;
}

/** The contents of a log that may be damaged, as an unclean election compares them. */
export interface LogSummary {
  readonly logStartOffset: number;
  /** The log is known to have reached this offset, even if its last records are lost. */
  readonly logEndOffset: number;
  readonly highWatermark: number;
  /** The offsets whose records are lost, in order. */
  readonly gaps: readonly OffsetRange[];
  /** The parts of `gaps` that a repair is expected to restore from tiered storage. */
  readonly tieredGaps?: readonly OffsetRange[];
  readonly epochs: readonly EpochStart[];
  /** False if the log may once have had records after `logEndOffset`. */
  readonly isEndKnown: boolean;
  /** The start of the first transaction whose outcome the log does not show, or -1. */
  readonly undecidedFromOffset: number;
}
