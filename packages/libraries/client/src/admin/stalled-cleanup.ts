/** Replicas for which retention, compaction or tiering makes no progress. */
import type { AdminCallOptions } from './admin-types.js';
import type { Admin } from './admin.js';
import type { StalledCleanup } from './log-dirs.js';

/**
 * Lists stalled cleanups on the given brokers, or all. Brokers that do not respond, or that run an older release,
 * report nothing.
 */
export async function listStalledCleanups(
  admin: Pick<Admin, 'describeLogDirs'>,
  options: AdminCallOptions & { readonly brokers?: readonly number[] } = {},
): Promise<readonly (StalledCleanup & { readonly brokerId: number })[]> {
  const brokers = await admin.describeLogDirs({ ...options, cleanupOnly: true });
  return brokers.flatMap(({ brokerId, cleanup }) =>
    (cleanup?.stalled ?? []).map((cleanup) => ({ ...cleanup, brokerId })),
  );
}
