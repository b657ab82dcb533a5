/** Lists topics without their partitions. See share-group-state.ts for why these are functions and not methods. */
import { TopicSummarizer } from '@barnabas/common';
import type { BrokerShare, PartitionSummary } from '@barnabas/common';
import { readAllPages, v1 } from '@barnabas/protocol';
import type { PageRequest } from '@barnabas/protocol';
import type { AdminCallOptions } from './admin-types.js';
import { Admin } from './admin.js';
import { fromWireTopic } from './cluster-mapping.js';
import type { TopicDescription } from './cluster-types.js';
import { mapResults } from './partial-failure.js';

/** A topic with its size and the numbers of its partitions that have a problem. */
export type TopicSummary = Omit<TopicDescription, 'partitions'> & Readonly<PartitionSummary>;

export interface TopicSummaries {
  /** Sorted by name. */
  readonly topics: readonly TopicSummary[];
  /** Each broker's share of the topics' partitions, by broker id. */
  readonly shares: ReadonlyMap<number, Readonly<BrokerShare>>;
}

/** Summarizes all topics, including internal ones. The timeout applies to each page. */
export async function summarizeTopics(
  admin: Admin,
  { replicaSets, ...options }: AdminCallOptions & { readonly replicaSets?: boolean } = {},
): Promise<TopicSummaries> {
  const shares = new Map<number, BrokerShare>();
  const fetchPage = async (page: PageRequest) => {
    const request = v1.GetMetadataRequest.create({ ...page, summaries: true, replicaSets });
    const { topics, brokers, brokerShares, nextPageToken } = await Admin.getMetadata(admin, request, options);
    // A node of an earlier release returns all topics, with their partitions.
    const summarizer = new TopicSummarizer(brokers, request);
    const items = mapResults(topics, ({ name, topicId, internal, lastGrowth, summary, partitions }) => ({
      name,
      topicId,
      internal,
      ...(lastGrowth && { lastGrowth }),
      ...(summary ?? summarizer.summarize(partitions)),
    }));
    if (brokerShares === undefined) shares.clear();
    for (const share of brokerShares?.brokers ?? summarizer.shares) {
      const { leaders = 0, replicas = 0, outOfSync = 0 } = shares.get(share.brokerId) ?? {};
      shares.set(share.brokerId, {
        brokerId: share.brokerId,
        leaders: leaders + share.leaders,
        replicas: replicas + share.replicas,
        outOfSync: outOfSync + share.outOfSync,
      });
    }
    return { items: [...items], nextPageToken };
  };
  const topics = await readAllPages(fetchPage, ({ name }) => name);
  return { topics: topics.sort((one, other) => (one.name < other.name ? -1 : 1)), shares };
}

/** Like `Admin.listTopics`, for callers that need only names, ids and counts. */
export async function listTopicSummaries(
  admin: Admin,
  options: AdminCallOptions & { readonly internal?: boolean } = {},
): Promise<readonly TopicSummary[]> {
  const { topics } = await summarizeTopics(admin, options);
  return options.internal === true ? topics : topics.filter(({ internal }) => !internal);
}

/** Describes topics that were listed earlier, and omits those that have been deleted since. */
export async function describeExistingTopics(
  admin: Admin,
  names: readonly string[],
): Promise<readonly TopicDescription[]> {
  if (names.length === 0) return [];
  const { topics } = await Admin.getMetadata(admin, v1.GetMetadataRequest.create({ topics: [...names] }), {});
  const existing = topics.filter(({ error }) => error?.code !== v1.ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
  return mapResults(existing, fromWireTopic);
}
