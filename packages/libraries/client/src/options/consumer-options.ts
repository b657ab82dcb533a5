/**
 * Consumer options. Times are in milliseconds and sizes in bytes. Names are Kafka's in camel case, and defaults match
 * Kafka's.
 */
import { isOffsetReset } from './offset-reset.js';
import type { OffsetReset } from './offset-reset.js';
import { isRecordFilter, toWireFilter } from '../records/record-filter.js';
import type { RecordFilter } from '../records/record-filter.js';
import type { ConsumerInterceptor } from '../records/interceptors.js';
import {
  flag,
  illegalOption,
  integer,
  listOfObjects,
  MAX_MESSAGE_BYTES,
  oneOf,
  resolveOptions,
  customType,
  text,
  timeout,
} from './option-table.js';
import type { OptionTable, OptionType } from './option-table.js';

/** Options of `BarnabasClient.consumer`. */
export interface ConsumerOptions {
  /**
   * The consumer group to join and commit offsets for. Required for `subscribe` and for commits. Default none
   * (group.id).
   */
  readonly groupId?: string;
  /**
   * Makes the consumer a static member, which keeps its partitions if it restarts within the session timeout. Must be
   * unique in the group. Default none (group.instance.id).
   */
  readonly groupInstanceId?: string;
  /**
   * The preferred assignor, from the cluster's group.consumer.assignors: `uniform`, `range`, or a custom one. Default
   * the group's (group.remote.assignor).
   */
  readonly groupRemoteAssignor?: string;
  /**
   * Commit the offsets of processed records automatically. Applies only with a group id. Default true
   * (enable.auto.commit).
   */
  readonly enableAutoCommit?: boolean;
  /** Interval between automatic commits. ms, default 5,000 (auto.commit.interval.ms). */
  readonly autoCommitIntervalMs?: number;
  /**
   * Maximum time that the application may spend on one record or batch before the consumer leaves the group. Also
   * limits the time to release revoked partitions. ms, default 300,000 (max.poll.interval.ms).
   */
  readonly maxPollIntervalMs?: number;
  /**
   * `read_uncommitted`, or `read_committed` to exclude the records of open and aborted transactions. Default
   * `read_uncommitted` (isolation.level).
   */
  readonly isolationLevel?: 'read_uncommitted' | 'read_committed';
  /**
   * Where to start if there is no position or it is out of range: `earliest`, `latest`, `by_duration:PT1H` for the last
   * hour's records, or `none` to fail with an error. If the option is not set and the group's next records were
   * deleted, or their topic was deleted and recreated, reading resumes at the oldest remaining record. Default `latest`
   * (auto.offset.reset).
   */
  readonly autoOffsetReset?: OffsetReset;
  /**
   * Maximum total size of prefetched data. Each broker may exceed it by one message. bytes, default 52,428,800
   * (fetch.max.bytes).
   */
  readonly fetchMaxBytes?: number;
  /**
   * Maximum size of one fetch message for a partition, up to 15 MiB. A message always holds at least one batch. bytes,
   * default 1,048,576 (max.partition.fetch.bytes).
   */
  readonly maxPartitionFetchBytes?: number;
  /**
   * The leader waits until it has this much data for a partition, or until fetchMaxWaitMs has elapsed. bytes, default 1
   * (fetch.min.bytes).
   */
  readonly fetchMinBytes?: number;
  /** How long the leader may wait for fetchMinBytes to accumulate. ms, default 500 (fetch.max.wait.ms). */
  readonly fetchMaxWaitMs?: number;
  /** Verify the CRC32C of every batch. Default true (check.crcs). */
  readonly checkCrcs?: boolean;
  /** Maximum size of a batch after decompression. bytes, default 67,108,864. */
  readonly maxDecompressedBytes?: number;
  /**
   * The application's rack. If the brokers set replica.selector.class, the consumer fetches from replicas in this rack.
   * Default none (client.rack).
   */
  readonly clientRack?: string;
  /**
   * Timeout for an offset request, including retries. If unset, the client's option of this name applies. ms, default
   * 60,000 (default.api.timeout.ms).
   */
  readonly defaultApiTimeoutMs?: number;
  /**
   * Interceptors called for each batch before the application receives it, and for each commit. See
   * ConsumerInterceptor. Default none (interceptor.classes).
   */
  readonly interceptors?: readonly ConsumerInterceptor[];
  /** Maximum number of records that one `poll` returns. Default 500 (max.poll.records). */
  readonly maxPollRecords?: number;
  /**
   * Receive only the records with this `key`, `keyPrefix` or `headers`. The server skips the others, and commits
   * advance past them, so all members of a group need the same filter. Default none.
   */
  readonly filter?: RecordFilter;
}

/** @internal An alias of ConsumerOptions, kept for compatibility. */
export type AllConsumerOptions = ConsumerOptions;

export type ResolvedConsumerOptions = Readonly<Required<ConsumerOptions>> & {
  /** The application set auto.offset.reset explicitly, so it also applies to positions that fall out of the log. */
  readonly isResetChosen: boolean;
};

const MAX_ID_LENGTH = 255;

function id(allowed: string): OptionType<string> {
  return customType(allowed, (value) => typeof value === 'string' && value.length <= MAX_ID_LENGTH);
}

/** @internal The type and default of each consumer option. */
export const CONSUMER_OPTIONS: OptionTable<Required<ConsumerOptions>> = {
  groupId: { kafka: 'group.id', type: id('a string of at most 255 characters'), default: '' },
  groupInstanceId: { kafka: 'group.instance.id', type: id('a string of at most 255 characters'), default: '' },
  groupRemoteAssignor: { kafka: 'group.remote.assignor', type: text, default: '' },
  enableAutoCommit: { kafka: 'enable.auto.commit', type: flag, default: true },
  autoCommitIntervalMs: { kafka: 'auto.commit.interval.ms', type: integer(1), default: 5_000 },
  maxPollIntervalMs: { kafka: 'max.poll.interval.ms', type: integer(1), default: 300_000 },
  maxPollRecords: { kafka: 'max.poll.records', type: integer(1), default: 500 },
  isolationLevel: {
    kafka: 'isolation.level',
    type: oneOf('read_uncommitted', 'read_committed'),
    default: 'read_uncommitted',
  },
  autoOffsetReset: {
    kafka: 'auto.offset.reset',
    type: customType<OffsetReset>('one of earliest, latest, none, by_duration:PnDTnHnMnS', isOffsetReset),
    default: 'latest',
  },
  fetchMaxBytes: { kafka: 'fetch.max.bytes', type: integer(1), default: 52_428_800 },
  maxPartitionFetchBytes: {
    kafka: 'max.partition.fetch.bytes',
    type: integer(1, MAX_MESSAGE_BYTES),
    default: 1_048_576,
  },
  fetchMinBytes: { kafka: 'fetch.min.bytes', type: integer(0), default: 1 },
  fetchMaxWaitMs: { kafka: 'fetch.max.wait.ms', type: integer(0), default: 500 },
  checkCrcs: { kafka: 'check.crcs', type: flag, default: true },
  maxDecompressedBytes: { type: integer(1), default: 67_108_864 },
  clientRack: { kafka: 'client.rack', type: text, default: '' },
  defaultApiTimeoutMs: { kafka: 'default.api.timeout.ms', type: timeout(1), default: 60_000 },
  filter: {
    type: customType<RecordFilter>(
      'an object with key, keyPrefix or headers, whose values are strings or bytes',
      isRecordFilter,
    ),
    default: {},
  },
  interceptors: { kafka: 'interceptor.classes', type: listOfObjects(), default: [] },
};

export function resolveConsumerOptions(given: ConsumerOptions): ResolvedConsumerOptions {
  const options = resolveOptions('consumer', CONSUMER_OPTIONS, given);
  const { fetchMinBytes, fetchMaxBytes } = options;
  if (fetchMinBytes <= fetchMaxBytes) return { ...options, isResetChosen: given.autoOffsetReset !== undefined };
  throw illegalOption('consumer', 'fetchMinBytes', fetchMinBytes, `at most fetchMaxBytes (${fetchMaxBytes})`);
}

/** Whether CMR2 of consumer/commit-rule.ts applies. The default filter is an object without conditions. */
export function commitsSkippedRecords({ groupId, enableAutoCommit, filter }: ResolvedConsumerOptions): boolean {
  return groupId !== '' && !enableAutoCommit && toWireFilter(filter) !== undefined;
}
