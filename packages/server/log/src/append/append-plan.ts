/**
 * Validates an append before any state changes: decides which batches are rejected, which are duplicates, and what to
 * store. Pure: takes the state and returns a plan, which log-state.ts applies.
 *
 * This is the only place that checks CRC and structure, max.message.bytes, the batch types that a producer may send,
 * the records in them, timestamps, sequence numbers and producer epochs, append conditions, and the contiguity of a leader's batches.
 * Large batches are copied at most once, into the buffer that is patched, stored and cached.
 */
import { assert } from '@barnabas/common';
import {
  BarnabasError,
  BatchBudget,
  isCoordinatorsMarker,
  markWaiting,
  patchBatch,
  setLogAppendTime,
  setMaxTimestamp,
  splitBatches,
  validateBatch,
  validateProducerBatch,
} from '@barnabas/protocol';
import type { BatchHeader } from '@barnabas/protocol';
import { conformBatches, isStampedDelayed, stampDelayed } from './reencode-batches.js';
import { checkCondition } from './append-condition.js';
import type { ConditionView } from './append-condition.js';
import type { LogConfig } from '../api/log-config.js';
import { followsLostMarker, outcomeOf } from '../state/log-transactions.js';
import type { LogState } from '../state/log-state.js';
import type { Continuation, ProducedBatch, ProducerChecker } from '../state/producer-states.js';
import type { LeaderAppendOptions, TransactionalProducer } from '../api/partition-log.js';
import type { StoredBatch } from '../storage/stored-batches.js';

const SLAB_BYTES = 64 * 1024;
/** Larger batches are not copied if the log may keep their buffer. */
const MAX_SHARED_BYTES = 8 * 1024;
/** Larger copies get a buffer of their own. */
const MAX_SLAB_SHARE_BYTES = 14 * 1024;

let slab = Buffer.alloc(0);
let slabUsed = 0;

/**
 * Memory for a copy of batches. A batch must not keep a whole received message alive, but a buffer of its own costs more
 * than the rest of a small append. So small batches share slabs, and a slab lives as long as any of its batches.
 */
export function shortLivedBuffer(bytes: number): Buffer {
  if (bytes > MAX_SLAB_SHARE_BYTES) return Buffer.allocUnsafeSlow(bytes);
  if (slabUsed + bytes > slab.length) {
    slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
    slabUsed = 0;
  }
  slabUsed += bytes;
  return slab.subarray(slabUsed - bytes, slabUsed);
}

/**
 * Whether a batch that has just been planned is a small copy. The tail cache keeps other batches for a shorter time, and
 * counts the whole buffer that they are in.
 */
export function isSmallCopy(batch: Buffer): boolean {
  return batch.length <= MAX_SHARED_BYTES || (batch.length <= MAX_SLAB_SHARE_BYTES && batch.buffer === slab.buffer);
}

export type LeaderPlan =
  | { readonly kind: 'append'; readonly batches: readonly StoredBatch[]; readonly logAppendTime: number }
  | { readonly kind: 'duplicate'; readonly baseOffset: number; readonly lastOffset: number };

export function planLeaderAppend(
  state: LogState,
  config: LogConfig,
  batches: Buffer,
  options: LeaderAppendOptions,
  view: () => ConditionView,
  lastLossEpoch = -1,
): LeaderPlan {
  assert(options.leaderEpoch >= Math.max(0, state.epochs.latest), 'a leader must append in the latest leader epoch', {
    leaderEpoch: options.leaderEpoch,
    latestEpoch: state.epochs.latest,
  });
  if (options.origin === 'mirror') return planMirrorAppend(state, batches, options);
  const isAppendTime = config.messageTimestampType === 'LogAppendTime';
  const given = readAll(batches, config.maxMessageBytes);
  const checked = options.origin === 'coordinator' ? batches : checkProduced(batches, given, config, options);
  const stamped = isAppendTime ? stampDelayed(checked, config, options.now, batches) : checked;
  const conforming =
    config.compressionType === 'producer'
      ? stamped
      : conformBatches(stamped, config, stamped === checked ? batches : stamped);
  const headers = conforming === batches ? given : readAll(conforming, config.maxMessageBytes);
  const { logEndOffset } = state;
  if (headers.every((header) => hasEnded(state, header))) {
    return { kind: 'duplicate', baseOffset: logEndOffset - 1, lastOffset: logEndOffset - 1 };
  }
  if (lastLossEpoch >= 0) checkLostMarkers(state, slicesOf(conforming, headers), lastLossEpoch);
  if (options.origin !== 'coordinator') for (const header of headers) checkTransaction(state, header, options);
  if (config.cleanupPolicy.includes('compact')) checkDelays(headers, batches, isAppendTime, options);
  const duplicates = findDuplicates(
    state.producers.checker(continuationOf(options, config), options.isOldestUnacknowledged),
    headers,
  );
  const [first, last] = [duplicates[0], duplicates.at(-1)];
  if (first !== undefined && last !== undefined) {
    return { kind: 'duplicate', baseOffset: first.baseOffset, lastOffset: last.lastOffset };
  }
  checkMarkers(state, headers);
  // Check this after duplicate detection: a condition no longer holds once its own append is in the log.
  if (options.condition !== undefined) checkCondition(options.condition, view());
  const logAppendTime = isAppendTime ? options.now : -1;
  // Re-encoded batches are in a new buffer that only this log references, so they need no copy either.
  const stored = storedBuffer(conforming, options.ownsBuffer === true || conforming !== batches);
  const assigned = assignOffsets(headers, stored, state.logEndOffset, options.leaderEpoch, logAppendTime);
  return { kind: 'append', batches: assigned, logAppendTime };
}

/** Plans the append of mirrored batches, which keep their source offsets but get this cluster's leader epoch. */
function planMirrorAppend(
  { logEndOffset }: LogState,
  given: Buffer,
  { leaderEpoch, ownsBuffer = false }: LeaderAppendOptions,
): LeaderPlan {
  const batches = markWaiting(given);
  const headers = readAll(batches, undefined);
  let expected = logEndOffset;
  for (const { baseOffset, lastOffset } of headers) {
    if (baseOffset !== expected) throw unexpectedOffset('mirrored', baseOffset, expected);
    expected = lastOffset + 1;
  }
  const stored = storedBuffer(batches, ownsBuffer || batches !== given);
  return { kind: 'append', batches: assignOffsets(headers, stored, logEndOffset, leaderEpoch, -1), logAppendTime: -1 };
}

/** Small batches are always copied: on a slow disk, they would keep a much larger buffer alive. */
function storedBuffer(batches: Buffer, isOwned: boolean): Buffer {
  if (isOwned && batches.length > MAX_SHARED_BYTES) return batches;
  const copy = shortLivedBuffer(batches.length);
  copy.set(batches);
  return copy;
}

function unexpectedOffset(kind: string, baseOffset: number, logEndOffset: number): BarnabasError {
  return new BarnabasError(
    'OFFSET_OUT_OF_RANGE',
    `Cannot append a ${kind} batch at offset ${baseOffset}: the log end offset is ${logEndOffset}. Fetch from there.`,
    { baseOffset, logEndOffset },
  );
}

/** Plans the append of a leader's batches, unchanged. Checks integrity and position, but not the topic's limits. */
export function planFollowerAppend(state: LogState, batches: Buffer, ownsBuffer: boolean): readonly StoredBatch[] {
  const headers = readAll(batches, undefined);
  let expected = state.logEndOffset;
  let latestEpoch = state.epochs.latest;
  for (const header of headers) {
    if (header.baseOffset !== expected) throw unexpectedOffset('replicated', header.baseOffset, expected);
    if (header.partitionLeaderEpoch < Math.max(0, latestEpoch)) {
      throw new BarnabasError(
        'CORRUPT_MESSAGE',
        `The replicated batch at offset ${header.baseOffset} has leader epoch ${header.partitionLeaderEpoch}, which is lower than the log's latest epoch ${latestEpoch}. The logs have diverged; truncate first.`,
        { baseOffset: header.baseOffset, leaderEpoch: header.partitionLeaderEpoch, latestEpoch },
      );
    }
    latestEpoch = header.partitionLeaderEpoch;
    expected = header.lastOffset + 1;
  }
  return slicesOf(storedBuffer(batches, ownsBuffer), headers);
}

function readAll(batches: Buffer, maxBatchBytes: number | undefined): BatchHeader[] {
  const headers: BatchHeader[] = [];
  const limits = maxBatchBytes === undefined ? {} : { maxBatchBytes };
  for (let at = 0; at < batches.length; ) {
    const header = validateBatch(batches, at, limits);
    headers.push(header);
    at += header.sizeInBytes;
  }
  if (headers.length === 0) throw new BarnabasError('INVALID_REQUEST', 'An append must contain at least one batch');
  return headers;
}

/** Validates a producer's batches and their records. Returns a copy if a max timestamp had to be corrected. */
function checkProduced(
  batches: Buffer,
  headers: readonly BatchHeader[],
  config: LogConfig,
  options: LeaderAppendOptions,
): Buffer {
  const budget = options.budget ?? new BatchBudget();
  let corrected = batches;
  let at = 0;
  for (const header of headers) {
    const maxTimestamp = checkProducedBatch(header, batches, at, config, options, budget);
    if (maxTimestamp !== header.maxTimestamp) {
      if (corrected === batches) corrected = Buffer.from(batches);
      setMaxTimestamp(corrected, at, maxTimestamp);
    }
    at += header.sizeInBytes;
  }
  return corrected;
}

/** Returns the max timestamp that belongs in the header. */
function checkProducedBatch(
  header: BatchHeader,
  batches: Buffer,
  at: number,
  config: LogConfig,
  { inTransaction, now }: LeaderAppendOptions,
  budget: BatchBudget,
): number {
  const mayCommit = inTransaction?.mayCommit === true && belongsTo(inTransaction, header);
  validateProducerBatch(header, { mayCommit });
  const { earliestMs, latestMs, maxTimestamp, hasNullKey } = budget.check(batches, at, header);
  if (header.isControl) {
    if (header.recordCount === 1 && outcomeOf(header, batches.subarray(at)) === 'commit') return maxTimestamp;
    throw new BarnabasError(
      'INVALID_RECORD',
      'A producer may send no transaction marker other than a single commit marker',
    );
  }
  if (config.messageTimestampType === 'CreateTime') {
    checkTimestamp(earliestMs, config, now);
    checkTimestamp(latestMs, config, now);
  }
  if (hasNullKey && config.cleanupPolicy.includes('compact')) {
    throw new BarnabasError('INVALID_RECORD', 'A compacted topic cannot accept a record without a key. Set a key.');
  }
  return maxTimestamp;
}

/**
 * Whether a coordinator's marker has already been applied, which shows in the producer epoch because such markers bump
 * it. A coordinator that got no acknowledgement resends the marker, and the duplicate must not end the next
 * transaction.
 */
function hasEnded(state: LogState, header: BatchHeader): boolean {
  const entry = isCoordinatorsMarker(header) ? state.producers.entry(header.producerId) : undefined;
  return entry !== undefined && header.producerEpoch <= entry.producerEpoch;
}

function belongsTo(producer: TransactionalProducer, { producerId, producerEpoch }: BatchHeader): boolean {
  return producer.producerId === producerId && producer.producerEpoch === producerEpoch;
}

/**
 * A transaction can start in a partition only after its coordinator has verified it. Until it ends, its producer can
 * write nothing outside it.
 */
function checkTransaction(
  { transactions, producers }: LogState,
  header: BatchHeader,
  options: LeaderAppendOptions,
): void {
  const { producerId, producerEpoch, isTransactional } = header;
  const isOpen = producerId !== -1 && transactions.isOpen(producerId);
  const isInTransaction = isOpen && producers.entry(producerId)?.producerEpoch === producerEpoch;
  const { inTransaction } = options;
  const isVerified = inTransaction !== undefined && belongsTo(inTransaction, header);
  if (isTransactional ? isInTransaction || isVerified : !isOpen) return;
  throw new BarnabasError(
    'INVALID_TXN_STATE',
    isTransactional
      ? `Producer ${producerId} sent a transactional batch but has no open transaction. Begin a transaction, or clear the transactional flag.`
      : `Producer ${producerId} sent a non-transactional batch while it has an open transaction. End the transaction first.`,
    { producerId, producerEpoch },
  );
}

/**
 * Holds a producer back while the log lacks the marker of its earlier transaction, which the broker gets from the
 * coordinator. As Kafka does for CONCURRENT_TRANSACTIONS, this returns an error that every producer retries.
 */
function checkLostMarkers(state: LogState, batches: readonly StoredBatch[], lastLossEpoch: number): void {
  for (const { header, bytes } of batches) {
    const { producerId } = header;
    if (!state.isOpenSinceBefore(producerId, lastLossEpoch)) continue;
    const openEpoch = state.producers.entry(producerId)?.producerEpoch ?? -1;
    if (!followsLostMarker(openEpoch, header) || outcomeOf(header, bytes) === 'abort') continue;
    throw new BarnabasError(
      'NOT_ENOUGH_REPLICAS',
      `The marker of an earlier transaction of producer ${producerId} was lost in an unclean election, and is being replaced. Retry.`,
      { producerId },
    );
  }
}

/** Rejects a producer's own commit marker if the producer has no open transaction in this log. */
function checkMarkers({ transactions }: LogState, headers: readonly BatchHeader[]): void {
  const [first] = headers;
  if (first === undefined || !first.isControl || isCoordinatorsMarker(first) || transactions.isOpen(first.producerId)) {
    return;
  }
  throw new BarnabasError(
    'INVALID_TXN_STATE',
    `Cannot commit: producer ${first.producerId} has no open transaction on this partition`,
    {
      producerId: first.producerId,
    },
  );
}

/** One week, plus the day for which a delayed record is retained after it is due. */
const MAX_COMPACTED_DELAY_MS = 8 * 24 * 3_600_000;

/** Limits delays in compacted topics. Compaction stops at a delayed record, so a long delay would stall it. */
function checkDelays(
  stored: readonly BatchHeader[],
  produced: Buffer,
  isStamped: boolean,
  options: LeaderAppendOptions,
): void {
  const latestMs = options.now + MAX_COMPACTED_DELAY_MS;
  if (stored.every(({ isControl, maxTimestamp }) => isControl || maxTimestamp <= latestMs)) return;
  // Unless the broker has stamped the records, their own timestamps may be the cause.
  const budget = options.budget ?? new BatchBudget();
  const isDelayed =
    isStamped ||
    [...splitBatches(produced)].some(
      ({ at, header }) => (budget.check(produced, at, header).keptUntilMs ?? -1) > latestMs,
    );
  if (!isDelayed) return;
  throw new BarnabasError(
    'INVALID_RECORD',
    'Delivery of a record in a compacted topic can be delayed by at most 7 days. For longer delays, use a topic with cleanup.policy=delete.',
  );
}

function checkTimestamp(timestamp: number, config: LogConfig, now: number): void {
  if (timestamp === -1) return;
  const tooEarly = now - timestamp > config.messageTimestampBeforeMaxMs;
  const tooLate = timestamp - now > config.messageTimestampAfterMaxMs;
  if (!tooEarly && !tooLate) return;
  const key = tooEarly ? 'message.timestamp.before.max.ms' : 'message.timestamp.after.max.ms';
  throw new BarnabasError(
    'INVALID_TIMESTAMP',
    `Timestamp ${timestamp} is too far ${tooEarly ? 'before' : 'after'} the broker's current time (${now}). Correct the timestamp or raise ${key}.`,
    { timestamp, now },
  );
}

function continuationOf({ inTransaction }: LeaderAppendOptions, config: LogConfig): Continuation | undefined {
  if (inTransaction?.sequencesSinceEpoch === undefined) return undefined;
  const { producerId, sequencesSinceEpoch: sinceEpoch } = inTransaction;
  return { producerId, sinceEpoch, hasCreateTime: config.messageTimestampType === 'CreateTime' };
}

/** Either all batches are duplicates or none: an append is retried as a unit, and a mix has no contiguous offsets. */
function findDuplicates(checker: ProducerChecker, headers: readonly BatchHeader[]): ProducedBatch[] {
  const duplicates: ProducedBatch[] = [];
  headers.forEach((header, index) => {
    const verdict = checker.check(header);
    if (verdict.kind === 'duplicate') duplicates.push(verdict.of);
    if (duplicates.length === 0 || duplicates.length === index + 1) return;
    throw new BarnabasError(
      'INVALID_REQUEST',
      'This append mixes duplicate batches with new ones. Retry batches exactly as they were first sent.',
    );
  });
  return duplicates;
}

function assignOffsets(
  headers: readonly BatchHeader[],
  stored: Buffer,
  logEndOffset: number,
  leaderEpoch: number,
  logAppendTime: number,
): StoredBatch[] {
  let baseOffset = logEndOffset;
  let at = 0;
  const final = headers.map((header) => {
    patchBatch(stored, at, { baseOffset, partitionLeaderEpoch: leaderEpoch });
    const isStamped = logAppendTime === -1 || header.isControl || isStampedDelayed(header, logAppendTime);
    if (!isStamped) setLogAppendTime(stored, at, logAppendTime);
    const patched = patchedHeader(header, baseOffset, leaderEpoch, isStamped ? -1 : logAppendTime);
    at += header.sizeInBytes;
    baseOffset = patched.lastOffset + 1;
    return patched;
  });
  const slices = slicesOf(stored, final);
  if (slices.length === 1 || stored.length <= MAX_SHARED_BYTES) return slices;
  return slices.map(({ header, bytes }) => ({ header, bytes: storedBuffer(bytes, true) }));
}

function patchedHeader(
  header: BatchHeader,
  baseOffset: number,
  partitionLeaderEpoch: number,
  logAppendTime: number,
): BatchHeader {
  // The fields are listed in the order of readBatchHeader, so that all headers share one V8 shape. A spread does not.
  return {
    baseOffset,
    sizeInBytes: header.sizeInBytes,
    partitionLeaderEpoch,
    crc: header.crc,
    compression: header.compression,
    timestampType: logAppendTime === -1 ? header.timestampType : 'LogAppendTime',
    isTransactional: header.isTransactional,
    isControl: header.isControl,
    hasDeleteHorizon: header.hasDeleteHorizon,
    lastOffsetDelta: header.lastOffsetDelta,
    baseTimestamp: header.baseTimestamp,
    maxTimestamp: logAppendTime === -1 ? header.maxTimestamp : logAppendTime,
    producerId: header.producerId,
    producerEpoch: header.producerEpoch,
    baseSequence: header.baseSequence,
    recordCount: header.recordCount,
    lastOffset: baseOffset + header.lastOffsetDelta,
  };
}

function slicesOf(stored: Buffer, headers: readonly BatchHeader[]): StoredBatch[] {
  let at = 0;
  return headers.map((header) => {
    const bytes = header.sizeInBytes === stored.length ? stored : stored.subarray(at, at + header.sizeInBytes);
    at += header.sizeInBytes;
    return { header, bytes };
  });
}
