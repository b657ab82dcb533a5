/** Lists a process and its descendants, using Linux's /proc. Without /proc, lists only the process itself. */
import { readdirSync, readFileSync } from 'node:fs';

export function processTree(pid: number): readonly number[] {
  return [pid, ...childrenOf(pid).flatMap(processTree)];
}

/** Skips processes that have exited. Rejects pid 0, which kill(2) treats as the caller's process group. */
export function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    if (!(pid > 0)) throw new Error(`${pid} is not the number of a process`);
    try {
      process.kill(pid, signal);
    } catch {
      // It has just ended.
    }
  }
}

function childrenOf(pid: number): readonly number[] {
  const threads = `/proc/${pid}/task`;
  try {
    return readdirSync(threads).flatMap((thread) =>
      readFileSync(`${threads}/${thread}/children`, 'latin1').trim().split(' ').filter(Boolean).map(Number),
    );
  } catch {
    return []; // It has just ended, or the system has no such list.
  }
}
