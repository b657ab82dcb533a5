/**
 * Orders the files that make up a log and determines where to resume reading. Performs no I/O.
 *
 * A log is a path that a program writes to. Rotation renames the file, or copies and truncates it, so older lines are
 * in sibling files. A stored position applies to the file that has the same bytes at that position, whatever its
 * current name.
 */
import type { Checkpoint } from '@barnabas/connect';

/** Kept in the log with each record. `position` alone is what Kafka's FileStreamSource keeps, and is enough. */
export interface FileOffset {
  readonly position: number;
  /** Device and inode of the file. */
  readonly file?: string;
  /** When the file was last written to, in milliseconds: files written later have lines that were not read. */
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
  /** The path of the log itself, which the program writes to. */
  readonly isLive: boolean;
  /** Has the bytes that the offset was reached with. */
  readonly isMatch: boolean;
}

/** A number, a time or `old`, set off from the name of the log. */
const MARK = /[-_.](?:\d[-_.:T\d]*|old)$/;

/**
 * Names of the logs that a file may be an older file of: `app.log` for `app.log.1`, `app.log-20260131.gz` and
 * `app.2026-01-31.log`. Several where the mark can be read in several ways.
 */
export function logsOf(name: string): string[] {
  const plain = name.replace(/\.gz$/, '');
  const dot = plain.lastIndexOf('.');
  const logs = [...stemsOf(plain)];
  if (dot > 0) logs.push(...stemsOf(plain.slice(0, dot)).map((stem) => stem + plain.slice(dot)));
  return [...new Set(logs)];
}

/** What stands before each mark that the text ends with: `a-2026`, `a` for `a-2026-01`. */
function stemsOf(text: string): string[] {
  const from = MARK.exec(text)?.index;
  if (from === undefined) return [];
  const stems: string[] = [];
  for (let at = Math.max(from, 1); at < text.length; at++) {
    if (at === from || /^[-_.]\d/.test(text.slice(at, at + 2))) stems.push(text.slice(0, at));
  }
  return stems;
}

/** The files to read, each from a position on. The live one is last. */
export function planReading(
  offset: FileOffset | undefined,
  generations: readonly Generation[],
): { readonly generation: Generation; readonly position: number }[] {
  const ordered = [...generations].sort(
    (a, b) => Number(a.isLive) - Number(b.isLive) || a.modifiedMs - b.modifiedMs || (a.path < b.path ? 1 : -1),
  );
  const whole = (some: readonly Generation[]) => some.map((generation) => ({ generation, position: 0 }));
  if (offset === undefined) return whole(ordered);
  const matches = ordered.filter((one) => one.isMatch);
  // A copy has the same bytes as its original: the original counts while it has them, then the newest copy.
  const match = matches.find((one) => one.file === offset.file) ?? matches.at(-1);
  if (match !== undefined) {
    return [{ generation: match, position: offset.position }, ...whole(ordered.slice(ordered.indexOf(match) + 1))];
  }
  const { modifiedMs = Infinity } = offset;
  return whole(ordered.filter((one) => one.isLive || one.modifiedMs > modifiedMs));
}

/** How many bytes of a file's start are compared. */
export const HEAD_BYTES = 512;

export function fingerprint(head: Buffer, tail: Buffer): string {
  return `${lengthAndSum(head)}:${lengthAndSum(tail)}`;
}

/** Fingerprints of many places in one file, whose start is summed once. */
export class Fingerprints {
  #length = -1;
  #start = '';

  /** `head`: the file's first bytes, which never change; only those before `end` count. */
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

/** FNV-1a, 32 bits: it tells log files apart, and is cheap for each line. */
function checksum(bytes: Buffer): number {
  let sum = 0x811c9dc5;
  for (let at = 0; at < bytes.length; at++) sum = Math.imul(sum ^ (bytes[at] ?? 0), 0x01000193);
  return sum >>> 0;
}
