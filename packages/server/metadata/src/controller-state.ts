/**
 * State that the controller keeps in the metadata log for its successors and for brokers, and that no client sets
 * directly. All of it may be dropped, which happens when metadata.version is lowered.
 *
 *   deleted/TOPIC_ID                 the offset at which the topic was deleted; kept for the most recent deletions
 *   manual/TOPIC_ID                  the partitions that were placed by hand, separated by commas
 *   grown/TOPIC_ID                   COUNT@TIME for recent additions of partitions; see partition-growth.ts
 *   healing/mode                     `paused` or `off`; absent while self-healing is on
 *   healing/moves                    HealingMoves as JSON
 *   healing/left/TOPIC_ID/N/BROKER   empty; present for a while after self-healing has moved a replica off the broker
 *   history/…                        see history.ts; requires metadata.version 9
 *   session/KIND/ID                  an expiry time, a space and a value, for console sessions; requires level 12
 */
import type { internal } from '@barnabas/protocol';
import { supports } from './features.js';
import type { MetadataImage } from './image.js';

export const DELETED_TOPIC_PREFIX = 'deleted/';
export const MANUAL_PLACEMENT_PREFIX = 'manual/';
export const GROWTH_PREFIX = 'grown/';
export const HEALING_MODE_KEY = 'healing/mode';
export const HEALING_MOVES_KEY = 'healing/moves';
export const HEALING_LEFT_PREFIX = 'healing/left/';

/** A reassignment that self-healing has started. */
export interface HealingMoveImage {
  readonly topicId: string;
  readonly partition: number;
  /** A broker is gone, a disk is filling up, a rack or machine has become available, or a broker is nearly empty. */
  readonly reason: 'gone' | 'disk' | 'spread' | 'fill';
  /** Empty if the move only adds replicas to an internal topic. Both lists are empty if it only reorders replicas. */
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** The size of the log, or 0 if it is unknown. */
  readonly bytes: number;
}

export interface HealingMoves {
  /** The rate at which each broker may send, and may receive, the logs of these moves. */
  readonly bytesPerSecond: number;
  readonly moves: readonly HealingMoveImage[];
  /** Brokers that were nearly empty, and do not have their share yet. */
  readonly filling: readonly number[];
  /** A spread or fill move has started, and the preferred leaders have not been evened out since. */
  readonly isBalancingLeaders?: boolean;
  /** The ids of internal topics that receive replicas, and whose min.insync.replicas is raised afterwards. */
  readonly growing?: readonly string[];
}

const NO_MOVES: HealingMoves = { bytesPerSecond: Infinity, moves: [], filling: [] };

export function healingMovesOf({ controllerState }: Pick<MetadataImage, 'controllerState'>): HealingMoves {
  const text = controllerState.get(HEALING_MOVES_KEY);
  return text === undefined ? NO_MOVES : (JSON.parse(text) as HealingMoves);
}

export function hasControllerState(image: Pick<MetadataImage, 'features'>): boolean {
  return supports(image, 'controllerState');
}

/** An undefined value removes the entry. */
export function stateRecord(key: string, value: string | undefined): internal.MetadataRecord {
  return { record: { $case: 'controllerState', controllerState: { key, value } } };
}

/** Whether the topic is known to have been deleted. A topic that is merely absent may have been forgotten. */
export function wasDeleted({ controllerState }: Pick<MetadataImage, 'controllerState'>, topicId: string): boolean {
  return controllerState.has(DELETED_TOPIC_PREFIX + topicId);
}
