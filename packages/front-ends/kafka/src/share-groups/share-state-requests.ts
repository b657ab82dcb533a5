/**
 * The share coordinator requests that Kafka brokers and mirrors send, which read and write a group's state per
 * partition, implemented on ShareService. In Barnabas the group's coordinator delivers the records itself. The state
 * therefore has no epochs to fence a writer, a partition needs no initialization, and a group can be modified only
 * while it has no consumers.
 */
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import { requireClusterAction } from '../requests/authorized-operations.js';
import { NO_ERROR, codeAndMessageOf, errorFields } from '../requests/request-handler.js';
import type { AdminPorts, RequestHandler } from '../requests/request-handler.js';
import { AVAILABLE, batchesOf, withBatches } from '../messages/share-batches.js';
import type { ShareBatch } from '../messages/share-batches.js';
import type { KEYS } from '../schema/gen/table.js';

type PartitionState = v1.ShareGroupPartitionState;

interface StateRequest<P> {
  readonly groupId: string;
  readonly topics: readonly { readonly topicId: string; readonly partitions: readonly P[] }[];
}

/** The start offset of a partition that the group has not started to consume. */
const NOT_STARTED = -1;
/** The limit on offsets that one request writes per partition: ten times what a coordinator tracks. */
const MAX_OFFSETS = 1_000_000;

export const readShareState: RequestHandler<typeof KEYS.readShareGroupState> = (ports, request) =>
  forEachPartition(ports, request, (state) => ({
    startOffset: state.startOffset,
    stateBatches: batchesOf(state.pages),
  }));

export const summarizeShareState: RequestHandler<typeof KEYS.readShareGroupStateSummary> = (ports, request) =>
  forEachPartition(ports, request, (state) => {
    const complete = batchesOf(state.pages).filter(({ deliveryState }) => deliveryState !== AVAILABLE);
    const deliveryCompleteCount = state.startOffset === NOT_STARTED ? -1 : offsetsIn(complete);
    return { startOffset: state.startOffset, deliveryCompleteCount };
  });

export const initializeShareState: RequestHandler<typeof KEYS.initializeShareGroupState> = (ports, request) =>
  forEachPartition(ports, request, (state, { startOffset }, write) =>
    write({ ...state, startOffset, pages: [], redriven: undefined }),
  );

export const deleteShareState: RequestHandler<typeof KEYS.deleteShareGroupState> = (ports, request) =>
  forEachPartition(ports, request, (state, _request, write) =>
    state.startOffset === NOT_STARTED ? {} : write({ ...state, startOffset: NOT_STARTED, pages: [] }),
  );

export const writeShareState: RequestHandler<typeof KEYS.writeShareGroupState> = (ports, request) =>
  forEachPartition(ports, request, (state, request, write) => {
    const startOffset = Math.max(state.startOffset, request.startOffset);
    if (startOffset === NOT_STARTED) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        'The share group has no state for this partition yet. Specify a start offset.',
      );
    }
    return write({ ...state, startOffset, pages: withBatches(state.pages, checkBatches(request.stateBatches)) });
  });

/** Handles the partitions sequentially. An error that `handler` throws becomes that partition's error. */
async function forEachPartition<P extends { readonly partition: number }, R extends object>(
  { channel, cluster, permits }: AdminPorts,
  { groupId, topics }: StateRequest<P>,
  handler: (state: PartitionState, request: P, write: (state: PartitionState) => Promise<object>) => R | Promise<R>,
) {
  const client = channel.client(v1.ShareServiceDefinition);
  let pendingRead: Promise<v1.ShareGroupState> | undefined;
  const read = async (): Promise<v1.ShareGroupState> => {
    requireClusterAction({ permits }, 'ReadShareGroupState');
    const { state, error } = await client.readShareGroupState({ groupId });
    if (error !== undefined && error.code !== v1.ErrorCode.GROUP_ID_NOT_FOUND) throw errorFromProto(error);
    return state ?? v1.ShareGroupState.create({ groupId });
  };
  const handlePartition = async (topicId: string, request: P): Promise<R> => {
    const group = await (pendingRead ??= read());
    const { partition } = request;
    const topic = cluster.metadata.topicName(topicId);
    if (partition < 0)
      throw new BarnabasError('INVALID_REQUEST', `The partition must be 0 or greater, not ${partition}`);
    if (topic === undefined || partition >= cluster.metadata.partitionsOf(topic)) {
      throw new BarnabasError(
        'UNKNOWN_TOPIC_OR_PARTITION',
        `Partition ${partition} of the topic with ID ${topicId} does not exist`,
      );
    }
    const existingPartition = group.partitions.find(
      (candidate) => candidate.topicId === topicId && candidate.partition === partition,
    );
    return handler(
      existingPartition ?? { topic, topicId, partition, startOffset: NOT_STARTED, pages: [] },
      request,
      async (next) => {
        const { error } = await client.writeShareGroupState({ state: { ...group, partitions: [next] } });
        if (error !== undefined) throw errorFromProto(error);
        return {};
      },
    );
  };
  const results = [];
  for (const { topicId, partitions: requested } of topics) {
    const partitions = [];
    for (const requestedPartition of requested) {
      const outcome = await handlePartition(topicId, requestedPartition).then(
        (fields) => ({ ...fields, ...NO_ERROR }),
        (error: unknown) => errorFields(codeAndMessageOf(error)),
      );
      partitions.push({ partition: requestedPartition.partition, ...outcome });
    }
    results.push({ topicId, partitions });
  }
  return { results };
}

function checkBatches(batches: readonly ShareBatch[]): readonly ShareBatch[] {
  const isValid = ({ firstOffset, lastOffset }: ShareBatch): boolean => firstOffset >= 0 && firstOffset <= lastOffset;
  if (batches.every(isValid) && offsetsIn(batches) <= MAX_OFFSETS) return batches;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `Each state batch must have 0 <= first offset <= last offset, and the batches can cover at most ${MAX_OFFSETS} offsets in total`,
  );
}

const offsetsIn = (batches: readonly ShareBatch[]): number =>
  batches.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1, 0);
