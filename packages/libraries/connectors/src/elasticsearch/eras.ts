/**
 * Keeps document versions and ids distinct when a partition reuses offsets, because its topic was recreated or lost
 * records in a failover or restore. Each reuse begins an era, whose versions exceed all earlier ones. Pure.
 */
import type { GivenPartition } from '@barnabas/connect';
import { checkPosition } from '@barnabas/protocol';

export interface Era {
  readonly fromOffset: number;
  /** Identifies the era, and orders it among those of all partitions. */
  readonly startedMs: number;
}

/** The log that a connector last read for a partition. */
export interface LogRecord {
  readonly topicId: string;
  readonly version: number;
  /** In offset order. Offsets before the first one are used as they are. */
  readonly eras: readonly Era[];
}

/** No partition gains this many offsets in a millisecond, and versions stay below 2^63 until the year 2262. */
const VERSIONS_PER_MS = 1_000_000n;
/** Applies if the clock is behind that of the worker which began the previous era. */
const MIN_ERA_MS = 3_600_000;

/**
 * Returns the record for the log that the partition has now, which is `stored` if that is still valid. `first` is the
 * record of partition 0: a recreated topic may have more partitions, whose keys were in the earlier ones.
 */
export function currentRecord(
  { topicId, lineage = { topicId, version: 0, ancestors: [] } }: GivenPartition & { readonly topicId: string },
  { stored, first }: { readonly stored: LogRecord | undefined; readonly first: LogRecord | undefined },
  nowMs: number,
): LogRecord {
  const withEra = (earlier: readonly Era[], fromOffset: number): LogRecord => {
    const previousMs = earlier.at(-1)?.startedMs ?? 0;
    const era = { fromOffset, startedMs: nowMs > previousMs ? nowMs : previousMs + MIN_ERA_MS };
    return { topicId, version: lineage.version, eras: [...earlier.filter((one) => one.fromOffset < fromOffset), era] };
  };
  if (stored === undefined) {
    const isReused = first !== undefined && (first.topicId !== topicId || first.eras.length > 0);
    return isReused ? withEra(first.eras, 0) : { topicId, version: lineage.version, eras: [] };
  }
  // The sink does not store how far it has written, so it may have written the whole earlier log.
  const result = checkPosition(lineage, { ...stored, offset: Number.MAX_SAFE_INTEGER });
  if (result.kind === 'valid' || result.kind === 'pending') return stored;
  return withEra(stored.eras, result.kind === 'diverged' ? result.offset : 0);
}

export function eraAt(eras: readonly Era[] | undefined, offset: bigint): Era | undefined {
  return eras?.findLast(({ fromOffset }) => fromOffset <= offset);
}

export function versionIn(era: Era | undefined, offset: bigint): bigint {
  return BigInt(era?.startedMs ?? 0) * VERSIONS_PER_MS + offset;
}
