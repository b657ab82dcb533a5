/** A memory cgroup (v1 or v2) below this process's own, for one process that the suite starts. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { cgroupsOf } from '@barnabas/common/system';

const FILES = {
  v1: { limit: 'memory.limit_in_bytes', swap: 'memory.swappiness', events: 'memory.oom_control', resident: 'rss' },
  v2: { limit: 'memory.max', swap: 'memory.swap.max', events: 'memory.events', resident: 'anon' },
} as const;

type Files = (typeof FILES)[keyof typeof FILES];

const read = (folder: string, file: string): string => readFileSync(path.join(folder, file), 'latin1');
const write = (folder: string, file: string, value: string | number): void =>
  writeFileSync(path.join(folder, file), String(value));

export class MemoryCgroup {
  constructor(
    private readonly folder: string,
    private readonly files: Files,
  ) {}

  /** A command that joins the cgroup, and then execs its arguments. */
  get launcher(): readonly string[] {
    return ['sh', '-c', 'echo $$ > "$0" && exec "$@"', path.join(this.folder, 'cgroup.procs')];
  }

  /** Without the page cache, which the kernel reclaims at the limit. */
  get residentBytes(): number {
    return this.#counter('memory.stat', this.files.resident);
  }

  get kills(): number {
    return this.#counter(this.files.events, 'oom_kill');
  }

  #counter(file: string, name: string): number {
    const [, value] = new RegExp(`^${name} (\\d+)$`, 'm').exec(read(this.folder, file)) ?? [];
    if (value === undefined) throw new Error(`${path.join(this.folder, file)} has no counter ${name}`);
    return Number(value);
  }
}

export class Cgroups {
  readonly #undo: (() => void)[] = [];
  #parent: { readonly folder: string; readonly files: Files } | undefined;

  create(name: string, limitBytes: number): MemoryCgroup {
    try {
      const { folder: parent, files } = (this.#parent ??= this.#prepareParent());
      const folder = this.#makeChild(parent, name);
      write(folder, files.limit, limitBytes);
      if (existsSync(path.join(folder, files.swap))) write(folder, files.swap, 0);
      return new MemoryCgroup(folder, files);
    } catch (cause) {
      throw new Error(
        `Cannot create a memory cgroup below this process's own: ${String(cause)}. With cgroup v1, run as root. With v2, the suite must be alone in a delegated cgroup: systemd-run --user --scope -p Delegate=yes node test/dist/faults/overload/main.js`,
        { cause },
      );
    }
  }

  /** Call it after the processes have exited. */
  remove(): void {
    for (const undo of this.#undo.splice(0).toReversed()) undo();
  }

  #prepareParent(): { readonly folder: string; readonly files: Files } {
    const own = [...cgroupsOf('memory')].find(
      ({ folder }) =>
        existsSync(path.join(folder, 'memory.stat')) &&
        read(folder, 'cgroup.procs').split('\n').includes(String(process.pid)),
    );
    if (own === undefined) throw new Error('it is in no cgroup with the memory controller');
    const { folder, isVersion2 } = own;
    if (isVersion2 && !read(folder, 'cgroup.subtree_control').includes('memory')) {
      // A cgroup that limits its children must have no process of its own.
      write(this.#makeChild(folder, 'suite'), 'cgroup.procs', process.pid);
      this.#undo.push(() => write(folder, 'cgroup.procs', process.pid));
      write(folder, 'cgroup.subtree_control', '+memory');
      this.#undo.push(() => write(folder, 'cgroup.subtree_control', '-memory'));
    }
    return { folder, files: isVersion2 ? FILES.v2 : FILES.v1 };
  }

  #makeChild(parent: string, name: string): string {
    const folder = path.join(parent, `barnabas-${process.pid}-${name}`);
    mkdirSync(folder);
    this.#undo.push(() => rmdirSync(folder));
    return folder;
  }
}
