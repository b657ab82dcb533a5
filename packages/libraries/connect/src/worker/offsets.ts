/** Connector offsets in the REST API's format: source offsets for sources, and consumer group offsets for sinks. */
import type { OffsetToCommit } from '@barnabas/client';
import type { SourcePosition } from '../api.js';
import { badRequest } from '../errors.js';
import { offsetRecord, readSourceOffsets } from '../storage/source-offsets.js';
import { isError } from '../storage/topics.js';
import { sinkGroup } from '../task/sink-runner.js';
import type { Worker } from './worker.js';

export interface OffsetInfo {
  readonly partition: SourcePosition;
  readonly offset: SourcePosition;
}

export interface OffsetChange {
  readonly partition: SourcePosition;
  /** Null deletes the offset. */
  readonly offset: SourcePosition | null;
}

type Type = 'source' | 'sink' | 'unknown';

export async function offsetsOf(
  { client, settings }: Worker,
  name: string,
  type: Type,
): Promise<readonly OffsetInfo[]> {
  if (type !== 'sink') return [...(await readSourceOffsets(client, settings.offsetTopic, name)).values()];
  try {
    return (await client.admin().listGroupOffsets(sinkGroup(name)))
      .filter(({ offset }) => offset >= 0)
      .map(({ topic, partition, offset }) => ({
        partition: { kafka_topic: topic, kafka_partition: partition },
        offset: { kafka_offset: offset },
      }));
  } catch (error) {
    if (isError(error, 'GROUP_ID_NOT_FOUND')) return [];
    throw error;
  }
}

/** Requires that none of the connector's tasks is running. If no changes are given, all offsets are reset. */
export async function alterOffsets(
  worker: Worker,
  name: string,
  type: Type,
  given: readonly OffsetChange[] | undefined,
): Promise<void> {
  const changes =
    given ?? (await offsetsOf(worker, name, type)).map(({ partition }): OffsetChange => ({ partition, offset: null }));
  if (changes.length === 0) return;
  if (type === 'sink') await alterGroup(worker, name, changes);
  else await writeOffsets(worker, name, changes);
}

async function writeOffsets(
  { client, settings }: Worker,
  name: string,
  changes: readonly OffsetChange[],
): Promise<void> {
  const producer = client.producer({ lingerMs: 0 });
  try {
    await Promise.all(
      changes.map(({ partition, offset }) =>
        producer.send(offsetRecord(settings.offsetTopic, name, partition, offset)),
      ),
    );
  } finally {
    await producer.close(5_000);
  }
}

async function alterGroup({ client }: Worker, name: string, changes: readonly OffsetChange[]): Promise<void> {
  const topicPartitions = changes.map(toTopicPartition);
  const set = topicPartitions.flatMap(({ topic, partition, offset }): OffsetToCommit[] =>
    offset === undefined ? [] : [{ topic, partition, offset }],
  );
  const forgotten = topicPartitions.filter(({ offset }) => offset === undefined);
  const admin = client.admin();
  if (set.length > 0) await admin.alterGroupOffsets(sinkGroup(name), set);
  if (forgotten.length > 0) {
    await admin.deleteGroupOffsets(
      sinkGroup(name),
      forgotten.map(({ topic, partition }) => ({ topic, partition })),
    );
  }
}

function toTopicPartition({ partition: { kafka_topic: topic, kafka_partition: given }, offset }: OffsetChange) {
  const partition = Number(given);
  if (typeof topic !== 'string' || !Number.isSafeInteger(partition)) {
    throw badRequest(
      "The partition for a sink connector offset must contain the keys 'kafka_topic' and 'kafka_partition'",
    );
  }
  if (offset === null) return { topic, partition, offset: undefined };
  const place = Number(offset['kafka_offset']);
  if (Number.isSafeInteger(place) && place >= 0) return { topic, partition, offset: place };
  throw badRequest("The offset for a sink connector must be a non-negative integer under the key 'kafka_offset'");
}
