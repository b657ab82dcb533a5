/**
 * Counts the processors that this process may use. A container's CPU limit is a quota of its cgroup, which
 * os.availableParallelism() ignores in some versions of Node.js.
 */
import { availableParallelism } from 'node:os';
import { cgroupsOf, readSystemFile } from './cgroups.js';

export interface ProcessorSource {
  readonly parallelism: () => number;
  /** Undefined if the file cannot be read. */
  readonly read: (path: string) => string | undefined;
}

const SYSTEM: ProcessorSource = { parallelism: availableParallelism, read: readSystemFile };

/** A quota is rounded down, to at least one processor. */
export function usableProcessors({ parallelism, read }: ProcessorSource = SYSTEM): number {
  let usable = parallelism();
  for (const { folder, isVersion2 } of cgroupsOf('cpu', read)) {
    const [quota, period] = isVersion2
      ? (read(`${folder}/cpu.max`) ?? '').split(' ')
      : [read(`${folder}/cpu.cfs_quota_us`), read(`${folder}/cpu.cfs_period_us`)];
    // No limit is "max" or -1.
    const share = Number(quota) / Number(period);
    if (share > 0) usable = Math.min(usable, Math.max(1, Math.floor(share)));
  }
  return usable;
}
