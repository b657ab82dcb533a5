/**
 * A real file system on a loop device. Its image file holds what the device has received, without the file system's
 * cache, so a copy of the image is the disk after a power cut.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdir, rm, truncate, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

export const FILE_SYSTEMS = ['ext4', 'xfs'] as const;
export type FileSystem = (typeof FILE_SYSTEMS)[number];

/** The images are sparse. XFS needs at least 300 MB. */
const IMAGE_BYTES = 512 * 1024 * 1024;
const FORMAT: Record<FileSystem, readonly string[]> = {
  ext4: ['-q', '-b', '4096', '-N', '20000', '-E', 'lazy_itable_init=0,lazy_journal_init=0'],
  xfs: ['-q'],
};
/** XFS refuses to mount two copies of one file system without `nouuid`. */
const MOUNT_OPTIONS: Record<FileSystem, string> = { ext4: 'loop', xfs: 'loop,nouuid' };
const MAX_COPY_ATTEMPTS = 200;

const run = promisify(execFile);

export async function format(image: string, fileSystem: FileSystem): Promise<void> {
  await writeFile(image, '');
  await truncate(image, IMAGE_BYTES);
  await run(`mkfs.${fileSystem}`, [...FORMAT[fileSystem], image]);
}

/** Why this machine cannot mount the file system, or undefined if it can. */
export async function mountProblem(directory: string, fileSystem: FileSystem): Promise<string | undefined> {
  const image = path.join(directory, 'probe.image');
  try {
    await format(image, fileSystem);
    await (await LoopDisk.mount(image, fileSystem)).unmount();
    return undefined;
  } catch (error) {
    return String(error instanceof Error ? error.message : error)
      .trim()
      .replaceAll('\n', ' ');
  } finally {
    await rm(image, { force: true });
  }
}

export class LoopDisk {
  /** So that an interrupted run can unmount them. */
  static readonly mounted = new Set<string>();

  private constructor(
    private readonly image: string,
    readonly directory: string,
    private readonly device: string,
  ) {}

  static async mount(image: string, fileSystem: FileSystem): Promise<LoopDisk> {
    const directory = `${image}.mounted`;
    await mkdir(directory, { recursive: true });
    await run('mount', ['-t', fileSystem, '-o', MOUNT_OPTIONS[fileSystem], image, directory]);
    LoopDisk.mounted.add(directory);
    const { stdout } = await run('findmnt', ['-no', 'SOURCE', directory]);
    return new LoopDisk(image, directory, path.basename(stdout.trim()));
  }

  /** Makes the file system commit its journal, with the new lengths of other files but not necessarily their data. */
  syncUnrelatedFile(): Promise<void> {
    return writeFile(path.join(this.directory, 'unrelated'), 'x', { flush: true });
  }

  /** Copies the device as it is at one instant. The caller has stopped the processes that write to it. */
  async snapshot(target: string): Promise<void> {
    for (let attempt = 0; attempt < MAX_COPY_ATTEMPTS; attempt++) {
      const before = this.#writes();
      await sleep(20);
      if (before === undefined || this.#writes() !== before) continue;
      await run('cp', ['--sparse=always', this.image, target]);
      if (this.#writes() === before) return;
    }
    throw new Error(`${this.device} did not become idle`);
  }

  async unmount(): Promise<void> {
    await run('umount', [this.directory]);
    LoopDisk.mounted.delete(this.directory);
  }

  /** The number of completed writes, or undefined while a request is in flight. */
  #writes(): string | undefined {
    const fields = readFileSync(`/sys/block/${this.device}/stat`, 'utf8').trim().split(/\s+/);
    return fields[8] === '0' ? fields[4] : undefined;
  }
}
