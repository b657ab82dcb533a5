/**
 * The partition log as brokers see it. Words are Kafka's; every …EndOffset is exclusive.
 * Layout, recovery and invariants: docs/protocols/partition-log.md.
 */
import type { Clock, Logger, Metrics, Timers } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { DiskSpace, StoreFactory } from '@barnabas/store';
import type { CompactOptions, CompactionInput, CompactionPlan, CompactionResult } from './compaction/types.js';
import type { AppendCondition, KeyReadRequest, KeyReadResult } from './key-index/types.js';
import type { DiskIdentity } from './disk-identity.js';
import type { LogConfig } from './log-config.js';
import type { RetentionInput } from './retention.js';
import type { RemoteSegment, SegmentBuilder } from './tier/remote-segment.js';

/** Names one replica on this broker for good; a topic made again under the same name has another id. */
export interface TopicPartition {
  readonly topic: string;
  /** Letters, digits, '-' and '_', 16 to 36 of them: a UUID in either of its usual spellings. */
  readonly topicId: string;
  readonly partition: number;
}

/** Where a leader epoch began in a log. */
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
  /** It may commit here what it writes to this partition alone. */
  readonly mayCommit?: boolean;
}

/** A transaction that has no marker yet. */
export interface OpenTransaction {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly firstOffset: number;
}

export interface LeaderAppendOptions {
  readonly leaderEpoch: number;
  /** Milliseconds since the epoch: the log append time, and what CreateTime is compared with. */
  readonly now: number;
  /**
   * Control batches come from coordinators, from producers that may commit here, and from the source of a mirror, whose
   * batches bear their offsets.
   */
  readonly origin?: 'client' | 'coordinator' | 'mirror';
  /** The coordinator has said that the transaction of this producer is open, and includes this partition. */
  readonly inTransaction?: TransactionalProducer | undefined;
  /** Its keys are known: see learnKeys. */
  readonly condition?: AppendCondition | undefined;
  /** The log keeps the buffer without a copy: no other code holds it, and most of the memory behind it is batches. */
  readonly handedOver?: boolean;
}

export interface AppendResult {
  readonly baseOffset: number;
  readonly lastOffset: number;
  /** -1 where the topic keeps the producer's timestamps. */
  readonly logAppendTime: number;
  /** Resolves when the flush policy is content with the batches; rejects with KAFKA_STORAGE_ERROR. Need not be awaited. */
  readonly stable: Promise<void>;
}

export interface LeaderAppendResult extends AppendResult {
  /** These batches were appended before; the offsets are those of the first time. */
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
  /** Batches of aborted transactions come without their records. For readers below the last stable offset. */
  readonly committedOnly?: boolean;
}

export interface ReadResult {
  /** Whole batches, contiguous, in order. Shared with other readers: not to be written to. */
  readonly batches: readonly Buffer[];
  /** Where to read on; the request's offset when nothing was found. */
  readonly nextOffset: number;
}

export interface TimestampAndOffset {
  readonly timestamp: number;
  readonly offset: number;
  readonly leaderEpoch: number;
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
  /** The first thing found wrong; the log is offline then. */
  readonly corruption: BarnabasError | undefined;
}

/**
 * One replica's log. Offsets are assigned synchronously by append…; the disk follows. State is
 * readable at any time, whether the database underneath is open or not.
 *
 * Errors, all BarnabasError: OFFSET_OUT_OF_RANGE; CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, INVALID_RECORD,
 * INVALID_TIMESTAMP, INVALID_REQUEST, INVALID_TXN_STATE, OUT_OF_ORDER_SEQUENCE_NUMBER, UNKNOWN_PRODUCER_ID and
 * INVALID_PRODUCER_EPOCH for what may not be appended, APPEND_CONFLICT where its condition does not hold, and
 * LEADER_NOT_AVAILABLE where a key of it is not known (nothing is appended then); KAFKA_STORAGE_ERROR
 * from everything once the log is offline.
 */
export interface PartitionLog extends TopicPartition {
  readonly config: LogConfig;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  /** What the flush policy has covered: with flush.messages=1 it is on disk, otherwise handed to the operating system. */
  readonly stableEndOffset: number;
  /** What has surely been synced to disk, whatever the policy. */
  readonly recoveryPoint: number;
  readonly sizeInBytes: number;
  /** -1 while the log has never held a batch. */
  readonly latestEpoch: number;
  /** As last noted, or at open what the checkpoint had, never above the log end offset. */
  readonly highWatermark: number;
  /** What the checkpoint had at open, wherever the log ended then: above the log end something is missing. */
  readonly checkpointedHighWatermark: number;
  /** Why the log is offline; nothing is served or appended then. */
  readonly offline: BarnabasError | undefined;

  /** First offset of an undecided transaction, or the high watermark. */
  lastStableOffset(highWatermark: number): number;
  /** Whether the producer has a transaction open here at this epoch. */
  isInTransaction(producerId: number, producerEpoch: number): boolean;
  /** In the order of their first offsets. */
  openTransactions(): readonly OpenTransaction[];
  /** Idempotent and transactional producers that it remembers. */
  producers(): readonly ProducerDescription[];

  /** New flush, size, time and retention rules; they hold from the next append on. */
  configure(config: LogConfig): void;

  /**
   * Appends a producer's batches (one or more, concatenated) behind the log end. The buffer is copied, unless it is handed over.
   * Where the topic's compression.type differs from theirs, they are compressed again first.
   */
  appendAsLeader(batches: Buffer, options: LeaderAppendOptions): LeaderAppendResult;
  /** Appends a leader's batches as they are; they must start at the log end. The buffer is copied, unless it is handed over. */
  appendAsFollower(batches: Buffer, options?: Pick<LeaderAppendOptions, 'handedOver'>): AppendResult;

  /** Bytes appended and not yet stable. */
  readonly unstableBytes: number;
  /** More bytes wait for the disk than should: callers await whenDrained() before they append. */
  readonly isSaturated: boolean;
  whenDrained(): Promise<void>;
  /** Resolves when everything appended so far is stable. */
  whenStable(): Promise<void>;
  /** Syncs everything appended so far to disk. */
  flush(): Promise<void>;

  read(request: ReadRequest): Promise<ReadResult>;
  /** The first record at or after the timestamp, below maxOffset; undefined when there is none. */
  offsetForTimestamp(
    timestamp: number,
    options: { readonly maxOffset: number },
  ): Promise<TimestampAndOffset | undefined>;
  /** The first record at or after the offset, below maxOffset, wherever the log starts; undefined when there is none. */
  recordAtOrAfter(offset: number, options: { readonly maxOffset: number }): Promise<TimestampAndOffset | undefined>;
  /** The record with the largest timestamp, the first of them if there are several. */
  offsetOfMaxTimestamp(): Promise<TimestampAndOffset | undefined>;
  /** Where the largest epoch that is not above the given one ends; undefined when the log knows of none. */
  endOffsetForEpoch(leaderEpoch: number): EpochEndOffset | undefined;

  /**
   * Looks up the last records of keys, so that an append which follows can be judged by them in its turn. Rejects with
   * INVALID_REQUEST where the topic has no key.index.enable.
   */
  learnKeys(keys: readonly Uint8Array[]): Promise<void>;
  /** Whether all of them are known now. */
  knowsKeys(keys: readonly Uint8Array[]): boolean;
  /** The records of one key. Rejects with INVALID_REQUEST where the topic has no key.index.enable. */
  readKey(request: KeyReadRequest): Promise<KeyReadResult>;

  /** Followers only: drops everything from the offset on; a batch that holds the offset goes as a whole. */
  truncateTo(offset: number): Promise<void>;
  /** Followers only: drops everything; the log is then empty and starts at the offset. */
  truncateFullyAndStartAt(offset: number, source?: CopySource): Promise<void>;
  /** How many records below the offset wait for their time: deleted with the others, they would never be delivered. */
  waitingBelow(offset: number, now: number): Promise<number>;
  /** Moves the log start offset up, durably. Never beyond the log end offset. */
  deleteRecordsBefore(offset: number): Promise<void>;
  /** Deletes old segments by time, size and log start offset, below the high watermark. */
  applyRetention(input: RetentionInput): Promise<RetentionResult>;
  /** Closes the active segment if segment.ms, max.compaction.lag.ms or retention requires it. */
  closeSegmentIfDue(input: RetentionInput): Promise<void>;
  /** Below this offset the log has no record that a later record below it supersedes. */
  readonly compactedTo: number;
  /** Expired tombstones below this offset may be missing. So are the records that they deleted. */
  readonly tombstonesExpiredTo: number;
  /** What of the log may be compacted now, and whether it should be; undefined where there is nothing. */
  compactionPlan(input: CompactionInput): CompactionPlan | undefined;
  /** Takes out the records that later ones of their key supersede, below the high watermark. Offsets stay. */
  compact(options: CompactOptions): Promise<CompactionResult>;
  /** Each time it moves: for the checkpoint, and to forget which transactions were undecided. */
  noteHighWatermark(offset: number): void;

  /** What of the log is in the broker's remote store. */
  readonly tier?: LogTier;

  /** Reads every stored batch and checks its CRC and its place. */
  verify(): Promise<VerifyReport>;
}

/** What an emptied follower takes over from the leader whose log it is about to copy. */
export interface CopySource {
  /** The leader's `compactedTo`. */
  readonly compactedTo: number;
  /** From the leader's `describeRemotePart`: the follower reads these offsets from tiered storage and does not copy them. */
  readonly remotePart?: Uint8Array | undefined;
}

/** The part of a log that is in a remote store, and what moves there. */
export interface LogTier {
  /** Batches below are in the remote store alone. */
  readonly localStartOffset: number;
  readonly localSizeInBytes: number;
  /** Whether any offset of the log is only in the remote store. */
  readonly isUsed: boolean;
  /** False if this broker has no remote store, or could not find the leader's objects in it. */
  readonly canAdoptRemotePart: boolean;
  /** The state of the log below its local start, for a follower. Undefined if there is none, or if it is damaged. */
  describeRemotePart(): Promise<{ readonly endOffset: number; readonly bytes: Buffer } | undefined>;
  /** Of closed segments that the remote store lacks, as far as is known. */
  readonly uncopiedBytes: number;
  /** The end of what the remote store has of this log, from its start on without a gap; the log start if it has nothing. */
  copiedEndOffset(): Promise<number>;
  /** Forgets which objects there are: another broker has led the partition, or will. */
  leadershipMoved(): void;
  /** Copies closed segments that the remote store lacks. For the leader. Resolves to the bytes copied. */
  copy(options: TierCopyOptions): Promise<number>;
  /** Deletes objects whose records are all below the log start, and says how many. For the leader. */
  deleteExpired(): Promise<number>;
  /** Takes batches from this disk that local.retention.ms and local.retention.bytes do not keep there. */
  applyLocalRetention(options: { readonly now: number; readonly highWatermark: number }): Promise<LocalRetentionResult>;
}

export interface TierCopyOptions {
  /** Nothing at or above it is copied: the last stable offset. */
  readonly maxOffset: number;
  /** No further segment is started after this many bytes. */
  readonly maxBytes?: number;
  /** Resolves when so many more bytes may be copied. */
  readonly pace: (bytes: number) => Promise<void>;
}

export interface LocalRetentionResult {
  readonly localStartOffset: number;
  readonly droppedSegments: number;
  readonly droppedBytes: number;
}

/** The remote store, as logs use it. */
export interface RemoteSegments {
  /** Of a partition, by base offset. */
  segments(log: TopicPartition): Promise<readonly RemoteSegment[]>;
  /** Undefined where the builder has nothing. */
  copy(log: TopicPartition, builder: SegmentBuilder): Promise<RemoteSegment | undefined>;
  delete(segment: RemoteSegment): Promise<void>;
  /** Verified batches from the one that holds the offset on, as far as one fetch has them. */
  read(segment: RemoteSegment, offset: number): Promise<readonly Buffer[]>;
}

/** A producer that a log remembers. */
export interface ProducerDescription {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly lastSeenMs: number;
  /** -1: not known. */
  readonly lastSequence: number;
  /** First offset of the transaction that it has open here; -1: none. */
  readonly transactionStart: number;
}

/** What a log directory holds that is not known to be wanted. */
export interface StoredLog extends TopicPartition {
  readonly directory: string;
}

/** A log as a directory has it. */
export interface DescribedLog extends TopicPartition {
  /** What it takes of the disk. */
  readonly sizeInBytes: number;
  /** It is being copied here, and in use in another directory. */
  readonly isArriving: boolean;
}

export interface LogDirectory {
  readonly directory: string;
  /** Undefined for logs that are in memory. */
  readonly disk: DiskSpace | undefined;
  readonly logs: readonly DescribedLog[];
}

export interface LogManagerStats {
  readonly logs: number;
  readonly openDatabases: number;
  readonly tailCacheBytes: number;
  readonly offlineLogs: number;
}

export interface OpenLogOptions {
  /**
   * Opens also a log that has lost records, with all that is intact, after an operator has accepted the loss. Offsets
   * of lost records stay empty.
   */
  readonly acceptLoss?: boolean;
}

export interface DeleteLogOptions {
  /** Puts the files aside for this long, and gives them back to a log of the same partition that is opened meanwhile. */
  readonly keepMs?: number;
}

/** All logs of one broker: locked for it, under one cap on open databases and with one size of tail cache. */
export interface LogManager {
  readonly directory: string;
  /** Opens and recovers a log, making it if there is none. The same log while it stays open. */
  openLog(partition: TopicPartition, config: LogConfig, options?: OpenLogOptions): Promise<PartitionLog>;
  /** The log if it is open here. */
  log(topicId: string, partition: number): PartitionLog | undefined;
  logs(): readonly PartitionLog[];
  /** Flushes the log, stores its checkpoint and forgets it; the files stay. */
  closeLog(topicId: string, partition: number): Promise<void>;
  /** Takes the log away at once; its files go after `fileDeleteDelayMs`, unless told otherwise. */
  deleteLog(topicId: string, partition: number, options?: DeleteLogOptions): Promise<void>;
  /** Every log on disk, open or not, for the broker to compare with its metadata: what is not wanted any more is stray. */
  storedLogs(): Promise<readonly StoredLog[]>;
  /** What each directory holds: all, or of some topics. */
  describe(topicIds?: ReadonlySet<string>): Promise<readonly LogDirectory[]>;
  /**
   * Moves a log to another directory of this broker, in the background; it is in use all the time. A log that is not here
   * yet will be made there. Throws LOG_DIR_NOT_FOUND.
   */
  moveLog(partition: TopicPartition, directory: string): void;
  /** The directory that a log is in, or would be made in. Absent where logs have no disk. */
  directoryOf?(topicId: string, partition: number): string;
  /** Room on the disk of one of the directories, at this moment. */
  diskNow?(directory: string): DiskSpace | undefined;
  /** Writes high watermarks and log start offsets that changed. Also done every checkpointIntervalMs and at close. */
  checkpoint(): Promise<void>;
  stats(): LogManagerStats;
  /**
   * The broker epoch that the last `close` in good order was given, if no process has opened the directory since; else
   * -1. Only one start sees it: a broker that crashes afterwards has not stopped in good order.
   */
  readonly cleanShutdownEpoch: number;
  /** Made with the directory, or when a version that knows of it first opened it; undefined where none was given. */
  readonly directoryId?: string | undefined;
  /** Tells the directories from older copies of them. */
  readonly identity?: DiskIdentity;
  /**
   * Flushes and closes everything, so that the next start has nothing to recover. `cleanShutdownEpoch` is kept
   * for that start, if all of it has succeeded.
   */
  close(options?: { readonly cleanShutdownEpoch?: number | undefined }): Promise<void>;
}

export interface LogManagerOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Kafka's log.dir. */
  readonly directory: string;
  /** Those of Kafka's log.dirs beside it. */
  readonly moreDirectories?: readonly string[];
  /** Whether a directory gets no new logs at this moment. Where all are so, they share them as ever. */
  readonly isCordoned?: (directory: string) => boolean;
  /** A directory that belongs to another cluster or node is refused. */
  readonly clusterId: string;
  readonly nodeId: number;
  /** What a directory is named by that has no id yet: a UUID. */
  readonly newDirectoryId?: string;
  /** Where older segments of topics with remote.storage.enable go. */
  readonly remote?: RemoteSegments;
  /** LevelDB unless told otherwise. */
  readonly factory?: StoreFactory;
  /** What encrypts the databases of the directory: over their journal, which must not get records in clear text. */
  readonly encrypt?: (stores: StoreFactory, directory: string) => StoreFactory;
  readonly limits?: Partial<LogLimits>;
  /** Whether the cluster's storage.version allows that batches are in files beside LevelDB. */
  readonly mayUseValueFiles?: () => boolean;
  /** A log went offline: its disk failed or a stored batch is corrupt. */
  readonly onOffline?: (log: PartitionLog, error: BarnabasError) => void;
}

/** Broker-wide sizes and times. */
export interface LogLimits {
  /** Databases open at once (barnabas.log.max.open.partitions); those in use are never closed. */
  readonly maxOpenDatabases: number;
  /** A database unused for this long is closed. */
  readonly idleCloseMs: number;
  /** Recent batches kept in memory, over all logs. */
  readonly tailCacheBytes: number;
  /** One database's write buffer. */
  readonly writeBufferBytes: number;
  /** All write buffers together: databases opened while it is used up get smaller ones. */
  readonly totalWriteBufferBytes: number;
  /** Bytes gathered into one write at most. */
  readonly maxWriteBytes: number;
  /** Writes with fewer bytes stay in LevelDB whole; batches of others go to a file beside it. */
  readonly minFiledBytes: number;
  /** What the journal of a directory takes of its disk, about (barnabas.log.journal.bytes); 0: each log syncs for itself. */
  readonly journalBytes: number;
  /** Segments are closed at this size at the latest; by default a fortieth of the disk. */
  readonly maxSegmentBytes?: number;
  /** Synced writes up to this size always go to the journal. */
  readonly maxJournaledBytes: number;
  /** Larger writes go to the journal while at least this many logs receive such writes. */
  readonly minJournaledWrites: number;
  /** A log with more unstable bytes than this is saturated. */
  readonly maxUnstableBytes: number;
  /** Kafka's producer.id.expiration.ms. */
  readonly producerIdExpirationMs: number;
  /** Kafka's replica.high.watermark.checkpoint.interval.ms. */
  readonly checkpointIntervalMs: number;
}
