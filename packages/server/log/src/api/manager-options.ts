/** The options and results of LogManager (manager/log-manager.ts). */
import type {
  Clock,
  DestructionPermit,
  DestructionReason,
  DiskMonitor,
  Logger,
  MemoryBudget,
  Metrics,
  ServerTimers,
} from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { Disk, DiskSpace, StoreFactory } from '@barnabas/store';
import type { RepairPeers } from './repair.js';
import type { TopicPartition } from './topic-partition.js';
import type { RemoteSegments } from './tiered-storage.js';
import type { LogLimits } from './log-limits.js';
import type { PartitionLog } from './partition-log.js';

/** A log found in a log directory, which may or may not still be needed. */
export interface StoredLog extends TopicPartition {
  readonly directory: string;
}

/** A log in a directory listing. */
export interface DescribedLog extends TopicPartition {
  /** The log's disk usage. */
  readonly sizeInBytes: number;
  /** Whether this is an incoming copy of a log that is still served from another directory. */
  readonly isFutureLog: boolean;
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
  /** Copies of logs that are out of use and never expire. */
  readonly setAsideLogs: number;
  /** Those of them whose partition is not assigned to this broker. */
  readonly strayLogs: number;
  /** Log directories whose latest write has failed with an I/O error, even if they no longer have replicas. */
  readonly failedDirectories: number;
}

export interface OpenLogOptions {
  /**
   * Opens a log even if it has lost records, keeping all intact ones, after an operator has accepted the loss. The
   * offsets of lost records stay empty.
   */
  readonly acceptLoss?: boolean;
  /** With `acceptLoss`: other replicas may have continued beyond this log, so its checkpoint does not bound the loss. */
  readonly isOutdated?: boolean;
  /** The partition's current leader epoch. A higher epoch in a batch counts as damage. */
  readonly leaderEpoch?: number;
}

/** Only a permit destroys the log at once. The other forms keep its files until a later decision. */
export type DeleteLogOptions =
  | { readonly permit: DestructionPermit }
  | {
      /** Keeps the files as a stray log for this long, and restores them if the partition is opened in that time. */
      readonly keepMs: number;
      /** Asked once, a minute later. If the reason justifies it, the stray log is removed before `keepMs` has passed. */
      readonly laterReason?: (() => DestructionReason) | undefined;
    }
  | {
      /**
       * The log is damaged, and is about to be copied from its leader. Its files are moved aside until
       * `releaseDamagedCopies`. A log that only lacks its latest records is kept instead.
       */
      readonly isDamaged: true;
      /** The reason to destroy a damaged log that does not fit beside its replacement. If it fails, the call rejects. */
      readonly reasonIfFull?: DestructionReason;
      /** The broker from which the log is copied. `reasonIfFull` applies only to the batches that it can return. */
      readonly leader?: number;
    };

export interface LogManagerOptions {
  readonly clock: Clock;
  readonly timers: ServerTimers;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly memory: MemoryBudget;
  /** Kafka's log.dir. */
  readonly directory: string;
  /** The other directories of Kafka's log.dirs. */
  readonly moreDirectories?: readonly string[];
  /** The monitors of the directories. A hung one gets no new logs, and does not delay calls that concern all. */
  readonly disks?: readonly DiskMonitor[] | undefined;
  /** barnabas.log.min.free.bytes, which copies of records must leave free. Default: -1. */
  readonly minFreeBytes?: number;
  /** Whether a directory currently accepts no new logs. If all directories are cordoned, cordoning is ignored. */
  readonly isCordoned?: (directory: string) => boolean;
  /** A directory that belongs to another cluster or node is rejected. */
  readonly clusterId: string;
  readonly nodeId: number;
  /** The UUID to assign to a directory that has no id yet. */
  readonly newDirectoryId?: string;
  /** The remote storage for topics with remote.storage.enable. */
  readonly remote?: RemoteSegments;
  /** Supplies damaged batches. Without it, any damage takes a log offline. */
  readonly peers?: RepairPeers | undefined;
  /** Defaults to LevelDB. */
  readonly factory?: Disk;
  /** Encrypts the directory's databases. It wraps the journal, so that the journal never receives plaintext records. */
  readonly encrypt?: (stores: StoreFactory, directory: string) => StoreFactory;
  readonly limits?: Partial<LogLimits>;
  /** Whether the cluster's storage.version allows batches to be stored in value files outside LevelDB. */
  readonly mayUseValueFiles?: () => boolean;
  /** Whether the cluster's storage.version allows the checkpoints to list the journal's files. */
  readonly mayUseJournalLedger?: () => boolean;
  /** Whether the cluster's storage.version allows logs to start from a checkpoint of their state, without a database. */
  readonly mayUseStateCheckpoints?: () => boolean;
  /** Whether shared files may be dissolved while a log is absent, which release 0.4 cannot undo. Defaults to true. */
  readonly mayUseUnclaimedFiles?: () => boolean;
  /** Whether the metadata shows that a topic was deleted. A topic that it merely lacks does not count. */
  readonly wasTopicDeleted?: (topicId: string) => boolean;
  /** Whether the cluster's metadata.version allows a record of truncated batches, which earlier releases do not update. */
  readonly mayRecordTruncations?: () => boolean;
  /** Called when a log goes offline because its disk failed or a stored batch is corrupt. */
  readonly onOffline?: (log: PartitionLog, error: BarnabasError) => void;
}
