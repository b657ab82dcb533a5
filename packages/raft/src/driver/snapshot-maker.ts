/**
 * Takes snapshots of the local state machine, one at a time, once enough log has accumulated since the last one. Log
 * writes continue meanwhile.
 */
import { assert } from '@barnabas/common';
import type { EventQueue } from '@barnabas/common';
import { entryBytes } from '../core/index.js';
import type { Configuration, Entry, SnapshotMark } from '../core/index.js';
import type { RaftStorage } from '../storage/raft-storage.js';
import type { RaftConfig } from '../types.js';

export class SnapshotMaker {
  #bytesSince = 0;
  #making: Promise<void> | undefined;
  #stopped = false;

  constructor(
    readonly storage: RaftStorage,
    /** The queue of this node's writes. */
    readonly writeQueue: EventQueue,
    readonly config: RaftConfig,
    /** Called once the snapshot is in effect, so the core can discard the entries that it covers. */
    readonly onMade: (mark: SnapshotMark) => void,
    readonly onFault: (error: unknown) => void,
  ) {}

  applied(entries: readonly Entry[]): void {
    for (const entry of entries) this.#bytesSince += entryBytes(entry);
  }

  get due(): boolean {
    return this.#making === undefined && !this.#stopped && this.#bytesSince >= this.config.snapshotAfterBytes;
  }

  /** The configuration is the one as of the mark. */
  begin(mark: SnapshotMark, configuration: Configuration, records: Iterable<Uint8Array>): void {
    this.#bytesSince = 0;
    this.#making = this.#make(mark, configuration, records)
      .catch(this.onFault)
      .finally(() => {
        this.#making = undefined;
      });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#making;
  }

  async #make(mark: SnapshotMark, configuration: Configuration, records: Iterable<Uint8Array>): Promise<void> {
    const writer = this.storage.stage(mark, configuration, this.config.snapshotChunkBytes);
    for (const record of records) {
      // A record must fit in one message, so it has the same size limit as a command.
      const size = record.length;
      assert(size <= this.config.maxCommandBytes, 'a snapshot record must not exceed the maximum command size', {
        size,
      });
      await writer.add(record);
      if (this.#stopped) return;
    }
    const pointer = await writer.finish();
    if (this.#stopped) return;
    // Share the log's write queue, so that two snapshot switches cannot interleave.
    const inForce = await this.writeQueue.push(() => this.storage.adopt(pointer));
    if (!inForce) return;
    this.onMade(mark);
    await this.storage.removeCompacted();
  }
}
