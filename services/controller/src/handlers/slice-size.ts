/** Decides how a request that lists partitions is cut into slices. */
import { checkPartitionCount } from '@barnabas/protocol';
import type { ControllerRuntime } from '../state-machine/controller-runtime.js';

/** Throws INVALID_REQUEST for too many entries. Duplicates are found only within a slice, so they prevent slicing. */
export function sliceSizeFor<Entry>(
  { cluster }: ControllerRuntime,
  entries: readonly Entry[],
  keyOf: (entry: Entry) => string,
): number {
  if (entries.length <= cluster.sliceSize) return cluster.sliceSize;
  checkPartitionCount(entries.length);
  return new Set(entries.map(keyOf)).size === entries.length ? cluster.sliceSize : Infinity;
}
