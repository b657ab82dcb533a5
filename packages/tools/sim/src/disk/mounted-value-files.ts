/**
 * Value files on a simulated disk. A write takes two events and its sync a third, so a power loss or a failed call may
 * leave a partial write. A failed sync drops the file's dirty data and also fails the other calls in flight, as on
 * Linux when each has its own descriptor.
 */
import { writeInSteps } from '@barnabas/store';
import type { ValueFile, ValueFiles } from '@barnabas/store';
import { withOverrides } from '../kernel/overrides.js';
import type { Scope } from '../kernel/scheduler.js';
import { diskError } from './disk-errors.js';
import type { SimulatedDisk } from './simulated-disk.js';

export class MountedValueFiles implements ValueFiles {
  constructor(
    private readonly location: string,
    private readonly files: ValueFiles,
    private readonly disk: SimulatedDisk,
    private readonly scope: Scope,
  ) {}

  async list(): Promise<readonly string[]> {
    await this.scope.delay(this.disk.readMs(), 'value files list');
    this.disk.openFile(this.location);
    return this.files.list();
  }

  async create(name: string): Promise<ValueFile> {
    await this.scope.delay(this.disk.syncMs(), 'value file create');
    this.disk.openFile(this.location);
    if (this.disk.isFull) throw diskError('full', this.location);
    return this.#mountFile(name, await this.files.create(name));
  }

  async open(name: string): Promise<ValueFile> {
    await this.scope.delay(this.disk.readMs(), 'value file open');
    this.disk.openFile(this.location);
    return this.#mountFile(name, await this.files.open(name));
  }

  writeOnce(...write: Parameters<ValueFiles['writeOnce']>): Promise<void> {
    return writeInSteps(this, ...write);
  }

  async setAside(): Promise<undefined> {}

  async remove(name: string): Promise<void> {
    await this.scope.delay(this.disk.writeMs(), 'value file remove');
    await this.files.remove(name);
  }

  #mountFile(name: string, file: ValueFile): ValueFile {
    const { disk, scope, location } = this;
    let failedSyncs = 0;
    const sync = async (failedBefore: number): Promise<void> => {
      if (disk.isSyncFailing()) {
        disk.files.disk(location)?.valueFiles.get(name)?.failSync();
        failedSyncs++;
      }
      if (failedSyncs > failedBefore) throw diskError('sync', location);
      await file.sync();
    };
    const read = async (bytes: () => Promise<Buffer>): Promise<Buffer> => {
      await scope.delay(disk.readMs(), 'value file read');
      disk.read(location);
      return bytes();
    };
    return {
      size: () => file.size(),
      write: async (bytes, position, options) => {
        const failedBefore = failedSyncs;
        await this.#write(file, Buffer.concat(bytes), position, options);
        if (options.sync) await sync(failedBefore);
      },
      sync: async () => {
        const [refusal, failedBefore] = [disk.nextFailure(), failedSyncs];
        await scope.delay(disk.syncMs(), 'value file sync');
        if (refusal !== undefined) throw diskError('write', location);
        await sync(failedBefore);
      },
      truncate: async (size) => {
        await scope.delay(disk.writeMs(), 'value file truncate');
        await file.truncate(size);
      },
      read: (position, length) => read(() => file.read(position, length)),
      readParts: (parts) => read(() => file.readParts(parts)),
      close: () => file.close(),
    };
  }

  /** Takes the time of the sync, and leaves the sync itself to the caller. */
  async #write(file: ValueFile, bytes: Buffer, position: number, { sync }: { readonly sync: boolean }): Promise<void> {
    const rejection = this.disk.nextFailure();
    await this.scope.delay(this.disk.writeMs(), 'value file write');
    if (this.disk.isFull) throw diskError('full', this.location);
    if (rejection === 'refused') throw diskError('write', this.location);
    const written = this.disk.partOf(bytes.length);
    await file.write([bytes.subarray(0, written)], position, { sync: false });
    await this.scope.delay(sync ? this.disk.syncMs() : this.disk.writeMs(), 'value file write on');
    await file.write([bytes.subarray(written)], position + written, { sync: false });
    if (rejection !== undefined) throw diskError('write', this.location);
  }
}

/** Like `withOverrides`, but the overrides also apply to the steps of `writeOnce`. */
export function withFileOverrides(files: ValueFiles, overrides: Partial<ValueFiles>): ValueFiles {
  const changed = withOverrides(files, overrides);
  return withOverrides(changed, { writeOnce: (...write) => writeInSteps(changed, ...write) });
}

/**
 * Selects the machines that use value files. The others keep all batches in their databases, as before storage.version
 * 1.
 */
export const hasValueFiles = (idleCloseMs: number): boolean => (idleCloseMs % 7) % 2 === 1;
