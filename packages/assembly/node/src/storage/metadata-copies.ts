/**
 * The directory in which a node's brokers keep their copies of the metadata: `<data-dir>/metadata-copy`. The copies
 * contain password hashes, so only the owner can read them, and they are encrypted like the node's other data.
 */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, statSync } from 'node:fs';
import path from 'node:path';
import type { DestructionRule } from '@barnabas/common';
import { CliError } from '@barnabas/common/exit';
import { DISPOSABLE, removePathSync } from '@barnabas/common/file-removal';
import { syncPath } from '@barnabas/common/file-sync';
import { changesFileOf, decodeImageFile, joinImageFiles } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { EncryptedObjects, FolderObjects } from '@barnabas/store';
import type { ObjectStore } from '@barnabas/store';
import { readMasterKeys } from './encryption.js';

const DIRECTORY = 'metadata-copy';
const COPY_NAME = /^broker-(\d+)(\.forgotten-[\d-]+)?$/;
/** A temporary file of this age is not being written by another broker of the machine. */
const LEFTOVER_AGE_MS = 60_000;

export const metadataCopiesIn = (dataDir: string): string => path.join(dataDir, DIRECTORY);

export function openMetadataCopies(dataDir: string): ObjectStore {
  const directory = metadataCopiesIn(dataDir);
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    for (const name of readdirSync(directory).filter((item) => item.startsWith('.'))) {
      const file = path.join(directory, name);
      if (statSync(file).mtimeMs < Date.now() - LEFTOVER_AGE_MS) removePathSync(file, DISPOSABLE.temporary);
    }
  } catch {
    // The broker reports a directory that it cannot write to, and runs without a copy.
  }
  return new FolderObjects(directory);
}

/**
 * Moves a file that could not be read or decrypted to a subdirectory before it is written again. It may be the last
 * copy of a history, and readable with another key. It keeps its name, and its changes move with it, so that a
 * recovery can use both.
 */
export function keepingUnreadable(
  files: ObjectStore,
  dataDir: string,
  rule: DestructionRule,
): Pick<ObjectStore, 'put' | 'read'> {
  const directory = path.join(dataDir, DIRECTORY);
  const failures = new Map<string, string>();
  const setAside = async (name: string, detail: string): Promise<void> => {
    const decision = rule.decide({ kind: 'metadata-copy', name, id: name }, { kind: 'unknown', detail });
    if (decision.verdict === 'destroy' || !existsSync(path.join(directory, name))) return;
    const location = mkdtempSync(path.join(directory, 'unreadable-'));
    for (const file of [name, changesFileOf(name)].filter((one) => existsSync(path.join(directory, one))))
      renameSync(path.join(directory, file), path.join(location, file));
    await syncPath(location);
    rule.reportSetAside(decision, location);
  };
  return {
    read: (name, ...rest) =>
      files.read(name, ...rest).catch((error: Error) => {
        failures.set(name, error.message);
        throw error;
      }),
    put: async (name, ...rest) => {
      const failure = failures.get(name);
      if (failure !== undefined) await setAside(name, failure);
      failures.delete(name);
      return files.put(name, ...rest);
    },
  };
}

export interface FoundCopies {
  readonly copies: readonly {
    readonly file: string;
    readonly brokerId: number;
    readonly isForgotten: boolean;
    readonly image: MetadataImage;
  }[];
  /** One message for each copy that cannot be read. */
  readonly problems: readonly string[];
}

/** Reads the copies at a path: a data directory, its `metadata-copy` directory, or one file in that. */
export async function readMetadataCopies(location: string, keysFile: string | null): Promise<FoundCopies> {
  if (!existsSync(location)) throw new CliError(`${location} does not exist. Specify a broker's data directory.`);
  const isFile = statSync(location).isFile();
  const inner = path.join(location, DIRECTORY);
  const directory = isFile ? path.dirname(location) : existsSync(inner) ? inner : location;
  const files = new EncryptedObjects(new FolderObjects(directory), readMasterKeys(keysFile));
  const found = { copies: [] as FoundCopies['copies'][number][], problems: [] as string[] };
  for (const name of isFile ? [path.basename(location)] : readdirSync(directory).sort()) {
    const [, id, forgotten] = COPY_NAME.exec(name) ?? [];
    if (id === undefined) continue;
    const file = path.join(directory, name);
    try {
      let bytes = (await files.read(name, 0, Number.MAX_SAFE_INTEGER)) ?? Buffer.alloc(0);
      try {
        bytes = joinImageFiles(bytes, await files.read(changesFileOf(name), 0, Number.MAX_SAFE_INTEGER));
      } catch (error) {
        found.problems.push(`Cannot use ${changesFileOf(file)}: ${(error as Error).message}`);
      }
      found.copies.push({
        file,
        brokerId: Number(id),
        isForgotten: forgotten !== undefined,
        image: decodeImageFile(bytes),
      });
    } catch (error) {
      found.problems.push(`Cannot use ${file}: ${(error as Error).message}`);
    }
  }
  return found;
}
