/**
 * Narrows a flipped bit in a write-ahead file down to the one operation that it has damaged. One write can hold many
 * record batches, and the others need not be lost with it. Pure.
 */
import { withoutFlips } from '../../files/crc-bit-repair.js';
import { offsetInRecord, readLog } from '../../files/write-ahead-log.js';
import type { LogContent } from '../../files/write-ahead-log.js';
import { splitAround } from './write-batches.js';

/**
 * The intact records, and what surrounds each damaged operation, as records just before and after the damaged one's
 * start. A record is kept whole if the flipped bit is in a header.
 */
export function recoverableRecords(file: Buffer, { records, faults }: LogContent): LogContent['records'] {
  const flips = faults.flatMap((fault) => (fault.kind === 'damaged' ? fault.flips : []));
  if (flips.length === 0) return records;
  return readLog(withoutFlips(file, flips)).records.flatMap((record, index, all) => {
    const end = all[index + 1]?.at ?? Infinity;
    const flip = flips.find(({ position, isInData }) => isInData && position >= record.at && position < end);
    const split = flip && splitAround(record.bytes, offsetInRecord(record.at, flip.position));
    if (split === undefined) return [record];
    return [
      { at: record.at - 1, bytes: split.before },
      { at: record.at + 1, bytes: split.after },
    ];
  });
}
