/**
 * The journal's files, in a directory of their own. Small appends write zeros ahead of the data: the following syncs
 * then change neither the file's length nor its blocks, and the file system does not have to commit its own journal.
 */
import { constants, write } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { onDisk, open, readdir, readFile, rm } from '@barnabas/common/disk-io';
import { codeOf, toStoreError } from './level-errors.js';
import { makeDirectory } from './make-directory.js';
import { setAside } from './quarantine-files.js';
import type { JournalFile, JournalFiles } from '../api/key-value-store.js';
import { syncFile } from './write-ahead-files.js';

/** Linux writes and syncs in one call. */
const HAS_DSYNC = process.platform === 'linux';
const FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | (HAS_DSYNC ? constants.O_DSYNC : 0);

/** The first steps are smaller, because the file of an idle broker stays small. */
const [FIRST_PREALLOCATED_BYTES, PREALLOCATED_BYTES] = [128 * 1024, 512 * 1024];
/** Larger appends would consume the preallocated zeros immediately, which only doubles the bytes written. */
const MAX_PREALLOCATING_APPEND_BYTES = 64 * 1024;

const writeAt = promisify(write);

export class DiskJournalFiles implements JournalFiles {
  constructor(private readonly directory: string) {}

  async list(): Promise<readonly string[]> {
    const names = await readdir(this.directory).catch((error: unknown): string[] => {
      if (codeOf(error) === 'ENOENT') return [];
      throw toStoreError(error, this.directory);
    });
    return names.sort();
  }

  read(name: string): Promise<Buffer> {
    return this.#guard(() => readFile(join(this.directory, name)));
  }

  create(name: string): Promise<JournalFile> {
    return this.#guard(async () => {
      await makeDirectory(this.directory);
      const handle = await open(join(this.directory, name), FLAGS, 0o600);
      try {
        await syncFile(this.directory, 'all');
      } catch (error) {
        await handle.close();
        throw error;
      }
      const file = new GrowingFile(handle);
      return {
        append: (bytes) => this.#guard(() => onDisk(this.directory, 'journal', () => file.append(bytes))),
        close: () => this.#guard(() => file.close()),
      };
    });
  }

  remove(name: string): Promise<void> {
    return this.#guard(async () => {
      await rm(join(this.directory, name), { force: true });
      await syncFile(this.directory, 'all');
    });
  }

  /** In a directory of its own, because earlier releases read every file in the journal's. */
  setAside(name: string, bytes: Buffer): Promise<string> {
    return this.#guard(async () => {
      const directory = `${this.directory}.damaged`;
      await makeDirectory(directory);
      return setAside(join(directory, name), bytes);
    });
  }

  nextTurn(): Promise<void> {
    return setImmediate();
  }

  async #guard<T>(call: () => Promise<T>): Promise<T> {
    try {
      return await call();
    } catch (error) {
      throw toStoreError(error, this.directory);
    }
  }
}

class GrowingFile {
  #end = 0;
  #allocatedBytes = 0;

  constructor(private readonly file: FileHandle) {}

  async append(bytes: Buffer): Promise<void> {
    const end = this.#end + bytes.length;
    const preallocates = end > this.#allocatedBytes && bytes.length <= MAX_PREALLOCATING_APPEND_BYTES;
    const step = end < PREALLOCATED_BYTES ? FIRST_PREALLOCATED_BYTES : PREALLOCATED_BYTES;
    const length = preallocates ? Math.ceil(end / step) * step - this.#end : bytes.length;
    const padded = preallocates ? Buffer.concat([bytes], length) : bytes;
    for (let done = 0; done < length; ) {
      done += (await writeAt(this.file.fd, padded, done, length - done, this.#end + done)).bytesWritten;
    }
    if (!HAS_DSYNC) await this.file.datasync();
    this.#allocatedBytes = Math.max(this.#allocatedBytes, this.#end + length);
    this.#end = end;
  }

  close(): Promise<void> {
    return this.file.close();
  }
}
