/**
 * Records which topics were deleted. A broker that was down at the time deletes its logs only if it finds such an
 * entry, because a topic that is merely absent may have been lost with the controllers' disks.
 */
import {
  DELETED_TOPIC_PREFIX,
  GROWTH_PREFIX,
  MANUAL_PLACEMENT_PREFIX,
  hasControllerState,
  stateRecord,
} from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { withRecords } from './decision.js';
import type { Decision } from './decision.js';

/** A broker that misses more deletions than this keeps the logs of the earlier ones. */
const MAX_DELETED_TOPICS = 5_000;

export function rememberDeletions<R>(image: MetadataImage, decision: Decision<R>): Decision<R> {
  const ids = decision.units
    .flat()
    .flatMap(({ record }) => (record?.$case === 'removeTopic' ? [record.removeTopic.topicId] : []));
  if (ids.length === 0 || !hasControllerState(image)) return decision;
  const known = [...image.controllerState].filter(([key]) => key.startsWith(DELETED_TOPIC_PREFIX));
  const excess = Math.max(0, known.length + ids.length - MAX_DELETED_TOPICS);
  const oldest = excess === 0 ? [] : known.sort(([, one], [, other]) => Number(one) - Number(other)).slice(0, excess);
  return withRecords(image, decision, [
    ...ids.map((id) => stateRecord(DELETED_TOPIC_PREFIX + id, String(image.offset))),
    ...ids
      .flatMap((id) => [MANUAL_PLACEMENT_PREFIX + id, GROWTH_PREFIX + id])
      .filter((key) => image.controllerState.has(key))
      .map((key) => stateRecord(key, undefined)),
    ...oldest.map(([key]) => stateRecord(key, undefined)),
  ]);
}
