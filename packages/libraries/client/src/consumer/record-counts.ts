/** Turns a range of offsets into a number of records, which the leader counts. Protocol: docs/protocols/fetch.md, section 8. */
import type { TopicPartition } from '../records.js';
import type { FoundOffset, OffsetQuery } from './list-offsets.js';

/** More offsets than this may be an offset skip, so a figure that cannot wait for their count does not guess it. */
export const MAX_UNCOUNTED_OFFSETS = 1_000_000;

/** Offsets whose records are to be counted. */
export interface CountedRange extends TopicPartition {
  readonly topicId?: string | undefined;
  readonly offset: number;
  /** Exclusive. Default: the end of the partition. */
  readonly to?: number | undefined;
  /** For those who read, copy or delete aborted records too. */
  readonly includesAborted?: boolean | undefined;
}

/** The lookup that counts the records of a range. */
export function countQuery({ topic, topicId, partition, offset, to, includesAborted }: CountedRange): OffsetQuery {
  return { topic, topicId, partition, spec: 'latest', lagFrom: offset, lagTo: to, lagIncludesAborted: includesAborted };
}

/** The count in the result of `countQuery`. Older brokers count to the end or not at all, so the offsets limit it. */
export function recordsFound({ offset, to = Infinity }: CountedRange, found: FoundOffset): number {
  return Math.max(0, Math.min(found.lag ?? Infinity, Math.min(to, found.offset) - offset));
}
