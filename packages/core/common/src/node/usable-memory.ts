/** Finds the memory that this process may use. process.constrainedMemory() ignores the limits of ancestor cgroups. */
import { totalmem } from 'node:os';
import { cgroupsOf, readSystemFile } from './cgroups.js';
import type { ReadSystemFile } from './cgroups.js';

/** The lowest cgroup limit in bytes, or the machine's memory if that is less. */
export function usableMemory(machineBytes: number = totalmem(), read: ReadSystemFile = readSystemFile): number {
  let usable = machineBytes;
  for (const { folder, isVersion2 } of cgroupsOf('memory', read)) {
    for (const file of isVersion2 ? ['memory.max', 'memory.high'] : ['memory.limit_in_bytes']) {
      // No limit is "max" or a huge number.
      const limit = Number(read(`${folder}/${file}`));
      if (limit > 0) usable = Math.min(usable, limit);
    }
  }
  return usable;
}
