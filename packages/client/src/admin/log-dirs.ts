/** Log directories of brokers, in the application's words. */
import { errorFromProto } from '@barnabas/protocol';
import type { BarnabasError, v1 } from '@barnabas/protocol';

/** The log directories of a broker. */
export interface BrokerLogDirs {
  readonly brokerId: number;
  readonly logDirs: readonly LogDir[];
  /** Why the broker has not answered; undefined if it has. */
  readonly error: BarnabasError | undefined;
  /** Only with the option `cleanupOnly`. */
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
  /** Path at the broker. */
  readonly path: string;
  /** Of the disk that it is on; undefined where that is unknown. */
  readonly totalBytes?: number | undefined;
  /** What is free for the broker. */
  readonly usableBytes?: number | undefined;
  readonly replicas: readonly LogDirReplica[];
  /** It gets no new logs (cordoned.log.dirs). */
  readonly isCordoned: boolean;
}

export interface LogDirReplica {
  readonly topic: string;
  readonly partition: number;
  /** What it takes of the disk. */
  readonly sizeBytes: number;
  /** It is being copied here, and in use in another directory. */
  readonly isFuture: boolean;
}

/** Where a replica's log is to be. */
export interface ReplicaLogDir {
  readonly topic: string;
  readonly partition: number;
  readonly brokerId: number;
  /** One of the broker's log.dirs. */
  readonly logDir: string;
}

export function fromWireLogDirs({ error, ...answer }: v1.BrokerLogDirs): BrokerLogDirs {
  return { ...answer, error: error === undefined ? undefined : errorFromProto(error) };
}
