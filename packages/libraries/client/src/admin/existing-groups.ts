/** Calls about consumer or share groups that were listed earlier, any of which may have been deleted since. */
import { BarnabasError } from '@barnabas/protocol';
import { PartialFailureError } from './partial-failure.js';

/** Makes the call, and repeats it without the groups that no longer exist. `call` must fail as `allOf` does. */
export async function forExistingGroups<T>(
  groupIds: readonly string[],
  call: (groupIds: readonly string[]) => Promise<readonly T[]>,
): Promise<readonly T[]> {
  if (groupIds.length === 0) return [];
  try {
    return await call(groupIds);
  } catch (error) {
    const results: readonly unknown[] = error instanceof PartialFailureError ? error.results : [error];
    const existing = groupIds.filter((_, index) => !isNotFound(results[index]));
    if (results.length !== groupIds.length || existing.length === groupIds.length) throw error;
    return forExistingGroups(existing, call);
  }
}

function isNotFound(result: unknown): boolean {
  return result instanceof BarnabasError && result.errorName === 'GROUP_ID_NOT_FOUND';
}
