/**
 * AdminService/DescribeReplicas for brokers and gateways. Only a partition's leader knows the progress of its replicas,
 * so the contacted node queries all leaders in parallel and describes the partitions that it leads itself. A forwarded
 * call is not forwarded again.
 *
 * Errors per partition: UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION, LEADER_NOT_AVAILABLE,
 * NOT_LEADER_OR_FOLLOWER (leadership just moved; retry), and any error from the call to the leader. The whole request
 * fails with INVALID_REQUEST (too many topics), or with BROKER_NOT_AVAILABLE until this node has metadata.
 */
import { InvariantError } from '@barnabas/common';
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { CallContext, Connector } from '@barnabas/rpc';
import { assertLoaded, NO_LEADER } from '@barnabas/metadata';
import type { MetadataImage, MetadataSource, PartitionImage } from '@barnabas/metadata';
import { callBroker, isForwarded } from '../forwarding.js';
import { missingTopic } from '../metadata/views.js';

/** Describes the partitions that this broker leads. */
export interface LocalReplicas {
  /** node.id of this broker. */
  readonly brokerId: number;
  /**
   * Returns replica progress for the given partitions, in order. Every entry must list its partitions. A partition that
   * this broker does not lead gets NOT_LEADER_OR_FOLLOWER.
   */
  describe(
    topics: readonly v1.TopicPartitions[],
  ): readonly v1.DescribeReplicasResult[] | Promise<readonly v1.DescribeReplicasResult[]>;
}

export interface DescribeReplicasOptions {
  readonly source: MetadataSource;
  readonly connector: Connector;
  /** inter.broker.listener.name, if configured: the listener on which nodes reach brokers. */
  readonly interBrokerListener?: string | undefined;
  /** Absent on a gateway. */
  readonly replicas?: LocalReplicas | undefined;
}

const MAX_TOPICS = 10_000;

export async function describeReplicas(
  options: DescribeReplicasOptions,
  request: v1.DescribeReplicasRequest,
  context: CallContext,
): Promise<v1.DescribeReplicasResponse> {
  const { image } = options.source;
  assertLoaded(image);
  if (request.topics.length > MAX_TOPICS) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A request can list at most ${MAX_TOPICS} topics. Leave the list empty for all topics.`,
    );
  }
  const requested = partitionsOf(image, request.topics);
  const here = isForwarded(context) ? requested.known : requested.known.filter(({ state }) => isOwn(options, state));
  const elsewhere = isForwarded(context) ? [] : requested.known.filter(({ state }) => !isOwn(options, state));
  const responses = await Promise.all([describeLocally(options, here), ...queryLeaders(options, elsewhere, context)]);
  return { results: [...requested.failed, ...responses.flat()].sort(byPartition) };
}

interface RequestedPartition {
  readonly topic: string;
  readonly partition: number;
  readonly state: PartitionImage;
}

/** Splits the requested partitions into known ones and error results for unknown ones. */
function partitionsOf(
  image: MetadataImage,
  topics: readonly v1.TopicPartitions[],
): { readonly known: readonly RequestedPartition[]; readonly failed: readonly v1.DescribeReplicasResult[] } {
  const known = new Map<string, RequestedPartition>();
  const rejected: v1.DescribeReplicasResult[] = [];
  const names =
    topics.length > 0 ? topics : [...image.topics.values()].map(({ name }) => ({ topic: name, partitions: [] }));
  for (const { topic, partitions } of names) {
    const found = image.topics.named(topic);
    if (found === undefined) {
      const error = missingTopic(topic);
      for (const partition of partitions.length > 0 ? partitions : [-1])
        rejected.push(errorResult(topic, partition, error));
      continue;
    }
    for (const partition of partitions.length > 0 ? partitions : found.partitions.keys()) {
      const state = found.partitions[partition];
      if (state !== undefined) known.set(`${partition}/${topic}`, { topic, partition, state });
      else rejected.push(errorResult(topic, partition, missingPartition(topic, partition)));
    }
  }
  return { known: [...known.values()], failed: rejected };
}

function isOwn({ replicas }: DescribeReplicasOptions, { leader }: PartitionImage): boolean {
  return replicas !== undefined && leader === replicas.brokerId;
}

async function describeLocally(
  { replicas }: DescribeReplicasOptions,
  requested: readonly RequestedPartition[],
): Promise<readonly v1.DescribeReplicasResult[]> {
  if (requested.length === 0) return [];
  if (replicas !== undefined) return replicas.describe(byTopic(requested));
  return requested.map((asked) =>
    resultFromMetadata(
      asked,
      new BarnabasError('NOT_LEADER_OR_FOLLOWER', 'This node is not the leader of any partition'),
    ),
  );
}

function queryLeaders(
  options: DescribeReplicasOptions,
  requested: readonly RequestedPartition[],
  context: CallContext,
): readonly Promise<readonly v1.DescribeReplicasResult[]>[] {
  const byLeader = new Map<number, RequestedPartition[]>();
  for (const item of requested) {
    const { leader } = item.state;
    const group = byLeader.get(leader);
    if (group === undefined) byLeader.set(leader, [item]);
    else group.push(item);
  }
  return [...byLeader].map(([leader, group]) => queryLeader(options, leader, group, context));
}

async function queryLeader(
  { source, connector, interBrokerListener }: DescribeReplicasOptions,
  leader: number,
  requested: readonly RequestedPartition[],
  context: CallContext,
): Promise<readonly v1.DescribeReplicasResult[]> {
  const broker = source.image.brokers.get(leader);
  if (leader === NO_LEADER || broker === undefined) {
    const noLeader = new BarnabasError(
      'LEADER_NOT_AVAILABLE',
      'The partition has no leader. Check which brokers are running.',
    );
    return requested.map((asked) => resultFromMetadata(asked, noLeader));
  }
  try {
    const { results } = await callBroker(
      { connector, broker, interBrokerListener, context },
      v1.AdminServiceDefinition,
      (client, call) => client.describeReplicas({ topics: byTopic(requested) }, call),
    );
    return completed(requested, results);
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    return requested.map((asked) => resultFromMetadata(asked, toBarnabasError(error)));
  }
}

/** Adds an error for each partition that the leader omitted, so that none is silently missing. */
function completed(
  requested: readonly RequestedPartition[],
  results: readonly v1.DescribeReplicasResult[],
): readonly v1.DescribeReplicasResult[] {
  const responded = new Set(results.map(({ topic, partition }) => `${partition}/${topic}`));
  const missing = requested.filter(({ topic, partition }) => !responded.has(`${partition}/${topic}`));
  const error = new BarnabasError('UNKNOWN_SERVER_ERROR', 'The leader omitted this partition from its response');
  return [...results, ...missing.map((asked) => resultFromMetadata(asked, error))];
}

function byTopic(requested: readonly RequestedPartition[]): v1.TopicPartitions[] {
  const topics = new Map<string, number[]>();
  for (const { topic, partition } of requested) {
    const partitions = topics.get(topic);
    if (partitions === undefined) topics.set(topic, [partition]);
    else partitions.push(partition);
  }
  return [...topics].map(([topic, partitions]) => ({ topic, partitions }));
}

/** Builds an error result with what the metadata shows: the leader and the assigned replicas. */
function resultFromMetadata(
  { topic, partition, state }: RequestedPartition,
  error: BarnabasError,
): v1.DescribeReplicasResult {
  const replicas = state.replicas.map((brokerId) => ({
    brokerId,
    logEndOffset: -1,
    lag: -1,
    caughtUpMs: -1,
    inSync: state.isr.includes(brokerId),
  }));
  const { leader, leaderEpoch } = state;
  return { ...errorResult(topic, partition, error), leader, leaderEpoch, replicas };
}

function errorResult(topic: string, partition: number, error: BarnabasError): v1.DescribeReplicasResult {
  const unknown = { logStartOffset: -1, highWatermark: -1, logEndOffset: -1, replicas: [] };
  return { topic, partition, leader: NO_LEADER, leaderEpoch: -1, ...unknown, error: errorToProto(error) };
}

function missingPartition(topic: string, partition: number): BarnabasError {
  const text = `Topic ${topic} has no partition ${partition}`;
  return new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', text, { topic, partition });
}

function byPartition(one: v1.DescribeReplicasResult, other: v1.DescribeReplicasResult): number {
  if (one.topic !== other.topic) return one.topic < other.topic ? -1 : 1;
  return one.partition - other.partition;
}
