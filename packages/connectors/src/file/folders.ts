/**
 * Finds each log's files in its directory, for all logs that a task follows. A directory is listed again only after it
 * changes, so checking many logs in one directory costs a single listing.
 */
import fs from 'node:fs/promises';
import path from 'node:path';
import { absent } from './find.js';
import { logsOf } from './generations.js';

interface Listing {
  /** The folder itself and the time of its last change. */
  readonly state: string;
  /** When this state was first seen, and when the listing began. */
  readonly seenMs: number;
  readonly listedMs: number;
  readonly names: ReadonlySet<string>;
  readonly rotations: ReadonlyMap<string, readonly string[]>;
}

/** File systems that keep no times of change for folders are listed after this time all the same. */
const MOST_AGE_MS = 5_000;

/**
 * Two changes in so short a time may bear the same time: clocks of file systems tick some hundred times a second, and
 * some have whole seconds only.
 */
export function tickMs(modifiedNs: bigint): number {
  return modifiedNs % 1_000_000_000n === 0n ? 2_100 : 50;
}

export class Folders {
  readonly #listings = new Map<string, Listing>();
  /** Looks at a folder that have begun, and those that begin once these are over. */
  readonly #running = new Map<string, Promise<unknown>>();
  readonly #waiting = new Map<string, Promise<Listing | undefined>>();

  /** `monotonic`: milliseconds that only grow. */
  constructor(private readonly monotonic: () => number) {}

  /** Paths of the log and of its rotated files, as they are now. */
  async filesOf(log: string): Promise<string[]> {
    const [folder, name] = [path.dirname(log), path.basename(log)];
    const listing = await this.#list(folder);
    if (listing === undefined) return [];
    const found = [...(listing.names.has(name) ? [name] : []), ...(listing.rotations.get(name) ?? [])];
    return found.sort().map((one) => path.join(folder, one));
  }

  /** Of one moment after the call: all that ask before a look begins share it. */
  #list(folder: string): Promise<Listing | undefined> {
    const waiting = this.#waiting.get(folder);
    if (waiting !== undefined) return waiting;
    const next = Promise.resolve(this.#running.get(folder)).then(() => {
      this.#waiting.delete(folder);
      const look = this.#look(folder);
      this.#running.set(
        folder,
        look.catch(() => undefined),
      );
      return look;
    });
    this.#waiting.set(folder, next);
    return next;
  }

  async #look(folder: string): Promise<Listing | undefined> {
    const stat = await fs.stat(folder, { bigint: true }).catch(absent);
    if (stat === undefined) {
      this.#listings.delete(folder);
      return undefined;
    }
    const now = this.monotonic();
    const state = `${stat.dev}:${stat.ino}:${stat.mtimeNs}`;
    const known = this.#listings.get(folder);
    const seenMs = known?.state === state ? known.seenMs : now;
    const isCurrent =
      known?.state === state && known.listedMs - seenMs >= tickMs(stat.mtimeNs) && now - known.listedMs < MOST_AGE_MS;
    if (isCurrent) return known;
    const names = (await fs.readdir(folder).catch(absent)) ?? [];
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
