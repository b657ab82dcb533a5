/**
 * Explains why a file or directory cannot be created. Node.js reports ENOENT for a read-only file system, which is
 * misleading.
 */
import { accessSync, constants, existsSync } from 'node:fs';
import path from 'node:path';

export function writeFailure(target: string, error: unknown): string {
  let targetPath = path.resolve(target);
  while (!existsSync(targetPath) && path.dirname(targetPath) !== targetPath) targetPath = path.dirname(targetPath);
  const code = codeOf(error);
  switch (writeErrorCode(targetPath) ?? code) {
    case 'EROFS':
      return `${targetPath} is on a read-only file system`;
    case 'EACCES':
    case 'EPERM':
      return `this process has no permission to write to ${targetPath}`;
    case 'ENOSPC':
      return 'the disk is full';
    default:
      return code;
  }
}

/** Returns the error code that prevents writing to the path, or undefined if it is writable. */
function writeErrorCode(place: string): string | undefined {
  try {
    accessSync(place, constants.W_OK);
    return undefined;
  } catch (error) {
    return codeOf(error);
  }
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException | undefined)?.code ?? 'failed';
}
