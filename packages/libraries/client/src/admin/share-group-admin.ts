/** Share group administration: listing groups, describing their progress and changing their offsets. */
import { BarnabasError, errorFromProto, shareResetOf, shareResetToProto, v1, readAllPages } from '@barnabas/protocol';
import type { PageRequest } from '@barnabas/protocol';
import type { CallOptions, ServiceClient } from '@barnabas/rpc';
import { mapResults } from './partial-failure.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import type { QueueOptions } from '../options/queue-options.js';
import type { TopicPartition } from '../records/records.js';
import { fromWireFilter, isRecordFilter, toWireFilter } from '../records/record-filter.js';
import type { RecordFilter } from '../records/record-filter.js';
import { redrive } from './share-redrive.js';
import { redrivePages } from './share-letter-pages.js';

/** A summary of a share group. */
export interface ShareGroupListing {
  /** The group id. */
  readonly groupId: string;
  /** The number of connected consumers. */
  readonly consumers: number;
}

/** A connected consumer of a share group. */
export interface ShareGroupMemberDescription {
  /** The member's id in its group. */
  readonly memberId: string;
  /** The client's `client.id`. */
  readonly clientId: string;
  /** The subscribed topics, highest priority first. */
  readonly topics: readonly string[];
  /** The number of records that the member has not yet acknowledged. */
  readonly inFlight: number;
}

/** A share group's progress in one partition. */
export interface ShareGroupPartitionDescription extends TopicPartition {
  /** All records before this offset are finished. */
  readonly startOffset: number;
  /** The end offset of the log; -1 if unknown. */
  readonly endOffset: number;
  /** The number of unfinished records; -1 if unknown. */
  readonly depth: number;
  /** The number of unfinished records that consumers currently hold. */
  readonly inFlight: number;
  /** The number of unfinished records that are waiting for their delivery time or a retry. */
  readonly waiting: number;
  /** The timestamp of the oldest in-flight or deliverable record, in milliseconds since the Unix epoch; -1 if none. */
  readonly oldestTimestamp: number;
}

/** Group settings made by an operator. They override the settings that consumers request. */
export type ShareGroupConfig = Partial<
  Pick<
    Required<QueueOptions>,
    'deliveryCountLimit' | 'recordLockDurationMs' | 'retryBackoffMs' | 'retryBackoffMaxMs' | 'order' | 'autoOffsetReset'
  > & {
    readonly deadLetterTopic: string;
    /** Whether records of open and aborted transactions are also delivered. */
    readonly isolationLevel: 'read_committed' | 'read_uncommitted';
    /** Maximum number of unacknowledged records per partition. */
    readonly maxRecordLocks: number;
  } & ShareGroupControls
>;

/** Settings that need `queue.version` 1. `alterConfig` leaves them unchanged unless they are given. */
export interface ShareGroupControls {
  /** No records are delivered. Consumers stay connected, and can acknowledge the records that they hold. */
  readonly paused?: boolean;
  /** Maximum deliveries per second, across all consumers. 0 removes the limit. */
  readonly maxRecordsPerSecond?: number;
  /** Only matching records are delivered, and the others count as finished. `{}` removes the filter. */
  readonly filter?: RecordFilter;
}

/** A share group with its effective settings. `config` holds the subset that an operator has set. */
export interface ShareGroupDescription
  extends Required<Omit<ShareGroupConfig, keyof ShareGroupControls>>,
    ShareGroupControls {
  /** The group id. */
  readonly groupId: string;
  /** Broker id of the coordinator. */
  readonly coordinatorId: number;
  /** The settings that an operator has set for the group. */
  readonly config: ShareGroupConfig;
  /** The connected consumers. */
  readonly members: readonly ShareGroupMemberDescription[];
  /** The group's progress in each partition. */
  readonly partitions: readonly ShareGroupPartitionDescription[];
}

/** The offset at which a share group starts in a partition. */
export interface ShareGroupStart extends TopicPartition {
  /** The offset of the first record to deliver. */
  readonly startOffset: number;
}

const ORDERS = { key: v1.ShareOrder.KEY, none: v1.ShareOrder.NONE };
const ISOLATION_LEVELS = {
  read_committed: v1.IsolationLevel.READ_COMMITTED,
  read_uncommitted: v1.IsolationLevel.READ_UNCOMMITTED,
};

/** The value of group.share.partition.max.record.locks for brokers that do not report it. */
const DEFAULT_RECORD_LOCKS = 2_000;

/** Nodes reject a request that names more groups. */
const MAX_GROUPS_PER_CALL = 1_000;

type Stub = ServiceClient<typeof v1.ShareServiceDefinition>;

/** Administers share groups. Obtain it from `Admin.shareGroups`. */
export class ShareGroupAdmin {
  /** @internal Use `Admin.shareGroups` to obtain an instance. */
  constructor(
    private readonly router: ClusterRouter,
    private readonly timeoutMs: number,
  ) {}

  /** Lists share groups. Rejects if a coordinator does not respond, because the list would be incomplete. */
  async list(): Promise<readonly ShareGroupListing[]> {
    const fetchPage = (page: PageRequest) =>
      this.#call(async (stub, options) => {
        const { groups, errors, nextPageToken } = await stub.listShareGroups(page, options);
        // Throwing retries the call while a coordinator is loading.
        if (errors[0] !== undefined) throw errorFromProto(errors[0]);
        return { items: groups.map(({ groupId, consumers }) => ({ groupId, consumers })), nextPageToken };
      });
    return readAllPages(fetchPage, ({ groupId }) => groupId);
  }

  /** Describes groups, in request order. Rejects with GROUP_ID_NOT_FOUND if one does not exist. */
  async describe(groupIds: readonly string[]): Promise<readonly ShareGroupDescription[]> {
    const groups = await this.#callEach(groupIds, (stub, request, options) =>
      stub.describeShareGroups(request, options),
    );
    return mapResults(groups, toDescription);
  }

  /**
   * Sets start offsets: earlier records count as finished, and all others are delivered again. Rejects with
   * NON_EMPTY_GROUP if the group has consumers.
   */
  async alterOffsets(groupId: string, starts: readonly ShareGroupStart[]): Promise<void> {
    const offsets = starts.map(({ topic, partition, startOffset }) => ({ topic, partition, startOffset }));
    await this.#call(async (stub, options) => {
      const { error } = await stub.alterShareGroupOffsets({ groupId, offsets }, options);
      if (error !== undefined) throw errorFromProto(error);
    });
  }

  /**
   * Replaces the operator's settings for a group, including for connected consumers. Creates the group if necessary.
   * `paused`, `maxRecordsPerSecond` and `filter` change only if they are given.
   */
  async alterConfig(groupId: string, given: ShareGroupConfig): Promise<void> {
    const { order, autoOffsetReset, isolationLevel, maxRecordLocks, filter, ...numbers } = given;
    if (filter !== undefined && !isRecordFilter(filter))
      throw new BarnabasError('INVALID_CONFIG', 'filter must be an object with `key`, `keyPrefix` or `headers`');
    const wireFilter = filter && toWireFilter(filter);
    const config = v1.ShareGroupSettings.create({
      ...numbers,
      ...(order === undefined ? {} : { order: ORDERS[order] }),
      ...(autoOffsetReset === undefined ? {} : shareResetToProto(autoOffsetReset)),
      ...(isolationLevel === undefined ? {} : { isolationLevel: ISOLATION_LEVELS[isolationLevel] }),
      ...(maxRecordLocks === undefined ? {} : { partitionMaxRecordLocks: maxRecordLocks }),
      ...(filter === undefined ? {} : { filter: wireFilter ?? v1.RecordFilter.create() }),
    });
    await this.#call(async (stub, options) => {
      const { error } = await stub.alterShareGroupConfig({ groupId, config }, options);
      if (error !== undefined) throw errorFromProto(error);
    });
    if (!config.paused && !config.maxRecordsPerSecond && wireFilter === undefined) return;
    // A node of 0.3.0 silently drops these fields.
    const [stored] = await this.describe([groupId]);
    if ((stored?.paused ?? stored?.maxRecordsPerSecond ?? stored?.filter) !== undefined) return;
    throw new BarnabasError(
      'UNSUPPORTED_VERSION',
      `The cluster ignored the pause, rate or filter of share group ${groupId}. Upgrade all nodes, then run "barnabas features upgrade".`,
    );
  }

  /** Deletes groups and their progress. Rejects with NON_EMPTY_GROUP if a group has consumers. */
  async delete(groupIds: readonly string[]): Promise<void> {
    const groups = await this.#callEach(groupIds, (stub, request, options) => stub.deleteShareGroups(request, options));
    mapResults(groups, () => undefined);
  }

  /**
   * Delivers the group's dead letters to it again, and resolves with their number. A later call redrives only new dead
   * letters. Requests whose callers have given up are skipped; `redriveDeadLetters` reports them, and takes a selection.
   * Below `queue.version` 1, the records are appended to their topics again, where only share groups skip them.
   */
  async redrive(groupId: string): Promise<number> {
    try {
      return (await redrivePages((run) => this.#call(run), groupId, 'all', false)).count;
    } catch (error) {
      if (!(error instanceof BarnabasError) || error.errorName !== 'UNSUPPORTED_VERSION') throw error;
    }
    return redrive(groupId, {
      router: this.router,
      admin: this,
      timeoutMs: this.timeoutMs,
      call: (run) => this.#call(run),
    });
  }

  /** @internal For the functions in share-group-state.ts and share-operations.ts. */
  static call<T>(groups: ShareGroupAdmin, run: (stub: Stub, options: CallOptions) => Promise<T>): Promise<T> {
    return groups.#call(run);
  }

  /** Returns a result for each group, in order. */
  async #callEach<Result extends { readonly error?: v1.Error | undefined }>(
    groupIds: readonly string[],
    send: (stub: Stub, request: { groupIds: string[] }, options: CallOptions) => Promise<{ groups: Result[] }>,
  ): Promise<readonly Result[]> {
    const results: Result[] = [];
    for (let start = 0; start < groupIds.length; start += MAX_GROUPS_PER_CALL) {
      const request = { groupIds: groupIds.slice(start, start + MAX_GROUPS_PER_CALL) };
      const { groups } = await this.#call(async (stub, options) => settled(await send(stub, request, options)));
      results.push(...groups);
    }
    return results;
  }

  #call<T>(run: (stub: Stub, options: CallOptions) => Promise<T>): Promise<T> {
    const { timeoutMs } = this;
    return this.router.callAnyNode((node, options) => run(node.client(v1.ShareServiceDefinition), options), {
      timeoutMs,
    });
  }
}

/** Throws if a coordinator is moving or loading, so that the whole call is retried. */
function settled<T extends { readonly groups: readonly { readonly error?: v1.Error | undefined }[] }>(response: T): T {
  for (const { error } of response.groups) {
    const thrown = error === undefined ? undefined : errorFromProto(error);
    if (thrown?.retriable === true) throw thrown;
  }
  return response;
}

function toDescription({
  groupId,
  coordinatorId,
  settings = v1.ShareGroupSettings.create(),
  config,
  members,
  partitions,
}: v1.DescribedShareGroup): ShareGroupDescription {
  const { deliveryCountLimit, recordLockDurationMs, retryBackoffMs = 0, retryBackoffMaxMs, deadLetterTopic } = settings;
  return {
    groupId,
    coordinatorId,
    members,
    config: config === undefined ? {} : toConfig(config),
    ...toControls(settings),
    deliveryCountLimit,
    recordLockDurationMs,
    retryBackoffMs,
    retryBackoffMaxMs,
    deadLetterTopic,
    order: settings.order === v1.ShareOrder.NONE ? 'none' : 'key',
    autoOffsetReset: shareResetOf(settings) ?? 'earliest',
    isolationLevel: isolationOf(settings.isolationLevel) ?? 'read_committed',
    maxRecordLocks: settings.partitionMaxRecordLocks ?? DEFAULT_RECORD_LOCKS,
    partitions: partitions
      .map(({ oldestTimestampMs, ...partition }) => ({ ...partition, oldestTimestamp: oldestTimestampMs }))
      .sort((one, other) =>
        one.topic === other.topic ? one.partition - other.partition : one.topic < other.topic ? -1 : 1,
      ),
  };
}

/** Includes only the settings that were set explicitly. */
function toConfig({ order, retryBackoffMs, ...rest }: v1.ShareGroupSettings): ShareGroupConfig {
  const [autoOffsetReset, isolationLevel] = [shareResetOf(rest), isolationOf(rest.isolationLevel)];
  const { deliveryCountLimit, recordLockDurationMs, retryBackoffMaxMs, deadLetterTopic } = rest;
  return {
    ...(deliveryCountLimit === 0 ? {} : { deliveryCountLimit }),
    ...(recordLockDurationMs === 0 ? {} : { recordLockDurationMs }),
    ...(retryBackoffMs === undefined ? {} : { retryBackoffMs }),
    ...(retryBackoffMaxMs === 0 ? {} : { retryBackoffMaxMs }),
    ...(deadLetterTopic === '' ? {} : { deadLetterTopic }),
    ...(order === v1.ShareOrder.UNSPECIFIED ? {} : { order: order === v1.ShareOrder.NONE ? 'none' : 'key' }),
    ...(autoOffsetReset && { autoOffsetReset }),
    ...(isolationLevel && { isolationLevel }),
    ...(rest.partitionMaxRecordLocks ? { maxRecordLocks: rest.partitionMaxRecordLocks } : {}),
    ...toControls(rest),
  };
}

function toControls(settings: Pick<v1.ShareGroupSettings, keyof ShareGroupControls>): ShareGroupControls {
  const { paused, maxRecordsPerSecond, filter } = settings;
  return {
    ...(paused ? { paused } : {}),
    ...(maxRecordsPerSecond ? { maxRecordsPerSecond } : {}),
    ...(filter && { filter: fromWireFilter(filter) }),
  };
}

function isolationOf(level: v1.IsolationLevel | undefined): ShareGroupConfig['isolationLevel'] {
  if (level === undefined || level === v1.IsolationLevel.UNSPECIFIED) return undefined;
  return level === v1.IsolationLevel.READ_UNCOMMITTED ? 'read_uncommitted' : 'read_committed';
}
