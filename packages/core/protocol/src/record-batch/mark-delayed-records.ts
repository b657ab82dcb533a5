/**
 * Adds delayed-record retention (delayed-records.ts) to batches from Kafka clients, which are unaware of it. The max
 * timestamp is raised to the time until which such a record must be retained, as Barnabas clients do themselves.
 *
 * Records are decoded only if the header name occurs in their bytes, a search that costs about 1% of decoding.
 * Leaders use this for mirrored batches. Produced batches get their max timestamp from check-records.ts.
 */
import { BarnabasError } from '../errors.js';
import { setMaxTimestamp, splitBatches, validateBatch } from './header.js';
import type { BatchSlice } from './header.js';
import { ATTRIBUTES_AT, COMPRESSION_MASK } from './layout.js';
import { RecordReader, iterateRecords } from './records.js';
import { DELIVER_AT_HEADER, keptUntilMs } from './delayed-records.js';

const NAME = Buffer.from(DELIVER_AT_HEADER);

/**
 * Raises the max timestamp of batches with delayed records. Returns the same buffer if nothing changes. Malformed data
 * is left for later validation to reject.
 */
export function markWaiting(batches: Buffer, { decompresses = false } = {}): Buffer {
  if (!decompresses && !batches.includes(NAME)) return batches;
  let marked: Buffer | undefined;
  try {
    for (const slice of splitBatches(batches)) {
      const keptUntil = latestIn(slice, decompresses);
      if (keptUntil <= slice.header.maxTimestamp) continue;
      marked ??= Buffer.from(batches);
      setMaxTimestamp(marked, slice.at, keptUntil);
    }
  } catch (error) {
    if (!(error instanceof BarnabasError)) throw error;
    return batches;
  }
  return marked ?? batches;
}

/** Like `markWaiting`, for a compressed batch. Returns any other batch unchanged. */
export function markCompressed(batch: Buffer): Buffer {
  const isCompressed = ((batch[ATTRIBUTES_AT + 1] ?? 0) & COMPRESSION_MASK) !== 0;
  return isCompressed ? markWaiting(batch, { decompresses: true }) : batch;
}

/** Returns the latest time until which a record in the batch must be retained, or -1 if none is delayed. */
function latestIn({ header, bytes }: BatchSlice, decompresses: boolean): number {
  const { isControl, compression, recordCount } = header;
  if (isControl || recordCount === 0 || (compression !== 'none' && !decompresses)) return -1;
  const content = compression === 'none' ? bytes : new RecordReader(bytes).content;
  if (!content.includes(NAME)) return -1;
  // Recomputing the checksum would otherwise hide corruption that occurred in transit.
  validateBatch(bytes);
  let latest = -1;
  for (const record of iterateRecords(bytes)) latest = Math.max(latest, keptUntilMs(record));
  return latest;
}
