/**
 * Follows one log across rotations from a given position: first the older files that have unread lines, then the file
 * at the log's path. A renamed or deleted file stays open until it is fully read. If the follower is closed earlier, it
 * later recovers its position by matching the bytes there.
 *
 * Invariants:
 *   - each line is returned once, in order, with the offset at which reading resumes after it
 *   - an idle log has no unread lines, and has not changed since it was found idle
 */
import { createReadStream, createWriteStream } from 'node:fs';
import type { BigIntStats } from 'node:fs';
import fs from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { DataFileError } from '@barnabas/connect';
import { DataRecords } from './data-records.js';
import type { DataFormat } from './data-records.js';
import { ignoreMissing } from './find.js';
import { tickMs } from './folders.js';
import type { Folders } from './folders.js';
import { Fingerprints, HEAD_BYTES, fingerprint, fingerprintLengths, planReading } from './rotated-files.js';
import type { FileOffset, Generation } from './rotated-files.js';
import { RecordReader, TAIL_BYTES } from './record-reader.js';
import type { FileReader, RecordOptions, TextRecord } from './record-reader.js';

export interface FollowedRecord extends Pick<TextRecord, 'text' | 'data'> {
  readonly offset: FileOffset;
}

export interface FollowOptions extends RecordOptions {
  /** If omitted, the file is read as lines. */
  readonly data?: DataFormat | undefined;
  /** Where to start reading a log that has no stored offset. */
  readonly from: 'beginning' | 'end';
  /** A multiline record is considered complete after this time without new lines. */
  readonly recordQuietMs: number;
  /** A rotated file is closed after this time without new lines, provided that its successor has data. */
  readonly rotationQuietMs: number;
  /** A monotonic clock in milliseconds. */
  readonly monotonic: () => number;
  /** Milliseconds since the Unix epoch. */
  readonly clock: () => number;
  readonly folders: Folders;
  /** Logs a warning about a problem that does not stop reading. */
  readonly warn: (problem: string) => void;
}

interface OpenFile {
  readonly handle: FileHandle;
  readonly file: string;
  /** The modification time of a compressed file. `handle` is then a copy, whose time says nothing about the log. */
  readonly packedMs: number | undefined;
  readonly reader: FileReader;
  readonly fingerprints: Fingerprints;
  /** The file's first bytes, as far as read. */
  head: Buffer;
  /** The last bytes read, used to detect that the file was truncated and rewritten. */
  last: Buffer;
  lastGrowthMs: number;
  /** The names and identities of the files when this one was chosen. Set only until it is first read. */
  chosenAmong: string | undefined;
}

/** The files to read, and the file listing that the plan is based on. */
interface Plan {
  readonly steps: { readonly generation: Generation; readonly position: number }[];
  readonly files: string;
}

const NO_BYTES: Buffer = Buffer.alloc(0);
const NOTHING: Plan = { steps: [], files: '' };

const CHUNK_BYTES = 64 * 1024;
const PLAN_INTERVAL_MS = 5_000;
/** If a file's modification time is older than this, any further write is certain to change it. */
const OLD_MS = 10_000;

/** A snapshot of a log's file metadata, used to detect changes. */
interface Observation {
  readonly text: string;
  /** The time after the first observation from which any further change is certain to be detected. */
  readonly tickMs: number;
  /** Whether `tickMs` has elapsed. */
  readonly isSettled: boolean;
  readonly live: BigIntStats | undefined;
}

export class LogFollower {
  #offset: FileOffset | undefined;
  #planned = NOTHING;
  #open: OpenFile | undefined;
  #nextPlanMs = 0;
  /** A log that is read from its end needs no search for older lines. */
  #atEnd: boolean;
  /** Until the first record, the existing files that have nothing to read. */
  #passed: ReadonlySet<string> | undefined;
  /** A file's largest size and when it was reached, so that rereading does not count as growth. */
  #growth: { readonly file: string; readonly size: number; readonly atMs: number } | undefined;
  /** The file that was read last. */
  #current: { readonly path: string; readonly file: string } | undefined;
  /** Taken before reading, so that the next check detects changes made during the read. */
  #observation: Observation | undefined;
  #seen: { readonly text: string; readonly sinceMs: number } | undefined;
  /** The snapshot for which no file newer than the current one was found. */
  #aloneIn: string | undefined;
  #isIdle = false;
  /** Whether text in a different encoding has been found and reported. */
  #isMalformed = false;
  /** The warning about an unfinished last line has been logged. */
  #isUnfinished = false;
  #waitsFor: string | undefined;

  constructor(
    readonly path: string,
    private readonly options: FollowOptions,
    /** Older files to read when the log has never been read. */
    private readonly older: (name: string) => boolean,
    offset?: FileOffset,
  ) {
    this.#offset = offset;
    this.#atEnd = offset === undefined && options.from === 'end';
  }

  /** Whether the log is idle and need not be read until it changes. */
  get isIdle(): boolean {
    return this.#isIdle;
  }

  /** Why the end of the file has not been written to the topic, if the file is at rest. */
  get waitsFor(): string | undefined {
    return this.#waitsFor;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** Whether an idle log has changed. */
  async hasChanged(): Promise<boolean> {
    return (await this.#observe()).text !== this.#seen?.text;
  }

  /** Checks the log and opens the next file to read. It buffers no data, so many logs can be prepared concurrently. */
  async prepare(): Promise<void> {
    const observation = await this.#observe();
    const now = this.options.monotonic();
    if (this.#seen?.text !== observation.text) this.#seen = { text: observation.text, sinceMs: now };
    this.#observation = {
      ...observation,
      isSettled: observation.isSettled || now - this.#seen.sinceMs >= observation.tickMs,
    };
    this.#isIdle = this.#observation.isSettled && this.#isAsLeft(observation);
    if (!this.#isIdle && this.#open === undefined) await this.#next(observation);
  }

  /** Returns the next records, or none if there is no new data. Uses the result of `prepare`. */
  async read(): Promise<FollowedRecord[]> {
    if (this.#observation === undefined) await this.prepare();
    const observation = this.#observation;
    this.#observation = undefined;
    if (this.#isIdle || observation === undefined) return [];
    // A reopened file is reread from the start of its incomplete record. Keep reading until a record or the end of the
    // file. Otherwise a long record would never complete if the file is closed after each turn.
    let records: FollowedRecord[] | undefined = [];
    try {
      while (records?.length === 0) records = await this.#step(observation);
    } catch (error) {
      // The reader cannot continue, so the next attempt starts from the last offset.
      if (error instanceof DataFileError) await this.close();
      throw error instanceof DataFileError ? new DataFileError(`${this.path}: ${error.message}`) : error;
    }
    this.#waitsFor = undefined;
    this.#isIdle = records === undefined && observation.isSettled && this.#isRead(observation);
    if (this.#isIdle) this.#warnOfPartialLine(this.#open?.reader.unfinished ?? '');
    return records ?? [];
  }

  /** `rest` is an incomplete line that has not grown for a while. */
  #warnOfPartialLine(rest: string): void {
    if (rest === '') return;
    this.#waitsFor =
      this.options.data !== undefined
        ? `${this.path} ends with an incomplete row. Waiting for the rest of the row.`
        : rest.includes('\r')
          ? `${this.path} uses carriage returns as line endings, which is not supported. Write the file with newlines.`
          : `${this.path} does not end with a newline. Its last line will be written to the topic once it is terminated.`;
    if (!this.#isUnfinished) this.options.warn(this.#waitsFor);
    this.#isUnfinished = true;
  }

  /** Closes the file. A later read resumes in whichever file contains the bytes read so far. */
  async close(): Promise<void> {
    this.#planned = NOTHING;
    await this.#leave();
  }

  async #leave(): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    await open?.handle.close();
  }

  /** Reads a chunk and returns its records, if any. Returns undefined if there is no more data for now. */
  async #step(observation: Observation): Promise<FollowedRecord[] | undefined> {
    const open = this.#open ?? (await this.#next(observation));
    if (open === undefined) return undefined;
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES + open.last.length);
    const { bytesRead } = await open.handle.read(buffer, 0, buffer.length, open.reader.readTo - open.last.length);
    const stat = await open.handle.stat({ bigint: true });
    if (!buffer.subarray(0, open.last.length).equals(open.last) || bytesRead < open.last.length) {
      return this.#onTruncated(open);
    }
    if (await this.#isOutdated(open)) {
      await this.close();
      return [];
    }
    const chunk = buffer.subarray(open.last.length, bytesRead);
    if (chunk.length > 0) return this.#take(open, chunk, stat);
    const quietMs = this.options.monotonic() - open.lastGrowthMs;
    if (quietMs >= this.options.rotationQuietMs && (await this.#hasSuccessor(open, observation))) {
      // Lines may have been appended between the read and the successor check. Leave the file only if it is fully read.
      if (Number((await open.handle.stat()).size) > open.reader.readTo) return [];
      const rest = this.#toRecords(open, open.reader.end(), stat);
      await this.#leave();
      return rest;
    }
    const records = quietMs >= this.options.recordQuietMs ? this.#toRecords(open, open.reader.flush(), stat) : [];
    return records.length > 0 ? records : undefined;
  }

  #take(open: OpenFile, chunk: Buffer, stat: BigIntStats): FollowedRecord[] {
    if (open.head.length < HEAD_BYTES && open.head.length === open.reader.readTo) {
      open.head = Buffer.concat([open.head, chunk.subarray(0, HEAD_BYTES - open.head.length)]);
    }
    open.chosenAmong = undefined;
    open.last = Buffer.concat([open.last, chunk.subarray(-TAIL_BYTES)]).subarray(-TAIL_BYTES);
    const size = open.reader.readTo + chunk.length;
    if (this.#growth?.file !== open.file || this.#growth.size < size) {
      this.#growth = { file: open.file, size, atMs: this.options.monotonic() };
    }
    open.lastGrowthMs = this.#growth.atMs;
    return this.#toRecords(open, open.reader.push(chunk), stat);
  }

  #toRecords(open: OpenFile, records: readonly TextRecord[], stat: BigIntStats): FollowedRecord[] {
    const malformed = this.#isMalformed ? undefined : records.find((record) => record.isMalformed);
    if (malformed !== undefined) {
      this.#isMalformed = true;
      this.options.warn(encodingProblem(this.path, open.reader.encoding, malformed.end));
    }
    const followed = records.map(({ text, end, tail, data }) => ({
      text,
      ...(data !== undefined && { data }),
      offset: {
        position: end,
        file: open.file,
        modifiedMs: open.packedMs ?? Number(stat.mtimeMs),
        fingerprint: open.fingerprints.at(end, open.head, tail),
        ...(data !== undefined && { checkpoint: data.checkpoint }),
      },
    }));
    this.#offset = followed.at(-1)?.offset ?? this.#offset;
    return followed;
  }

  /** Lines between the last position and the truncation are in the rotated copy, if there is one. */
  async #onTruncated(open: OpenFile): Promise<FollowedRecord[]> {
    const stat = await open.handle.stat({ bigint: true });
    await this.#leave();
    this.#growth = undefined;
    this.#planned = await this.#plan();
    const copy = this.#planned.steps.find((step) => step.generation.isMatch);
    return copy === undefined ? this.#toRecords(open, open.reader.end(), stat) : [];
  }

  /** Whether the log is unchanged since its last record was read, and that record ends the file. */
  #isAsLeft({ live }: Observation): boolean {
    const offset = this.#offset;
    if (offset === undefined || live === undefined || fileOf(live) !== offset.file) return false;
    return Number(live.size) === offset.position && Number(live.mtimeMs) === offset.modifiedMs;
  }

  /** Whether all available data has been read. */
  #isRead({ live, text }: Observation): boolean {
    const open = this.#open;
    if (this.#planned.steps.length > 0 || open?.reader.hasCompleteLines === true) return false;
    if (open === undefined || live === undefined) return this.#aloneIn === text;
    return fileOf(live) === open.file || (live.size === 0n && this.#aloneIn === text);
  }

  async #observe(): Promise<Observation> {
    const live = await fs.stat(this.path, { bigint: true }).catch(ignoreMissing);
    const [open, current] = [this.#open, this.#current];
    const oldMs = this.options.clock() - OLD_MS;
    if (live !== undefined && (current === undefined || fileOf(live) === current.file)) {
      const { mtimeNs, mtimeMs } = live;
      return { text: textOf(live), tickMs: tickMs(mtimeNs), isSettled: Number(mtimeMs) < oldMs, live };
    }
    const stats = [live];
    // A newer file that is not at the log's path can be detected only through the directory.
    if (live === undefined) stats.push(await fs.stat(path.dirname(this.path), { bigint: true }).catch(ignoreMissing));
    // A program may keep writing to a renamed file.
    if (current !== undefined && !isPacked(current.path)) {
      stats.push(
        await (open?.handle.stat({ bigint: true }) ?? fs.stat(current.path, { bigint: true }).catch(ignoreMissing)),
      );
    }
    return {
      text: stats.map((stat) => (stat === undefined ? '' : textOf(stat))).join(),
      tickMs: Math.max(...stats.map((stat) => (stat === undefined ? 0 : tickMs(stat.mtimeNs)))),
      isSettled: stats.every((stat) => stat === undefined || Number(stat.mtimeMs) < oldMs),
      live,
    };
  }

  /** Whether a different file at the log's path, or a newer rotated file, has data. */
  async #hasSuccessor(open: OpenFile, { text }: Observation): Promise<boolean> {
    if (this.#planned.steps.length > 0) return true;
    const live = await fs.stat(this.path, { bigint: true }).catch(ignoreMissing);
    if (live !== undefined && fileOf(live) === open.file) return false;
    if (live !== undefined && live.size > 0n) return true;
    // A newer rotated file may have appeared, because the log was rotated again or its files are numbered from creation.
    const now = this.options.monotonic();
    if (this.#aloneIn === text || now < this.#nextPlanMs) return false;
    this.#nextPlanMs = now + PLAN_INTERVAL_MS;
    const { steps, files } = await this.#plan();
    // The open file is not among the steps if it was compressed or deleted.
    const index = steps.findLastIndex(({ generation }) => generation.file === open.file || generation.isMatch);
    const later = steps.slice(index + 1);
    // The program may still be writing to the open file, so an empty live file alone is no reason to leave it.
    if (later.some(({ generation }) => !generation.isLive)) this.#planned = { steps: later, files };
    if (this.#planned.steps.length === 0) this.#aloneIn = text;
    return this.#planned.steps.length > 0;
  }

  /**
   * Whether the log was rotated after the file was chosen. With copytruncate, the expected lines may now be in a new
   * copy.
   */
  async #isOutdated({ chosenAmong }: OpenFile): Promise<boolean> {
    return chosenAmong !== undefined && chosenAmong !== namesOf(await this.#files());
  }

  async #next(observation: Observation): Promise<OpenFile | undefined> {
    if (this.#planned.steps.length === 0) this.#planned = await this.#plan();
    const { steps, files } = this.#planned;
    const next = steps.shift();
    if (next === undefined) {
      this.#aloneIn = observation.text;
      return undefined;
    }
    const handle = await openPlain(next.generation.path).catch(ignoreMissing);
    if (handle === undefined) {
      // Renamed since the plan was made.
      this.#planned = NOTHING;
      this.#aloneIn = undefined;
      return undefined;
    }
    try {
      return await this.#adopt(handle, next, files);
    } finally {
      if (this.#open?.handle !== handle) await handle.close();
    }
  }

  /** Makes an opened file the current one, unless it is no longer the planned file. */
  async #adopt(
    handle: FileHandle,
    next: Plan['steps'][number],
    files: OpenFile['chosenAmong'],
  ): Promise<OpenFile | undefined> {
    const stat = await handle.stat({ bigint: true });
    const { path: place, file, isLive, isMatch } = next.generation;
    const opened = isPacked(place) ? await fs.stat(place, { bigint: true }).catch(ignoreMissing) : stat;
    if (opened === undefined || fileOf(opened) !== file) {
      // Rotated since the plan was made: log.2 is now what log.1 was, and the planned file is log.3.
      this.#planned = NOTHING;
      this.#aloneIn = undefined;
      return undefined;
    }
    const position = this.#atEnd ? Number(stat.size) : next.position;
    const head = await bytesAt(handle, 0, Math.min(HEAD_BYTES, position));
    const last = await bytesAt(handle, Math.max(0, position - TAIL_BYTES), Math.min(TAIL_BYTES, position));
    if (this.#atEnd && position > 0) {
      this.#offset = { position, file, modifiedMs: Number(opened.mtimeMs), fingerprint: fingerprint(head, last) };
    }
    this.#atEnd = false;
    const reader = this.#readerAt(position, head, isMatch);
    if (!isMatch) this.#growth = undefined;
    // A file that was rotated before it was opened gets no more lines.
    const lastGrowthMs = isLive ? (this.#growth?.atMs ?? this.options.monotonic()) : -Infinity;
    this.#current = { path: place, file };
    this.#open = {
      handle,
      file,
      packedMs: isPacked(place) ? Number(opened.mtimeMs) : undefined,
      reader,
      fingerprints: new Fingerprints(),
      head: reader.readTo === position ? head : NO_BYTES,
      last: reader.readTo === position ? last : NO_BYTES,
      lastGrowthMs,
      chosenAmong: files,
    };
    return this.#open;
  }

  #readerAt(position: number, head: Buffer, isMatch: boolean): FileReader {
    const { data, warn } = this.options;
    if (data === undefined) return new RecordReader(this.options, position, head);
    const checkpoint = isMatch && position > 0 ? this.#offset?.checkpoint : undefined;
    const resume = checkpoint === undefined ? undefined : { ...checkpoint, position };
    return new DataRecords(data, resume, position, (message) => warn(`${this.path}: ${message}`));
  }

  async #plan(): Promise<Plan> {
    const counts = (place: string, stat: BigIntStats): boolean => {
      if (place === this.path || this.#offset !== undefined) return true;
      if (this.#passed !== undefined) return !this.#passed.has(fileOf(stat));
      return !this.#atEnd && this.older(path.basename(place));
    };
    for (let files = await this.#files(); ; ) {
      const generations: Generation[] = [];
      for (const [place, stat] of files) {
        if (!counts(place, stat)) continue;
        const isMatch = this.#offset !== undefined && (await this.#matches(place, stat, this.#offset));
        const [file, modifiedMs] = [fileOf(stat), Number(stat.mtimeMs)];
        generations.push({ path: place, file, modifiedMs, isLive: place === this.path, isMatch });
      }
      // A rotation during the scan can hide a file: log.1 may become log.2 just after log.2 was checked.
      const now = files.size > 1 ? await this.#files() : files;
      if (namesOf(now) === namesOf(files)) {
        const passed = [...files].filter(([place, stat]) => !counts(place, stat));
        this.#passed ??= new Set(passed.map(([, stat]) => fileOf(stat)));
        return { steps: planReading(this.#offset, generations), files: namesOf(files) };
      }
      files = now;
    }
  }

  /** Returns the live file and its rotated files. */
  async #files(): Promise<ReadonlyMap<string, BigIntStats>> {
    const places = await this.options.folders.filesOf(this.path);
    const stats = await Promise.all(places.map((place) => fs.stat(place, { bigint: true }).catch(ignoreMissing)));
    return new Map(
      places.flatMap((place, index) => {
        const stat = stats[index];
        return stat?.isFile() === true ? [[place, stat] as const] : [];
      }),
    );
  }

  /** Whether the file's content matches the offset's fingerprint. */
  async #matches(place: string, stat: BigIntStats, offset: FileOffset): Promise<boolean> {
    if (offset.fingerprint === undefined) return place === this.path && Number(stat.size) >= offset.position;
    if (Number(stat.mtimeMs) < (offset.modifiedMs ?? 0) - 1_000) return false;
    if (!isPacked(place) && Number(stat.size) < offset.position) return false;
    const handle = await openPlain(place).catch(ignoreMissing);
    if (handle === undefined) return false;
    try {
      const lengths = fingerprintLengths(offset.fingerprint);
      const head = await bytesAt(handle, 0, lengths.head);
      const tail = await bytesAt(handle, offset.position - lengths.tail, lengths.tail);
      return fingerprint(head, tail) === offset.fingerprint;
    } finally {
      await handle.close();
    }
  }
}

function encodingProblem(file: string, encoding: string, position: number): string {
  const description = encoding === 'utf-8' ? 'Invalid bytes are decoded as windows-1252' : 'Invalid bytes are lost';
  return `${file} is not valid ${encoding}; the first invalid data is before byte ${position}. ${description}. Set encoding to the file’s encoding, such as windows-1252 or shift_jis.`;
}

const namesOf = (files: ReadonlyMap<string, BigIntStats>): string =>
  JSON.stringify([...files].map(([place, stat]) => [place, fileOf(stat)]));

const textOf = (stat: BigIntStats): string => `${fileOf(stat)}:${stat.size}:${stat.mtimeNs}`;

const isPacked = (place: string): boolean => place.endsWith('.gz');

function fileOf(stat: BigIntStats): string {
  return `${stat.dev}:${stat.ino}`;
}

async function bytesAt(handle: FileHandle, position: number, length: number): Promise<Buffer> {
  if (length === 0) return NO_BYTES;
  const buffer = Buffer.alloc(length);
  const { bytesRead } = await handle.read(buffer, 0, length, position);
  return buffer.subarray(0, bytesRead);
}

/** A compressed file is read from a decompressed, unlinked copy, which disappears when it is closed. */
async function openPlain(place: string): Promise<FileHandle> {
  if (!isPacked(place)) return fs.open(place, 'r');
  const folder = await fs.mkdtemp(path.join(os.tmpdir(), 'barnabas-log-'));
  try {
    const copy = path.join(folder, 'log');
    await pipeline(createReadStream(place), createGunzip(), createWriteStream(copy));
    return await fs.open(copy, 'r');
  } finally {
    await fs.rm(folder, { recursive: true });
  }
}
