/**
 * Buffers one partition's records and chooses file boundaries (cuts). Performs no I/O.
 *
 * A cut is written as a whole, after its bounds have been recorded in the target. A task that takes over after a crash
 * repeats the same cut, so the files get the same names and contents regardless of what triggered it.
 */
import type { SinkRecord } from '@barnabas/connect';

export interface CutRules {
  readonly records: number;
  /** Bytes of text and binary values, roughly: they bound what a task keeps in memory. */
  readonly bytes: number;
  /** Between the timestamps of a file's first record and its last. 0: no limit. */
  readonly spanMs: number;
  /** Since the file's first record came. 0: no limit. */
  readonly ageMs: number;
}

export interface Cut {
  /** The first offset behind the cut. */
  readonly next: bigint;
  readonly records: readonly SinkRecord[];
}

export class PartitionCuts {
  #records: SinkRecord[] = [];
  #bytes = 0;
  #sinceMs = 0;

  constructor(
    private readonly rules: CutRules,
    /** Where the cut ends that a task before this one had begun to write. */
    private bound?: bigint,
  ) {}

  /** Takes the next record; returns the cuts that are complete. */
  add(record: SinkRecord, nowMs: number): Cut[] {
    const cuts: Cut[] = [];
    const { spanMs } = this.rules;
    const first = this.#records[0];
    if (this.bound !== undefined && record.offset >= this.bound) {
      // Compaction may have removed the record right before the bound.
      cuts.push(...this.#cut(this.bound));
      this.bound = undefined;
    } else if (this.bound === undefined && first !== undefined && spanMs > 0) {
      if (record.timestampMs - first.timestampMs >= spanMs) cuts.push(...this.#cut(record.offset));
    }
    if (this.#records.length === 0) this.#sinceMs = nowMs;
    this.#records.push(record);
    this.#bytes += sizeOf(record.value) + 64;
    const next = record.offset + 1n;
    const isFull = this.#records.length >= this.rules.records || this.#bytes >= this.rules.bytes;
    if (this.bound === undefined ? isFull : next === this.bound) {
      cuts.push(...this.#cut(next));
      this.bound = undefined;
    }
    return cuts;
  }

  /** The cut that is due by time alone. */
  due(nowMs: number): Cut[] {
    const last = this.#records.at(-1);
    const { ageMs } = this.rules;
    if (last === undefined || this.bound !== undefined || ageMs <= 0 || nowMs - this.#sinceMs < ageMs) return [];
    return this.#cut(last.offset + 1n);
  }

  /** All that is gathered, where nothing follows on it. */
  rest(): Cut[] {
    const last = this.#records.at(-1);
    return last === undefined ? [] : this.#cut(last.offset + 1n);
  }

  #cut(next: bigint): Cut[] {
    const records = this.#records;
    this.#records = [];
    this.#bytes = 0;
    return records.length === 0 ? [] : [{ next, records }];
  }
}

/** Bytes of text and binary values, roughly. */
export function sizeOf(value: unknown): number {
  if (typeof value === 'string') return value.length;
  if (value instanceof Uint8Array) return value.length;
  if (typeof value !== 'object' || value === null) return 8;
  let size = 0;
  for (const one of Object.values(value)) size += sizeOf(one) + 16;
  return size;
}
