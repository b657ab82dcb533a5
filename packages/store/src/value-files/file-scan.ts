/**
 * Finds the writes in a value file that has no end frame, reading a small window at a time.
 *
 * After a power loss, data that was not synced may be missing in any pattern. Data that was synced and cannot be read is
 * damage. Each frame records how much of the file was synced when it was written, which distinguishes the two.
 */
import type { ValueFile } from '../types.js';
import { END_BYTES, frameAt, headBytesAt, MAGIC_BYTES } from './frames.js';
import type { FramedValue, WriteFrame } from './frames.js';

const WINDOW_BYTES = 1024 * 1024;

export interface ScannedValue extends FramedValue {
  /** Only for values smaller than `keepBelowBytes`. */
  readonly bytes: Buffer | undefined;
}

export interface ScannedWrite extends Omit<WriteFrame, 'values'> {
  readonly values: readonly ScannedValue[];
}

export interface FoundWrites {
  readonly writes: readonly ScannedWrite[];
  /** The end of the last complete write. */
  readonly end: number;
  /** Everything before this position is known to have been synced. */
  readonly synced: number;
  /** The first position where synced data cannot be read. */
  readonly damagedAt: number | undefined;
}

type Readable = Pick<ValueFile, 'size' | 'read'>;

export async function findWrites(file: Readable, keepBelowBytes = 0, windowBytes = WINDOW_BYTES): Promise<FoundWrites> {
  const window = new FileWindow(file, await file.size(), windowBytes);
  const found: ScannedWrite[] = [];
  let firstHole = Infinity;
  let synced = 0;
  for (let position = 0; position < window.fileBytes; ) {
    const write = await writeAt(window, position, keepBelowBytes);
    if (write === undefined) {
      firstHole = Math.min(firstHole, position);
      position = await nextMagic(window, position + 1);
    } else {
      found.push(write);
      synced = Math.max(synced, write.synced);
      position = write.end;
    }
  }
  // A damaged value that was synced is kept, so that its owner can report what is lost. An unsynced one is dropped.
  const writes = found.filter(
    ({ isIntact, position, end }) => isIntact || (end <= window.fileBytes && position < synced),
  );
  return { writes, end: writes.at(-1)?.end ?? 0, synced, damagedAt: firstHole < synced ? firstHole : undefined };
}

async function writeAt(
  window: FileWindow,
  position: number,
  keepBelowBytes: number,
): Promise<ScannedWrite | undefined> {
  const headBytes = headBytesAt(await window.from(position, END_BYTES));
  if (headBytes === undefined || position + headBytes > window.fileBytes) return undefined;
  let content = await window.from(position, headBytes);
  let frame = frameAt(content, 0, position);
  if (frame !== undefined && frame.end > content.length) {
    content = await window.from(position, frame.end);
    frame = frameAt(content, 0, position);
  }
  if (frame?.kind !== 'write') return undefined;
  // Copies, so that nothing keeps the window alive.
  const values = frame.values.map(({ key, position: at, length }) => ({
    key: Buffer.from(key),
    position: position + at,
    length,
    bytes: length < keepBelowBytes ? Buffer.from(content.subarray(at, at + length)) : undefined,
  }));
  return { ...frame, position, end: position + frame.end, values };
}

/** The next position where a frame may start; the file's size if there is none. */
async function nextMagic(window: FileWindow, from: number): Promise<number> {
  for (let position = from; position + END_BYTES <= window.fileBytes; ) {
    const content = await window.from(position, END_BYTES);
    const at = content.indexOf(MAGIC_BYTES);
    if (at !== -1) return position + at;
    position += Math.max(1, content.length - MAGIC_BYTES.length + 1);
  }
  return window.fileBytes;
}

class FileWindow {
  #start = 0;
  #content: Buffer = Buffer.alloc(0);

  constructor(
    private readonly file: Readable,
    readonly fileBytes: number,
    private readonly windowBytes: number,
  ) {}

  /** At least `length` bytes from a position, unless the file ends first. Positions must not decrease. */
  async from(position: number, length: number): Promise<Buffer> {
    if (Math.min(position + length, this.fileBytes) > this.#start + this.#content.length) {
      const wanted = Math.min(length + this.windowBytes, this.fileBytes - position);
      this.#content = await this.file.read(position, wanted);
      this.#start = position;
    }
    return this.#content.subarray(position - this.#start);
  }
}
