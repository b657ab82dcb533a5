/** Asks the partition leaders whether topics are empty. Added partitions move no key of an empty topic. */
import { sleep } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import { nodeEndpointOf } from '@barnabas/metadata';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import type { BrokerRoute } from './unclean-elections.js';

const CALL = { timeoutMs: 3_000 };
/** A leader may still be opening the logs of a new topic. */
const RETRY_DELAYS_MS: readonly number[] = [50, 200, 750];

/** Returns the ids of the empty ones among the topics. A partition whose leader does not respond counts as not empty. */
export async function findEmptyTopics(
  image: MetadataImage,
  { connector, listener }: BrokerRoute,
  timers: Timers,
  topics: readonly TopicImage[],
): Promise<ReadonlySet<string>> {
  const isEmptyOn = async (brokerId: number, topic: TopicImage): Promise<boolean> => {
    const broker = image.brokers.get(brokerId);
    const endpoint = broker && nodeEndpointOf(broker, listener);
    if (endpoint === undefined) return false;
    const partitions = topic.partitions.flatMap(({ leader, leaderEpoch }, partition) =>
      leader === brokerId ? [{ topicId: topic.id, partition, leaderEpoch }] : [],
    );
    const client = connector.channel(formatAddress(endpoint)).client(internal.ReplicationServiceDefinition);
    for (let attempt = 0; ; attempt++) {
      const { logs } = await client.inspectLogs({ clusterId: image.clusterId, brokerId, partitions }, CALL);
      const known = logs.filter(({ condition }) => condition !== internal.LogCondition.PENDING);
      const delayMs = RETRY_DELAYS_MS[attempt];
      if (!known.every(isEmptyLog)) return false;
      if (known.length === partitions.length) return true;
      if (delayMs === undefined) return false;
      await sleep(timers, delayMs);
    }
  };
  const found = topics.map(async (topic) => {
    const leaders = [...new Set(topic.partitions.map(({ leader }) => leader))];
    const results = await Promise.all(leaders.map((leader) => isEmptyOn(leader, topic).catch(() => false)));
    return results.includes(false) ? [] : [topic.id];
  });
  return new Set((await Promise.all(found)).flat());
}

function isEmptyLog({ condition, summary }: internal.InspectedLog): boolean {
  return (
    condition === internal.LogCondition.ONLINE &&
    summary !== undefined &&
    summary.logStartOffset >= summary.logEndOffset
  );
}
