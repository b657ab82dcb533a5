/**
 * Appends to a file without the page cache (O_DIRECT). Allocating and writing back cached pages costs several times the
 * CPU time of the write itself, and consumers at the end of a log read from the broker's memory anyway.
 *
 * Such writes cover whole blocks, so each repeats the last partial block of the one before. The file is extended ahead
 * of them, because some kernels do not sync the size that a direct write changes. close() removes the excess. After a
 * crash it remains, and reads as zeros. Where the file system rejects direct writes, the ordinary file takes over.
 */
import fs from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { MiB } from '@barnabas/common';
import { onDisk, open } from '@barnabas/common/disk-io';
import type { ValueFile } from '../api/key-value-store.js';
import { codeOf, toStoreError } from './level-errors.js';

const BLOCK_BYTES = 4096;
const GROWTH_BYTES = 8 * MiB;
const FLAGS = fs.constants.O_WRONLY | fs.constants.O_DSYNC | fs.constants.O_DIRECT;
/** The file system rejects direct writes, or a limit forbids extending the file ahead of them. */
const UNSUPPORTED = ['EINVAL', 'EFBIG'];

function writeAt(fd: number, bytes: Buffer, position: number): Promise<number> {
  return new Promise((resolve, reject) =>
    fs.write(fd, bytes, 0, bytes.length, position, (error, written) => (error ? reject(error) : resolve(written))),
  );
}

/** Lends the memory for one write at a time, aligned as O_DIRECT requires. */
export class AlignedMemory {
  #free: Buffer | undefined;

  async use<T>(bytes: number, work: (buffer: Buffer) => Promise<T>): Promise<T> {
    const buffer = this.#free !== undefined && this.#free.length >= bytes ? this.#free : allocate(bytes);
    this.#free = undefined;
    try {
      return await work(buffer.subarray(0, bytes));
    } finally {
      this.#free = buffer;
    }
  }
}

/** V8 gives a resizable buffer its own pages. */
function allocate(minBytes: number): Buffer {
  const bytes = Math.ceil(minBytes / MiB) * MiB;
  return Buffer.from(Reflect.construct(ArrayBuffer, [bytes, { maxByteLength: bytes }]) as ArrayBuffer, 0, bytes);
}

/** `file` is the new, empty file at `path`. Only synced appends bypass the page cache. */
export function uncached(file: ValueFile, path: string, memory: AlignedMemory): ValueFile {
  let handle: FileHandle | undefined;
  let isDirect = process.platform === 'linux';
  let [end, extendedBytes] = [0, 0];
  let lastBlock = Buffer.alloc(0);

  const append = async (parts: readonly Uint8Array[]): Promise<boolean> => {
    const start = end - lastBlock.length;
    const length = parts.reduce((sum, part) => sum + part.length, lastBlock.length);
    const padded = Math.ceil(length / BLOCK_BYTES) * BLOCK_BYTES;
    const direct = (handle ??= await open(path, FLAGS));
    if (start + padded > extendedBytes) {
      extendedBytes = 2 * (start + padded) + GROWTH_BYTES;
      await onDisk(path, 'plain', () => direct.truncate(extendedBytes));
    }
    return memory.use(padded, async (buffer) => {
      let at = 0;
      for (const part of [lastBlock, ...parts]) {
        buffer.set(part, at);
        at += part.length;
      }
      buffer.fill(0, length);
      if ((await onDisk(path, 'journal', () => writeAt(direct.fd, buffer, start))) < padded) return false;
      lastBlock = Buffer.from(buffer.subarray(length - (length % BLOCK_BYTES), length));
      end = start + length;
      return true;
    });
  };

  const endDirectWrites = async (): Promise<void> => {
    const direct = handle;
    [isDirect, handle] = [false, undefined];
    if (direct === undefined) return;
    try {
      await onDisk(path, 'plain', () => direct.truncate(end).finally(() => direct.close()));
    } catch (error) {
      throw toStoreError(error, path);
    }
  };

  return {
    size: async () => (handle === undefined ? file.size() : end),
    read: (position, length) => endDirectWrites().then(() => file.read(position, length)),
    readParts: (parts) => endDirectWrites().then(() => file.readParts(parts)),
    sync: () => file.sync(),
    truncate: (size) => endDirectWrites().then(() => file.truncate(size)),
    close: async () => void (await Promise.all([endDirectWrites(), file.close()])),
    write: async (parts, position, options) => {
      try {
        if (isDirect && options.sync && position === end && (await append(parts))) return;
      } catch (error) {
        if (!UNSUPPORTED.includes(codeOf(error))) throw toStoreError(error, path);
      }
      await endDirectWrites();
      await file.write(parts, position, options);
    },
  };
}
