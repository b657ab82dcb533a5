/** Builds the shared files of release 0.4, which no later release writes. The upgrade suite uses the release itself. */
import { crc32c } from '@barnabas/protocol';
import type { Disk, ValueFile, ValueFiles } from '@barnabas/store';

const FIRST_ID = 1000;
const HEAD_BYTES = 22;

export const sharedName = (index: number): string => `${String(FIRST_ID + index).padStart(15, '0')}.shared`;

/** Big-endian numbers, each with its size in bytes. */
function encode(...numbers: readonly (readonly [value: number, bytes: number])[]): Buffer {
  return Buffer.concat(
    numbers.map(([value, bytes]) => {
      const encoded = Buffer.alloc(bytes);
      encoded.writeUIntBE(value, 0, bytes);
      return encoded;
    }),
  );
}

async function withFile<T>(opening: Promise<ValueFile>, work: (file: ValueFile) => Promise<T>): Promise<T> {
  const file = await opening;
  return work(file).finally(() => file.close());
}

export function readFileOf(files: ValueFiles, name: string): Promise<Buffer> {
  return withFile(files.open(name), async (file) => file.read(0, await file.size()));
}

/** Creates or replaces a file. */
export async function writeFileOf(files: ValueFiles, name: string, bytes: Buffer): Promise<void> {
  await files.remove(name);
  await withFile(files.create(name), (file) => file.write([bytes], 0, { sync: true }));
}

/** The values of a value file's frames. */
function* valuesIn(content: Buffer): Generator<{ readonly position: number; readonly length: number }> {
  for (let frame = 0; frame < content.length; ) {
    const headEnd = frame + content.readUInt32BE(frame + 8);
    let position = headEnd;
    for (let at = frame + HEAD_BYTES; at < headEnd; at += 13 + content.readUInt8(at)) {
      const length = content.readUInt32BE(at + 1 + content.readUInt8(at));
      yield { position, length };
      position += length;
    }
    frame = position;
  }
}

/**
 * Moves the values of 100 bytes or more from the value files of a directory's closed stores to shared files. The stores
 * take turns, and each shared file gets `valuesPerFile` values of each value file.
 */
export async function shareValues(disk: Disk, directory: string, valuesPerFile = 8): Promise<void> {
  const holders = [];
  for (const store of await disk.list(directory)) {
    const files = disk.valueFiles(`${directory}/${store}`);
    for (const name of (await files.list()).filter((each) => each.endsWith('.values')).sort()) {
      const content = await readFileOf(files, name);
      const values = [...valuesIn(content)].filter(({ length }) => length >= 100);
      holders.push({ files, name, content, values, extents: [] as Buffer[] });
    }
  }
  const shared: Buffer[] = [];
  for (let turn = 0; holders.some(({ values }) => turn < values.length); turn++) {
    const index = Math.floor(turn / valuesPerFile);
    for (const { content, values, extents } of holders) {
      const { position, length } = values[turn] ?? {};
      if (position === undefined || length === undefined) continue;
      const before = shared[index] ?? Buffer.alloc(0);
      const entry = encode([position, 4], [length, 4], [FIRST_ID + index, 6], [before.length, 6]);
      extents.push(entry, encode([crc32c(entry), 4]));
      shared[index] = Buffer.concat([before, content.subarray(position, position + length)]);
      content.fill(0, position, position + length - 1);
    }
  }
  for (const { files, name, content, extents } of holders) {
    await writeFileOf(files, name, content);
    await writeFileOf(files, `${name}.extents`, Buffer.concat(extents));
  }
  await disk.reserve(`${directory}/shared`);
  for (const [index, bytes] of shared.entries())
    await writeFileOf(disk.valueFiles(`${directory}/shared`), sharedName(index), bytes);
}

/** A journal record that puts one value, which is at `at` in the shared file with this index. */
export function sharedRecord(
  put: { readonly sequence: number; readonly store: string; readonly key: Buffer; readonly value: Buffer },
  { index, at }: { readonly index: number; readonly at: number },
): Buffer {
  const { sequence, store, key, value } = put;
  const checkedFrom = 5;
  const crc = crc32c(Buffer.concat([value.subarray(checkedFrom), value.subarray(0, checkedFrom)]));
  return Buffer.concat([
    encode([5, 1], [0, 6], [sequence, 6], [store.length, 4]),
    Buffer.from(store),
    encode([key.length, 4]),
    key,
    encode([1, 1], [FIRST_ID + index, 6], [at, 6], [value.length, 4], [checkedFrom, 4], [crc, 4]),
  ]);
}
