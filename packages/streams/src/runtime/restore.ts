/** Restores an on-disk store to the end of its changelog and, for a standby replica, keeps it up to date. */
import type { Consumer, ConsumerBatch, TopicPartition } from '@barnabas/client';
import { deferred } from '@barnabas/common';
import { StreamsError } from '../errors.js';
import type { DiskState, Position } from './disk-state.js';

/** What must be known of a changelog before a store is restored from it. */
export interface ChangelogFacts {
  readonly topicId: string;
  /** With records of open transactions: the instance before may have committed them and died before the markers. */
  readonly endOffset: number;
  /** How long compaction keeps tombstones at least (delete.retention.ms). */
  readonly deleteRetentionMs: number;
}

export interface Changelogs {
  /** A consumer without a group, for one changelog. It sees what is committed. */
  readonly reader: () => Consumer;
  readonly facts: (partition: TopicPartition) => Promise<ChangelogFacts>;
  /** Milliseconds since the Unix epoch. */
  readonly now: () => number;
}

/** Writes what a store's processor makes of records, with the position behind them. */
export type Replay = (records: ConsumerBatch['records'], position: Position) => Promise<void>;

export interface Restoration {
  readonly state: DiskState;
  readonly from: TopicPartition;
  readonly onProgress: (offsets: { startOffset: number; offset: number; endOffset: number }) => void;
  /** Told of each position that the store has reached, also behind the end. */
  readonly onPosition?: (nextOffset: number) => void;
  /** Ends the restoration, whatever it waits for. It rejects then, unless it was done. */
  readonly signal: AbortSignal;
  /** Goes on behind the end until it is closed. */
  readonly isStandby: boolean;
  /** For a topic that is no changelog: makes entries of its records. What lies behind the end is left out then. */
  readonly replay?: () => Promise<Replay>;
}

/** A store without changes says so often that it is complete. */
export const REFRESH_MS = 600_000;
const POLL_MS = 20;

export async function restore(changelogs: Changelogs, restoration: Restoration): Promise<void> {
  const { state, from, onProgress, signal, isStandby } = restoration;
  let replay: Replay | undefined;
  const reader = changelogs.reader();
  try {
    const [first] = await orAborted(reader.beginningOffsets([from]), signal);
    const logStart = first?.offset ?? 0;
    let askedAt = changelogs.now();
    const { topicId, ...facts } = await orAborted(changelogs.facts(from), signal);
    let { endOffset, deleteRetentionMs } = facts;
    if (!canContinue(state.position, { topicId, endOffset, deleteRetentionMs }, logStart, askedAt)) await state.reset();
    const startOffset = Math.max(state.position.nextOffset, logStart);
    // Until the end is reached, the store is as old as it was: tombstones that it lacks may go meanwhile.
    let completeAt = state.position.nextOffset === 0 ? askedAt : state.position.completeAt;
    const progress = (offset: number) => onProgress({ startOffset, offset, endOffset });
    progress(startOffset);
    /** Everything below is in the store. */
    let done = startOffset;
    let isComplete = false;
    let next: Promise<IteratorResult<ConsumerBatch>> | undefined;
    const batches = reader.batches();
    while (!signal.aborted) {
      restoration.onPosition?.(done);
      if (done >= endOffset && !isComplete) {
        completeAt = askedAt;
        await state.write([], { nextOffset: done, completeAt, topicId });
        isComplete = true;
        progress(endOffset);
      }
      if (isComplete && !isStandby) return;
      if (isComplete && changelogs.now() - askedAt >= REFRESH_MS) {
        askedAt = changelogs.now();
        ({ endOffset, deleteRetentionMs } = await orAborted(changelogs.facts(from), signal));
        isComplete = false;
      }
      if (next === undefined) {
        await orAborted(reader.assign([{ ...from, position: { offset: startOffset } }]), signal);
        next = batches.next();
      }
      const read = await Promise.race([next, later(POLL_MS)]);
      if (read === undefined) {
        // Nothing is handed out: what the position has moved over are markers of transactions, which bring no batch.
        done = Math.max(done, positionOf(reader, from));
        continue;
      }
      if (read.done === true) return;
      const { records, nextOffset } = read.value;
      if (restoration.replay === undefined) {
        const entries = records.map(({ key, value }) => ({ key: key ?? Buffer.alloc(0), value }));
        await state.write(entries, { nextOffset, completeAt, topicId });
        done = nextOffset;
      } else {
        replay ??= await restoration.replay();
        const end = endOffset;
        done = Math.min(nextOffset, end);
        const earlier = records.filter(({ offset }) => offset < end);
        await replay(earlier, { nextOffset: done, completeAt, topicId });
      }
      if (!isComplete) progress(done);
      next = batches.next();
    }
  } finally {
    await reader.close(1_000);
  }
}

/** 0 while the position is being looked up. */
export function positionOf(reader: Consumer, partition: TopicPartition): number {
  try {
    return reader.position(partition);
  } catch {
    return 0;
  }
}

/**
 * Whether the changelog has all that happened behind a store's position. It has not when it was made again, has dropped
 * records that the store lacks, or may have compacted tombstones of keys that the store still holds.
 */
function canContinue(position: Position, changelog: ChangelogFacts, startOffset: number, now: number): boolean {
  const { nextOffset, completeAt, topicId } = position;
  if (nextOffset === 0) return true;
  const isWithin = nextOffset >= startOffset && nextOffset <= changelog.endOffset;
  return isWithin && topicId === changelog.topicId && now - completeAt < changelog.deleteRetentionMs;
}

/** A cluster that does not answer must not hold up an application that stops. */
async function orAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const aborted = deferred<never>();
  const abort = () => aborted.reject(new StreamsError('ILLEGAL_STATE', 'The task was closed during state restoration'));
  signal.addEventListener('abort', abort, { once: true });
  if (signal.aborted) abort();
  try {
    return await Promise.race([work, aborted.promise]);
  } finally {
    signal.removeEventListener('abort', abort);
    work.catch(() => undefined);
  }
}

function later(ms: number): Promise<undefined> {
  return new Promise((resolve) => setTimeout(resolve, ms, undefined));
}
