/** Lets Consume calls share the decoded records of shared batches, and the encoded message that carries them. */
import { atEndOfTurn } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import { consumedRecords } from '@barnabas/protocol';
import type { ConsumedChunk, WantedRecords, v1 } from '@barnabas/protocol';
import { encodeOnce } from '@barnabas/rpc';
import type { SharedResult } from './shared-work.js';
import { decompressIfShort } from '@barnabas/protocol/large-batches';

/** Batches that expand to more than this are decoded by each stream, at the pace of its client. */
const MAX_DECODED_BYTES = 4 * 1024 * 1024;
/** The objects of a decoded record, or of one of its headers. */
const OBJECT_BYTES = 256;

export interface DecodedChunks extends SharedResult {
  readonly chunks: readonly ConsumedChunk[];
}

/** Returns undefined if the records are too large to keep at once. */
export function decodeAll(
  wanted: WantedRecords,
  batches: Buffer,
  maxRecordBytes: number | undefined,
): DecodedChunks | undefined {
  const chunks: ConsumedChunk[] = [];
  let heldBytes = 0;
  const onDecompressed = (bytes: number): void => {
    heldBytes += bytes;
  };
  for (const chunk of consumedRecords(wanted, batches, {
    checkCrcs: true,
    maxRecordBytes,
    onDecompressed,
    decompress: decompressIfShort,
  })) {
    for (const { headers } of chunk.records) heldBytes += (1 + headers.length) * OBJECT_BYTES;
    if (heldBytes > MAX_DECODED_BYTES) return undefined;
    chunks.push(chunk);
  }
  return { chunks, heldBytes };
}

type Records = v1.ConsumedRecord[];

export function concatRecords(chunks: readonly Records[]): Records {
  if (chunks.length === 1 && chunks[0] !== undefined) return chunks[0];
  const records: Records = [];
  for (const chunk of chunks) for (const record of chunk) records.push(record);
  return records;
}

/** Remembers messages for one turn of the event loop. The transport charges them to the streams that send them. */
export class SharedMessages {
  readonly #byFirstChunk = new Map<Records, { chunks: readonly Records[]; message: v1.ConsumeResponse }>();

  constructor(private readonly timers: Timers) {}

  /** Returns a message that has only these records. Streams with the same chunks get the same message. */
  of(chunks: readonly [Records, ...Records[]]): v1.ConsumeResponse {
    const known = this.#byFirstChunk.get(chunks[0]);
    if (known?.chunks.length === chunks.length && known.chunks.every((chunk, index) => chunk === chunks[index])) {
      return known.message;
    }
    const message = encodeOnce({ records: concatRecords(chunks), partitions: [], positions: undefined });
    if (this.#byFirstChunk.size === 0) atEndOfTurn(this.timers, () => this.#byFirstChunk.clear());
    this.#byFirstChunk.set(chunks[0], { chunks, message });
    return message;
  }
}
