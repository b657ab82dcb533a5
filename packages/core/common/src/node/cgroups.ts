/** Locates the cgroups (v1 or v2) that limit this process. */
import { readFileSync } from 'node:fs';

/** Returns undefined if the file cannot be read. */
export type ReadSystemFile = (path: string) => string | undefined;

export const readSystemFile: ReadSystemFile = (path) => {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    // Not Linux, or a cgroup without this controller.
    return undefined;
  }
};

export interface Cgroup {
  readonly folder: string;
  readonly isVersion2: boolean;
}

/**
 * The process's own cgroup and then its ancestors, whose limits apply too. Some folders may not exist: in a container,
 * the root of the mount is the container's own cgroup.
 */
export function* cgroupsOf(controller: 'cpu' | 'memory', read: ReadSystemFile = readSystemFile): Generator<Cgroup> {
  for (const line of (read('/proc/self/cgroup') ?? '').split('\n')) {
    const [, controllers, group] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
    if (controllers === undefined || group === undefined) continue;
    const isVersion2 = controllers === '';
    if (!isVersion2 && !controllers.split(',').includes(controller)) continue;
    const root = isVersion2 ? '/sys/fs/cgroup' : `/sys/fs/cgroup/${controller}`;
    const names = group.split('/').filter((name) => name !== '');
    for (let depth = names.length; depth >= 0; depth--)
      yield { folder: [root, ...names.slice(0, depth)].join('/'), isVersion2 };
  }
}
