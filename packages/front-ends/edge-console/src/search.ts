/**
 * Reads and searches a topic's records for the console, newest or oldest first, until it has found the requested
 * number, has read everything, or is cancelled by the caller.
 *
 * Partitions are read in growing windows from the end at which the search starts, and partition-merge.ts orders the matches by
 * timestamp. Reading continues only in partitions that may hold the next result. The results for a partition always
 * cover a contiguous range, and when the search stops, `next` gives the position from which to resume.
 *
 * To bound memory, a window retains at most the requested number of records, each truncated to its preview.
 */
import type { BarnabasClient } from '@barnabas/client';
import { endOfRecords } from '@barnabas/client/internals';
import { systemTimers } from '@barnabas/common/node';
import { withMatches } from '@barnabas/common/regex';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { CallerView } from './gateway-access.js';
import { matcherOf, withFields } from './matcher.js';
import type { Filters } from './matcher.js';
import { decodingOfRecords, decodingOfTopic } from './decoding.js';
import type { Decode } from './decoding.js';
import { Merge } from './partition-merge.js';
import type { Cursor } from './partition-merge.js';
import { PREVIEW, showRecord } from './record-json.js';
import type { TruncationLimits, ShownRecord } from './record-json.js';

export interface Search extends Filters {
  readonly topic: string;
  /** Undefined means all partitions. */
  readonly partition: number | undefined;
  readonly order: 'newest' | 'oldest';
  readonly limit: number;
  /** The first offset to read in each partition. */
  readonly fromOffset: number | undefined;
  /** The time range in epoch milliseconds: `since` is inclusive and `until` is exclusive. */
  readonly since: number | undefined;
  readonly until: number | undefined;
  /**
   * The positions at which an earlier search with the same parameters stopped. Partitions that are not listed are
   * finished.
   */
  readonly next: ReadonlyMap<number, number> | undefined;
}

export type SearchEvent =
  | { readonly records: readonly ShownRecord[] }
  /** The number of offsets scanned, and the total to scan. */
  | { readonly progress: { readonly read: number; readonly total: number } }
  /**
   * Resume positions by partition. `next` continues this search, and is empty once everything has been read. `newer`
   * reads the records written from now on, oldest first.
   */
  | {
      readonly end: {
        readonly next: NextOffsets;
        readonly newer: NextOffsets;
        readonly missingFields?: readonly string[];
      };
    };

type NextOffsets = Readonly<Record<string, number>>;

/** A range of a partition that is read in one step. */
interface Window {
  readonly from: number;
  readonly to: number;
}

const INITIAL_WINDOW = 1_000;
const MAX_WINDOW = 100_000;
const MAX_CONCURRENT_READS = 4;
const PROGRESS_MS = 250;
/** The maximum time that matches are held back for lagging partitions. */
const MAX_ORDERING_DELAY_MS = 3_000;

/** Resolves when the search ends or `signal` is aborted. Rejects if the topic cannot be read. */
export async function search(
  view: CallerView,
  criteria: Search,
  emit: (event: SearchEvent) => void,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = view.client.router.environment;
  const cursors = await cursorsOf(view.client, criteria);
  const isNewest = criteria.order === 'newest';
  const ends = Object.fromEntries(cursors.map(({ partition, to }) => [partition, to]));
  const total = cursors.reduce((sum, { from, to }) => sum + to - from, 0);
  const decode = await decodingOfTopic(view.client, criteria.topic);
  const { matches, missingFields } = matcherOf(criteria, decode, clock.now());
  const isFilter = criteria.key !== undefined || criteria.text !== undefined || criteria.where !== undefined;
  const sizes = new Map<Cursor, number>();
  let [read, wanted, lastProgressAt, lastResultAt] = [0, criteria.limit, clock.monotonic(), clock.monotonic()];
  const passed = (offsets: number) => {
    read += offsets;
    if (clock.monotonic() - lastProgressAt < PROGRESS_MS) return;
    lastProgressAt = clock.monotonic();
    emit({ progress: { read: Math.min(read, total), total } });
  };
  emit({ progress: { read, total } });
  const merge = new Merge(cursors, criteria.order);
  while (wanted > 0 && !signal.aborted) {
    const queue = [...merge.unread];
    const isDone = queue.length === 0;
    const work = async () => {
      for (let cursor = queue.shift(); cursor !== undefined && !signal.aborted; cursor = queue.shift()) {
        view.check();
        const size = sizes.get(cursor) ?? (isFilter ? Math.max(criteria.limit, INITIAL_WINDOW) : criteria.limit);
        sizes.set(cursor, Math.min(size * 4, MAX_WINDOW));
        await readWindow(view, criteria, cursor, { size, wanted, matches, decode, passed, signal });
      }
    };
    await Promise.all(Array.from({ length: MAX_CONCURRENT_READS }, work));
    if (signal.aborted) return;
    const records = merge.take(wanted, clock.monotonic() - lastResultAt < MAX_ORDERING_DELAY_MS);
    wanted -= records.length;
    if (records.length > 0) {
      emit({ records });
      lastResultAt = clock.monotonic();
    }
    if (isDone && records.length === 0) break;
  }
  const next = Object.fromEntries(merge.nextOffsets);
  emit({ progress: { read: Object.keys(next).length === 0 ? total : Math.min(read, total), total } });
  const newer = isNewest
    ? ends
    : Object.fromEntries(cursors.map((cursor) => [cursor.partition, next[cursor.partition] ?? cursor.to]));
  const missing = missingFields();
  emit({ end: { next, newer, ...(missing.length > 0 && { missingFields: missing }) } });
}

async function cursorsOf(client: BarnabasClient, criteria: Search): Promise<Cursor[]> {
  const { topic, partition, since, until, next, order, fromOffset = 0 } = criteria;
  const [described] = await client.admin().describeTopics([topic]);
  const all = described?.partitions.map((partition) => partition.partition) ?? [];
  if (partition !== undefined && !all.includes(partition)) {
    throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${topic} has no partition ${partition}`);
  }
  const partitions = (partition === undefined ? all : [partition]).filter((item) => next?.has(item) !== false);
  const listOffsets = async (spec: 'earliest' | 'latest' | number) => {
    const queries = partitions.map((partition) => ({
      topic,
      partition: partition,
      spec: typeof spec === 'number' ? { timestamp: spec } : spec,
    }));
    return (await client.admin().listOffsets(queries)).map(({ offset }) => offset);
  };
  const [starts, ends, sinceOffsets, untilOffsets] = await Promise.all([
    listOffsets('earliest'),
    listOffsets('latest'),
    since === undefined ? [] : listOffsets(since),
    until === undefined ? [] : listOffsets(until),
  ]);
  return partitions.map((partition, index) => {
    const end = ends[index] ?? 0;
    // -1 means that no record is that recent.
    const [first = 0, last = end] = [sinceOffsets[index], untilOffsets[index]].map((offset) =>
      offset === -1 ? end : offset,
    );
    const resumeOffset = next?.get(partition);
    const from = Math.max(starts[index] ?? 0, first, fromOffset, order === 'oldest' ? (resumeOffset ?? 0) : 0);
    const to = Math.min(end, last, order === 'newest' ? (resumeOffset ?? end) : end);
    return { partition: partition, from, to: Math.max(from, to), found: [], edgeMs: undefined, turns: 0, ties: 0 };
  });
}

interface ReadContext {
  readonly size: number;
  readonly wanted: number;
  readonly matches: (record: v1.ConsumedRecord) => boolean;
  readonly decode: Decode;
  readonly passed: (offsets: number) => void;
  readonly signal: AbortSignal;
}

/** Reads the next window of offsets from the cursor's position, and keeps up to the requested number of records. */
async function readWindow(
  view: CallerView,
  { topic, order }: Search,
  cursor: Cursor,
  reading: ReadContext,
): Promise<void> {
  const isNewest = order === 'newest';
  const window: Window = {
    from: isNewest ? Math.max(cursor.from, cursor.to - reading.size) : cursor.from,
    to: isNewest ? cursor.to : Math.min(cursor.to, cursor.from + reading.size),
  };
  const shownRecords: ShownRecord[] = [];
  let [at, isFull, isDeleted] = [window.from, false, false];
  let [firstMs, lastMs]: (number | undefined)[] = [];
  /** The first record after the window, if the read has reached it. */
  let nextRecord: number | undefined;
  const isRead = (record: v1.ConsumedRecord): boolean | Promise<boolean> => {
    if (record.offset >= window.to) {
      nextRecord = record.offset;
      return true;
    }
    reading.passed(record.offset + 1 - at);
    at = record.offset + 1;
    firstMs ??= record.timestampMs;
    lastMs = record.timestampMs;
    const isMatch = withMatches(() => reading.matches(record), reading.signal);
    return isMatch instanceof Promise ? isMatch.then((is) => is && show(record)) : isMatch && show(record);
  };
  const show = (record: v1.ConsumedRecord): boolean => {
    if (!isNewest && shownRecords.length === reading.wanted) {
      isFull = true;
      return true;
    }
    shownRecords.push(withFields(showRecord(record, PREVIEW, reading.decode), record, reading.decode));
    if (shownRecords.length > reading.wanted) {
      shownRecords.shift();
      isFull = true;
    }
    return false;
  };
  try {
    await readRecords(view, { topic, partition: cursor.partition, ...window }, isRead, reading.signal);
  } catch (error) {
    // Retention has deleted the records since the search started.
    if (!(error instanceof BarnabasError && error.errorName === 'OFFSET_OUT_OF_RANGE')) throw error;
    isDeleted = true;
  }
  if (isNewest || !isFull) reading.passed(window.to - at);
  if (isNewest) shownRecords.reverse();
  // A full window ends at the last record that was kept.
  const last = isFull ? shownRecords.at(-1) : undefined;
  cursor.found = shownRecords;
  cursor.edgeMs = last?.timestamp ?? (isNewest ? firstMs : lastMs) ?? cursor.edgeMs;
  if (isNewest) cursor.to = last?.offset ?? window.from;
  else cursor.from = last === undefined ? window.to : last.offset + 1;
  if (firstMs !== undefined || isDeleted || reading.signal.aborted) return;
  // The window is in a gap, which may span billions of offsets.
  const { partition, from, to } = cursor;
  if (isNewest) cursor.to = await endOfRecords(view.client.admin(), { topic, partition }, from, to);
  else cursor.from = Math.min(to, nextRecord ?? to);
  reading.passed(to - from - (cursor.to - cursor.from));
}

interface OffsetRange {
  readonly topic: string;
  readonly partition: number;
  readonly from: number;
  readonly to: number;
}

/**
 * Delivers a partition's records starting at `from`, until `isEnough` is true, the signal is aborted, or the partition
 * ends.
 */
export function readRecords(
  { log }: CallerView,
  { topic, partition, from, to }: OffsetRange,
  shouldStop: (record: v1.ConsumedRecord) => boolean | Promise<boolean>,
  signal: AbortSignal,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = v1.ConsumeRequest.create({
      topic,
      partitions: [partition],
      start: { position: { $case: 'offset', offset: from } },
      maxRecords: to - from,
      stopAtEnd: true,
    });
    const stream = log.consume(request, { signal, timeoutMs: READ_MS });
    let isDone = false;
    const fail = (error: unknown): void => (signal.aborted ? resolve() : reject(error));
    const deliver = async (records: readonly v1.ConsumedRecord[]): Promise<void> => {
      try {
        for (const record of records) {
          if (isDone) break;
          const result = shouldStop(record);
          isDone = result instanceof Promise ? await result : result;
          const pause = systemTimers.slicer.pause();
          if (pause !== undefined) await pause;
        }
      } catch (error) {
        // A filter can fail on a record, for example with an invalid regular expression.
        isDone = true;
        fail(error);
      }
      if (!isDone) return void setImmediate(() => stream.resume());
      stream.cancel();
      resolve();
    };
    let delivered = Promise.resolve();
    stream.handle({
      onMessage({ records }) {
        // Records from a role in the same process arrive without a pause. Yield, so that other work and this search's
        // updates can run.
        stream.pause();
        delivered = delivered.then(() => deliver(records));
      },
      onClose(error) {
        void delivered.then(() => (error === undefined ? resolve() : fail(error)));
      },
    });
  });
}

/** The timeout for reading one window. */
const READ_MS = 60_000;

/** Reads one record, truncated according to `limits`. */
export async function readOne(
  view: CallerView,
  location: Omit<OffsetRange, 'from' | 'to'> & { readonly offset: number },
  extent: TruncationLimits,
) {
  const { topic, partition, offset } = location;
  const results: v1.ConsumedRecord[] = [];
  const accept = (record: v1.ConsumedRecord): boolean => {
    if (record.offset === offset) results.push(record);
    return true;
  };
  await readRecords(view, { topic, partition, from: offset, to: offset + 1 }, accept, new AbortController().signal);
  const [record] = results;
  if (record === undefined) {
    throw new BarnabasError('OFFSET_OUT_OF_RANGE', `No record exists at offset ${offset} of ${topic}-${partition}`);
  }
  const decode = await decodingOfRecords(view.client, [record]);
  return withFields(showRecord(record, extent, decode), record, decode, extent.characters);
}
