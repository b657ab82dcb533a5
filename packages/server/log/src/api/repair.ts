/** The interfaces between a broker and its logs for scrubbing and repair. Protocol: docs/protocols/repair.md */
import type { LogId, TopicPartition } from './topic-partition.js';

/** An unclean election. From `offset` on, the elected log may differ from a replica that has not followed it since. */
export interface AcceptedLoss {
  readonly leaderEpoch: number;
  readonly offset: number;
}

export interface RepairRange {
  readonly fromOffset: number;
  /** Exclusive. */
  readonly toOffset: number;
}

/** A log's shape, as it was known before the damage. */
export interface LogOutline {
  readonly endOffset: number;
  /** Includes the writes that were in flight. */
  readonly appendedTo: number;
  readonly epochs: readonly { readonly leaderEpoch: number; readonly startOffset: number }[];
  readonly segmentEnds: readonly number[];
}

/** The changes by which two replicas can differ at the same offset and leader epoch. */
export interface LogHistory {
  readonly compactedTo: number;
  readonly tombstonesExpiredTo: number;
  readonly losses: readonly AcceptedLoss[];
}

/** Contiguous batches from the start of a range, which they need not cover. */
export interface RangeCopy extends LogHistory {
  readonly batches: readonly Buffer[];
  /** They come from a damaged copy, which may have diverged from the broker's current log. */
  readonly isSetAside: boolean;
}

/** The other copies of a broker's logs. */
export interface RepairPeers {
  /** This broker. */
  readonly nodeId: number;
  /** Whether the cluster's metadata.version allows the checkpoint that the salvage of a database needs. */
  maySalvage(): boolean;
  /** How long a repair waits for brokers that do not respond. */
  readonly timeoutMs: number;
  /** The brokers to ask, in order. Empty if the partition has no other replica, or this broker no longer needs it. */
  sourcesOf(log: LogId): readonly number[];
  /** Whether another in-sync replica could replace the whole log. */
  isReplaceable(log: LogId): boolean;
  /** The offsets of another broker's log. Undefined unless that log is online and has no known damage. */
  offsetsOf(brokerId: number, log: LogId): Promise<RepairRange | undefined>;
  /** Returns undefined if the broker cannot supply the range, and rejects if it should be asked again. */
  read(brokerId: number, log: LogId, range: RepairRange): Promise<RangeCopy | undefined>;
}

export interface ScrubStep {
  /** Infinity at the end of the log. */
  readonly nextOffset: number;
  readonly verifiedBytes: number;
  readonly repairedBytes: number;
  /** Describes damage that is still there. */
  readonly problem?: string;
}

/** The position and results of a directory's latest scrub. */
export interface ScrubProgress {
  readonly startedMs: number;
  readonly lastVerifiedMs: number;
  /** `log` is TOPIC_ID/PARTITION. Absent if no scrub is in progress. */
  readonly position?: { readonly log: string; readonly offset: number } | undefined;
  readonly verifiedBytes: number;
  readonly repairedBytes: number;
  readonly problems: readonly string[];
}

/** A log that has lost records, or may have, and is online or has not been opened. */
export interface LossReport extends TopicPartition {
  /** Describes a loss that verifying the log can neither find nor repair. */
  readonly problem?: string;
}

/** One log directory. */
export interface RepairableDisk {
  readonly directory: string;
  /** Reads from the log, open or not, or else from its damaged copies. Rejects if the caller should ask again. */
  readIntact(log: TopicPartition, range: RepairRange): Promise<RangeCopy | undefined>;
  /** The logs that have files here, or should have according to the checkpoints. */
  expectedLogs(): Promise<readonly LogId[]>;
  /** Sets the one listener that must verify or report such logs. It also gets those that were found earlier. */
  watchLosses(listener: (loss: LossReport) => void): void;
  readScrubProgress(): Promise<ScrubProgress | undefined>;
  writeScrubProgress(progress: ScrubProgress): Promise<void>;
}
