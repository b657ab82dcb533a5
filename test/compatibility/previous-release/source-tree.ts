/** Read access to the files and packages of the checkout, or of a commit. */
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';

export interface Package {
  readonly name: string;
  readonly folder: string;
  /** The source file of each entry point, by its import specifier. */
  readonly entryPoints: ReadonlyMap<string, string>;
}

interface Manifest {
  readonly name?: string;
  readonly exports?: Readonly<Record<string, string>>;
}

export class SourceTree {
  /** Paths relative to the root, with slashes. */
  readonly files: readonly string[];
  readonly read: (file: string) => string;
  readonly packages: readonly Package[];

  constructor(files: readonly string[], read: (file: string) => string) {
    this.files = files;
    this.read = read;
    this.packages = this.matching(/^(packages|services)\/.*\/package\.json$/).map((file) => {
      const { name = '', exports = {} } = JSON.parse(read(file)) as Manifest;
      const folder = path.posix.dirname(file);
      const entryPoints = Object.entries(exports).map(
        ([subpath, output]) =>
          [`${name}${subpath.slice(1)}`, output.replace(/^\.\/dist(.*)\.js$/, `${folder}/src$1.ts`)] as const,
      );
      return { name, folder, entryPoints: new Map(entryPoints) };
    });
  }

  matching(pattern: RegExp): string[] {
    return this.files.filter((file) => pattern.test(file));
  }

  package(name: string): Package {
    const found = this.packages.find((candidate) => candidate.name === name);
    if (found === undefined) throw new Error(`Cannot find the package ${name} in packages/ or services/.`);
    return found;
  }
}

const git = (...args: string[]): string[] =>
  execFileSync('git', args, { cwd: repository, encoding: 'utf8', maxBuffer: 1 << 26 })
    .split('\0')
    .filter((file) => file !== '');

const readerOf = (root: string) => (file: string) => fs.readFileSync(path.join(root, file), 'utf8');

/** Includes changes that are not committed. */
export function currentTree(): SourceTree {
  const files = git('ls-files', '-z', '--cached', '--others', '--exclude-standard');
  const existing = files.filter((file) => fs.existsSync(path.join(repository, file)));
  return new SourceTree(existing, readerOf(repository));
}

/** Extracts the commit into an empty folder. */
export function extractTree(commit: string, folder: string): SourceTree {
  const archive = path.join(folder, 'source.tar');
  const { status, stderr } = spawnSync('git', ['archive', '--output', archive, commit], { cwd: repository });
  if (status !== 0) {
    throw new Error(
      `Cannot read commit ${commit}: ${String(stderr).trim()}. In a shallow clone, run "git fetch --unshallow".`,
    );
  }
  execFileSync('tar', ['-xf', archive], { cwd: folder });
  return new SourceTree(git('ls-tree', '-z', '-r', '--name-only', commit), readerOf(folder));
}
