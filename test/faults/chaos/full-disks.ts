/**
 * Fills a broker's disk and frees the space again, in one of two ways:
 *
 *   small file systems   each broker's data directory is a separate file system in a file (ext4, loop mount), and a
 *                        ballast file takes up the free space. Requires Linux, root and mkfs.ext4
 *   file size limits     a file size limit on a running process, for users without root privileges. Appends fail in
 *                        the same way, but with a different file system error. Requires prlimit
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';

/** The broker that owns a disk. */
export interface DiskOwner {
  readonly dataDir: string;
  /** Undefined if the broker is not running. */
  readonly pid: number | undefined;
}

export interface FullDisks {
  /** A short description. */
  readonly how: string;
  /** Before the broker starts for the first time. */
  prepare(dataDir: string): void;
  fill(owner: DiskOwner): void;
  freeDisk(owner: DiskOwner): void;
  /** Called after all processes have exited. */
  close(): void;
}

/** Several times the space that a half-hour run needs. */
const FILE_SYSTEM_BYTES = 1024 ** 3;
/** No file may grow beyond this: small enough to stop every log, large enough for a lock file. */
const FULL_DISK_BYTES = 4_096;

/** The best method available on this machine, or undefined if there is none. */
export function fullDisks(scratchDir: string): FullDisks | undefined {
  const trial = new SmallFileSystems(16 * 1024 ** 2);
  try {
    trial.prepare(path.join(scratchDir, 'trial'));
    return new SmallFileSystems(FILE_SYSTEM_BYTES);
  } catch {
    return canRun('prlimit', '--version') ? new FileSizeLimits() : undefined;
  } finally {
    trial.close();
  }
}

export class SmallFileSystems implements FullDisks {
  readonly how = 'each broker has its own small file system';
  readonly #mounted: string[] = [];

  constructor(private readonly sizeInBytes: number) {}

  prepare(dataDir: string): void {
    const image = `${dataDir}.ext4`;
    mkdirSync(dataDir, { recursive: true });
    writeFileSync(image, '');
    truncateSync(image, this.sizeInBytes);
    quietly('mkfs.ext4', '-q', '-F', '-m', '0', image);
    quietly('mount', '-o', 'loop', image, dataDir);
    this.#mounted.push(dataDir);
    // The broker would ignore the file, but its directory should contain only its own files.
    rmSync(path.join(dataDir, 'lost+found'), { recursive: true, force: true });
  }

  fill({ dataDir }: DiskOwner): void {
    for (
      let remainingBytes = freeBytes(dataDir);
      remainingBytes > 0;
      remainingBytes = Math.min(freeBytes(dataDir), Math.floor(remainingBytes / 2))
    ) {
      try {
        // The broker may have used some of the space in the meantime. If so, halve the size and retry.
        quietly('fallocate', '-o', String(ballastSize(dataDir)), '-l', String(remainingBytes), ballastOf(dataDir));
      } catch {
        continue;
      }
    }
  }

  freeDisk({ dataDir }: DiskOwner): void {
    rmSync(ballastOf(dataDir), { force: true });
  }

  close(): void {
    for (const dataDir of this.#mounted.splice(0)) {
      quietly('umount', dataDir);
      rmSync(`${dataDir}.ext4`, { force: true });
    }
  }
}

class FileSizeLimits implements FullDisks {
  readonly how = 'files of a broker may not grow';

  prepare(): void {}

  fill({ pid }: DiskOwner): void {
    limit(pid, String(FULL_DISK_BYTES));
  }

  freeDisk({ pid }: DiskOwner): void {
    limit(pid, 'unlimited');
  }

  close(): void {}
}

function limit(pid: number | undefined, bytes: string): void {
  if (pid !== undefined) quietly('prlimit', '--pid', String(pid), `--fsize=${bytes}:`);
}

const ballastOf = (dataDir: string): string => path.join(dataDir, 'ballast');

function freeBytes(dir: string): number {
  const { bavail, bsize } = statfsSync(dir);
  return bavail * bsize;
}

function ballastSize(dataDir: string): number {
  try {
    return Number(execFileSync('stat', ['-c', '%s', ballastOf(dataDir)], { stdio: ['ignore', 'pipe', 'ignore'] }));
  } catch {
    return 0;
  }
}

function quietly(command: string, ...args: string[]): void {
  execFileSync(command, args, { stdio: 'ignore' });
}

function canRun(command: string, ...args: string[]): boolean {
  try {
    quietly(command, ...args);
    return true;
  } catch {
    return false;
  }
}
