/**
 * Writes a snapshot's content in chunks, under an id that is not yet referenced. Chunks left by an abandoned writer are
 * removed at the next startup.
 */
import type { KeyValueStore } from '@barnabas/store';
import type { Configuration, SnapshotMark } from '../core/index.js';
import { chunkKey, encodeChunk } from './layout.js';
import type { SnapshotPointer } from './layout.js';

export class SnapshotWriter {
  #chunks = 0;
  #buffered: Uint8Array[] = [];
  #bufferedBytes = 0;

  constructor(
    readonly store: KeyValueStore,
    readonly id: number,
    readonly mark: SnapshotMark,
    /** As of the snapshot. */
    readonly configuration: Configuration,
    readonly chunkBytes: number,
  ) {}

  /** Adds a record. If this returns a promise, the caller must await it before continuing. */
  add(record: Uint8Array): Promise<void> | undefined {
    this.#buffered.push(record);
    this.#bufferedBytes += record.length;
    return this.#bufferedBytes >= this.chunkBytes ? this.#write() : undefined;
  }

  /** Flushes and syncs the content, after which the snapshot can be referenced. */
  async finish(): Promise<SnapshotPointer> {
    if (this.#buffered.length > 0) await this.#write();
    await this.store.sync();
    const { id, mark, configuration } = this;
    return { id, mark, configuration, chunks: this.#chunks };
  }

  async #write(): Promise<void> {
    const operation = {
      type: 'put',
      key: chunkKey(this.id, this.#chunks++),
      value: encodeChunk(this.#buffered),
    } as const;
    this.#buffered = [];
    this.#bufferedBytes = 0;
    await this.store.write([operation], { sync: false });
  }
}
