/**
 * The names of value files: `<number>-<first key>.values`. Numbers increase, and no file has a live key at or above the
 * first key of a later file. The names alone therefore locate the values of a key range. Pure.
 */
const NAME = /^(\d{10,})-((?:[0-9a-f]{2})*)\.values$/;

export interface ValueFileName {
  readonly name: string;
  readonly number: number;
  readonly firstKey: Buffer;
}

/** The number of the file that takes a store's appends before its database is created. */
export const BEFORE_DATABASE = 0;

export const isValueFile = (name: string): boolean => NAME.test(name);

const EXTENTS = '.extents';
/** See extents.ts. */
export const extentsNameOf = (valueFile: string): string => `${valueFile}${EXTENTS}`;
export const isExtentsFile = (name: string): boolean =>
  name.endsWith(EXTENTS) && isValueFile(name.slice(0, -EXTENTS.length));

/** The directory of the shared files, next to the stores that use them. */
export const SHARED_DIRECTORY = 'shared';
export const sharedNameOf = (id: number): string => `${String(id).padStart(15, '0')}.shared`;
/** The bytes of a shared file that may belong to an absent store, at their original positions. */
export const unclaimedNameOf = (id: number): string => `${String(id).padStart(15, '0')}.unclaimed`;
export const sharedIdOf = (name: string): number | undefined =>
  /^\d{15}\.(shared|unclaimed)$/.test(name) ? Number.parseInt(name, 10) : undefined;

export function nameOf(number: number, firstKey: Uint8Array): ValueFileName {
  const key = Buffer.from(firstKey);
  return { name: `${String(number).padStart(10, '0')}-${key.toString('hex')}.values`, number, firstKey: key };
}

/** Returns the value files sorted by number. */
export function parseNames(names: readonly string[]): ValueFileName[] {
  const files: ValueFileName[] = [];
  for (const name of names) {
    const [, number, key] = NAME.exec(name) ?? [];
    if (number !== undefined && key !== undefined) {
      files.push({ name, number: Number(number), firstKey: Buffer.from(key, 'hex') });
    }
  }
  return files.sort((a, b) => a.number - b.number);
}
