/**
 * LevelDB's log format, used by its write-ahead files (NNNNNN.log) and its MANIFEST. Reads a file's intact records and
 * classifies the faults in the rest. Pure.
 *
 *   block     32 KiB; the last one may be shorter; fewer than 7 bytes left at its end are padding
 *   fragment  masked CRC32C of type and data (u32), length of the data (u16), type (u8), data; little-endian
 *   type      1 a whole record, 2 its first, 3 a middle, 4 its last fragment
 *
 * LevelDB silently drops the rest of a block after an unreadable fragment. The dropped data is one of three kinds:
 *
 *   torn      no record starts after it, and the file ends early or a sector in it is all zeros: the last
 *             write before a machine crash, which was never synced
 *   lost      records follow, and a sector in it is all zeros: pages of unsynced writes that never reached
 *             the disk
 *   damaged   anything else: the disk does not hold what was written. This includes any fragment whose error
 *             a single flipped bit explains, even if it contains zeroed sectors
 */
import { crc32c } from '@barnabas/protocol';
import { findFlippedBit } from './flipped-bit.js';

export type FaultKind = 'torn' | 'lost' | 'damaged';

/** Bytes that hold no readable record. */
export interface Fault {
  readonly kind: FaultKind;
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
}

export interface LogContent {
  /** The intact records in order. Single-fragment records are views of the file. */
  readonly records: readonly { readonly at: number; readonly bytes: Buffer }[];
  readonly faults: readonly Fault[];
}

const BLOCK_BYTES = 32 * 1024;
const HEADER_BYTES = 7;
const TYPE_AT = 6;
/** The unit that a disk writes atomically. */
const SECTOR_BYTES = 512;
const MASK_DELTA = 0xa282ead8;

const EMPTY_SECTOR = Buffer.alloc(SECTOR_BYTES);

const WHOLE = 1;
const FIRST = 2;
const MIDDLE = 3;
const LAST = 4;

interface Fragment {
  readonly type: number;
  readonly at: number;
  readonly end: number;
}

/**
 * Reads a whole file. With `isBehind`, only flipped bits count as damage, because pages may have been written back half
 * full.
 */
export function readLog(file: Buffer, { isBehind = false } = {}): LogContent {
  const records: { at: number; bytes: Buffer }[] = [];
  const gaps: Gap[] = [];
  /** The fragments of the current record. */
  let open: Fragment[] = [];
  const addGap = (from: number, to: number, unreadable?: number): void => {
    const last = gaps.at(-1);
    const unreadables = unreadable === undefined ? [] : [unreadable];
    // Merge gaps that are separated only by padding.
    if (last !== undefined && from - last.to < HEADER_BYTES) {
      last.to = to;
      last.unreadable.push(...unreadables);
    } else gaps.push({ from, to, unreadable: unreadables });
  };
  for (let position = 0; position < file.length; ) {
    if (leftInBlock(position) < HEADER_BYTES) {
      position += leftInBlock(position);
      continue;
    }
    const fragment = fragmentAt(file, position);
    const recordStart = open[0]?.at;
    if (fragment === undefined) {
      const next = nextFragment(file, position);
      addGap(recordStart ?? position, next, position);
      open = [];
      position = next;
      continue;
    }
    position = fragment.end;
    const { type } = fragment;
    const isBeginning = type === WHOLE || type === FIRST;
    if (isBeginning && recordStart !== undefined) addGap(recordStart, fragment.at);
    // This is the remainder of a record whose first fragment is missing.
    if (!isBeginning && recordStart === undefined) addGap(fragment.at, fragment.end);
    else open = isBeginning ? [fragment] : [...open, fragment];
    const [first] = open;
    if (first === undefined || (type !== WHOLE && type !== LAST)) continue;
    records.push({ at: first.at, bytes: dataOf(file, open) });
    open = [];
  }
  const [unfinished] = open;
  if (unfinished !== undefined) addGap(unfinished.at, file.length);
  const lastRecordAt = records.at(-1)?.at ?? -1;
  const faults = gaps.map((gap) => ({
    from: gap.from,
    to: gap.to,
    kind: kindOf(file, gap, lastRecordAt > gap.from, isBehind),
  }));
  return { records, faults };
}

/** The bytes that LevelDB appends for these records to a file of the given size. */
export function writeLog(records: readonly Buffer[], fileBytes = 0): Buffer {
  const target = Buffer.allocUnsafe(records.reduce((sum, { length }) => sum + maxFramedBytes(length), 0));
  let end = 0;
  for (const record of records) end = frameRecord(record, target, end, fileBytes);
  return target.subarray(0, end);
}

/** An upper bound on the size of a record with its fragment headers and padding. */
export function maxFramedBytes(recordBytes: number): number {
  return recordBytes + HEADER_BYTES * (3 + Math.ceil(recordBytes / (BLOCK_BYTES - HEADER_BYTES)));
}

/** Writes a record's fragments to `target` at `at` and returns their end. `target` begins at `fileBytes` in the file. */
export function frameRecord(record: Buffer, target: Buffer, at: number, fileBytes: number): number {
  let end = at;
  for (let from = 0, isFirst = true; isFirst || from < record.length; isFirst = false) {
    const padding = leftInBlock(fileBytes + end);
    if (padding < HEADER_BYTES) {
      target.fill(0, end, end + padding);
      end += padding;
    }
    const length = Math.min(record.length - from, leftInBlock(fileBytes + end) - HEADER_BYTES);
    const isLast = from + length === record.length;
    target.writeUInt16LE(length, end + 4);
    target[end + TYPE_AT] = isFirst ? (isLast ? WHOLE : FIRST) : isLast ? LAST : MIDDLE;
    target.set(length === record.length ? record : record.subarray(from, from + length), end + HEADER_BYTES);
    target.writeUInt32LE(mask(crc32c(target.subarray(end + TYPE_AT, end + HEADER_BYTES + length))), end);
    from += length;
    end += HEADER_BYTES + length;
  }
  return end;
}

/** The data bytes of a fault that differ from what was written by one bit, up to a fragment with other damage. */
export function flippedBytesIn(file: Buffer, { from, to }: Fault): { position: number; original: number }[] {
  const found: { position: number; original: number }[] = [];
  for (let at = from; at < to; ) {
    const end = at + HEADER_BYTES + lengthAt(file, at);
    if (end > blockEnd(file, at)) break;
    if (fragmentAt(file, at) === undefined) {
      const flip = findFlippedBit(file.subarray(at + TYPE_AT, end), unmask(file.readUInt32LE(at)));
      if (flip === undefined || flip.index === 0) break;
      const position = at + TYPE_AT + flip.index;
      found.push({ position, original: file.readUInt8(position) ^ flip.bit });
    }
    at = leftInBlock(end) < HEADER_BYTES ? end + leftInBlock(end) : end;
  }
  return found;
}

/** Which byte of a record's data is stored at a position of the file. Each block that it reaches has a header. */
export function offsetInRecord(recordAt: number, position: number): number {
  const fragments = 1 + Math.floor(position / BLOCK_BYTES) - Math.floor(recordAt / BLOCK_BYTES);
  return position - recordAt - fragments * HEADER_BYTES;
}

interface Gap {
  from: number;
  to: number;
  /** The positions of unreadable fragments. Empty if some of a record's fragments are simply missing. */
  readonly unreadable: number[];
}

function mask(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + MASK_DELTA) >>> 0;
}

function unmask(masked: number): number {
  const rotated = (masked - MASK_DELTA) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}

function leftInBlock(position: number): number {
  return BLOCK_BYTES - (position % BLOCK_BYTES);
}

/** Returns undefined if no intact fragment starts at the position. */
function fragmentAt(file: Buffer, at: number, length = lengthAt(file, at)): Fragment | undefined {
  const end = at + HEADER_BYTES + length;
  if (end > blockEnd(file, at)) return undefined;
  const type = file.readUInt8(at + 6);
  if (type < WHOLE || type > LAST) return undefined;
  return file.readUInt32LE(at) === mask(crc32c(file.subarray(at + 6, end))) ? { type, at, end } : undefined;
}

/** The length in the header, or Infinity if the header is incomplete. */
function lengthAt(file: Buffer, at: number): number {
  return at + HEADER_BYTES > file.length ? Infinity : file.readUInt16LE(at + 4);
}

function blockEnd(file: Buffer, at: number): number {
  return Math.min(file.length, at + leftInBlock(at));
}

/** Where to resume after an unreadable fragment: the next intact fragment in its block, or else the next block. */
function nextFragment(file: Buffer, at: number): number {
  const end = blockEnd(file, at);
  // If the length field is correct, the next fragment follows immediately.
  const behind = at + HEADER_BYTES + lengthAt(file, at);
  if (behind < end && fragmentAt(file, behind) !== undefined) return behind;
  for (let next = at + 1; next + HEADER_BYTES <= end; next++) {
    // Fast path: most of these bytes are zero, which is not a valid type.
    if (file[next + TYPE_AT] !== 0 && fragmentAt(file, next) !== undefined) return next;
  }
  return end;
}

function dataOf(file: Buffer, fragments: readonly Fragment[]): Buffer {
  const parts = fragments.map(({ at, end }) => file.subarray(at + HEADER_BYTES, end));
  const [only] = parts;
  return parts.length === 1 && only !== undefined ? only : Buffer.concat(parts);
}

function kindOf(file: Buffer, gap: Gap, isFollowed: boolean, isBehind: boolean): FaultKind {
  if (gap.unreadable.some((at) => isFlipped(file, at))) return 'damaged';
  if (isBehind || hasEmptySector(file, gap)) return isFollowed ? 'lost' : 'torn';
  return !isFollowed && gap.unreadable.every((at) => isCutOff(file, at)) ? 'torn' : 'damaged';
}

/** A partial sector at the end of the file also counts, because a file grows before its new pages are written. */
function hasEmptySector(file: Buffer, { from, to }: Gap): boolean {
  for (let at = Math.ceil(from / SECTOR_BYTES) * SECTOR_BYTES; at < to; at += SECTOR_BYTES) {
    const end = Math.min(at + SECTOR_BYTES, file.length);
    if (end <= to && EMPTY_SECTOR.subarray(0, end - at).equals(file.subarray(at, end))) return true;
  }
  return false;
}

/** The file ends before the fragment does. */
function isCutOff(file: Buffer, at: number): boolean {
  if (at + HEADER_BYTES > file.length) return true;
  const type = file.readUInt8(at + 6);
  const size = HEADER_BYTES + lengthAt(file, at);
  return type >= WHOLE && type <= LAST && at + size > file.length && size <= leftInBlock(at);
}

/** Whether a single flipped bit explains the fragment's corruption. */
function isFlipped(file: Buffer, at: number): boolean {
  if (at + HEADER_BYTES > file.length) return false;
  const length = lengthAt(file, at);
  const end = at + HEADER_BYTES + length;
  if (end <= blockEnd(file, at)) {
    const stored = file.readUInt32LE(at);
    const covered = file.subarray(at + 6, end);
    if (isPowerOfTwo(stored ^ mask(crc32c(covered))) || findFlippedBit(covered, unmask(stored)) !== undefined)
      return true;
  }
  for (let bit = 0; bit < 16; bit++) if (fragmentAt(file, at, length ^ (1 << bit)) !== undefined) return true;
  return false;
}

function isPowerOfTwo(value: number): boolean {
  return value !== 0 && (value & (value - 1)) === 0;
}
