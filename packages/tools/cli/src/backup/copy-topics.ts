/** Copies the records and settings of topics, up to the end offsets that they had when the copy began. */
import type { Admin, BarnabasClient, TopicDescription } from '@barnabas/client';
import { resolveLineage } from '@barnabas/client/internals';
import { BarnabasError } from '@barnabas/protocol';
import type { CommandContext } from '../command-context.js';
import { startProgressBar } from '../terminal/progress-bar.js';
import { segmentName } from './backup-directory.js';
import type { BackupDirectory } from './backup-directory.js';
import { offsetsOf, settingsIn } from './cluster-state.js';
import { copyPartition } from './copy-partition.js';
import type { Generation, PartitionBackup, TopicBackup } from './generation.js';

const PARALLEL_PARTITIONS = 4;

export interface TopicsCopy {
  readonly context: CommandContext;
  readonly client: BarnabasClient;
  readonly directory: BackupDirectory;
  readonly previous: Generation | undefined;
  /** Called for each partition that has lost records of `previous`. It throws to end the copy. */
  readonly onLoss: (topic: string, partition: number) => void;
}

/** Omits the topics that are deleted in the meantime. */
export async function copyTopics(copy: TopicsCopy, topics: readonly TopicDescription[]): Promise<TopicBackup[]> {
  const { context, client } = copy;
  const admin = client.admin();
  const ends = await Promise.all(
    topics.map((topic) => unlessDeleted(admin, topic, offsetsOf(admin, topic.name, topic.partitions.length, 'latest'))),
  );
  const copied: TopicBackup[] = [];
  const bar = await startProgressBar(context.terminal);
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
    const current = await admin.listTopics().catch(() => [topic]);
    if (current.some(({ topicId }) => topicId === topic.topicId)) throw error;
    return undefined;
  }
}

async function copyTopic(copy: TopicsCopy, topic: TopicDescription, ends: readonly number[]): Promise<TopicBackup> {
  const { context, client, directory, previous } = copy;
  const { name, topicId } = topic;
  const admin = client.admin();
  const entries = (await admin.describeConfigs([{ type: 'topic', name }]))[0]?.entries ?? [];
  const setting = (wanted: string): string => entries.find(({ key }) => key === wanted)?.value ?? '';
  const common = {
    router: client.router,
    directory,
    signal: context.terminal.interrupted,
    isCompacted: setting('cleanup.policy').includes('compact'),
    mayHaveMissedTombstones: Date.now() - Date.parse(previous?.takenAt ?? '') >= Number(setting('delete.retention.ms')),
  };
  const starts = (): Promise<number[]> => offsetsOf(admin, name, ends.length, 'earliest');
  const copyFrom = async (partition: number, startOffset: number): Promise<PartitionBackup> => {
    const range = { place: { topic: name, topicId, partition }, startOffset, endOffset: ends[partition] ?? 0 };
    const onLoss = (): void => copy.onLoss(name, partition);
    try {
      return await copyPartition({ ...common, ...range, onLoss, previous: await reusable(copy, topic, partition) });
    } catch (error) {
      if (!(error instanceof BarnabasError) || error.errorName !== 'OFFSET_OUT_OF_RANGE') throw error;
      // Retention may have overtaken the copy.
      const moved = (await starts())[partition] ?? startOffset;
      if (moved <= startOffset) throw error;
      return copyFrom(partition, moved);
    }
  };
  const partitions: PartitionBackup[] = [];
  const queue = (await starts()).entries();
  const workers = Array.from({ length: PARALLEL_PARTITIONS }, async () => {
    for (const [partition, startOffset] of queue) partitions[partition] = await copyFrom(partition, startOffset);
  });
  // No worker may outlive the directory's lock.
  await Promise.allSettled(workers);
  await Promise.all(workers);
  for (const [partition, backup] of partitions.entries()) {
    if (topic.partitions[partition]?.lineage === undefined) continue;
    const { version, ancestors } = await resolveLineage(client.router, topic, partition);
    partitions[partition] = { ...backup, lineage: { version, ancestors: [...ancestors] } };
  }
  const factors = topic.partitions.map(({ replicas, removingReplicas }) => replicas.length - removingReplicas.length);
  return {
    name,
    topicId,
    replicationFactor: Math.max(...factors),
    settings: settingsIn(entries, 'DYNAMIC_TOPIC_CONFIG'),
    ends: partitions.map(({ endOffset }) => endOffset),
    partitions,
  };
}

async function reusable(
  { context, directory, previous }: TopicsCopy,
  { name, topicId }: TopicDescription,
  partition: number,
): Promise<PartitionBackup | undefined> {
  const found = previous?.topics.find((topic) => topic.topicId === topicId)?.partitions[partition];
  if (previous === undefined || found === undefined) return undefined;
  for (const segment of found.segments) {
    if (await directory.isReusable(segment, previous)) continue;
    const file = directory.pathOf(segmentName(segment.hash));
    context.note(`${file} is missing or damaged, so ${name}-${partition} is copied again. Check the backup's disk.`);
    return undefined;
  }
  return found;
}
