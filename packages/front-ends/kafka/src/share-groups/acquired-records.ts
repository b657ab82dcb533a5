/** Encodes queue records for Kafka share consumers: record batches, and the offsets that the consumer has acquired. */
import { BatchBuilder, NO_PRODUCER } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';

export interface SharedRecord {
  readonly record: v1.ConsumedRecord;
  readonly deliveryCount: number;
}

/** Encodes the records as the fields of a partition in ShareFetchResponse. */
export function encodeAcquiredRecords(records: readonly SharedRecord[]) {
  const ascending = [...records].sort((one, other) => one.record.offset - other.record.offset);
  const batches = runs(ascending, isNext).map(toBatch);
  const acquired = runs(ascending, (last, one) => isNext(last, one) && last.deliveryCount === one.deliveryCount);
  return {
    records: Buffer.concat(batches),
    acquiredRecords: acquired.map((run) => ({
      firstOffset: run[0]?.record.offset,
      lastOffset: run.at(-1)?.record.offset,
      deliveryCount: run[0]?.deliveryCount,
    })),
  };
}

const isNext = (last: SharedRecord, one: SharedRecord): boolean => one.record.offset === last.record.offset + 1;

function runs(all: readonly SharedRecord[], continuesRun: (last: SharedRecord, one: SharedRecord) => boolean) {
  const results: SharedRecord[][] = [];
  for (const item of all) {
    const last = results.at(-1)?.at(-1);
    if (last !== undefined && continuesRun(last, item)) results.at(-1)?.push(item);
    else results.push([item]);
  }
  return results;
}

/** A batch has consecutive offsets. */
function toBatch(run: readonly SharedRecord[]): Buffer {
  const builder = new BatchBuilder({ maxBytes: Infinity, maxBatchBytes: Infinity });
  for (const { record } of run) {
    const { key = null, value = null, timestampMs: timestamp } = record;
    const headers = record.headers.map((header) => ({ key: header.key, value: header.value ?? null }));
    builder.tryAppend({ key, value, headers, timestamp });
  }
  return builder.build({ ...NO_PRODUCER, baseOffset: run[0]?.record.offset ?? 0 });
}
