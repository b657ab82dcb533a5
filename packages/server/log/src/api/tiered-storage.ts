/** The interfaces of tiered storage: a log's remote part, and the store that holds it. */
import type { DestructionPermit } from '@barnabas/common';
import type { CleanupTime } from './cleanup-time.js';
import type { TopicPartition } from './topic-partition.js';

export interface RemoteSegment {
  /** The object's name. */
  readonly name: string;
  readonly baseOffset: number;
  readonly endOffset: number;
  /** The last batch's epoch. A log whose last record below endOffset has this epoch holds the same batches. */
  readonly leaderEpoch: number;
  readonly batchBytes: number;
}

/** The part of a log in remote storage, and the operations that move data there. */
export interface LogTier {
  /** Batches below this offset exist only in remote storage. */
  readonly localStartOffset: number;
  readonly localSizeInBytes: number;
  /** Whether any offset of the log is only in tiered storage. */
  readonly isUsed: boolean;
  /** False if this broker has no tiered storage, or could not find the leader's objects in it. */
  readonly canAdoptRemotePart: boolean;
  /** The state of the log below its local start, for a follower. Undefined if there is none, or if it is damaged. */
  describeRemotePart(): Promise<{ readonly endOffset: number; readonly bytes: Buffer } | undefined>;
  /** The bytes of closed segments that are not known to be in remote storage. */
  readonly uncopiedBytes: number;
  /**
   * The offset up to which remote storage covers the log contiguously from its start, or the log start if it is empty.
   */
  copiedEndOffset(): Promise<number>;
  /** Drops the cached list of objects, because another broker has led or will lead the partition. */
  leadershipMoved(): void;
  /**
   * Uploads closed segments that are not yet in tiered storage. Leaders only. Resolves to the number of bytes copied.
   */
  copy(options: TierCopyOptions): Promise<number>;
  /** Leader only: deletes the objects that are entirely below the log start, and returns their count. */
  deleteExpired(): Promise<number>;
  /** Deletes the local batches that exceed local.retention.ms or local.retention.bytes. */
  applyLocalRetention(options: CleanupTime & { readonly highWatermark: number }): Promise<LocalRetentionResult>;
}

export interface TierCopyOptions {
  /** Nothing at or above it is copied: the last stable offset. */
  readonly maxOffset: number;
  /** No further segment is started after this many bytes. */
  readonly maxBytes?: number;
  /** Throttles copying: resolves when this many more bytes may be copied. */
  readonly pace: (bytes: number) => Promise<void>;
}

export interface LocalRetentionResult {
  readonly localStartOffset: number;
  readonly droppedSegments: number;
  readonly droppedBytes: number;
}

export interface RemoteSegmentBuilder {
  /** Returns undefined if no batch was added. */
  build(folder: string): { readonly segment: RemoteSegment; readonly body: Buffer } | undefined;
}

/** The interface through which logs use tiered storage. */
export interface RemoteSegments {
  /** A partition's segments, sorted by base offset. */
  segments(log: TopicPartition): Promise<readonly RemoteSegment[]>;
  /** Returns undefined if the builder is empty. */
  copy(log: TopicPartition, builder: RemoteSegmentBuilder): Promise<RemoteSegment | undefined>;
  delete(segment: RemoteSegment, permit: DestructionPermit): Promise<void>;
  /** Whether the object exists and ends with an intact index. */
  isComplete(segment: RemoteSegment): Promise<boolean>;
  /** Returns up to `maxBytes` of verified batches, but at least one, starting with the one that contains the offset. */
  read(segment: RemoteSegment, offset: number, maxBytes?: number): Promise<readonly Buffer[]>;
}
