/**
 * Finds each log's files in its directory, for all logs that a task follows. A directory is listed again only after it
 * changes, so checking many logs in one directory costs a single listing.
 */
import fs from 'node:fs/promises';
import path from 'node:path';
import { ignoreMissing } from './find.js';
import { logsOf } from './rotated-files.js';

interface Listing {
  /** The directory's identity and modification time. */
  readonly state: string;
  /** When this state was first seen, and when the listing began. */
  readonly seenMs: number;
  readonly listedMs: number;
  readonly names: ReadonlySet<string>;
  readonly rotations: ReadonlyMap<string, readonly string[]>;
}

/** Directories are relisted after this time regardless, for file systems that do not track their modification times. */
const MAX_AGE_MS = 5_000;

/**
 * The timestamp granularity, within which two changes may get the same timestamp. File system clocks tick a few hundred
 * times per second, and some have only whole seconds.
 */
export function tickMs(modifiedNs: bigint): number {
  return modifiedNs % 1_000_000_000n === 0n ? 2_100 : 50;
}

export class Folders {
  readonly #listings = new Map<string, Listing>();
  /** Directory checks in progress, and those queued after them. */
  readonly #running = new Map<string, Promise<unknown>>();
  readonly #waiting = new Map<string, Promise<Listing | undefined>>();

  /** `monotonic` is a monotonic clock in milliseconds. */
  constructor(private readonly monotonic: () => number) {}

  /** Returns the current paths of the log and its rotated files. */
  async filesOf(log: string): Promise<string[]> {
    const [folder, name] = [path.dirname(log), path.basename(log)];
    const listing = await this.#list(folder);
    if (listing === undefined) return [];
    const fileNames = [...(listing.names.has(name) ? [name] : []), ...(listing.rotations.get(name) ?? [])];
    return fileNames.sort().map((item) => path.join(folder, item));
  }

  /** Returns a listing taken after the call. All callers that arrive before a check starts share its result. */
  #list(folder: string): Promise<Listing | undefined> {
    const waiting = this.#waiting.get(folder);
    if (waiting !== undefined) return waiting;
    const next = Promise.resolve(this.#running.get(folder)).then(() => {
      this.#waiting.delete(folder);
      const listing = this.#readListing(folder);
      this.#running.set(
        folder,
        listing.catch(() => undefined),
      );
      return listing;
    });
    this.#waiting.set(folder, next);
    return next;
  }

  async #readListing(folder: string): Promise<Listing | undefined> {
    const stat = await fs.stat(folder, { bigint: true }).catch(ignoreMissing);
    if (stat === undefined) {
      this.#listings.delete(folder);
      return undefined;
    }
    const now = this.monotonic();
    const state = `${stat.dev}:${stat.ino}:${stat.mtimeNs}`;
    const existing = this.#listings.get(folder);
    const seenMs = existing?.state === state ? existing.seenMs : now;
    const isCurrent =
      existing?.state === state &&
      existing.listedMs - seenMs >= tickMs(stat.mtimeNs) &&
      now - existing.listedMs < MAX_AGE_MS;
    if (isCurrent) return existing;
    const names = (await fs.readdir(folder).catch(ignoreMissing)) ?? [];
    const rotations = new Map<string, string[]>();
    for (const name of names) {
      for (const log of logsOf(name)) {
        const some = rotations.get(log);
        if (some === undefined) rotations.set(log, [name]);
        else some.push(name);
      }
    }
    const listing = { state, seenMs, listedMs: now, names: new Set(names), rotations };
    this.#listings.set(folder, listing);
    return listing;
  }
}
