/** API types for brokers' log directories. */
import { errorFromProto } from '@barnabas/protocol';
import type { BarnabasError, v1 } from '@barnabas/protocol';

/** The log directories of a broker. */
export interface BrokerLogDirs {
  /** The broker's `node.id`. */
  readonly brokerId: number;
  /** The broker's directories and their contents. */
  readonly logDirs: readonly LogDir[];
  /** The error if the broker did not respond. */
  readonly error: BarnabasError | undefined;
  /** Present only with the option `cleanupOnly`. */
  readonly cleanup?:
    | {
        readonly stalled: readonly StalledCleanup[];
        /** The number of unused logs that are kept until an operator removes them. */
        readonly setAsideLogs?: number | undefined;
        /** How many of those belong to partitions that are not assigned to the broker. */
        readonly strayLogs?: number | undefined;
        /** The number of log directories whose disk returns I/O errors. */
        readonly failedDirectories?: number | undefined;
      }
    | undefined;
}

/** A replica for which a background task makes no progress. */
export interface StalledCleanup {
  /** `retention`, `compaction` or `tiering`. */
  readonly task: string;
  /** The topic name. */
  readonly topic: string;
  /** The partition number, starting at 0. */
  readonly partition: number;
  /** Milliseconds without progress, counted at most from the start of the broker. */
  readonly stalledMs: number;
  /** The last error, or what the task is waiting for. */
  readonly reason: string;
}

/** One of a broker's log directories. */
export interface LogDir {
  /** The path on the broker. */
  readonly path: string;
  /** The capacity of the directory's disk; undefined if unknown. */
  readonly totalBytes?: number | undefined;
  /** The free space available to the broker. */
  readonly usableBytes?: number | undefined;
  /** The replicas stored in the directory. */
  readonly replicas: readonly LogDirReplica[];
  /** Whether the directory is excluded from receiving new logs (cordoned.log.dirs). */
  readonly isCordoned: boolean;
}

/** A replica's log in a log directory. */
export interface LogDirReplica {
  /** The topic name. */
  readonly topic: string;
  /** The partition number, starting at 0. */
  readonly partition: number;
  /** The log's size on disk. */
  readonly sizeBytes: number;
  /** Whether the log is being copied here while the active copy is in another directory. */
  readonly isFuture: boolean;
}

/** The target log directory of a replica. */
export interface ReplicaLogDir {
  /** The topic name. */
  readonly topic: string;
  /** The partition number, starting at 0. */
  readonly partition: number;
  /** The broker's `node.id`. */
  readonly brokerId: number;
  /** One of the broker's log.dirs. */
  readonly logDir: string;
}

export function fromWireLogDirs({ error, ...response }: v1.BrokerLogDirs): BrokerLogDirs {
  return { ...response, error: error === undefined ? undefined : errorFromProto(error) };
}
