/**
 * Counts the processors that this process may use. A container's CPU limit is a quota of its cgroup, which
 * os.availableParallelism() ignores in some versions of Node.js.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';

export interface ProcessorSource {
  readonly parallelism: () => number;
  /** Undefined if the file cannot be read. */
  readonly read: (path: string) => string | undefined;
}

const SYSTEM: ProcessorSource = {
  parallelism: availableParallelism,
  read(path) {
    try {
      return readFileSync(path, 'latin1');
    } catch {
      // Not Linux, or a cgroup without the CPU controller.
      return undefined;
    }
  },
};

/** A quota is rounded down, to at least one processor. */
export function usableProcessors({ parallelism, read }: ProcessorSource = SYSTEM): number {
  let usable = parallelism();
  for (const line of (read('/proc/self/cgroup') ?? '').split('\n')) {
    const [, controllers, group] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
    if (controllers === undefined || group === undefined) continue;
    const isVersion2 = controllers === '';
    if (!isVersion2 && !controllers.split(',').includes('cpu')) continue;
    // The quota of any ancestor applies too. In a container, the root of the mount is the container's own cgroup.
    const names = group.split('/').filter((name) => name !== '');
    for (let depth = names.length; depth >= 0; depth--) {
      const folder = [isVersion2 ? '/sys/fs/cgroup' : '/sys/fs/cgroup/cpu', ...names.slice(0, depth)].join('/');
      const [quota, period] = isVersion2
        ? (read(`${folder}/cpu.max`) ?? '').split(' ')
        : [read(`${folder}/cpu.cfs_quota_us`), read(`${folder}/cpu.cfs_period_us`)];
      // No limit is "max" or -1.
      const share = Number(quota) / Number(period);
      if (share > 0) usable = Math.min(usable, Math.max(1, Math.floor(share)));
    }
  }
  return usable;
}
