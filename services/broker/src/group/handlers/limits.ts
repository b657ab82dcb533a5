/** Per-request limits. The limits on groups are in group/core/limits.ts. */
import { BarnabasError } from '@barnabas/protocol';

/** Maximum number of groups in one request. */
export const MAX_GROUPS_PER_REQUEST = 10_000;
/** Maximum number of partitions in one request. */
export const MAX_PARTITIONS_PER_REQUEST = 100_000;

/** Throws INVALID_REQUEST if there are no groups or too many. */
export function checkGroupCount(count: number): void {
  if (count >= 1 && count <= MAX_GROUPS_PER_REQUEST) return;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `A request must name 1 to ${MAX_GROUPS_PER_REQUEST} groups, not ${count}. Split larger requests.`,
  );
}

/** Throws INVALID_REQUEST. */
export function checkPartitionCount(count: number, min: 0 | 1): void {
  if (count >= min && count <= MAX_PARTITIONS_PER_REQUEST) return;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `A request must name ${min} to ${MAX_PARTITIONS_PER_REQUEST} partitions, not ${count}. Split larger requests.`,
  );
}
