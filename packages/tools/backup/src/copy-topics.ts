/** Copies the records and settings of topics, up to the end offsets that they had when the copy began. */
import type { Admin, BarnabasClient, TopicDescription } from '@barnabas/client';
import { listTopicSummaries, resolveLineage } from '@barnabas/client/internals';
import { BarnabasError } from '@barnabas/protocol';
import type { BackupContext } from './backup-context.js';
import { segmentName } from './backup-directory.js';
import type { BackupFiles } from './backup-directory.js';
import { offsetsOf, settingsIn } from './cluster-state.js';
import { copyPartition, emptyCopy } from './copy-partition.js';
import type { Generation, PartitionBackup, TopicBackup } from './generation.js';

const PARALLEL_PARTITIONS = 4;
/** The first attempt, for the whole topic, has already waited for an election. */
const SECOND_ATTEMPT_MS = 5_000;

export interface TopicsCopy {
  readonly context: BackupContext;
  readonly client: BarnabasClient;
  readonly directory: BackupFiles;
  readonly previous: Generation | undefined;
  /** Called for each partition that has lost records of `previous`. It throws to end the copy. */
  readonly onLoss: (topic: string, partition: number) => void;
  /** Called for each partition that keeps its copy in `previous`, if there is one. */
  readonly onUnavailable: (partition: string, error: BarnabasError) => void;
}

/** Omits the topics that are deleted in the meantime. */
export async function copyTopics(copy: TopicsCopy, topics: readonly TopicDescription[]): Promise<TopicBackup[]> {
  const { context, client } = copy;
  const admin = client.admin();
  const ends = await Promise.all(topics.map((topic) => unlessDeleted(admin, topic, endsOf(admin, topic))));
  const copied: TopicBackup[] = [];
  const bar = await context.startProgressBar();
  try {
    for (const [index, topic] of topics.entries()) {
      bar.update(index, topics.length, 'topics');
      const own = ends[index];
      const backup = own && (await unlessDeleted(admin, topic, copyTopic(copy, topic, own)));
      if (backup === undefined) context.note(`Skipped topic ${topic.name}, which was deleted during the backup`);
      else copied.push(backup);
    }
  } finally {
    bar.stop();
  }
  return copied;
}

async function unlessDeleted<T>(admin: Admin, topic: TopicDescription, work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    const current = await listTopicSummaries(admin).catch(() => [topic]);
    if (current.some(({ topicId }) => topicId === topic.topicId)) throw error;
    return undefined;
  }
}

/** The end offset of a partition, or the reason why it is unavailable. */
type End = number | BarnabasError;

const isUnavailable = (error: unknown): error is BarnabasError =>
  error instanceof BarnabasError && error.retriable && !error.errorName.includes('TOPIC');

/** Rethrows any error that is not caused by an unavailable partition. */
export function unavailability(error: unknown): BarnabasError {
  if (isUnavailable(error)) return error;
  throw error;
}

async function endsOf(admin: Admin, { name: topic, partitions }: TopicDescription): Promise<readonly End[]> {
  const all = await offsetsOf(admin, topic, partitions.length, 'latest').catch(unavailability);
  if (Array.isArray(all)) return all;
  const endOf = ({ partition }: { readonly partition: number }): Promise<End> =>
    admin
      .listOffsets([{ topic, partition, spec: 'latest' }], { timeoutMs: SECOND_ATTEMPT_MS })
      .then(([found]) => found?.offset ?? 0, unavailability);
  return Promise.all(partitions.map(endOf));
}

async function copyTopic(copy: TopicsCopy, topic: TopicDescription, ends: readonly End[]): Promise<TopicBackup> {
  const { context, client, directory } = copy;
  const { name, topicId } = topic;
  const admin = client.admin();
  const entries = (await admin.describeConfigs([{ type: 'topic', name }]))[0]?.entries ?? [];
  const hasCompactPolicy = entries.some(({ key, value }) => key === 'cleanup.policy' && value.includes('compact'));
  const replicasOf = (partitions: readonly number[]) =>
    admin.describeReplicas({ topics: [{ topic: name, partitions }] });
  const startOf = async (partition: number): Promise<number> =>
    (await admin.listOffsets([{ topic: name, partition, spec: 'earliest' }]))[0]?.offset ?? 0;
  const available = ends.flatMap((end, partition) => (typeof end === 'number' ? [partition] : []));
  const described = available.length === 0 ? [] : await replicasOf(available).catch(unavailability);
  const replicas = new Map((Array.isArray(described) ? described : []).map((one) => [one.partition, one]));
  const copyFrom = async (partition: number, startOffset: number, endOffset: number): Promise<PartitionBackup> => {
    const compactedOffset = replicas.get(partition)?.compactedOffset;
    try {
      return await copyPartition({
        router: client.router,
        directory,
        signal: context.signal,
        place: { topic: name, topicId, partition },
        startOffset,
        endOffset,
        previous: await reusable(copy, topic, partition),
        isCompacted: hasCompactPolicy || (compactedOffset ?? 0) > startOffset,
        compactedOffset,
        currentOffsets: async () => (await replicasOf([partition]))[0] ?? { highWatermark: endOffset },
        onLoss: () => copy.onLoss(name, partition),
      });
    } catch (error) {
      if (!(error instanceof BarnabasError) || error.errorName !== 'OFFSET_OUT_OF_RANGE') throw error;
      // Retention may have overtaken the copy.
      const moved = await startOf(partition);
      if (moved <= startOffset) throw error;
      return copyFrom(partition, moved, endOffset);
    }
  };
  const copyOne = async (partition: number, end: End): Promise<PartitionBackup> => {
    if (typeof end !== 'number') throw end;
    const backup = await copyFrom(partition, await startOf(partition), end);
    if (topic.partitions[partition]?.lineage === undefined) return backup;
    const { version, ancestors } = await resolveLineage(client.router, topic, partition);
    return { ...backup, lineage: { version, ancestors: [...ancestors] } };
  };
  const keepPrevious = (partition: number, error: unknown): PartitionBackup => {
    copy.onUnavailable(`${name}-${partition}`, unavailability(error));
    return { ...(previousCopy(copy, topic, partition) ?? emptyCopy(0)), wasUnavailable: true };
  };
  const partitions: PartitionBackup[] = [];
  const queue = ends.entries();
  const workers = Array.from({ length: PARALLEL_PARTITIONS }, async () => {
    for (const [partition, end] of queue)
      partitions[partition] = await copyOne(partition, end).catch((error: unknown) => keepPrevious(partition, error));
  });
  // No worker may outlive the directory's lock.
  await Promise.allSettled(workers);
  await Promise.all(workers);
  const factors = topic.partitions.map(({ replicas, removingReplicas }) => replicas.length - removingReplicas.length);
  return {
    name,
    topicId,
    replicationFactor: Math.max(...factors),
    lastGrowth: topic.lastGrowth,
    settings: settingsIn(entries, 'DYNAMIC_TOPIC_CONFIG'),
    ends: partitions.map(({ endOffset }) => endOffset),
    partitions,
  };
}

function previousCopy(
  { previous }: TopicsCopy,
  { topicId }: TopicDescription,
  partition: number,
): PartitionBackup | undefined {
  return previous?.topics.find((topic) => topic.topicId === topicId)?.partitions[partition];
}

async function reusable(
  copy: TopicsCopy,
  topic: TopicDescription,
  partition: number,
): Promise<PartitionBackup | undefined> {
  const { context, directory, previous } = copy;
  const found = previousCopy(copy, topic, partition);
  if (previous === undefined || found === undefined) return undefined;
  for (const segment of found.segments) {
    if (await directory.isReusable(segment, previous)) continue;
    const file = directory.pathOf(segmentName(segment.hash));
    context.note(
      `${file} is missing or damaged, so ${topic.name}-${partition} is copied again. Check the backup's disk.`,
    );
    return undefined;
  }
  return found;
}
