/** Decides where a reader resumes after its topic was deleted and another topic has taken the name. */
import { BarnabasError, checkPosition, lineageFrom } from '@barnabas/protocol';
import type { PositionCheck } from '@barnabas/protocol';
import type { TopicMetadata } from '../cluster/cluster-view.js';
import type { PartitionFetcher } from './partition-fetcher.js';

type Reader = Pick<PartitionFetcher, 'topic' | 'topicId' | 'partition' | 'nextOffset'>;

/** Whether the new topic is an unfinished restore of the deleted one, so that its common records are not known yet. */
export function isBeingRestored(reader: Reader, topic: TopicMetadata): boolean {
  const { isMirror = false, promotedLeaderEpoch, isRecording } = topic.partitions[reader.partition]?.lineage ?? {};
  const isUndecided = isMirror || (promotedLeaderEpoch !== undefined && isRecording === true);
  return isUndecided && check(reader, topic).kind !== 'unrelated';
}

/** Reported like a log that diverged: at offset 0, or after the records that a restored topic has. */
export function topicReplaced(reader: Reader, current: TopicMetadata): BarnabasError {
  const { topic, partition, nextOffset } = reader;
  const result = check(reader, current);
  const divergingOffset = result.kind === 'valid' ? nextOffset : result.kind === 'diverged' ? result.offset : 0;
  const text =
    divergingOffset === 0
      ? `Topic ${topic} was deleted and recreated. The records consumed from partition ${partition} up to offset ${nextOffset} no longer exist.`
      : `Topic ${topic} was deleted and restored. Partition ${partition} was consumed up to offset ${nextOffset}; resume it at offset ${divergingOffset}.`;
  return new BarnabasError('OFFSET_OUT_OF_RANGE', text, { topic, partition, divergingEpoch: -1, divergingOffset });
}

function check({ topicId = '', partition, nextOffset }: Reader, topic: TopicMetadata): PositionCheck {
  const lineage = lineageFrom(topic.topicId, topic.partitions[partition]?.lineage);
  return checkPosition(lineage, { topicId, offset: nextOffset });
}
