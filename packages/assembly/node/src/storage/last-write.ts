/** Finds when a broker last ran, from the checkpoint databases, which it writes every few seconds. */
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';

const PARTITION_LOG = /-\d+\./;

/** Returns undefined if the directories have no partition logs. Call it before they are opened. */
export function lastWriteMs(logDirectories: readonly string[]): number | undefined {
  const times = logDirectories.flatMap((directory) => {
    const database = path.join(directory, 'checkpoints');
    try {
      if (!readdirSync(directory).some((name) => PARTITION_LOG.test(name))) return [];
      return readdirSync(database).map((name) => Math.floor(statSync(path.join(database, name)).mtimeMs));
    } catch {
      // The broker reports a directory that it cannot read when it opens it.
      return [];
    }
  });
  return times.length === 0 ? undefined : Math.max(...times);
}
