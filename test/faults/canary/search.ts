/** Searches the bytes of every file below a directory for marks. It knows no storage format. */
import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';

/** Marks share no prefix, so that the block compression of a database cannot hide them. */
export const markOf = (name: string, index: number): string =>
  createHash('sha256').update(`${name}/${index}`).digest('base64url').slice(0, 20);

/** A running node removes and renames files during the search. */
function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error;
  return undefined;
}

export async function filesWith(marks: readonly string[], directory: string): Promise<string[]> {
  const found: string[] = [];
  for (const entry of (await readdir(directory, { withFileTypes: true }).catch(ignoreMissing)) ?? []) {
    const file = path.join(directory, entry.name);
    if (entry.isDirectory()) found.push(...(await filesWith(marks, file)));
    const bytes = entry.isFile() ? await readFile(file).catch(ignoreMissing) : undefined;
    if (bytes !== undefined && marks.some((mark) => bytes.includes(mark))) found.push(file);
  }
  return found;
}
