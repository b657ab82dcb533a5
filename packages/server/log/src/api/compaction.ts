/** The inputs and results of compaction. */
import type { CleanupTime } from './cleanup-time.js';
import type { KeyMap } from './key-map.js';

export interface CompactionInput extends CleanupTime {
  /** The last stable offset if the log has transactions, so that undecided records are never compacted. */
  readonly highWatermark: number;
  /** On a leader: the lowest log end of the followers that are fetching now. Tombstones at or above it stay. */
  readonly followersEndOffset?: () => number;
  /** Every broker can detect that it has missed a transaction marker, so markers may expire. */
  readonly mayRemoveMarkers?: boolean;
}

export interface CompactionPlan {
  /** First offset that is not known to be clean. */
  readonly from: number;
  /** Exclusive. Equal to `from` if the only work is to remove expired tombstones. */
  readonly to: number;
  /** The ratio of dirty bytes to all bytes up to `to`, from 0 to 1. */
  readonly dirtyRatio: number;
  readonly isDue: boolean;
}

export interface CompactOptions extends CompactionInput {
  /** The offset map to clear and fill. No other compaction may use it concurrently. */
  readonly keys: KeyMap;
  /** Throttles I/O: resolves when this many more bytes may be read or written. */
  readonly pace: (bytes: number) => Promise<void>;
  /** Whether to stop before the next chunk. Completed work is kept. */
  readonly isOver?: () => boolean;
}

export interface CompactionResult {
  readonly cleanedTo: number;
  readonly passes: number;
  readonly recordsRemoved: number;
  readonly bytesRead: number;
  readonly bytesWritten: number;
}
