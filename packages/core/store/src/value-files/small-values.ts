/**
 * Finds out whether a value file still holds small values that were deleted. The database keeps its own copy of a small
 * value instead of a pointer, so counting the pointers to the file does not show that.
 */
import type { KeyValueStore, ValueFiles } from '../types.js';
import { findWrites } from './file-scan.js';
import type { ValueFileName } from './names.js';
import { literalOf } from './pointers.js';

const CHUNK_BYTES = 256 * 1024;

/** Whether the database has deleted or replaced any of the file's values below `minValueBytes`. Reads the whole file. */
export async function hasDeletedSmallValues(
  store: KeyValueStore,
  files: ValueFiles,
  { name }: ValueFileName,
  minValueBytes: number,
): Promise<boolean> {
  const file = await files.open(name);
  const { writes } = await findWrites(file, minValueBytes).finally(() => file.close());
  const small = writes.flatMap(({ values }) => values.filter(({ bytes }) => bytes !== undefined));
  const [first] = small;
  if (first === undefined) return false;
  // Keys ascend in both.
  let next = 0;
  for await (const entries of store.read({ gte: first.key, chunkBytes: CHUNK_BYTES })) {
    for (const { key, value } of entries) {
      const expected = small[next];
      if (expected === undefined) return false;
      if (key.compare(expected.key) < 0) continue;
      if (!key.equals(expected.key) || expected.bytes?.equals(literalOf(value)) !== true) return true;
      next++;
    }
  }
  return next < small.length;
}
