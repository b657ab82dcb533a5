/** Value files on disk, in their database's directory. LevelDB ignores files whose names it does not recognize. */
import { close, closeSync, constants, fdatasync, open as openDescriptor, openSync, writev } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { mayBlockOn, onDisk, open, readdir, rm } from '@barnabas/common/disk-io';
import { syncPath } from '@barnabas/common/file-sync';
import { codeOf, toStoreError } from './level-errors.js';
import { setAside } from './quarantine-files.js';
import type { ValueFile, ValueFiles } from '../api/key-value-store.js';
import { syncFile } from './write-ahead-files.js';
import { isExtentsFile, isValueFile, sharedIdOf } from './value-file-names.js';

/** Linux writes and syncs in one call. */
const HAS_DSYNC = process.platform === 'linux';
const [SYNCED, PLAIN] = [constants.O_RDWR | (HAS_DSYNC ? constants.O_DSYNC : 0), constants.O_RDWR];

const [datasync, openFile, closeFile] = [promisify(fdatasync), promisify(openDescriptor), promisify(close)];

export class DiskValueFiles implements ValueFiles {
  constructor(private readonly location: string) {}

  async list(): Promise<readonly string[]> {
    const names = await readdir(this.location).catch((error: unknown): string[] => {
      if (['ENOENT', 'ENOTDIR'].includes(codeOf(error))) return [];
      throw toStoreError(error, this.location);
    });
    return names.filter((name) => isValueFile(name) || isExtentsFile(name) || sharedIdOf(name) !== undefined);
  }

  async create(name: string): Promise<ValueFile> {
    const path = join(this.location, name);
    let file: FileHandle | undefined;
    try {
      file = await open(path, SYNCED | constants.O_CREAT | constants.O_EXCL, 0o600);
      await syncFile(this.location, 'all');
      return new DiskValueFile(path, file);
    } catch (error) {
      await file?.close().catch(() => undefined);
      throw toStoreError(error, this.location);
    }
  }

  async open(name: string): Promise<ValueFile> {
    const path = join(this.location, name);
    try {
      return new DiskValueFile(path, await open(path, SYNCED));
    } catch (error) {
      throw toStoreError(error, path);
    }
  }

  async writeOnce(name: string, bytes: readonly Uint8Array[], position: number, isNew: boolean): Promise<void> {
    const path = join(this.location, name);
    try {
      await onDisk(path, 'sync', () => openAndWrite(path, bytes, position, isNew));
      if (isNew) await syncPath(this.location);
    } catch (error) {
      throw toStoreError(error, path);
    }
  }

  async setAside(name: string, bytes: Buffer): Promise<string> {
    try {
      return await setAside(join(this.location, name), bytes);
    } catch (error) {
      throw toStoreError(error, this.location);
    }
  }

  async remove(name: string): Promise<void> {
    try {
      await rm(join(this.location, name), { force: true });
    } catch (error) {
      throw toStoreError(error, this.location);
    }
  }
}

/** Converts every error to a StoreError, the type that takes a replica offline. */
class DiskValueFile implements ValueFile {
  /** For writes that are not synced immediately. */
  #plain: FileHandle | undefined;
  #hasUnsynced = false;
  /**
   * Descriptors for synced writes. Linux reports a writeback error once per descriptor, so of two concurrent writes on
   * one descriptor, the write whose data was lost might succeed. Each write in flight therefore has its own.
   */
  readonly #all: FileHandle[];
  readonly #idle: FileHandle[];

  constructor(
    private readonly path: string,
    private readonly file: FileHandle,
  ) {
    this.#all = [file];
    this.#idle = [file];
  }

  size(): Promise<number> {
    return this.#guard(async () => (await onDisk(this.path, 'plain', () => this.file.stat())).size);
  }

  write(bytes: readonly Uint8Array[], position: number, { sync }: { readonly sync: boolean }): Promise<void> {
    return this.#guard(async () => {
      if (sync && HAS_DSYNC && !this.#hasUnsynced) {
        const handle = this.#idle.pop() ?? (await this.#openAgain(SYNCED));
        return onDisk(this.path, 'sync', () => writeAll(handle.fd, bytes, position)).finally(() =>
          this.#idle.push(handle),
        );
      }
      this.#hasUnsynced = true;
      const handle = HAS_DSYNC ? (this.#plain ??= await this.#openAgain(PLAIN)) : this.file;
      await onDisk(this.path, 'plain', () => writeAll(handle.fd, bytes, position));
      if (sync) await this.sync();
    });
  }

  sync(): Promise<void> {
    return this.#guard(async () => {
      if (!this.#hasUnsynced) return;
      await onDisk(this.path, 'sync', () => datasync(this.file.fd));
      this.#hasUnsynced = false;
    });
  }

  truncate(size: number): Promise<void> {
    this.#hasUnsynced = true;
    return this.#guard(() => onDisk(this.path, 'plain', () => this.file.truncate(size)));
  }

  read(position: number, length: number): Promise<Buffer> {
    return this.#guard(async () => {
      const bytes = Buffer.allocUnsafeSlow(length);
      let done = 0;
      while (done < length) {
        const { bytesRead } = await onDisk(this.path, 'plain', () =>
          this.file.read(bytes, done, length - done, position + done),
        );
        if (bytesRead === 0) break;
        done += bytesRead;
      }
      return bytes.subarray(0, done);
    });
  }

  async readParts(parts: readonly Part[]): Promise<Buffer> {
    const runs = runsOf(parts);
    const bytes = Buffer.allocUnsafeSlow(runs.reduce((sum, { length }) => sum + length, 0));
    const start = runs[0]?.position ?? 0;
    const targets: Buffer[] = [];
    let [filled, end] = [0, start];
    for (const { position, length } of runs) {
      if (position > end) targets.push(Buffer.allocUnsafe(position - end));
      targets.push(bytes.subarray(filled, filled + length));
      filled += length;
      end = position + length;
    }
    const { bytesRead } = await this.#guard(() => onDisk(this.path, 'plain', () => this.file.readv(targets, start)));
    if (bytesRead === end - start) return bytes;
    // The file is too short, or the system limits the number of buffers per call.
    return Buffer.concat(await Promise.all(runs.map(({ position, length }) => this.read(position, length))));
  }

  close(): Promise<void> {
    return this.#guard(
      async () => void (await Promise.all(this.#all.map((handle) => onDisk(this.path, 'plain', () => handle.close())))),
    );
  }

  async #openAgain(flags: number): Promise<FileHandle> {
    const handle = await open(this.path, flags);
    this.#all.push(handle);
    return handle;
  }

  async #guard<T>(call: () => Promise<T>): Promise<T> {
    try {
      return await call();
    } catch (error) {
      throw toStoreError(error, this.path);
    }
  }
}

type Part = { readonly position: number; readonly length: number };

/** Merges adjacent parts. */
function runsOf(parts: readonly Part[]): readonly Part[] {
  const runs: { position: number; length: number }[] = [];
  for (const { position, length } of parts) {
    const last = runs.at(-1);
    if (last !== undefined && last.position + last.length === position) last.length += length;
    else runs.push({ position, length });
  }
  return runs;
}

/** Waking a thread of the pool costs a busy event loop more than opening or closing a file that is in use. */
async function openAndWrite(
  path: string,
  bytes: readonly Uint8Array[],
  position: number,
  isNew: boolean,
): Promise<void> {
  const flags = isNew ? SYNCED | constants.O_CREAT | constants.O_EXCL : SYNCED;
  const fd = !isNew && mayBlockOn(path) ? openSync(path, flags) : await openFile(path, flags, 0o600);
  try {
    await writeAll(fd, bytes, position);
    if (!HAS_DSYNC) await datasync(fd);
  } finally {
    if (mayBlockOn(path)) closeSync(fd);
    else await closeFile(fd);
  }
}

function writeAll(fd: number, bytes: readonly Uint8Array[], position: number): Promise<void> {
  let length = 0;
  for (const part of bytes) length += part.length;
  return new Promise((resolve, reject) => {
    writev(fd, bytes, position, (error, written) => {
      if (error !== null) reject(error);
      else if (written === length) resolve();
      // A nearly full disk accepts part of a write, and fails on the rest.
      else writeAll(fd, [Buffer.concat(bytes).subarray(written)], position + written).then(resolve, reject);
    });
  });
}
