/** Per-request limits. The limits on groups are in group/core/limits.ts. */
import { BarnabasError } from '@barnabas/protocol';

/** Maximum number of groups in one request. */
export const MAX_GROUPS_PER_REQUEST = 10_000;

/** Throws INVALID_REQUEST if there are no groups or too many. */
export function checkGroupCount(count: number): void {
  if (count >= 1 && count <= MAX_GROUPS_PER_REQUEST) return;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `A request must name 1 to ${MAX_GROUPS_PER_REQUEST} groups, not ${count}. Split larger requests.`,
  );
}
