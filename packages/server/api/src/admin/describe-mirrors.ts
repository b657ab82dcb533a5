/**
 * AdminService/DescribeMirrors for brokers and gateways. Combines the links and mirror topics in the metadata log with
 * the result of each link coordinator's last check of the source cluster. An unreachable coordinator is reported in the
 * link's problems.
 *
 * Errors: RESOURCE_NOT_FOUND for an unknown link, BROKER_NOT_AVAILABLE until this node has metadata.
 */
import { mapPaced } from '@barnabas/common/system';
import { InvariantError } from '@barnabas/common';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { CallContext, Connector } from '@barnabas/rpc';
import type { MetadataImage, MetadataSource, PartitionImage, TopicImage } from '@barnabas/metadata';
import { assertLoaded, divergenceOf, mirrorSourceMessage, mirrorTopicMessage } from '@barnabas/metadata';
import { callBroker, isForwarded } from '../forwarding.js';

export type LinkStatus = Pick<v1.MirrorLink, 'sourceClusterId' | 'problems' | 'commitsAgeMs'>;

/** Links that this broker coordinates. */
export interface LocalLinks {
  /** node.id of this broker. */
  readonly brokerId: number;
  status(link: string): LinkStatus;
  /**
   * Returns the topics that cannot follow the other cluster, with reasons. Rejects if that cluster does not respond.
   */
  cannotFollow(link: string, topics: readonly string[]): Promise<ReadonlyMap<string, BarnabasError>>;
}

export interface DescribeMirrorsOptions {
  readonly source: MetadataSource;
  readonly connector: Connector;
  readonly interBrokerListener?: string | undefined;
  /** Absent on a gateway. */
  readonly links?: LocalLinks | undefined;
}

/** Returns the broker that coordinates a link, or -1 if none is serving. Nodes with the same image agree on it. */
export function mirrorCoordinatorOf({ brokers }: MetadataImage, link: string): number {
  const serving = [...brokers.values()].filter(({ fenced, inControlledShutdown }) => !fenced && !inControlledShutdown);
  const ids = serving.map(({ id }) => id).sort((one, other) => one - other);
  let hash = 0;
  for (let index = 0; index < link.length; index++) hash = (hash * 31 + link.charCodeAt(index)) % 65_521;
  return ids[hash % ids.length] ?? -1;
}

export async function describeMirrors(
  options: DescribeMirrorsOptions,
  { links: requested }: v1.DescribeMirrorsRequest,
  context: CallContext,
): Promise<v1.DescribeMirrorsResponse> {
  const { image } = options.source;
  assertLoaded(image);
  const known = [...image.configs.mirrors.keys()].sort();
  const missing = requested.find((name) => !known.includes(name));
  if (missing !== undefined) {
    throw new BarnabasError('RESOURCE_NOT_FOUND', `Link ${JSON.stringify(missing)} does not exist`, { link: missing });
  }
  const names = requested.length === 0 ? known : known.filter((name) => requested.includes(name));
  const links = await mapPaced(names, (name) => describeLink(options, image, name, context));
  const topics = [...image.topics.values()].filter(
    ({ mirror }) => mirror !== undefined && (requested.length === 0 || requested.includes(mirror.link)),
  );
  return { links, topics: topics.sort((one, other) => (one.name < other.name ? -1 : 1)).flatMap(describeTopic) };
}

async function describeLink(
  options: DescribeMirrorsOptions,
  image: MetadataImage,
  name: string,
  context: CallContext,
): Promise<v1.MirrorLink> {
  const configs = Object.fromEntries(image.configs.of({ type: 'mirror', name }));
  const coordinatorId = mirrorCoordinatorOf(image, name);
  return { name, configs, coordinatorId, ...(await statusOf(options, coordinatorId, name, context)) };
}

async function statusOf(
  { source, connector, interBrokerListener, links }: DescribeMirrorsOptions,
  coordinatorId: number,
  name: string,
  context: CallContext,
): Promise<LinkStatus> {
  if (links !== undefined && (links.brokerId === coordinatorId || isForwarded(context))) return links.status(name);
  const broker = source.image.brokers.get(coordinatorId);
  if (broker === undefined) return { sourceClusterId: '', problems: ['no broker is available to coordinate the link'] };
  try {
    const response = await callBroker(
      { connector, broker, interBrokerListener, context },
      v1.AdminServiceDefinition,
      (client, call) => client.describeMirrors({ links: [name] }, call),
    );
    const [link] = response.links;
    const { sourceClusterId = '', problems = [], commitsAgeMs } = link ?? {};
    return { sourceClusterId, problems, commitsAgeMs };
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    const reason = toBarnabasError(error).message;
    return {
      sourceClusterId: '',
      problems: [`the link's coordinator, broker ${coordinatorId}, did not respond: ${reason}`],
    };
  }
}

function describeTopic({ id: topicId, name: topic, mirror, partitions }: TopicImage): v1.MirrorTopic[] {
  if (mirror === undefined) return [];
  const { state } = mirrorTopicMessage(topicId, mirror);
  return [
    {
      topic,
      topicId,
      state,
      source: mirrorSourceMessage(mirror),
      partitions: partitions.map(describePartition),
    },
  ];
}

function describePartition({ mirror: state }: PartitionImage): v1.MirrorPartition {
  const cut = divergenceOf(state);
  const promotedOffset = state?.promotion?.offset ?? -1;
  return {
    sourceEpochs: (state?.sourceEpochs ?? []).map((epoch) => ({ ...epoch })),
    promotedLeaderEpoch: state?.promotedLeaderEpoch ?? -1,
    cutOffset: cut?.offset ?? -1,
    cutEndOffset: cut?.endOffset ?? -1,
    cutLeaderEpoch: cut?.leaderEpoch ?? -1,
    ...(promotedOffset >= 0 && { promotedOffset }),
  };
}
