/**
 * Shares libuv's thread pool among the disks of this process, and reports their operations to their monitors. A thread
 * that waits for a hung disk cannot be cancelled, so no disk may take them all. The state is global, like the pool.
 *
 * An operation must not wait for another one, which might be queued after it.
 * Protocol: docs/protocols/hung-disks.md.
 */
import type { EventEmitter } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import type { DiskMonitor } from '../disk-monitor.js';

/**
 * `sync` writes data and syncs it. So does `journal`, which is never queued, because a disk has one at a time. `long`
 * may take any time on a healthy disk. `database` and `database-sync` are LevelDB calls, which can wait for compactions.
 */
export type DiskOperation = 'plain' | 'sync' | 'journal' | 'long' | 'database' | 'database-sync';

export interface DiskOptions {
  /** A blocked event loop would stop other disks too. */
  readonly isOneOfSeveral: boolean;
}

const LIBUV_DEFAULT_THREADS = 4;
/** A disk may hold this multiple of the threads that remain free, and always one. */
const SHARE_OF_FREE = 2;
/** With less free space, writes could fill the disk before the next background reading. */
const AMPLE_BYTES = 4 * 1024 ** 3;
const SPACE_INTERVAL_MS = 500;

/** The longest directory first, so that a nested one takes precedence. */
let disks: readonly Disk[] = [];
let poolThreads = LIBUV_DEFAULT_THREADS;
let busyThreads = 0;

class Disk {
  readonly #prefixes: readonly string[];
  #waiting: (() => void)[] = [];
  /** The oldest waiting operations, in reverse order. */
  #next: (() => void)[] = [];
  #threads = 0;
  #isAttached = true;
  #space: fs.StatsFs | undefined;
  #isReadingSpace = false;
  readonly #spaceTimer = setInterval(() => void this.#refreshSpace(), SPACE_INTERVAL_MS).unref();

  constructor(
    readonly monitor: DiskMonitor,
    readonly options: DiskOptions,
  ) {
    const { directory } = monitor;
    this.#prefixes = [...new Set([directory, path.join(directory, '.'), path.resolve(directory)])];
  }

  holds(location: string): boolean {
    for (const prefix of this.#prefixes) {
      const next = location[prefix.length];
      if ((next === undefined || next === '/' || next === path.sep) && location.startsWith(prefix)) return true;
    }
    return false;
  }

  run<T>(kind: DiskOperation, operation: () => Promise<T>): Promise<T> {
    if (kind === 'journal' || !this.isBusy) return this.#start(kind, operation);
    return new Promise((resolve) => this.#waiting.push(() => resolve(this.#start(kind, operation))));
  }

  space(): fs.StatsFs | undefined {
    const isAmple = this.#space !== undefined && this.#space.bavail * this.#space.bsize >= AMPLE_BYTES;
    if (!isAmple && this.monitor.state === 'responsive') this.#space = readSpace(this.monitor.directory);
    return this.#space;
  }

  detach(): void {
    clearInterval(this.#spaceTimer);
    this.#isAttached = false;
    this.#startWaiting();
  }

  get isBusy(): boolean {
    return this.#hasWaiting || !this.#hasFreeThread;
  }

  get #hasWaiting(): boolean {
    return this.#next.length + this.#waiting.length > 0;
  }

  get #hasFreeThread(): boolean {
    return this.#threads === 0 || this.#threads < SHARE_OF_FREE * (poolThreads - busyThreads) || !this.#isAttached;
  }

  #start<T>(kind: DiskOperation, operation: () => Promise<T>): Promise<T> {
    let result: Promise<T>;
    try {
      result = operation();
    } catch (error) {
      return Promise.reject(error);
    }
    const isDatabaseCall = kind === 'database' || kind === 'database-sync';
    const beganTick = kind === 'long' ? undefined : this.monitor.begin(isDatabaseCall);
    this.#threads++;
    busyThreads++;
    const ended = (): void => {
      this.#threads--;
      busyThreads--;
      if (beganTick !== undefined) this.monitor.end(beganTick, kind !== 'plain' && kind !== 'database', isDatabaseCall);
      for (const disk of disks) disk.#startWaiting();
    };
    result.then(ended, ended);
    return result;
  }

  #startWaiting(): void {
    while (this.#hasWaiting && this.#hasFreeThread) {
      if (this.#next.length === 0) [this.#next, this.#waiting] = [this.#waiting.reverse(), []];
      this.#next.pop()?.();
    }
  }

  async #refreshSpace(): Promise<void> {
    if (this.#isReadingSpace || this.#space === undefined) return;
    this.#isReadingSpace = true;
    this.#space = await this.#start('plain', () => fs.promises.statfs(this.monitor.directory)).catch(() => undefined);
    this.#isReadingSpace = false;
  }
}

/** Treats everything below the monitor's directory as one disk, until the returned function is called. */
export function attachDisk(monitor: DiskMonitor, options: DiskOptions): () => void {
  const disk = new Disk(monitor, options);
  const depthOf = (one: Disk): number => path.resolve(one.monitor.directory).length;
  poolThreads = Number(process.env['UV_THREADPOOL_SIZE']) || LIBUV_DEFAULT_THREADS;
  disks = [...disks, disk].sort((a, b) => depthOf(b) - depthOf(a));
  return () => {
    disks = disks.filter((other) => other !== disk);
    disk.detach();
  };
}

function diskOf(location: string): Disk | undefined {
  for (const disk of disks) if (disk.holds(location)) return disk;
  return undefined;
}

/** Runs an operation that takes one thread at a time, once the disk of `location` may have another thread. */
export function onDisk<T>(location: string, kind: DiskOperation, operation: () => Promise<T>): Promise<T> {
  return diskOf(location)?.run(kind, operation) ?? operation();
}

/** Whether `onDisk` would queue an operation now, instead of starting it before it returns. */
export function isDiskBusy(location: string): boolean {
  return diskOf(location)?.isBusy === true;
}

/** Whether a call that the kernel's caches normally serve may run on the event loop, which is cheaper than a thread. */
export function mayBlockOn(location: string): boolean {
  const disk = diskOf(location);
  return disk === undefined || (!disk.options.isOneOfSeveral && disk.monitor.state === 'responsive');
}

/** The space on a directory's disk, or undefined if it cannot be queried. Blocks only if little space is left. */
export function spaceOf(directory: string): fs.StatsFs | undefined {
  const disk = diskOf(directory);
  return disk === undefined ? readSpace(directory) : disk.space();
}

function readSpace(directory: string): fs.StatsFs | undefined {
  try {
    return fs.statfsSync(directory);
  } catch {
    return undefined;
  }
}

/** The functions of `node:fs/promises`, run on the disk of their path. */
function queued<Name extends keyof typeof fs.promises>(
  name: Name,
  kind: DiskOperation = 'plain',
): (typeof fs.promises)[Name] {
  const call = (location: string, ...rest: unknown[]): Promise<unknown> =>
    onDisk(location, kind, () => (fs.promises[name] as typeof call)(location, ...rest));
  return call as (typeof fs.promises)[Name];
}

const openQueued = queued('open');
const openFiles = new Set<fs.promises.FileHandle>();

/**
 * Keeps the file reachable until it is closed. A failed disk's files may never be closed, and Node.js 25 and later end
 * the process when they collect an open file.
 */
export const open: typeof fs.promises.open = async (...args) => {
  const file = await openQueued(...args);
  openFiles.add(file);
  (file as fs.promises.FileHandle & EventEmitter).once('close', () => openFiles.delete(file));
  return file;
};

export const copyFile = queued('copyFile', 'long');
export const link = queued('link');
export const mkdir = queued('mkdir');
export const mkdtemp = queued('mkdtemp');
export const readdir = queued('readdir');
export const readFile = queued('readFile', 'long');
export const rename = queued('rename');
export const rm = queued('rm', 'long');
export const stat = queued('stat');
export const statfs = queued('statfs');
export const truncate = queued('truncate');
export const utimes = queued('utimes');
