/** API types for brokers' log directories. */
import { errorFromProto } from '@barnabas/protocol';
import type { BarnabasError, v1 } from '@barnabas/protocol';

/** The log directories of a broker. */
export interface BrokerLogDirs {
  readonly brokerId: number;
  readonly logDirs: readonly LogDir[];
  /** The error if the broker did not respond. */
  readonly error: BarnabasError | undefined;
  /** Present only with the option `cleanupOnly`. */
  readonly cleanup?: { readonly stalled: readonly StalledCleanup[] } | undefined;
}

/** A replica for which a background task makes no progress. */
export interface StalledCleanup {
  /** `retention`, `compaction` or `tiering`. */
  readonly task: string;
  readonly topic: string;
  readonly partition: number;
  readonly stalledMs: number;
  /** The last error, or what the task is waiting for. */
  readonly reason: string;
}

export interface LogDir {
  /** The path on the broker. */
  readonly path: string;
  /** The capacity of the directory's disk; undefined if unknown. */
  readonly totalBytes?: number | undefined;
  /** The free space available to the broker. */
  readonly usableBytes?: number | undefined;
  readonly replicas: readonly LogDirReplica[];
  /** Whether the directory is excluded from receiving new logs (cordoned.log.dirs). */
  readonly isCordoned: boolean;
}

export interface LogDirReplica {
  readonly topic: string;
  readonly partition: number;
  /** The log's size on disk. */
  readonly sizeBytes: number;
  /** Whether the log is being copied here while the active copy is in another directory. */
  readonly isFuture: boolean;
}

/** The target log directory of a replica. */
export interface ReplicaLogDir {
  readonly topic: string;
  readonly partition: number;
  readonly brokerId: number;
  /** One of the broker's log.dirs. */
  readonly logDir: string;
}

export function fromWireLogDirs({ error, ...response }: v1.BrokerLogDirs): BrokerLogDirs {
  return { ...response, error: error === undefined ? undefined : errorFromProto(error) };
}
