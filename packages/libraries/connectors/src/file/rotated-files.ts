/**
 * Orders the files that make up a log and determines where to resume reading. Performs no I/O.
 *
 * A log is a path that a program writes to. Rotation renames the file, or copies and truncates it, so older lines are
 * in sibling files. A stored position applies to the file that has the same bytes at that position, whatever its
 * current name.
 */
import type { Checkpoint } from '@barnabas/connect';

/**
 * The source offset stored with each record. `position` alone is sufficient, and is all that Kafka's FileStreamSource
 * stores.
 */
export interface FileOffset {
  readonly position: number;
  /** Device and inode of the file. */
  readonly file?: string;
  /** The file's modification time in milliseconds. Files modified later contain unread lines. */
  readonly modifiedMs?: number;
  /** Checksums of the file's first bytes and of those before the position. */
  readonly fingerprint?: string;
  /** For CSV and JSON files: the line number and the columns, which are needed to resume at the position. */
  readonly checkpoint?: Checkpoint;
}

export interface Generation {
  readonly path: string;
  readonly file: string;
  readonly modifiedMs: number;
  /** Whether this is the live file, which the program writes to. */
  readonly isLive: boolean;
  /** Whether the file's content matches the stored offset's fingerprint. */
  readonly isMatch: boolean;
}

/** A rotation suffix: a separator followed by a number, a timestamp or `old`. */
const MARK = /[-_.](?:\d[-_.:T\d]*|old)$/;

/**
 * Returns the logs that a file may have been rotated from: `app.log` for `app.log.1`, `app.log-20260131.gz` and
 * `app.2026-01-31.log`. An ambiguous suffix yields several names.
 */
export function logsOf(name: string): string[] {
  const baseName = name.replace(/\.gz$/, '');
  const dot = baseName.lastIndexOf('.');
  const logs = [...stemsOf(baseName)];
  if (dot > 0) logs.push(...stemsOf(baseName.slice(0, dot)).map((stem) => stem + baseName.slice(dot)));
  return [...new Set(logs)];
}

/** Returns the stem before each possible suffix: `a-2026` and `a` for `a-2026-01`. */
function stemsOf(text: string): string[] {
  const from = MARK.exec(text)?.index;
  if (from === undefined) return [];
  const stems: string[] = [];
  for (let index = Math.max(from, 1); index < text.length; index++) {
    if (index === from || /^[-_.]\d/.test(text.slice(index, index + 2))) stems.push(text.slice(0, index));
  }
  return stems;
}

/** Returns the files to read and their start positions. The live file is last. */
export function planReading(
  offset: FileOffset | undefined,
  generations: readonly Generation[],
): { readonly generation: Generation; readonly position: number }[] {
  // gzip gives its output the time of the original, which it may not have deleted.
  const copyTimes = new Map(generations.map(({ path, modifiedMs }) => [`${path}.gz`, modifiedMs]));
  const distinct = generations.filter(({ path, modifiedMs }) => copyTimes.get(path) !== modifiedMs);
  const ordered = distinct.sort(
    (a, b) => Number(a.isLive) - Number(b.isLive) || a.modifiedMs - b.modifiedMs || (a.path < b.path ? 1 : -1),
  );
  const whole = (some: readonly Generation[]) => some.map((generation) => ({ generation, position: 0 }));
  if (offset === undefined) return whole(ordered);
  const matches = ordered.filter((generation) => generation.isMatch);
  // A copy has the same bytes as its original. Prefer the original while it matches, and otherwise the newest copy.
  const match = matches.find((match) => match.file === offset.file) ?? matches.at(-1);
  if (match !== undefined) {
    return [{ generation: match, position: offset.position }, ...whole(ordered.slice(ordered.indexOf(match) + 1))];
  }
  const { modifiedMs = Infinity } = offset;
  return whole(ordered.filter((generation) => generation.isLive || generation.modifiedMs > modifiedMs));
}

/** How many bytes of a file's start are compared. */
export const HEAD_BYTES = 512;

export function fingerprint(head: Buffer, tail: Buffer): string {
  return `${lengthAndSum(head)}:${lengthAndSum(tail)}`;
}

/** Computes fingerprints at many positions in one file, checksumming its head only once. */
export class Fingerprints {
  #length = -1;
  #start = '';

  /** `head` holds the file's first bytes, which never change. Only those before `end` are used. */
  at(end: number, head: Buffer, tail: Buffer): string {
    const length = Math.min(end, head.length);
    if (length !== this.#length) this.#start = lengthAndSum(head.subarray(0, length));
    this.#length = length;
    return `${this.#start}:${lengthAndSum(tail)}`;
  }
}

const lengthAndSum = (bytes: Buffer): string => `${bytes.length}:${checksum(bytes)}`;

/** How many bytes of the start and before the position a fingerprint covers. */
export function fingerprintLengths(print: string): { readonly head: number; readonly tail: number } {
  const [head, , tail] = print.split(':').map(Number);
  return { head: head ?? 0, tail: tail ?? 0 };
}

/** 32-bit FNV-1a, which is enough to distinguish log files and cheap enough to run for each line. */
function checksum(bytes: Buffer): number {
  let sum = 0x811c9dc5;
  for (let index = 0; index < bytes.length; index++) sum = Math.imul(sum ^ (bytes[index] ?? 0), 0x01000193);
  return sum >>> 0;
}
