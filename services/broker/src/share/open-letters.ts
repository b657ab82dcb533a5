/**
 * Lists, redrives and discards a group's open dead letters: those in its dead letter topic that it has not closed
 * (core/redrive.ts). Clients of 0.3.0 redrive by consuming the topic in the group `GROUP.redrive`, and count letters by
 * its progress. So the letters that it has finished are closed too, and it is told of those that are closed here.
 *
 * Each call reads a bounded number of records. Its page token holds the offset ranges that remain, and their ends are
 * fixed by the first call, so a redrive ends even if its records keep failing.
 */
import type { ClusterRouter } from '@barnabas/client/internals';
import type { Clock, Logger } from '@barnabas/common';
import { isMirror, requireSupport } from '@barnabas/metadata';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { closeLetters, finishedInEither, isFinishedIn, partitionState } from './core/index.js';
import type { LetterBatch, LetterOrigin, ShareGroup } from './core/index.js';
import { hasCallerGivenUp, parseLetter } from './letter-format.js';
import type { ParsedLetter } from './letter-format.js';
import { checkedRange, rangesOf, summaryOf, tokenOf } from './letter-pages.js';
import type { OffsetRange } from './letter-pages.js';
import { stateOf, writeStateOf } from './other-groups.js';
import type { PartitionOffsets } from './partition-offsets.js';
import type { RecordLookup } from './record-lookup.js';
import type { Decide } from './retrying-writes.js';

const { NOT_OPEN, CALLER_GAVE_UP, CONTENT_OMITTED } = v1.DeadLetterSkipReason;

const MAX_LETTERS = 1_000;
const DEFAULT_PAGE_LETTERS = 100;
const DEFAULT_VALUE_BYTES = 1_024;
const MAX_VALUE_BYTES = 1024 * 1024;
/** A page ends once it has this size, so that it fits the default message limit of gRPC clients. */
const PAGE_BYTES = 512 * 1024;
const RECORDS_PER_READ = 500;
const READS_PER_CALL = 4;
/** The most that the truncated letters of one read may occupy. */
const READ_BYTES = 8 * 1024 * 1024;

export interface OpenLettersOptions {
  readonly request: <T>(decide: Decide<T>) => Promise<T>;
  readonly lookup: RecordLookup;
  readonly offsets: PartitionOffsets;
  readonly router: ClusterRouter;
  readonly image: () => MetadataImage;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A group's dead letter topic at the beginning of a call. */
interface LetterTopic {
  readonly group: ShareGroup;
  /** Undefined if it has not been created yet. */
  readonly topic: TopicImage | undefined;
  /** By partition: the offsets that may hold open letters. */
  readonly ranges: readonly OffsetRange[];
  /** The state of `GROUP.redrive`. */
  readonly earlier: v1.ShareGroupState | undefined;
}

export interface ClosedPage {
  readonly closed: number;
  readonly skipped: v1.SkippedDeadLetter[];
  readonly nextPageToken: string;
}

export type LetterAction = 'discard' | { readonly includeRequests: boolean };

export class OpenLetters {
  constructor(private readonly options: OpenLettersOptions) {}

  async list(request: v1.ListDeadLettersRequest): Promise<Omit<v1.ListDeadLettersResponse, 'error'>> {
    const max = checkedRange('max_results', request.maxResults, MAX_LETTERS) || DEFAULT_PAGE_LETTERS;
    const maxBytes = checkedRange('max_value_bytes', request.maxValueBytes ?? DEFAULT_VALUE_BYTES, MAX_VALUE_BYTES);
    const source = await this.#open(request.groupId);
    const ranges = rangesOf(request.pageToken, source.ranges);
    const perRead = Math.min(RECORDS_PER_READ, Math.ceil(READ_BYTES / (3 * maxBytes + 1)));
    const deadLetters: v1.DeadLetter[] = [];
    let bytes = 0;
    const isFull = (): boolean => deadLetters.length >= max || bytes >= PAGE_BYTES;
    for (let reads = 0; reads < READS_PER_CALL && !isFull(); reads++) {
      const next = takeOffsets(source, ranges, perRead);
      if (next === undefined) break;
      const found = await this.#read(source, next.range.partition, next.offsets, (letter, record) =>
        summaryOf(record, letter, maxBytes, this.options.clock.now()),
      );
      for (const offset of next.offsets) {
        const letter = found.get(offset);
        if (letter === undefined) continue;
        if (isFull()) {
          next.range.from = offset;
          break;
        }
        deadLetters.push(letter);
        bytes += v1.DeadLetter.encode(letter).finish().length;
      }
    }
    return { deadLetters, nextPageToken: tokenOf(ranges), deadLetterTopic: source.group.settings.deadLetterTopic };
  }

  async close(groupId: string, selection: v1.DeadLetterSelection, action: LetterAction): Promise<ClosedPage> {
    const { positions, all, pageToken } = selection;
    requireSupport(this.options.image(), 'durableCalls');
    if (all === positions.length > 0 || positions.length > MAX_LETTERS)
      throw new BarnabasError('INVALID_REQUEST', `Select either all dead letters, or 1 to ${MAX_LETTERS} positions`);
    const source = await this.#open(groupId);
    if (source.topic !== undefined && isMirror(source.topic)) {
      const text = `The dead letter topic ${source.topic.name} is a mirror. Use the source cluster, or promote the topic first.`;
      throw new BarnabasError('POLICY_VIOLATION', text);
    }
    const result = { closed: 0, skipped: [] as v1.SkippedDeadLetter[] };
    const closeAt = async (partition: number, offsets: readonly number[]): Promise<void> => {
      const { closed, skipped } = await this.#close(source, partition, offsets, action);
      result.closed += closed;
      result.skipped.push(...skipped.filter(({ reason }) => !all || reason !== NOT_OPEN));
    };
    for (const partition of new Set(positions.map((position) => position.partition))) {
      const selected = positions.flatMap((position) => (position.partition === partition ? position.offset : []));
      await closeAt(
        partition,
        [...new Set(selected)].sort((one, other) => one - other),
      );
    }
    const ranges = all ? rangesOf(pageToken, source.ranges) : [];
    for (let reads = 0; reads < READS_PER_CALL; reads++) {
      const next = takeOffsets(source, ranges, RECORDS_PER_READ);
      if (next !== undefined) await closeAt(next.range.partition, next.offsets);
    }
    await this.#updateEarlier(source);
    return { ...result, nextPageToken: tokenOf(ranges) };
  }

  /** Copies the closed letters to `GROUP.redrive`. If that fails, the next call repairs it. */
  async #updateEarlier({ group, topic, earlier }: LetterTopic): Promise<void> {
    const own = group.partitions().filter((one) => one.sharePartition.topicId === topic?.id && one.startOffset >= 0);
    if (topic === undefined || own.length === 0) return;
    const partitions = own.map(partitionState).map((state) => ({
      ...finishedInEither(state, positionIn(earlier, topic, state.partition)),
      topic: topic.name,
      topicId: topic.id,
      partition: state.partition,
    }));
    const groupId = earlierGroupOf(group.groupId);
    const { settings, config } = earlier ?? {};
    await writeStateOf(this.options.router, { groupId, settings, config, partitions }).catch((error: unknown) => {
      this.options.logger.warn('Failed to record closed dead letters for clients of 0.3.0', {
        groupId,
        error,
        action: 'repeat the call before such a client redrives this group',
      });
    });
  }

  async #open(groupId: string): Promise<LetterTopic> {
    const { request, image, offsets, router } = this.options;
    const group = await request((shard) => shard.describe(groupId));
    const name = group.settings.deadLetterTopic;
    if (name === '')
      throw new BarnabasError('INVALID_REQUEST', `Share group ${groupId} has no dead letter topic`, { groupId });
    const topic = image().topics.named(name);
    if (topic === undefined) return { group, topic, ranges: [], earlier: undefined };
    const partitions = topic.partitions.map((_, partition) => ({ sharePartition: { topicId: topic.id, partition } }));
    const [starts, ends, earlier] = await Promise.all([
      offsets.find(partitions, 'earliest'),
      offsets.find(partitions, 'latest'),
      stateOf(router, earlierGroupOf(groupId)),
    ]);
    const ranges = ends.map((until, partition) => {
      const redrivenTo = positionIn(earlier, topic, partition)?.startOffset ?? 0;
      return { partition, from: Math.min(until, Math.max(starts[partition] ?? 0, redrivenTo)), until };
    });
    return { group, topic, ranges, earlier };
  }

  /** Returns what `keep` makes of each open letter among the offsets, which must be within the partition's range. */
  async #read<T>(
    { group, topic, earlier }: LetterTopic,
    partition: number,
    offsets: readonly number[],
    keep: (letter: ParsedLetter, record: v1.ConsumedRecord) => T,
  ): Promise<Map<number, T>> {
    const found = new Map<number, T>();
    if (topic === undefined) return found;
    const redriven = positionIn(earlier, topic, partition);
    const wanted = offsets.filter((offset) => redriven === undefined || !isFinishedIn(redriven, offset));
    await this.options.lookup.visit({ topic: topic.name, topicId: topic.id, partition }, wanted, (record) => {
      const letter = parseLetter(group.groupId, record);
      if (letter !== undefined) found.set(record.offset, keep(letter, record));
    });
    return found;
  }

  async #close(source: LetterTopic, partition: number, offsets: readonly number[], action: LetterAction) {
    const { request, image, clock } = this.options;
    const { group, topic } = source;
    const { from = 0, until = 0 } = source.ranges[partition] ?? {};
    const progress = group.partition(topic?.id ?? '', partition)?.progress;
    const readable = offsets.filter((offset) => offset >= from && offset < until && !progress?.isFinished(offset));
    const found = await this.#read(source, partition, readable, (letter) => {
      if (action === 'discard') return {};
      if (letter.omitted !== '') return CONTENT_OMITTED;
      if (!action.includeRequests && hasCallerGivenUp(letter, clock.now())) return CALLER_GAVE_UP;
      return { origin: originOf(letter, group, image()) };
    });
    const letters: LetterBatch['letters'][number][] = [];
    const skipped: v1.SkippedDeadLetter[] = [];
    for (const offset of offsets) {
      const outcome = found.get(offset) ?? NOT_OPEN;
      if (typeof outcome === 'object') letters.push({ ...outcome, offset });
      else skipped.push({ position: { partition, offset }, reason: outcome });
    }
    if (topic === undefined || readable.length === 0) return { closed: 0, skipped };
    const unrelated = readable.filter((offset) => !found.has(offset));
    const batch = { topicId: topic.id, partition, firstOffset: from, letters, unrelated };
    const decided = await request((shard, now, newest) => {
      if (newest.topics.withId(topic.id) === undefined)
        throw new BarnabasError('UNKNOWN_TOPIC_ID', `The dead letter topic ${topic.name} was deleted during the call`);
      return closeLetters(shard.describe(group.groupId).response, batch, now.wallMs);
    });
    return { closed: decided.closed, skipped: [...skipped, ...decided.skipped] };
  }
}

export const earlierGroupOf = (groupId: string): string => `${groupId}.redrive`;

export const positionIn = (state: v1.ShareGroupState | undefined, { name }: TopicImage, partition: number) =>
  state?.partitions.find((one) => one.topic === name && one.partition === partition);

/** Removes up to `max` offsets that are not closed from the first range that has any. */
function takeOffsets({ group, topic }: LetterTopic, ranges: readonly OffsetRange[], max: number) {
  for (const range of ranges) {
    const progress = group.partition(topic?.id ?? '', range.partition)?.progress;
    const offsets: number[] = [];
    for (;;) {
      range.from = progress?.nextUnfinished(range.from) ?? range.from;
      if (range.from >= range.until || offsets.length === max) break;
      offsets.push(range.from++);
    }
    if (offsets.length > 0) return { range, offsets };
  }
  return undefined;
}

/** A mirror adds a prefix to topic names, while the letters that it has copied keep the names of the source cluster. */
function originOf({ topic, partition, offset }: ParsedLetter, group: ShareGroup, image: MetadataImage): LetterOrigin {
  const { deadLetterTopic } = group.settings;
  for (let length = 0; length < deadLetterTopic.length; length++) {
    const name = deadLetterTopic.slice(0, length) + topic;
    const topicId = image.topics.named(name)?.id ?? '';
    const known = group.partition(topicId, partition);
    if (known !== undefined && known.startOffset >= 0 && name !== deadLetterTopic)
      return { topicId, partition, offset };
  }
  return { topicId: '', partition, offset };
}
