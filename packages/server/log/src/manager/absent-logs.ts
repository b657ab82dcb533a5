/**
 * Decides whether the bytes of shared files that no log claims may be destroyed. They are either deleted records, or
 * the records of a log whose files are absent, and only the checkpoints can tell which.
 *
 * Invariant: there is no permit until each log that the checkpoints or the journal know was found with its files, or the
 * metadata shows that its topic was deleted. A directory alone proves nothing, because a failed open leaves an empty one.
 */
import { partitionDataId, requirePermit } from '@barnabas/common';
import type { DestructionPermit } from '@barnabas/common';
import type { TopicPartition } from '../api/topic-partition.js';
import { parseDirectoryName } from '../format/directory-names.js';
import type { DirectoryStorage } from '../storage/directory-storage.js';

export interface KnownLogs {
  knownLogIds(): Promise<readonly string[]>;
  mayHaveLostFiles(log: TopicPartition): Promise<boolean>;
}

export class AbsentLogs {
  /** Remembered, because dissolving makes a log's files differ from its checkpoint. */
  readonly #intact = new Set<string>();

  constructor(
    private readonly files: DirectoryStorage,
    private readonly logs: KnownLogs,
  ) {}

  /** `names` are the subdirectories of the log directory. */
  async permitUnclaimed(names: readonly string[]): Promise<DestructionPermit | undefined> {
    const { checkpoints, options } = this.files;
    // Such checkpoints may not know every log.
    if (checkpoints.isNew || checkpoints.isRepaired) return undefined;
    const present = new Set<string>();
    for (const log of names.flatMap((name) => parseDirectoryName(name) ?? [])) {
      const id = partitionDataId(log);
      const isUnused = log.isDeleted || log.strayUntil !== undefined;
      if (!isUnused && !this.#intact.has(id) && !(await this.logs.mayHaveLostFiles(log))) this.#intact.add(id);
      if (isUnused || this.#intact.has(id)) present.add(id);
    }
    const isDeleted = (id: string): boolean => options.wasTopicDeleted?.(id.slice(0, id.lastIndexOf('/'))) === true;
    if (!(await this.logs.knownLogIds()).every((id) => present.has(id) || isDeleted(id))) return undefined;
    const { directory: id } = options;
    const copies = [{ holder: `the logs in ${id}`, id }];
    return requirePermit({ kind: 'records', name: `${id}/shared`, id }, { kind: 'held-elsewhere', copies });
  }
}
