/**
 * Makes Produce idempotent by request id: a retry through any node writes no duplicates.
 *
 * The records for each partition form one batch, whose producer id and epoch are derived from the request id
 * (request-producer-ids.ts in the protocol package). The partition recognizes that batch for REQUEST_MEMORY_MS, so no
 * other state is needed, and deduplication survives a leader change. Records without a key are partitioned by the
 * request id, so every attempt chooses the same partition.
 *
 * The producer id also depends on the principal, so users cannot collide. The sequence number is a checksum of the
 * records, so the partition rejects different records under a used id instead of taking them for a retry.
 *
 * The requests of a series share a producer id, and their number is the epoch, so each replaces the previous one.
 *
 * After partitions were added, a retry keeps the partitioning of its earlier attempt (earlier-attempts.ts).
 */
import { createHash } from 'node:crypto';
import { partitionForKey } from '@barnabas/client';
import { runSliced, waitFor } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import {
  BarnabasError,
  BatchBuilder,
  COMPRESSION_TYPES,
  FIRST_CONTENT_SEQUENCE,
  FIRST_REQUEST_PRODUCER_ID,
  METADATA_HEADER_PREFIX,
  REQUEST_HEADERS,
  crc32c,
  errorFromProto,
  errorToProto,
  v1,
} from '@barnabas/protocol';
import type { CompressionType, ProducerState } from '@barnabas/protocol';
import { compressInWorker } from '@barnabas/protocol/large-batches';
import type { Slicing } from '@barnabas/protocol/large-batches';
import { resumeEarlierAttempts } from './earlier-attempts.js';
import type { PartBatch } from './earlier-attempts.js';
import { payloadOf, placeOf, recordsOf, toBatchRecord, visitInSteps } from './produce/entries.js';

export interface RequestIdPorts {
  /** The topic's current partition count, and then its recent ones, latest first. May create the topic. */
  readonly partitionsOf: (topic: string) => Promise<readonly number[]>;
  /** Milliseconds since the Unix epoch. */
  readonly now: () => number;
  /** Slices the work for a large request. */
  readonly timers: Slicing;
  readonly produce: (request: v1.ProduceRequest) => Promise<v1.ProduceResponse>;
  /**
   * The caller. Omit it below metadata.version 7: a retry may then reach a node of an earlier release, which
   * derives the batch from the request id alone.
   */
  readonly principal?: string | undefined;
  /** Announced to clients. A series is honored regardless, because this node's metadata may lag. */
  readonly acceptsSeries?: boolean;
}

/** Records of an entry that go to one partition. */
interface Part {
  readonly partition: number;
  readonly indexes: number[];
  readonly records: v1.Record[];
}

const MAX_ID_LENGTH = 255;
const MAX_BATCH_BYTES = 15 * 1024 * 1024;
/** A request may yield once it has this many batches or bytes. */
const SHORT = { parts: 200, bytes: 128 * 1024 };
/** Larger batches are compressed in the worker thread. */
const MAX_INLINE_COMPRESSION_BYTES = 256 * 1024;
const EPOCHS = 32_768;
/** Enough for the framing of usual records. The builder grows its buffer for headers. */
const SPARE_BYTES = { batch: 64, record: 16 };

/** Requests without an id are passed through unchanged. */
export async function produceOnce(request: v1.ProduceRequest, ports: RequestIdPorts): Promise<v1.ProduceResponse> {
  const { requestId = '' } = request;
  if (requestId === '') return ports.produce(request);
  check(request, requestId);
  const counts = await Promise.all(
    request.entries.map(async (entry) => {
      const isRouted = entry.partition === undefined && recordsOf(entry).length > 0;
      return isRouted ? ports.partitionsOf(entry.topic) : [];
    }),
  );
  const batch = (age: number): PartBatch[] | Promise<PartBatch[]> =>
    runSliced(ports.timers, batchEntries(request, counts, age, ports));
  const send = async (entries: v1.ProduceEntry[]): Promise<v1.ProduceResult[]> =>
    (await ports.produce({ ...request, entries, requestId: undefined, series: undefined })).results;
  const built = batch(0);
  const current = built instanceof Promise ? await built : built;
  const ages = counts.reduce((most, { length }) => Math.max(most, length), 1);
  const { parts, results } =
    ages === 1
      ? { parts: current, results: await send(current.map(({ sent }) => sent)) }
      : await resumeEarlierAttempts(current, { ages, batch, send });
  return {
    acceptsSeries: ports.acceptsSeries === true || undefined,
    compressed: codecOf(request) !== 'none' || undefined,
    results: results.map((result) => {
      const part = parts[result.entry];
      const all = request.entries[part?.entry ?? 0];
      const isWhole = all !== undefined && recordsOf(all).length === part?.indexes.length;
      const recordIndexes = isWhole ? [] : (part?.indexes ?? []);
      return { ...result, entry: part?.entry ?? 0, recordIndexes, error: explained(result.error, requestId) };
    }),
  };
}

function check({ entries, acks, transactionalId = '', series }: v1.ProduceRequest, requestId: string): void {
  if (
    series !== undefined &&
    (series.id === '' || series.id.length > MAX_ID_LENGTH || series.number < 0 || series.number >= EPOCHS)
  ) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A request series needs an id of 1 to ${MAX_ID_LENGTH} characters and a number from 0 to ${EPOCHS - 1}`,
    );
  }
  const problem =
    requestId.length > MAX_ID_LENGTH
      ? `A request id can have at most ${MAX_ID_LENGTH} characters`
      : transactionalId !== ''
        ? 'A request cannot have both a transactional id and a request id'
        : acks === v1.Acks.LEADER || acks === v1.Acks.NONE
          ? 'A request with an id requires acks ALL. With weaker acks, the write and its deduplication state could be lost.'
          : entries.some((entry) => payloadOf(entry)?.$case === 'batch')
            ? 'A request with an id must contain records, not batches. Batches are deduplicated by producer id and sequence.'
            : undefined;
  if (problem !== undefined) throw new BarnabasError('INVALID_REQUEST', problem);
}

function codecOf({ compression = 'none' }: v1.ProduceRequest): CompressionType {
  const codec = COMPRESSION_TYPES.find((type) => type === compression);
  if (codec !== undefined) return codec;
  throw new BarnabasError(
    'UNSUPPORTED_COMPRESSION_TYPE',
    `Unknown compression codec "${compression.slice(0, MAX_ID_LENGTH)}". Use one of ${COMPRESSION_TYPES.join(', ')}.`,
  );
}

/**
 * Builds the batch of each part. `counts` has the partition counts for each entry that names no partition, and `age` is
 * the index of the count to use. With an age above 0, entries without such a count are omitted.
 */
function* batchEntries(
  request: v1.ProduceRequest,
  counts: readonly (readonly number[])[],
  age: number,
  ports: RequestIdPorts,
): Steps<PartBatch[]> {
  const { requestId = '' } = request;
  const parts: PartBatch[] = [];
  const hasChecksum = ports.principal !== undefined || request.series !== undefined;
  const compression = codecOf(request);
  let bytes = 0;
  for (const [index, entry] of request.entries.entries()) {
    const { topic, currentLeaderEpoch, traceparent, payload: asked } = entry;
    const [partitionCount, count] = [counts[index]?.[0], counts[index]?.[age]];
    if (age > 0 && count === undefined) continue;
    const producer = producerFor(request, index, ports.principal);
    for (const part of yield* split(entry, requestId, count ?? 0)) {
      if (parts.length >= SHORT.parts || bytes >= SHORT.bytes || compression !== 'none') yield;
      const batch = {
        $case: 'batch',
        batch: yield* batchOf(part.records, producer, hasChecksum, compression, ports),
      } as const;
      const payload: v1.ProduceEntry['payload'] =
        asked?.$case === 'conditional'
          ? { $case: 'conditional', conditional: { ...asked.conditional, payload: batch } }
          : batch;
      bytes += batch.batch.length;
      const sent = { topic, partition: part.partition, payload, currentLeaderEpoch, traceparent, partitionCount };
      parts.push({ entry: index, indexes: part.indexes, count: count ?? 0, sent });
    }
  }
  return parts;
}

function* split(asked: v1.ProduceEntry, requestId: string, count: number): Steps<Part[]> {
  const { partition, payload } = asked;
  const records = recordsOf(asked);
  if (records.length === 0) throw new BarnabasError('INVALID_REQUEST', 'An entry must contain at least one record');
  const parts = new Map<number, Part>();
  if (payload?.$case === 'conditional') {
    const at = partition ?? partitionForKey(placeOf(payload.conditional, records) ?? Buffer.from(requestId), count);
    return [{ partition: at, indexes: [...records.keys()], records: [...records] }];
  }
  let defaultKey: Buffer | undefined;
  yield* visitInSteps(records, (record, index) => {
    const key = record.key ?? (defaultKey ??= Buffer.from(requestId));
    const at = partition ?? partitionForKey(key, count);
    let part = parts.get(at);
    if (part === undefined) parts.set(at, (part = { partition: at, indexes: [], records: [] }));
    part.indexes.push(index);
    part.records.push(record);
  });
  return [...parts.values()];
}

function* batchOf(
  records: readonly v1.Record[],
  producer: ProducerState,
  hasChecksum: boolean,
  compression: CompressionType,
  ports: RequestIdPorts,
): Steps<Buffer> {
  const now = ports.now();
  let bytes = SPARE_BYTES.batch;
  for (const { key, value } of records) bytes += SPARE_BYTES.record + (key?.length ?? 0) + (value?.length ?? 0);
  const buffer = Buffer.allocUnsafe(Math.min(bytes, MAX_BATCH_BYTES));
  const builder = new BatchBuilder({ maxBytes: MAX_BATCH_BYTES, maxBatchBytes: MAX_BATCH_BYTES, buffer, compression });
  yield* visitInSteps(records, (record) => {
    if (builder.tryAppend(toBatchRecord(record, now))) return;
    throw new BarnabasError(
      'MESSAGE_TOO_LARGE',
      'The records of a request with an id must fit in one batch. Send fewer records.',
    );
  });
  const baseSequence = hasChecksum
    ? FIRST_CONTENT_SEQUENCE + ((yield* checksumOf(records)) >>> 3)
    : producer.baseSequence;
  const fields = { producerId: producer.producerId, producerEpoch: producer.producerEpoch, baseSequence };
  const isSlow = compression !== 'none' && builder.sizeInBytes > MAX_INLINE_COMPRESSION_BYTES;
  if (!isSlow) return builder.build(fields);
  return yield* waitFor(
    BatchBuilder.buildWith(builder, (type, data) => compressInWorker(ports.timers, type, data), fields),
  );
}

/** Covers keys, values and headers. Timestamps, trace contexts and a call's metadata are left out: a retry may renew them. */
function* checksumOf(records: readonly v1.Record[]): Steps<number> {
  let crc = 0;
  const add = (bytes: Uint8Array | undefined): void => {
    // The length separates the fields, and distinguishes an absent field from an empty one.
    crc = (Math.imul(crc, 31) + (bytes?.length ?? -1) + 2) >>> 0;
    if (bytes !== undefined) crc = crc32c(bytes, crc);
  };
  yield* visitInSteps(records, ({ key, value, headers }) => {
    add(key);
    add(value);
    // Other records keep the checksum of 0.3.0, so that a retry across an upgrade still matches.
    const isCall = headers.some((header) => header.key === REQUEST_HEADERS.callId);
    for (const header of headers) {
      if (header.key === 'traceparent' || header.key === 'tracestate') continue;
      if (isCall && header.key.startsWith(METADATA_HEADER_PREFIX)) continue;
      add(Buffer.from(header.key));
      add(header.value);
    }
  });
  return crc;
}

/** The hash takes 2 % of the time of a lone record. */
let lastSeries = { name: '', producerId: 0 };

function producerFor(
  { requestId, series }: v1.ProduceRequest,
  entry: number,
  principal: string | undefined,
): ProducerState {
  if (series === undefined)
    return producerOf(
      principal === undefined ? `${entry}/${requestId}` : JSON.stringify([principal, requestId, entry]),
    );
  const name = `series/${entry}/${series.id.length}/${series.id}/${principal}`;
  if (lastSeries.name !== name) lastSeries = { name, producerId: producerOf(name).producerId };
  return { producerId: lastSeries.producerId, producerEpoch: series.number, baseSequence: 0 };
}

/** 52 bits form the producer id and 15 the epoch, so a collision of both is practically impossible. */
function producerOf(name: string): ProducerState {
  const hash = createHash('sha256').update(name).digest();
  const low = hash.readUIntBE(0, 6) * 16 + (hash.readUInt8(6) >>> 4);
  return {
    producerId: FIRST_REQUEST_PRODUCER_ID + low,
    producerEpoch: hash.readUInt16BE(8) % EPOCHS,
    baseSequence: 0,
  };
}

/** A sequence or epoch error from the partition means that the request id was used before. */
function explained(error: v1.Error | undefined, requestId: string): v1.Error | undefined {
  const name = error === undefined ? undefined : errorFromProto(error).errorName;
  if (name !== 'OUT_OF_ORDER_SEQUENCE_NUMBER' && name !== 'INVALID_PRODUCER_EPOCH') return error;
  return errorToProto(
    new BarnabasError(
      'INVALID_REQUEST',
      `A different request with id ${requestId}, or a later one of its series, has already been written. Use a unique id for each request.`,
    ),
  );
}
