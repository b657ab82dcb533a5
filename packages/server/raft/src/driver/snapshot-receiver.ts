/**
 * Receives a leader's snapshot in chunks and writes it to disk, one snapshot at a time. Up to a window of out-of-order
 * chunks is buffered. When the snapshot is complete, the core is notified and decides whether to restore from it.
 *
 * Invariant: the core learns of a snapshot only after its content is synced to disk.
 */
import type { InstallSnapshot, SnapshotMark } from '../core/index.js';
import type { SnapshotChunk, SnapshotChunkResponse } from '../peer-message.js';
import type { SnapshotPointer } from '../storage/layout.js';
import type { RaftStorage } from '../storage/raft-storage.js';
import type { SnapshotWriter } from '../storage/snapshot-writer.js';

interface IncomingTransfer {
  readonly first: SnapshotChunk;
  readonly writer: SnapshotWriter;
  /** All chunks before this one are written. */
  nextSequence: number;
  /** Chunks received but not yet written, by sequence number. */
  readonly waiting: Map<number, SnapshotChunk>;
  isWriting: boolean;
}

export interface SnapshotReceiverPorts {
  readonly storage: RaftStorage;
  readonly chunkBytes: number;
  readonly windowChunks: number;
  readonly send: (response: SnapshotChunkResponse) => void;
  readonly onComplete: (install: InstallSnapshot) => void;
  readonly onFault: (error: unknown) => void;
}

export class SnapshotReceiver {
  #receiving: IncomingTransfer | undefined;
  /** Received snapshots that are not yet in effect, by index. */
  readonly #complete = new Map<number, SnapshotPointer>();

  constructor(readonly ports: SnapshotReceiverPorts) {}

  onChunk(chunk: SnapshotChunk): void {
    if (this.#receiving === undefined || !isSameTransfer(chunk, this.#receiving.first)) this.#begin(chunk);
    const receiving = this.#receiving;
    if (receiving === undefined || !isSameTransfer(chunk, receiving.first)) {
      this.#respond(chunk, 0);
      return;
    }
    const { nextSequence, waiting } = receiving;
    const isNew = chunk.sequence >= nextSequence && chunk.sequence < nextSequence + this.ports.windowChunks;
    if (isNew) waiting.set(chunk.sequence, chunk);
    if (!waiting.has(nextSequence)) this.#respond(chunk, nextSequence);
    else if (!receiving.isWriting) this.#write(receiving).catch(this.ports.onFault);
  }

  /** Returns the content of a snapshot that the core accepted, and forgets older snapshots. */
  take(mark: SnapshotMark): SnapshotPointer | undefined {
    const pointer = this.#complete.get(mark.index);
    for (const index of [...this.#complete.keys()]) if (index <= mark.index) this.#complete.delete(index);
    return pointer;
  }

  /** Removes a snapshot that the core does not need. */
  discard(mark: SnapshotMark): void {
    const pointer = this.#complete.get(mark.index);
    this.#complete.delete(mark.index);
    if (pointer !== undefined) this.ports.storage.remove(pointer).catch(this.ports.onFault);
  }

  /** Starts a transfer. Any chunk of the first window can start one, because chunks may arrive out of order. */
  #begin(chunk: SnapshotChunk): void {
    if (chunk.sequence >= this.ports.windowChunks) return;
    const old = this.#receiving;
    // Ignore a late chunk of a transfer that the current one superseded.
    if (old !== undefined && isOlder(chunk, old.first)) return;
    if (old !== undefined) this.ports.storage.remove(old.writer).catch(this.ports.onFault);
    const writer = this.ports.storage.stage(chunk.snapshot, chunk.configuration, this.ports.chunkBytes);
    this.#receiving = { first: chunk, writer, nextSequence: 0, waiting: new Map(), isWriting: false };
  }

  async #write(receiving: IncomingTransfer): Promise<void> {
    receiving.isWriting = true;
    const next = (): SnapshotChunk | undefined => receiving.waiting.get(receiving.nextSequence);
    for (let chunk = next(); chunk !== undefined; chunk = next()) {
      for (const record of chunk.records) await receiving.writer.add(record);
      const pointer = chunk.last ? await receiving.writer.finish() : undefined;
      // Another snapshot may have begun meanwhile.
      if (this.#receiving !== receiving) return;
      receiving.waiting.delete(receiving.nextSequence);
      receiving.nextSequence++;
      this.#respond(chunk, receiving.nextSequence);
      if (pointer !== undefined) this.#onSnapshotCompleted(chunk, pointer);
    }
    receiving.isWriting = false;
  }

  #onSnapshotCompleted(chunk: SnapshotChunk, pointer: SnapshotPointer): void {
    this.#receiving = undefined;
    if (this.#complete.has(pointer.mark.index)) {
      // A duplicate snapshot. The core has accepted the first copy and is waiting for it to be persisted. It would
      // decline the second, and discarding that one would remove the first by mistake.
      this.ports.storage.remove(pointer).catch(this.ports.onFault);
      return;
    }
    this.#complete.set(pointer.mark.index, pointer);
    const { from, fromDirectory, to, toDirectory, term, snapshot, configuration } = chunk;
    const envelope = { from, fromDirectory, to, toDirectory, term };
    this.ports.onComplete({ type: 'installSnapshot', ...envelope, snapshot, configuration });
  }

  #respond(chunk: SnapshotChunk, nextSequence: number): void {
    const { term, snapshot } = chunk;
    const restarted = {
      from: chunk.to,
      fromDirectory: chunk.toDirectory,
      to: chunk.from,
      toDirectory: chunk.fromDirectory,
    };
    this.ports.send({ type: 'snapshotChunkResponse', ...restarted, term, snapshot, nextSequence });
  }
}

function isSameTransfer(a: SnapshotChunk, b: SnapshotChunk): boolean {
  const isSameSender = a.from === b.from && a.fromDirectory === b.fromDirectory && a.term === b.term;
  return isSameSender && a.snapshot.index === b.snapshot.index && a.snapshot.term === b.snapshot.term;
}

function isOlder(a: SnapshotChunk, b: SnapshotChunk): boolean {
  return a.term < b.term || (a.term === b.term && a.snapshot.index < b.snapshot.index);
}
