/**
 * Narrows a flipped bit in a write-ahead file down to the one operation that it has damaged. One write can hold many
 * record batches, and the others need not be lost with it. Pure.
 */
import { flippedBytesIn, offsetInRecord, readLog } from './write-ahead-log.js';
import type { LogContent } from './write-ahead-log.js';
import { splitAround } from './write-batches.js';

/** The intact records, and what surrounds each damaged operation, as records just before and after the fault's start. */
export function recoverableRecords(file: Buffer, { records, faults }: LogContent): LogContent['records'] {
  const flips = faults.flatMap((fault) => (fault.kind === 'damaged' ? flippedBytesIn(file, fault).slice(0, 1) : []));
  if (flips.length === 0) return records;
  const repaired = Buffer.from(file);
  for (const { position, original } of flips) repaired[position] = original;
  const whole = readLog(repaired).records;
  const parts = flips.flatMap(({ position }) => {
    const record = whole.findLast(({ at }) => at <= position);
    if (record === undefined || !faults.some(({ from }) => from === record.at)) return [];
    const split = splitAround(record.bytes, offsetInRecord(record.at, position));
    if (split === undefined) return [];
    return [
      { at: record.at - 1, bytes: split.before },
      { at: record.at + 1, bytes: split.after },
    ];
  });
  return [...records, ...parts].sort((a, b) => a.at - b.at);
}
