/**
 * barnabas.v1.ShareService for the share groups that this broker coordinates. Nodes forward calls here through
 * RoutedShares in @barnabas/api/subscribe.
 *
 * Errors are returned in the response body: those of share/core, coordinator-runtime.ts and coordinator.ts.
 */
import { mapPaced } from '@barnabas/common/system';
import { listOffsets } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import type { InvariantError, Random } from '@barnabas/common';
import { BarnabasError, v1, GROUP_ORDER, takeVisiblePage } from '@barnabas/protocol';
import type { AuthorizedList } from '@barnabas/protocol';
import type { Handlers } from '@barnabas/rpc';
import { errorOf } from '../coordinator/request-outcome.js';
import { DISCARD_POSITION, topicIdOf } from './core/index.js';
import type { GroupState, ShareGroup, SharePartition, ShareSettings } from './core/index.js';
import type { ShareCoordinator } from './share-coordinator.js';
import { depthLookups } from './queue-depth.js';
import { ShareSession } from './share-session.js';
import { totalsOf } from './share-totals.js';
import { notServingError } from '../lifecycle/not-available.js';

export interface ShareServiceParts {
  /** Undefined before the broker serves, and once it stops. */
  readonly coordinator: () => ShareCoordinator | undefined;
  readonly router: ClusterRouter;
  readonly random: Random;
  /** broker.session.timeout.ms. */
  readonly sessionTimeoutMs: () => number;
  readonly onFault: (fault: InvariantError) => void;
}

const END_OFFSETS_MS = 5_000;

export function localShares(parts: ShareServiceParts): Handlers<typeof v1.ShareServiceDefinition> {
  const now = (): ShareCoordinator => {
    const coordinator = parts.coordinator();
    if (coordinator !== undefined) return coordinator;
    throw notServingError();
  };
  const lettersOf = async (groupId: string) => (await now().runnerFor(groupId)).openLetters;
  return {
    shareConsume: (stream, context) => void new ShareSession(stream, context, { ...parts, coordinator: now() }),
    listShareGroups: (request) => list(request, now(), parts.router),
    describeShareGroups: async ({ groupIds }) => ({
      groups: await mapPaced(groupIds, (groupId) => describe(groupId, now(), parts.router)),
    }),
    alterShareGroupOffsets: async (request) => ({ error: await errorFrom(() => alter(request, now())) }),
    alterShareGroupConfig: async ({ groupId, config = v1.ShareGroupSettings.create() }) => ({
      error: await errorFrom(async () => {
        const runner = await now().runnerFor(groupId);
        await runner.request((shard, _now, image) => shard.alterConfig(groupId, config, image));
      }),
    }),
    deleteShareGroups: async ({ groupIds }) => ({
      groups: await mapPaced(groupIds, async (groupId) => ({
        groupId,
        error: await errorFrom(async () => {
          const runner = await now().runnerFor(groupId);
          await runner.request((shard) => shard.delete(groupId));
        }),
      })),
    }),
    readShareGroupState: async ({ groupId }) => {
      try {
        const coordinator = now();
        const runner = await coordinator.runnerFor(groupId);
        const state = await runner.request((shard) => shard.readState(groupId));
        return { state: stateToProto(state, coordinator), error: undefined };
      } catch (error) {
        return { state: undefined, error: errorOf(error) };
      }
    },
    writeShareGroupState: async ({ state = v1.ShareGroupState.create() }) => ({
      error: await errorFrom(async () => {
        const coordinator = now();
        const written = stateFromProto(state, coordinator);
        const runner = await coordinator.runnerFor(state.groupId);
        await runner.request((shard, _now, image) => shard.writeState(written, image));
      }),
    }),
    pauseShareGroup: async ({ groupId, paused }) => ({
      error: await errorFrom(async () => {
        const runner = await now().runnerFor(groupId);
        await runner.request((shard, _now, image) => shard.pause(groupId, paused, image));
      }),
    }),
    listDeadLetters: (request) =>
      responseOf(v1.ListDeadLettersResponse, async () => (await lettersOf(request.groupId)).list(request)),
    redriveDeadLetters: ({ groupId, selection = v1.DeadLetterSelection.create(), includeRequests }) =>
      responseOf(v1.RedriveDeadLettersResponse, async () => {
        const { closed, ...page } = await (await lettersOf(groupId)).close(groupId, selection, { includeRequests });
        return { ...page, redriven: closed };
      }),
    discardDeadLetters: ({ groupId, selection = v1.DeadLetterSelection.create() }) =>
      responseOf(v1.DiscardDeadLettersResponse, async () => {
        const { closed, ...page } = await (await lettersOf(groupId)).close(groupId, selection, 'discard');
        return { ...page, discarded: closed };
      }),
  };
}

async function responseOf<T>(type: { create(): T }, run: () => Promise<Omit<NoInfer<T>, 'error'>>): Promise<T> {
  try {
    return { ...type.create(), ...(await run()) };
  } catch (error) {
    return { ...type.create(), error: errorOf(error) };
  }
}

async function errorFrom(run: () => Promise<void>): Promise<v1.Error | undefined> {
  try {
    await run();
    return undefined;
  } catch (error) {
    return errorOf(error);
  }
}

async function list(
  request: AuthorizedList<v1.ListShareGroupsRequest>,
  coordinator: ShareCoordinator,
  router: ClusterRouter,
): Promise<v1.ListShareGroupsResponse> {
  const errors: v1.Error[] = [];
  const byShard = await Promise.all(
    coordinator.runners().map(async (running): Promise<ShareGroup[]> => {
      try {
        if (running.kind === 'none') throw running.error;
        return await running.runner.request((shard) => ({ records: [], response: [...shard.groups()] }));
      } catch (error) {
        errors.push(errorOf(error));
        return [];
      }
    }),
  );
  const { withTotals = false, totalsGroupId } = request;
  const { items: groups, nextPageToken } = takeVisiblePage(byShard.flat(), request, GROUP_ORDER);
  const summed = withTotals ? groups.filter(({ groupId }) => groupId === (totalsGroupId ?? groupId)) : [];
  const parts = { router, image: coordinator.image, isDetailed: totalsGroupId !== undefined };
  const totals = summed.length === 0 ? [] : await totalsOf(summed, parts);
  const byGroup = new Map(summed.map((group, index) => [group, totals[index]]));
  return {
    groups: groups.map((group) => ({
      groupId: group.groupId,
      consumers: group.members.size,
      totals: byGroup.get(group),
    })),
    errors,
    nextPageToken,
  };
}

async function alter(request: v1.AlterShareGroupOffsetsRequest, coordinator: ShareCoordinator): Promise<void> {
  const { groupId, offsets } = request;
  const starts = offsets.map((start) => checkedStart(start, coordinator));
  const runner = await coordinator.runnerFor(groupId);
  await runner.request((shard) => shard.alterOffsets(groupId, starts));
}

function checkedStart({ topic, partition, startOffset }: v1.ShareGroupOffset, { image }: ShareCoordinator) {
  const topicId = topicIdOf(topic, image);
  const count = image.topics.withId(topicId)?.partitions.length ?? 0;
  if (partition < 0 || partition >= count) {
    throw new BarnabasError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `Topic ${topic} has no partition ${partition} (its partition count is ${count})`,
    );
  }
  if (startOffset < DISCARD_POSITION) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `An offset must be non-negative or ${DISCARD_POSITION}, not ${startOffset}`,
    );
  }
  return { topicId, partition, startOffset };
}

function stateToProto(state: GroupState, { image }: ShareCoordinator): v1.ShareGroupState {
  const { groupId, settings, config, isMirrored } = state;
  const partitions = state.partitions.flatMap(
    ({ topicId, partition, startOffset, pages, deadLetters, redriven = [] }) => {
      const topic = image.topics.withId(topicId)?.name;
      const records = [...redriven].flatMap(([offset, { letterTopicId, letterPartition, letterOffset, ...rest }]) => {
        const deadLetterTopic = image.topics.withId(letterTopicId)?.name;
        const deadLetter = { partition: letterPartition, offset: letterOffset };
        return deadLetterTopic === undefined ? [] : [{ ...rest, offset, deadLetterTopic, deadLetter }];
      });
      records.sort((one, other) => one.offset - other.offset);
      const more = { deadLetters, redriven: records.length === 0 ? undefined : { records } };
      return topic === undefined ? [] : [{ topic, topicId, partition, startOffset, pages: [...pages], ...more }];
    },
  );
  partitions.sort((one, other) =>
    one.topic === other.topic ? one.partition - other.partition : one.topic < other.topic ? -1 : 1,
  );
  return { groupId, settings, config, partitions, mirrored: isMirrored || undefined };
}

function stateFromProto(state: v1.ShareGroupState, coordinator: ShareCoordinator): GroupState {
  const { groupId, settings, config, mirrored = false } = state;
  const partitions = state.partitions.map((partition) => ({
    groupId,
    ...checkedStart(partition, coordinator),
    pages: partition.pages,
    deadLetters: partition.deadLetters || undefined,
    redriven: new Map(partition.redriven?.records.map((record) => redrivenFromProto(record, coordinator))),
  }));
  return { groupId, settings, config, isMirrored: mirrored, partitions };
}

function redrivenFromProto(record: v1.RedrivenRecord, coordinator: ShareCoordinator) {
  const { offset, deadLetterTopic: topic, deadLetter, redrivenMs, tried } = record;
  const { partition = 0, offset: letterOffset = -1 } = deadLetter ?? {};
  if (offset < 0 || letterOffset < 0)
    throw new BarnabasError('INVALID_REQUEST', 'A redriven record and its dead letter must have non-negative offsets');
  const { topicId } = checkedStart({ topic, partition, startOffset: letterOffset }, coordinator);
  return [offset, { letterTopicId: topicId, letterPartition: partition, letterOffset, redrivenMs, tried }] as const;
}

async function describe(
  groupId: string,
  coordinator: ShareCoordinator,
  router: ClusterRouter,
): Promise<v1.DescribedShareGroup> {
  try {
    const runner = await coordinator.runnerFor(groupId);
    const group = await runner.request((shard) => shard.describe(groupId));
    return {
      groupId,
      coordinatorId: coordinator.nodeId,
      settings: settingsToProto(group.settings),
      config: group.config,
      error: undefined,
      members: [...group.members.values()].map(({ memberId, clientId, topicIds, held }) => ({
        memberId,
        clientId,
        inFlight: held.size,
        topics: topicIds.map((id) => coordinator.image.topics.withId(id)?.name ?? id),
      })),
      partitions: await describePartitions(group, coordinator, router),
    };
  } catch (error) {
    return { ...v1.DescribedShareGroup.create({ groupId, coordinatorId: -1 }), error: errorOf(error) };
  }
}

async function describePartitions(
  group: ShareGroup,
  coordinator: ShareCoordinator,
  router: ClusterRouter,
): Promise<v1.ShareGroupPartition[]> {
  const lookups = depthLookups(group, coordinator.image);
  const options = { isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED, timeoutMs: END_OFFSETS_MS };
  const find = (query: 'ahead' | 'all') =>
    listOffsets(
      router,
      lookups.map((lookup) => lookup[query]),
      options,
    ).catch(() => []);
  const [ends, totals] = await Promise.all([
    find('ahead'),
    lookups.some((one) => one.hasUnfinished) ? find('all') : [],
  ]);
  return lookups.map(({ topic, partition, depth }, index) =>
    describePartition(topic, partition, ends[index]?.offset ?? -1, depth(ends[index], totals[index])),
  );
}

function describePartition(
  topic: string,
  partition: SharePartition,
  endOffset: number,
  depth: number,
): v1.ShareGroupPartition {
  const { startOffset, acquired, waiting, oldestTimestampMs } = partition;
  return {
    topic,
    partition: partition.sharePartition.partition,
    startOffset,
    endOffset,
    depth,
    inFlight: acquired,
    waiting,
    oldestTimestampMs,
  };
}

function settingsToProto(settings: ShareSettings): v1.ShareGroupSettings {
  const { deliveryCountLimit, recordLockDurationMs, retryBackoffMs, retryBackoffMaxMs, deadLetterTopic } = settings;
  return {
    deliveryCountLimit,
    recordLockDurationMs,
    retryBackoffMs,
    retryBackoffMaxMs,
    deadLetterTopic,
    order: settings.ordersByKey ? v1.ShareOrder.KEY : v1.ShareOrder.NONE,
    ...startToProto(settings.start),
    isolationLevel: settings.readsUncommitted ? v1.IsolationLevel.READ_UNCOMMITTED : v1.IsolationLevel.READ_COMMITTED,
    partitionMaxRecordLocks: settings.maxRecordLocks,
    paused: settings.isPaused || undefined,
    maxRecordsPerSecond: settings.maxRecordsPerSecond === Infinity ? undefined : settings.maxRecordsPerSecond,
    filter: settings.filter,
  };
}

function startToProto(
  start: ShareSettings['start'],
): Pick<v1.ShareGroupSettings, 'autoOffsetReset' | 'autoOffsetResetDurationMs'> {
  if (start === 'earliest') return { autoOffsetReset: v1.ShareOffsetReset.EARLIEST };
  if (start === 'latest') return { autoOffsetReset: v1.ShareOffsetReset.LATEST };
  return { autoOffsetReset: v1.ShareOffsetReset.BY_DURATION, autoOffsetResetDurationMs: start.maxAgeMs };
}
