/** Copies a database whose owner may be running, so that the copy can be opened without changing the original. */
import { constants } from 'node:fs';
import { join } from 'node:path';
import { copyFile, link, readdir } from '@barnabas/common/disk-io';
import { codeOf } from '../../files/level-errors.js';
import { isOwn } from '../../files/write-ahead-files.js';
import { isExtentsFile, isValueFile } from '../../files/value-file-names.js';
import { isTable, listedTables } from './corruption-check.js';

const isCatalog = (name: string): boolean => name === 'CURRENT' || name.startsWith('MANIFEST');

/** Uses hard links for value files and finished tables if the file system allows it. */
export async function copyDatabase(from: string, to: string): Promise<void> {
  const copy = (name: string): Promise<void> => copyFile(join(from, name), join(to, name), constants.COPYFILE_FICLONE);
  const linkOrCopy = (name: string): Promise<void> =>
    link(join(from, name), join(to, name)).catch((error: unknown) => {
      if (codeOf(error) === 'ENOENT') throw error;
      return copy(name);
    });
  const copyExtents = async (): Promise<void> => {
    for (const name of (await readdir(from)).filter(isExtentsFile)) await copy(name);
  };
  // The owner removes an extents file once it has filled the holes, which a copied value file may still have.
  await copyExtents();
  const names = (await readdir(from)).filter((name) => !isOwn(name) && !isExtentsFile(name)).sort();

  // Copy value files before the pointers to them, and any new ones afterwards.
  const valueFiles = new Set(names.filter(isValueFile));
  for (const name of valueFiles) await linkOrCopy(name);
  // Copy CURRENT and MANIFEST before the files that they name, so that a file removed by a running owner makes the copy
  // fail instead of being omitted.
  for (const name of names.filter(isCatalog)) await copy(name);
  // The copy's recovery writes a table under a number that its MANIFEST does not list. The owner may be writing a table
  // with that number, which a link would let the copy overwrite.
  const finished = await listedTables(to);
  for (const name of names.filter((each) => !isCatalog(each) && !valueFiles.has(each))) {
    await (isTable(name) && finished.has(Number.parseInt(name, 10)) ? linkOrCopy(name) : copy(name));
  }
  for (const name of await readdir(from)) if (isValueFile(name) && !valueFiles.has(name)) await linkOrCopy(name);
  // A running release 0.4 may have added extents for the frames that were copied.
  await copyExtents();
}
