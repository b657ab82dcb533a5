/**
 * The share coordinator requests that Kafka brokers and mirrors send, which read and write a group's state per
 * partition, implemented on ShareService. In Barnabas the group's coordinator delivers the records itself. The state
 * therefore has no epochs to fence a writer, a partition needs no initialization, and a group can be modified only
 * while it has no consumers.
 */
import { BarnabasError, CLUSTER_NAME, errorFromProto, v1 } from '@barnabas/protocol';
import { DONE, told } from '../listener/answering.js';
import type { Answer } from '../listener/answering.js';
import { numbered } from '../listener/apis.js';
import type { AdministrationPorts } from '../listener/apis.js';
import { AVAILABLE, batchesOf, withBatches } from '../messages/share-batches.js';
import type { ShareBatch } from '../messages/share-batches.js';
import type { KEYS } from '../messages/table.js';

type PartitionState = v1.ShareGroupPartitionState;

interface StateRequest<P> {
  readonly groupId: string;
  readonly topics: readonly { readonly topicId: string; readonly partitions: readonly P[] }[];
}

/** The start offset of a partition that the group has not started to consume. */
const NOT_BEGUN = -1;
/** The limit on offsets that one request writes per partition: ten times what a coordinator tracks. */
const MAX_OFFSETS = 1_000_000;

export const readShareState: Answer<typeof KEYS.readShareGroupState> = (ports, request) =>
  forEachPartition(ports, request, (state) => ({
    startOffset: state.startOffset,
    stateBatches: batchesOf(state.pages),
  }));

export const summarizeShareState: Answer<typeof KEYS.readShareGroupStateSummary> = (ports, request) =>
  forEachPartition(ports, request, (state) => {
    const complete = batchesOf(state.pages).filter(({ deliveryState }) => deliveryState !== AVAILABLE);
    const deliveryCompleteCount = state.startOffset === NOT_BEGUN ? -1 : offsetsIn(complete);
    return { startOffset: state.startOffset, deliveryCompleteCount };
  });

export const initializeShareState: Answer<typeof KEYS.initializeShareGroupState> = (ports, request) =>
  forEachPartition(ports, request, (state, { startOffset }, write) => write({ ...state, startOffset, pages: [] }));

export const deleteShareState: Answer<typeof KEYS.deleteShareGroupState> = (ports, request) =>
  forEachPartition(ports, request, (state, _asked, write) =>
    state.startOffset === NOT_BEGUN ? {} : write({ ...state, startOffset: NOT_BEGUN, pages: [] }),
  );

export const writeShareState: Answer<typeof KEYS.writeShareGroupState> = (ports, request) =>
  forEachPartition(ports, request, (state, asked, write) => {
    const startOffset = Math.max(state.startOffset, asked.startOffset);
    if (startOffset === NOT_BEGUN) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        'The share group has no state for this partition yet. Specify a start offset.',
      );
    }
    return write({ ...state, startOffset, pages: withBatches(state.pages, checked(asked.stateBatches)) });
  });

/** Handles the partitions sequentially. An error that `answer` throws becomes that partition's error. */
async function forEachPartition<P extends { readonly partition: number }, R extends object>(
  { channel, cluster, permits }: AdministrationPorts,
  { groupId, topics }: StateRequest<P>,
  answer: (state: PartitionState, asked: P, write: (state: PartitionState) => Promise<object>) => R | Promise<R>,
) {
  const client = channel.client(v1.ShareServiceDefinition);
  let reading: Promise<v1.ShareGroupState> | undefined;
  const read = async (): Promise<v1.ShareGroupState> => {
    if (!permits({ operation: 'CLUSTER_ACTION', resourceType: 'CLUSTER', resourceName: CLUSTER_NAME })) {
      throw new BarnabasError(
        'CLUSTER_AUTHORIZATION_FAILED',
        'Access to share group state requires the CLUSTER_ACTION permission',
      );
    }
    const { state, error } = await client.readShareGroupState({ groupId });
    if (error !== undefined && error.code !== v1.ErrorCode.GROUP_ID_NOT_FOUND) throw errorFromProto(error);
    return state ?? v1.ShareGroupState.create({ groupId });
  };
  const answerFor = async (topicId: string, asked: P): Promise<R> => {
    const group = await (reading ??= read());
    const { partition } = asked;
    const topic = cluster.metadata.topicName(topicId);
    if (partition < 0)
      throw new BarnabasError('INVALID_REQUEST', `The partition must be 0 or greater, not ${partition}`);
    if (topic === undefined || partition >= cluster.metadata.partitionsOf(topic)) {
      throw new BarnabasError(
        'UNKNOWN_TOPIC_OR_PARTITION',
        `Partition ${partition} of the topic with ID ${topicId} does not exist`,
      );
    }
    const known = group.partitions.find((one) => one.topicId === topicId && one.partition === partition);
    return answer(known ?? { topic, topicId, partition, startOffset: NOT_BEGUN, pages: [] }, asked, async (next) => {
      const { error } = await client.writeShareGroupState({ state: { ...group, partitions: [next] } });
      if (error !== undefined) throw errorFromProto(error);
      return {};
    });
  };
  const results = [];
  for (const { topicId, partitions: asked } of topics) {
    const partitions = [];
    for (const one of asked) {
      const outcome = await answerFor(topicId, one).then(
        (fields) => ({ ...fields, ...DONE }),
        (error: unknown) => told(numbered(error)),
      );
      partitions.push({ partition: one.partition, ...outcome });
    }
    results.push({ topicId, partitions });
  }
  return { results };
}

function checked(batches: readonly ShareBatch[]): readonly ShareBatch[] {
  const isSound = ({ firstOffset, lastOffset }: ShareBatch): boolean => firstOffset >= 0 && firstOffset <= lastOffset;
  if (batches.every(isSound) && offsetsIn(batches) <= MAX_OFFSETS) return batches;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `Each state batch must have 0 <= first offset <= last offset, and the batches can cover at most ${MAX_OFFSETS} offsets in total`,
  );
}

const offsetsIn = (batches: readonly ShareBatch[]): number =>
  batches.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1, 0);
