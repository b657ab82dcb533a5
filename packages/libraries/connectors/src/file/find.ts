/**
 * Finds files by glob pattern. `*` and `?` match within a name, `**` matches any directories, and a directory matches
 * its files.
 */
import fs from 'node:fs/promises';
import path from 'node:path';

export async function findFiles(patterns: readonly string[]): Promise<string[]> {
  const found = new Set<string>();
  for (const pattern of patterns) {
    const full = path.resolve(pattern);
    const parts = full.split(path.sep).slice(1);
    for (const file of await below(path.parse(full).root, parts)) found.add(file);
  }
  return [...found].sort();
}

async function below(folder: string, parts: readonly string[]): Promise<string[]> {
  const [part, ...rest] = parts;
  if (part === undefined)
    return (await entries(folder, () => true)).filter((item) => item.isFile).map((item) => item.path);
  if (part === '**') {
    const folders = (await entries(folder, () => true)).filter((item) => item.isFolder);
    const deeper = await Promise.all(folders.map((folder) => below(folder.path, parts)));
    return [...(await below(folder, rest)), ...deeper.flat()];
  }
  const entryPath = path.join(folder, part);
  const here = /[*?]/.test(part)
    ? await entries(folder, nameMatcher(part))
    : [{ path: entryPath, ...(await kindOf(entryPath)) }];
  const results = await Promise.all(
    here.map(async (item) => {
      if (item.isFolder) return below(item.path, rest);
      return item.isFile && rest.length === 0 ? [item.path] : [];
    }),
  );
  return results.flat();
}

/** Whether `findFiles` would find a file at this absolute path. Performs no I/O. */
export function pathMatches(file: string, pattern: string): boolean {
  const matches = (names: readonly string[], parts: readonly string[]): boolean => {
    const [name, ...deeper] = names;
    const [part, ...rest] = parts;
    if (part === undefined) return deeper.length === 0;
    if (name === undefined) return false;
    if (part === '**') return matches(names, rest) || matches(deeper, parts);
    return nameMatches(name, part) && matches(deeper, rest);
  };
  return matches(file.split(path.sep), path.resolve(pattern).split(path.sep));
}

/** Returns a function that tests names against the pattern. */
export function nameMatcher(pattern: string): (name: string) => boolean {
  const expression = pattern
    .replace(/[.+^${}()|[\]\\]/g, '\\$&')
    .replaceAll('*', '.*')
    .replaceAll('?', '.');
  const anchoredPattern = new RegExp(`^${expression}$`, 'su');
  return (name) => anchoredPattern.test(name) && (!name.startsWith('.') || pattern.startsWith('.'));
}

export function nameMatches(name: string, pattern: string): boolean {
  return nameMatcher(pattern)(name);
}

interface Kind {
  readonly isFile: boolean;
  readonly isFolder: boolean;
}

async function entries(
  folder: string,
  isWanted: (name: string) => boolean,
): Promise<({ readonly path: string } & Kind)[]> {
  const found = (await fs.readdir(folder, { withFileTypes: true }).catch(ignoreMissing)) ?? [];
  return Promise.all(
    found
      .filter((entry) => isWanted(entry.name))
      .map(async (entry) => {
        const entryPath = path.join(folder, entry.name);
        if (entry.isFile()) return { path: entryPath, isFile: true, isFolder: false };
        if (entry.isDirectory()) return { path: entryPath, isFile: false, isFolder: true };
        // A symbolic link, or a file system that does not report entry types.
        return { path: entryPath, ...(await kindOf(entryPath)) };
      }),
  );
}

async function kindOf(place: string): Promise<Kind> {
  const stat = await fs.stat(place).catch(ignoreMissing);
  return { isFile: stat?.isFile() ?? false, isFolder: stat?.isDirectory() ?? false };
}

/** Ignores ENOENT and ENOTDIR, which are normal during log rotation. Rethrows other errors, such as EACCES. */
export function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return undefined;
  throw error;
}
