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

/** After a crash, the logs are found only once they have been recovered and checkpointed. */
const REPORT_AFTER_MS = 120_000;
const MAX_REPORTED_LOGS = 10;

export class AbsentLogs {
  /** Remembered, because dissolving makes a log's files differ from its checkpoint. */
  readonly #intact = new Set<string>();
  /** When to report that there is no permit. Infinity once that is done. */
  #reportAtMs: number | undefined;

  constructor(
    private readonly files: DirectoryStorage,
    private readonly logs: KnownLogs,
  ) {}

  /** `names` are the subdirectories of the log directory. */
  async permitUnclaimed(names: readonly string[]): Promise<DestructionPermit | undefined> {
    const { checkpoints, options } = this.files;
    // Such checkpoints may not know every log.
    if (checkpoints.isNew || checkpoints.isRepaired) return this.#withhold([]);
    const present = new Set<string>();
    for (const log of names.flatMap((name) => parseDirectoryName(name) ?? [])) {
      // The checkpoints forget a deleted log, so one that they know has been created since. A stray can be restored.
      if (log.isDeleted) continue;
      const [id, isStray] = [partitionDataId(log), log.strayUntil !== undefined];
      if (!isStray && !this.#intact.has(id) && !(await this.logs.mayHaveLostFiles(log))) this.#intact.add(id);
      if (isStray || this.#intact.has(id)) present.add(id);
    }
    const isDeleted = (id: string): boolean => options.wasTopicDeleted?.(id.slice(0, id.lastIndexOf('/'))) === true;
    const absent = (await this.logs.knownLogIds()).filter((id) => !present.has(id) && !isDeleted(id));
    if (absent.length > 0) return this.#withhold(absent);
    this.#reportAtMs = undefined;
    const { directory: id } = options;
    const copies = [{ holder: `the logs in ${id}`, id }];
    return requirePermit({ kind: 'records', name: `${id}/shared`, id }, { kind: 'held-elsewhere', copies });
  }

  #withhold(absent: readonly string[]): undefined {
    const { clock, logger, directory } = this.files.options;
    this.#reportAtMs ??= clock.monotonic() + REPORT_AFTER_MS;
    if (clock.monotonic() < this.#reportAtMs) return undefined;
    this.#reportAtMs = Infinity;
    logger.warn('Shared files are kept, because they may have batches of a partition log that was not found', {
      directory,
      logs: [...new Set(absent)].slice(0, MAX_REPORTED_LOGS),
      action:
        absent.length === 0
          ? 'the checkpoints were rebuilt at startup; check that no partition directory is missing, then restart the broker'
          : 'restore the directories of these logs, or let them be copied again; below storage.version 5, "barnabas features upgrade" frees the space of other partitions meanwhile',
    });
    return undefined;
  }
}
