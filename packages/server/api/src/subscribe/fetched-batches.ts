/**
 * Splits the batches that a leader sent for one partition into messages for the client. Each message is encoded once,
 * directly from the batches to wire format.
 *
 * Invariant: the bytes are a valid SubscribeResponse with `records`. Fields that are known only after the records have
 * been encoded are placed after them.
 */
import { ConsumedRecordsEncoder, sizeOfUnsigned, v1, writeUnsigned } from '@barnabas/protocol';
import type { Decompress } from '@barnabas/protocol';
import type { FetchedData } from '@barnabas/client/internals';
import { DecompressedBytes } from '@barnabas/rpc';
import type { StreamMemory } from '@barnabas/rpc';
import type { SharedWork } from '../fan-out/shared-work.js';
import type { FetchedRecords, IdentifiedPartition, RecordChunk, TakeLimits } from './core/index.js';
import { EncodedResponse } from './wire.js';
import { decompressIfShort } from '@barnabas/protocol/large-batches';

const LENGTH_DELIMITED = 2;
/** SubscribeResponse.records. */
const RESPONSE_TAG = (5 << 3) | LENGTH_DELIMITED;
/** A field of SubscribeRecords. */
const RECORDS_TAG = (3 << 3) | LENGTH_DELIMITED;
const POSITION_TAG = (4 << 3) | LENGTH_DELIMITED;
const HIGH_WATERMARK_TAG = 5 << 3;
const LOG_START_OFFSET_TAG = 6 << 3;
/** A field of SubscribePosition. */
const OFFSET_TAG = 4 << 3;
const LEADER_EPOCH_TAG = 5 << 3;
/** A tag and a length of 32 bits. */
const PREFIX_BYTES = 6;
/** Four numbers with their tags, plus the tag and length of the position. */
const TAIL_BYTES = 4 * 11 + PREFIX_BYTES;

/** The pre-encoded fields that are the same in every message of a partition. */
export interface EncodedHeader {
  /** The fields before the records. */
  readonly head: Buffer;
  /** The fields of a position before its offset. */
  readonly partitionFields: Buffer;
}

export function encodeHeader({ topic, topicId, partition }: IdentifiedPartition): EncodedHeader {
  return {
    head: Buffer.from(v1.SubscribeRecords.encode(v1.SubscribeRecords.create({ topic, partition })).finish()),
    partitionFields: Buffer.from(
      v1.SubscribePosition.encode(v1.SubscribePosition.create({ topic, topicId, partition })).finish(),
    ),
  };
}

export interface Decompression {
  readonly decompress: Decompress;
  /** Called when records of a postponed batch can be taken. */
  onReady(): void;
}

export class FetchedBatches implements FetchedRecords {
  readonly #encodedHeader: EncodedHeader;
  readonly #data: FetchedData;
  readonly #source: ConstructorParameters<typeof ConsumedRecordsEncoder>[0];
  readonly #work: SharedWork | undefined;
  /** Created only if this stream cannot use the shared message. */
  #encoder: ConsumedRecordsEncoder | undefined;
  #hasTakenShared = false;
  readonly #endOffset: number;
  readonly #decompressed: DecompressedBytes;
  #isReleased = false;

  /** `endOffset` is the end of the readable range. */
  constructor(
    encodedHeader: EncodedHeader,
    data: FetchedData,
    from: number,
    endOffset: number,
    maxRecordBytes: number | undefined,
    memory: StreamMemory,
    work: SharedWork | undefined,
    private readonly decompression: Decompression,
  ) {
    this.#encodedHeader = encodedHeader;
    this.#data = data;
    this.#endOffset = endOffset;
    this.#source = {
      batches: data.batches,
      from,
      nextOffset: data.nextOffset,
      maxRecordBytes,
      decompress: decompression.decompress,
    };
    this.#decompressed = new DecompressedBytes(memory);
    this.#work = work;
    if (this.#sharedChunk() === undefined) this.#trackBatch();
  }

  /** Charges the batch that the encoder has reached, now or when it has been decompressed. */
  #trackBatch(): void {
    const encoder = this.#ownEncoder();
    this.#decompressed.set(encoder.decompressedBytes);
    void encoder.ready?.then(() => {
      if (this.#isReleased) return;
      this.#trackBatch();
      this.decompression.onReady();
    });
  }

  get isDecompressing(): boolean {
    return this.#encoder?.ready !== undefined;
  }

  get isDone(): boolean {
    return this.#encoder?.isDone ?? this.#hasTakenShared;
  }

  take(limits: TakeLimits): RecordChunk {
    const shared = this.#encoder === undefined ? this.#sharedChunk() : undefined;
    if (shared !== undefined && shared.records <= limits.maxRecords && shared.bytes <= limits.maxBytes) {
      this.#hasTakenShared = true;
      return shared;
    }
    const encoder = this.#ownEncoder();
    const chunk = this.#encode(encoder, limits);
    this.#trackBatch();
    return chunk;
  }

  #ownEncoder(): ConsumedRecordsEncoder {
    this.#encoder ??= new ConsumedRecordsEncoder(this.#source);
    return this.#encoder;
  }

  /** The message that other streams send too. Undefined unless one message holds all the records. */
  #sharedChunk(): RecordChunk | undefined {
    return this.#work?.get(`subscribe ${this.#source.maxRecordBytes}`, () => {
      const encoder = new ConsumedRecordsEncoder({ ...this.#source, decompress: decompressIfShort });
      const chunk = this.#encode(encoder, { maxRecords: Infinity, maxBytes: Infinity });
      const heldBytes = (chunk.payload as EncodedResponse).bytes.length;
      return encoder.isDone && chunk.records > 0 ? { chunk, heldBytes } : undefined;
    })?.chunk;
  }

  #encode(encoder: ConsumedRecordsEncoder, limits: TakeLimits): RecordChunk {
    const { head, partitionFields } = this.#encodedHeader;
    const headBytes = PREFIX_BYTES + head.length;
    const frame = { tag: RECORDS_TAG, headBytes, tailBytes: partitionFields.length + TAIL_BYTES };
    const { buffer, end, records, bytes, nextOffset, leaderEpoch } = encoder.next(frame, limits);
    const positionBytes = partitionFields.length + 1 + sizeOfUnsigned(nextOffset) + 1 + sizeOfUnsigned(leaderEpoch);
    let at = writeField(buffer, end, POSITION_TAG, positionBytes);
    at += partitionFields.copy(buffer, at);
    at = writeField(buffer, at, OFFSET_TAG, nextOffset);
    at = writeField(buffer, at, LEADER_EPOCH_TAG, leaderEpoch);
    at = writeField(buffer, at, HIGH_WATERMARK_TAG, this.#endOffset);
    at = writeField(buffer, at, LOG_START_OFFSET_TAG, this.#data.logStartOffset);
    head.copy(buffer, PREFIX_BYTES);
    const length = at - PREFIX_BYTES;
    const start = PREFIX_BYTES - 1 - sizeOfUnsigned(length);
    buffer[start] = RESPONSE_TAG;
    writeUnsigned(buffer, start + 1, length);
    return { records, bytes, nextOffset, leaderEpoch, payload: new EncodedResponse(buffer.subarray(start, at)) };
  }

  /** Returns the credit for these bytes, so that more can be fetched. */
  release(): void {
    this.#isReleased = true;
    this.#decompressed.set(0);
    this.#data.release();
  }
}

function writeField(buffer: Buffer, at: number, tag: number, value: number): number {
  buffer[at] = tag;
  return writeUnsigned(buffer, at + 1, value);
}
