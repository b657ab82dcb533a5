/**
 * Checks a LevelDB table, and locates flipped bits in it. Our binding does not verify a table's checksums when it reads. Pure.
 *
 *   table   blocks, then a footer of 48 bytes: the handles of the meta index and the index, padding, a magic number
 *   block   content, compression type (u8), masked CRC32C of both (u32)
 *   handle  position and size of a block's content, as varints
 *   index   for each data block: shared key bytes, other key bytes and value bytes as varints, the key, a handle;
 *           then the restart positions and their number (u32 each)
 */
import { Reader } from './write-batches.js';
import { flipInChecked, maskedCrcOf } from '../../files/write-ahead-log.js';
import { withoutFlips } from '../../files/crc-bit-repair.js';
import type { Flip } from '../../files/crc-bit-repair.js';

const FOOTER_BYTES = 48;
const TRAILER_BYTES = 5;
const UNCOMPRESSED = 0;
const MAGIC = Buffer.from('57fb808b247547db', 'hex');
/** A block of zeros has no restart positions, and so no entries. */
const EMPTY_BLOCK_BYTES = 4;

export interface TableDamage {
  readonly isDamaged: boolean;
  /** One for each block whose error a single flipped bit explains. */
  readonly flips: readonly Flip[];
  /** The other damaged blocks. Undefined if the index cannot be read. */
  readonly lostBlocks?: readonly { readonly from: number; readonly size: number }[];
}

export function checkTable(table: Buffer): TableDamage {
  const found = { isDamaged: table.length < FOOTER_BYTES, flips: [] as Flip[] };
  if (found.isDamaged) return found;
  const lostBlocks: { from: number; size: number }[] = [];
  /** Returns the corrected content and type of the block that the reader's next handle names. */
  const block = (handles: Reader): Buffer => {
    const [from, size] = [handles.varint(), handles.varint()];
    const isInFile = !handles.hasFailed && from + size + TRAILER_BYTES <= table.length;
    const bytes = table.subarray(from, from + size + 1);
    if (isInFile && maskedCrcOf(bytes) === table.readUInt32LE(from + size + 1)) return bytes;
    found.isDamaged = true;
    const flip = isInFile ? flipInChecked(table, from, from + size + 1, from + size + 1) : undefined;
    if (flip === undefined) {
      if (isInFile) lostBlocks.push({ from, size });
      return Buffer.alloc(0);
    }
    found.flips.push(flip);
    return Buffer.from(bytes.map((byte, index) => (from + index === flip.position ? byte ^ flip.bit : byte)));
  };
  const footer = new Reader(table, table.length - FOOTER_BYTES);
  block(footer);
  const index = block(footer);
  if (index.length < TRAILER_BYTES || index.at(-1) !== UNCOMPRESSED) return found;
  const restartsAt = index.length - TRAILER_BYTES - 4 * index.readUInt32LE(index.length - TRAILER_BYTES);
  for (const entries = new Reader(index.subarray(0, Math.max(0, restartsAt)), 0); !entries.isDone; ) {
    const [, keyBytes] = [entries.varint(), entries.varint(), entries.varint()];
    entries.position += keyBytes;
    block(entries);
  }
  return { ...found, lostBlocks };
}

/**
 * Corrects flipped bits and empties other damaged blocks, or the whole table if its index is lost. The size stays the
 * one in the MANIFEST. Returns undefined if there is nothing to change.
 */
export function withoutDamagedBlocks(table: Buffer): Buffer | undefined {
  const { isDamaged, flips, lostBlocks } = checkTable(table);
  if (!isDamaged || table.length < FOOTER_BYTES + EMPTY_BLOCK_BYTES + TRAILER_BYTES) return undefined;
  const repaired = lostBlocks === undefined ? Buffer.alloc(table.length) : withoutFlips(table, flips);
  for (const { from, size } of lostBlocks ?? [{ from: 0, size: EMPTY_BLOCK_BYTES }]) {
    repaired.fill(0, from, from + size + 1);
    repaired.writeUInt32LE(maskedCrcOf(repaired.subarray(from, from + size + 1)), from + size + 1);
  }
  if (lostBlocks === undefined) repaired.set([0, EMPTY_BLOCK_BYTES, 0, EMPTY_BLOCK_BYTES], table.length - FOOTER_BYTES);
  repaired.set(MAGIC, table.length - MAGIC.length);
  return repaired;
}
