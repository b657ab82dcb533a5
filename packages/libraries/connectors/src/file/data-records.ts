/** Adapts the CSV and JSON readers that `barnabas produce` uses to the log follower. Does no I/O. */
import { CsvReader, JsonReader } from '@barnabas/connect';
import type { DataItem, DataOptions, DataReader, Resume } from '@barnabas/connect';
import { TAIL_BYTES } from './record-reader.js';
import type { FileReader, TextRecord } from './record-reader.js';

export interface DataFormat extends DataOptions {
  readonly format: 'csv' | 'json';
}

/** A reader holds back at most its sample and one record, so older bytes belong to no future record. */
const SAMPLE_BYTES = 2 * 1024 * 1024;

export class DataRecords implements FileReader {
  readonly #reader: DataReader;
  /** The bytes after the last record, up to `readTo`. */
  #remainder: Buffer = Buffer.alloc(0);
  readTo: number;

  /** Without `resume`, the file is read from its start to find the header, and records up to `skipTo` are dropped. */
  constructor(
    private readonly options: DataFormat,
    resume: Resume | undefined,
    private readonly skipTo: number,
    private readonly warn: (message: string) => void,
  ) {
    this.#reader = options.format === 'csv' ? new CsvReader(options, resume) : new JsonReader(options, resume);
    this.readTo = resume?.position ?? 0;
  }

  get encoding(): string {
    return this.options.encoding;
  }

  get hasCompleteLines(): boolean {
    return this.#reader.isHolding;
  }

  get unfinished(): string {
    return this.#remainder.toString('latin1').replace(/[\s\0\x1a,;|"[\]]/g, '');
  }

  push(chunk: Buffer): TextRecord[] {
    this.#remainder = Buffer.concat([
      this.#remainder.subarray(-(SAMPLE_BYTES + 2 * this.options.maxRecordBytes)),
      chunk,
    ]);
    this.readTo += chunk.length;
    return this.#toRecords(this.#reader.push(chunk));
  }

  flush(): TextRecord[] {
    return this.#toRecords(this.#reader.flush(true));
  }

  end(): TextRecord[] {
    return this.#toRecords(this.#reader.end());
  }

  #toRecords(items: readonly DataItem[]): TextRecord[] {
    const records: TextRecord[] = [];
    const start = this.readTo - this.#remainder.length;
    let from = 0;
    for (const item of items) {
      if (item.kind === 'note') {
        this.warn(item.message);
        continue;
      }
      const { end, checkpoint } = item;
      const to = end - start;
      const tail = this.#remainder.subarray(Math.max(from, to - TAIL_BYTES), to);
      from = to;
      if (end <= this.skipTo) continue;
      const data = item.kind === 'bad' ? { checkpoint, problem: item.message } : { checkpoint, key: item.key };
      records.push({ text: item.kind === 'bad' ? '' : item.json, end, tail, isMalformed: false, data });
    }
    this.#remainder = Buffer.from(this.#remainder.subarray(from));
    return records;
  }
}
