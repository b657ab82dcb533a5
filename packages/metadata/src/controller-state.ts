/**
 * State that the controller keeps in the metadata log for its successors and for brokers, and that no client sets
 * directly. All of it may be dropped, which happens when metadata.version is lowered.
 *
 *   deleted/TOPIC_ID   the offset at which the topic was deleted; kept for the most recent deletions
 */
import type { internal } from '@barnabas/protocol';
import { CONTROLLER_STATE_METADATA_VERSION, METADATA_VERSION } from './features.js';
import type { MetadataImage } from './image.js';

export const DELETED_TOPIC_PREFIX = 'deleted/';

export function hasControllerState({ features }: Pick<MetadataImage, 'features'>): boolean {
  return (features.get(METADATA_VERSION) ?? 0) >= CONTROLLER_STATE_METADATA_VERSION;
}

/** An undefined value removes the entry. */
export function stateRecord(key: string, value: string | undefined): internal.MetadataRecord {
  return { record: { $case: 'controllerState', controllerState: { key, value } } };
}

/** Whether the topic is known to have been deleted. A topic that is merely absent may have been forgotten. */
export function wasDeleted({ controllerState }: Pick<MetadataImage, 'controllerState'>, topicId: string): boolean {
  return controllerState.has(DELETED_TOPIC_PREFIX + topicId);
}
