/**
 * The file in which module-loader.ts keeps sources, bytecode and resolved imports. It is used only if none of the files
 * that it was made from has changed.
 *
 *   length of the index (uint32), the index (JSON), then the source and bytecode of each module
 */
import fs from 'node:fs';
import path from 'node:path';
import { DISPOSABLE, removePathSync } from '@barnabas/common/file-removal';

export interface CachedModule {
  readonly source: Buffer;
  readonly bytecode: Buffer;
  /** The file behind each specifier that the module has required. */
  readonly imports: Record<string, string>;
}

interface Index {
  readonly root: string;
  readonly stamps: readonly (readonly [file: string, stamp: string])[];
  readonly modules: readonly (readonly [
    file: string,
    sourceBytes: number,
    codeBytes: number,
    imports: Record<string, string>,
  ])[];
}

const LENGTH_BYTES = 4;

/** Changes whenever the file does. Archives and package managers can preserve the modification time, but not ctime. */
export function stampOf(file: string): string {
  const stats = fs.statSync(file, { throwIfNoEntry: false });
  return stats === undefined ? '' : `${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}`;
}

/** Returns undefined if the cache is missing, incomplete or outdated, or was copied from another installation. */
export function readModuleCache(cacheFile: string, root: string): Map<string, CachedModule> | undefined {
  try {
    const bytes = fs.readFileSync(cacheFile);
    let at = LENGTH_BYTES;
    const take = (length: number): Buffer => bytes.subarray(at, (at += length));
    const index = JSON.parse(take(bytes.readUInt32BE(0)).toString()) as Index;
    if (index.root !== root || index.stamps.some(([file, stamp]) => stampOf(file) !== stamp)) return undefined;
    const modules = new Map<string, CachedModule>();
    for (const [file, sourceBytes, codeBytes, imports] of index.modules) {
      modules.set(file, { source: take(sourceBytes), bytecode: take(codeBytes), imports });
    }
    return at === bytes.length ? modules : undefined;
  } catch {
    return undefined;
  }
}

/** Replaces the cache atomically. `collect` is called only if the directory is writable. */
export function writeModuleCache(
  cacheFile: string,
  origin: Omit<Index, 'modules'>,
  collect: () => readonly (readonly [string, CachedModule])[],
): void {
  const draft = `${cacheFile}.${process.pid}.draft`;
  fs.mkdirSync(path.dirname(cacheFile), { recursive: true });
  fs.writeFileSync(draft, '');
  try {
    const modules = collect();
    const index: Index = {
      ...origin,
      modules: modules.map(([file, { source, bytecode, imports }]) => [file, source.length, bytecode.length, imports]),
    };
    const text = Buffer.from(JSON.stringify(index));
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(text.length);
    const contents = modules.flatMap(([, { source, bytecode }]) => [source, bytecode]);
    // V8 does not verify bytecode, so the content must be on disk before the file has its name.
    fs.writeFileSync(draft, Buffer.concat([length, text, ...contents]), { flush: true });
    fs.renameSync(draft, cacheFile);
  } finally {
    removePathSync(draft, DISPOSABLE.temporary);
  }
}
