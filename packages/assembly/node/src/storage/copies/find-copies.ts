/**
 * Finds the copies on a node's disks by their names, whether or not the node is running.
 * Protocol: docs/protocols/destruction.md
 */
import path from 'node:path';
import type { CopyKind, StoredCopy } from '@barnabas/common';
import { readdir, stat } from '@barnabas/common/disk-io';
import { roleCode } from '../../process/role-code.js';

/** A log directory, a controller's metadata log, or the directory of the brokers' copies of the metadata. */
export interface CopyPlace {
  readonly holds: 'logs' | 'metadata-log' | 'metadata-copies';
  readonly directory: string;
}

export type FoundCopy = Omit<StoredCopy, 'bytes'>;

/** Appended to a copy's name before its files are removed, so that a broker cannot put it back into use. */
export const REMOVING = '.removing';

const JOURNAL_COPIES = 'journal.damaged';
const LOG_REASONS = {
  'set-aside': 'records that were truncated from the log',
  damaged: 'a damaged log that was replaced from its leader',
  stray: 'the partition is not assigned to this broker',
} as const;
const METADATA_LOG_SUFFIX = /^\.(set-aside|damaged|before-recovery|empty)-[\dTZ]+$/;
const METADATA_LOG_REASONS: Readonly<Record<string, string>> = {
  'set-aside': 'a leader overwrote committed entries',
  damaged: 'the log before "storage accept-loss"',
  empty: 'the log before "storage accept-loss"',
  'before-recovery': 'the log before "storage recover-quorum"',
};

/** The names in a directory. None if it does not exist, or is removed meanwhile. */
export async function namesIn(directory: string): Promise<readonly string[]> {
  return (await readdir(directory).catch(ignoreMissing)) ?? [];
}

/** Lists the copies at a place, except for those that `findFragments` lists. */
export async function findCopies({ holds, directory }: CopyPlace): Promise<readonly FoundCopy[]> {
  const parent = holds === 'metadata-log' ? path.dirname(directory) : directory;
  const found: FoundCopy[] = [];
  for (const name of await namesIn(parent)) {
    const location = path.join(parent, name);
    const original = name.endsWith(REMOVING) ? name.slice(0, -REMOVING.length) : name;
    if (holds === 'metadata-log') found.push(...metadataLogCopy(location, original, path.basename(directory)));
    else if (holds === 'metadata-copies') found.push(...metadataCopy(location, original));
    else if (name === JOURNAL_COPIES) found.push(...(await journalCopies(location)));
    else found.push(...logCopy(location, original));
  }
  return found;
}

/** Lists the files that recovery has left inside intact databases. Reads the directory of every log. */
export async function findFragments({ holds, directory }: CopyPlace): Promise<readonly FoundCopy[]> {
  if (holds === 'metadata-copies') return [];
  const isIntact = (name: string): boolean =>
    name === roleCode.log().CHECKPOINTS || roleCode.log().isDatabaseOfLog(name);
  const names = holds === 'logs' ? (await namesIn(directory)).filter(isIntact) : [''];
  const found: FoundCopy[] = [];
  for (const database of names.map((name) => path.join(directory, name))) {
    for (const name of (await namesIn(database)).filter((each) => /\.damaged(\.removing)?$/.test(each)))
      found.push(copyAt(path.join(database, name), 'fragment', 'an unfinished write, or a file before its repair'));
  }
  return found;
}

function logCopy(location: string, name: string): readonly FoundCopy[] {
  const { CHECKPOINTS, logCopyOf } = roleCode.log();
  // Matches the whole name, because the name of a live log can start in the same way.
  if (name.replace(/\.damaged-\d+$/, '/') === `${CHECKPOINTS}/`)
    return [copyAt(location, 'checkpoints', 'damaged checkpoints that were rebuilt')];
  const copy = logCopyOf(name);
  if (copy === undefined) return [];
  const { kind, topic, partition, expiresAtMs } = copy;
  const needsReview = expiresAtMs === undefined;
  return [
    { ...copyAt(location, kind, LOG_REASONS[kind], needsReview), expiresAtMs, partition: `${topic}-${partition}` },
  ];
}

async function journalCopies(directory: string): Promise<readonly FoundCopy[]> {
  return (await namesIn(directory)).map((name) => {
    const location = path.join(directory, name);
    if (name.includes('.tail.')) return copyAt(location, 'fragment', 'an unfinished write to the journal');
    if (name.includes('.whole.'))
      return copyAt(location, 'journal', 'a damaged journal file, with records of any topic', true);
    // Release 0.3.0 also made such a copy after an ordinary crash, and reported any loss for its partitions.
    return copyAt(location, 'journal', 'a journal file that an earlier release kept, with records of any topic');
  });
}

function metadataLogCopy(location: string, name: string, log: string): readonly FoundCopy[] {
  const [, cause = ''] = (name.startsWith(log) && METADATA_LOG_SUFFIX.exec(name.slice(log.length))) || [];
  const reason = METADATA_LOG_REASONS[cause];
  return reason === undefined ? [] : [copyAt(location, 'metadata-log', reason, cause === 'set-aside')];
}

function metadataCopy(location: string, name: string): readonly FoundCopy[] {
  if (/^broker-\d+\.forgotten-/.test(name))
    return [copyAt(location, 'metadata-copy', 'it has changes that the controllers have forgotten', true)];
  const isUnreadable = /^(?:broker-\d+\.damaged|unreadable)-/.test(name);
  return isUnreadable ? [copyAt(location, 'metadata-copy', 'the broker could not read it', true)] : [];
}

function copyAt(location: string, kind: CopyKind, reason: string, needsReview = false): FoundCopy {
  return { path: location, kind, reason, needsReview, expiresAtMs: undefined, partition: undefined };
}

/** The size of a file, or of all files below a directory. Undefined if it does not exist. */
export async function bytesOf(location: string): Promise<number | undefined> {
  const stats = await stat(location).catch(ignoreMissing);
  if (stats === undefined || !stats.isDirectory()) return stats?.size;
  let bytes = 0;
  for (const name of await namesIn(location)) bytes += (await bytesOf(path.join(location, name))) ?? 0;
  return bytes;
}

export function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return undefined;
  throw error;
}
