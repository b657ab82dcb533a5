/**
 * Journal files on a simulated disk. An append takes two events: part of the data reaches the disk, then the rest.
 * Power can be lost between them, and a failed call may leave a partial write. After a power loss, the rest of the
 * write may read as zeros, wholly or in any of its sectors. After a failed sync or the death of the process, the rest
 * is readable from the page cache until power is lost.
 */
import type { JournalFile, JournalFiles } from '@barnabas/store';
import type { Scope } from '../kernel/scheduler.js';
import { diskError } from './disk-errors.js';
import type { SimulatedDisk } from './simulated-disk.js';

export class MountedJournal implements JournalFiles {
  constructor(
    private readonly directory: string,
    private readonly files: JournalFiles,
    private readonly disk: SimulatedDisk,
    private readonly scope: Scope,
  ) {}

  async list(): Promise<readonly string[]> {
    await this.scope.delay(this.disk.readMs(), 'journal list');
    return this.files.list();
  }

  async read(name: string): Promise<Buffer> {
    await this.scope.delay(this.disk.readMs(), 'journal read');
    return Buffer.concat([
      await this.files.read(name),
      this.disk.cachedJournalTails.get(`${this.directory}/${name}`) ?? Buffer.alloc(0),
    ]);
  }

  async create(name: string): Promise<JournalFile> {
    await this.scope.delay(this.disk.syncMs(), 'journal create');
    this.disk.openFile('the journal');
    if (this.disk.isFull) throw diskError('full', 'the journal');
    const file = await this.files.create(name);
    let position = 0;
    const append = async (bytes: Buffer): Promise<void> => {
      await this.#append(name, file, Buffer.from(bytes), position);
      position += bytes.length;
    };
    return { append, close: () => file.close() };
  }

  async remove(name: string): Promise<void> {
    await this.scope.delay(this.disk.writeMs(), 'journal remove');
    await this.files.remove(name);
    this.disk.cachedJournalTails.delete(`${this.directory}/${name}`);
  }

  async setAside(): Promise<undefined> {}

  async nextTurn(): Promise<void> {}

  async #append(name: string, file: JournalFile, bytes: Buffer, position: number): Promise<void> {
    const rejection = this.disk.nextFailure();
    await this.scope.delay(this.disk.writeMs(), 'journal write');
    if (this.disk.isFull) throw diskError('full', 'the journal');
    if (rejection === 'refused') throw diskError('write', 'the journal');
    const written = this.disk.partOf(bytes.length);
    await file.append(bytes.subarray(0, written));
    const finish = this.disk.beginWrite(bytes.subarray(written), position + written, (left) => file.append(left));
    this.disk.cachedJournalTails.set(`${this.directory}/${name}`, bytes.subarray(written));
    await this.scope.delay(this.disk.syncMs(), 'journal sync');
    finish();
    if (rejection === undefined && this.disk.isSyncFailing()) throw diskError('sync', 'the journal');
    this.disk.cachedJournalTails.delete(`${this.directory}/${name}`);
    if (rejection !== undefined) throw diskError('write', 'the journal');
    await file.append(bytes.subarray(written));
  }
}
