/** Opens the stores of a simulated disk for one process. Every call is a separate event. */
import { FailureLatch } from '@barnabas/store';
import type {
  CompleteCopy,
  DiskSpace,
  JournalFiles,
  KeyValueStore,
  OpenOptions,
  Disk,
  ValueFiles,
} from '@barnabas/store';
import type { Scope } from '../kernel/scheduler.js';
import { MountedJournal } from './mounted-journal.js';
import { MountedStore } from './mounted-store.js';
import { MountedValueFiles } from './mounted-value-files.js';
import type { SimulatedDisk } from './simulated-disk.js';

export class MountedFactory implements Disk {
  constructor(
    private readonly disk: SimulatedDisk,
    private readonly scope: Scope,

    private readonly newLatch = (): Pick<FailureLatch, 'run'> => new FailureLatch(),
  ) {}

  /** For injected bugs: stores that stay writable after a failure. */
  withoutLatch(): MountedFactory {
    return new MountedFactory(this.disk, this.scope, () => ({ run: (change) => change() }));
  }

  async open(location: string, options?: OpenOptions): Promise<KeyValueStore> {
    await this.scope.delay(this.disk.readMs(), `disk open ${location}`);
    this.disk.openFile(location);
    const store = await this.disk.files.open(location, options);
    store.disk.recoverFailedSync(() => this.disk.isEvicted());
    return new MountedStore(store, this.disk, this.scope, this.newLatch());
  }

  async reserve(location: string): Promise<void> {
    await this.scope.delay(this.disk.syncMs(), `disk reserve ${location}`);
    this.disk.openFile(location);
    await this.disk.files.reserve(location);
  }

  /** Reads the files at some moment during the call, so a concurrent write may or may not be included. */
  async fingerprintOf(location: string): Promise<string | undefined> {
    await this.scope.delay(this.disk.readMs(), `disk fingerprint ${location}`);
    this.disk.openFile(location);
    const fingerprint = await this.disk.files.fingerprintOf(location);
    await this.scope.delay(this.disk.readMs(), `disk fingerprint taken ${location}`);
    return fingerprint;
  }

  async openReadOnly(location: string): Promise<KeyValueStore> {
    await this.scope.delay(this.disk.readMs(), `disk open read-only ${location}`);
    return this.disk.files.openReadOnly(location);
  }

  async destroy(location: string): Promise<void> {
    await this.scope.delay(this.disk.writeMs(), `disk destroy ${location}`);
    await this.disk.files.destroy(location);
  }

  async list(directory: string): Promise<string[]> {
    await this.scope.delay(this.disk.readMs(), `disk list ${directory}`);
    this.disk.openFile(directory);
    return this.disk.files.list(directory);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.scope.delay(this.disk.writeMs(), `disk rename ${from}`);
    await this.disk.files.rename(from, to);
  }

  async copy(from: string, to: string, signal?: AbortSignal, complete?: CompleteCopy): Promise<number> {
    await this.scope.delay(this.disk.writeMs(), `disk copy ${from}`);
    return this.disk.files.copy(from, to, signal, complete);
  }

  async sizeOf(location: string): Promise<number> {
    await this.scope.delay(this.disk.readMs(), `disk size ${location}`);
    return this.disk.files.sizeOf(location);
  }

  async diskOf(): Promise<DiskSpace | undefined> {
    return this.disk.space;
  }

  diskNow(): DiskSpace | undefined {
    return this.disk.space;
  }

  openFilesLimit(): undefined {
    return undefined;
  }

  /** A database in memory always opens, so there is nothing to repair. */
  async salvage(): Promise<void> {}

  journalFiles(directory: string): JournalFiles {
    return new MountedJournal(directory, this.disk.files.journalFiles(directory), this.disk, this.scope);
  }

  valueFiles(location: string): ValueFiles {
    return new MountedValueFiles(location, this.disk.files.valueFiles(location), this.disk, this.scope);
  }

  stampOf(location: string): Promise<string | undefined> {
    return this.disk.files.stampOf(location);
  }
}
