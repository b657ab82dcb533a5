/** Changes what recovery reads from the journal, for injected bugs. The format is that of store/src/layers/2-journal. */
import { crc32c } from '@barnabas/protocol';
import type { Disk } from '@barnabas/store';
import { withOverrides } from '../kernel/overrides.js';

const BLOCK_BYTES = 32 * 1024;
const [LENGTH_AT, TYPE_AT, HEADER_BYTES] = [4, 6, 7];
const WHOLE_RECORD = 1;
const [SETTLED_KIND, END_KIND] = [3, 4];
/** The position and size of `below` in a settled record. */
const [BELOW_AT, BELOW_BYTES] = [7, 6];

export const MAX_SEQUENCE = 2 ** 40;

/** Makes every intact settled record cancel the puts below this sequence. */
export function withSettledBelow(files: Disk, below: number): Disk {
  return withOverrides(files, {
    journalFiles: (directory) => {
      const journal = files.journalFiles(directory);
      return journal && withOverrides(journal, { read: async (name) => edited(await journal.read(name), below) });
    },
  });
}

function edited(original: Buffer, below: number): Buffer {
  const file = Buffer.from(original);
  for (let block = 0; block < file.length; block += BLOCK_BYTES) {
    const blockEnd = Math.min(file.length, block + BLOCK_BYTES);
    for (let position = block; position + HEADER_BYTES < blockEnd; ) {
      const end = position + HEADER_BYTES + file.readUInt16LE(position + LENGTH_AT);
      const checked = file.subarray(position + TYPE_AT, end);
      if (file.readUInt32LE(position) !== maskedCrc(checked)) break;
      if (checked[0] === WHOLE_RECORD && checked[1] === SETTLED_KIND) {
        file.writeUIntBE(below, position + HEADER_BYTES + BELOW_AT, BELOW_BYTES);
        file.writeUInt32LE(maskedCrc(checked), position);
      }
      position = end;
    }
  }
  return file;
}

/** The checksum of LevelDB's log format. */
function maskedCrc(bytes: Buffer): number {
  const crc = crc32c(bytes);
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}

/** Makes every file that has no torn tail look ended, which shows that its last write was synced. */
export function withProvenLastWrite(files: Disk): Disk {
  return withOverrides(files, {
    journalFiles: (directory) => {
      const journal = files.journalFiles(directory);
      return journal && withOverrides(journal, { read: async (name) => ended(await journal.read(name)) });
    },
  });
}

function ended(file: Buffer): Buffer {
  const record = Buffer.alloc(HEADER_BYTES + BELOW_AT);
  let position = file.length - (file.length % BLOCK_BYTES);
  while (position + HEADER_BYTES <= file.length && file[position + TYPE_AT] !== 0)
    position += HEADER_BYTES + file.readUInt16LE(position + LENGTH_AT);
  if (position !== file.length || (position % BLOCK_BYTES) + record.length > BLOCK_BYTES) return file;
  record.writeUInt16LE(BELOW_AT, LENGTH_AT);
  record.set([WHOLE_RECORD, END_KIND], TYPE_AT);
  record.writeUIntBE(file.length, HEADER_BYTES + 1, BELOW_BYTES);
  record.writeUInt32LE(maskedCrc(record.subarray(TYPE_AT)));
  return Buffer.concat([file, record]);
}
