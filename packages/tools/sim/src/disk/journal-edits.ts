/** Changes what recovery reads from the journal, for injected bugs. The format is that of store/src/journal. */
import { crc32c } from '@barnabas/protocol';
import type { StoreFactory } from '@barnabas/store';
import { withOverrides } from '../kernel/overrides.js';

const BLOCK_BYTES = 32 * 1024;
const [LENGTH_AT, TYPE_AT, HEADER_BYTES] = [4, 6, 7];
const WHOLE_RECORD = 1;
const SETTLED_KIND = 3;
/** The position and size of `below` in a settled record. */
const [BELOW_AT, BELOW_BYTES] = [7, 6];

export const MAX_SEQUENCE = 2 ** 40;

/** Makes every intact settled record cancel the puts below this sequence. */
export function withSettledBelow(files: StoreFactory, below: number): StoreFactory {
  return withOverrides(files, {
    journalFiles: (directory) => {
      const journal = files.journalFiles?.(directory);
      return journal && withOverrides(journal, { read: async (name) => edited(await journal.read(name), below) });
    },
  });
}

function edited(original: Buffer, below: number): Buffer {
  const file = Buffer.from(original);
  for (let block = 0; block < file.length; block += BLOCK_BYTES) {
    const blockEnd = Math.min(file.length, block + BLOCK_BYTES);
    for (let at = block; at + HEADER_BYTES < blockEnd; ) {
      const end = at + HEADER_BYTES + file.readUInt16LE(at + LENGTH_AT);
      const checked = file.subarray(at + TYPE_AT, end);
      if (file.readUInt32LE(at) !== maskedCrc(checked)) break;
      if (checked[0] === WHOLE_RECORD && checked[1] === SETTLED_KIND) {
        file.writeUIntBE(below, at + HEADER_BYTES + BELOW_AT, BELOW_BYTES);
        file.writeUInt32LE(maskedCrc(checked), at);
      }
      at = end;
    }
  }
  return file;
}

/** The checksum of LevelDB's log format. */
function maskedCrc(bytes: Buffer): number {
  const crc = crc32c(bytes);
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
