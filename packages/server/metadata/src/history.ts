/**
 * The identity of a metadata history, and the comparison of two positions in such histories. Offsets and terms cannot
 * tell histories apart, because a cluster that is founded again, or rolled back, assigns the same ones.
 * Protocol: docs/protocols/metadata.md, section 10.
 */
import type { MetadataImage } from './image.js';

export interface HistoryBranch {
  /** A random UUID. */
  readonly id: string;
  /** The first offset of the parent that this branch does not include. 0 if the cluster was founded with it. */
  readonly branchOffset: number;
}

/** A branch and its ancestors, oldest first: each is the parent of the next. Empty below metadata.version 9. */
export type MetadataHistory = readonly HistoryBranch[];

export interface HistoryPosition {
  readonly history: MetadataHistory;
  /** The first metadata offset that is not included. */
  readonly offset: number;
}

/**
 * How the current metadata relates to metadata that was known earlier.
 *   includes    it has every known change
 *   behind      it is a strict prefix of the known metadata
 *   diverged    they have a common ancestor, but neither is a prefix of the other
 *   unrelated   they were founded separately
 *   unknown     one of them is older than the other's oldest recorded branch
 */
export type HistoryRelation = 'includes' | 'behind' | 'diverged' | 'unrelated' | 'unknown';

export const HISTORY_PREFIX = 'history/';
/** Has a branch for the founding or the upgrade, and one for each recovery. */
export const HISTORY_KEY = `${HISTORY_PREFIX}branches`;
/**
 * Also has a branch for each recent activation of a controller. A controller cannot know that its disk was rolled
 * back, but it has to become active again, and so leaves the branch that it has partly forgotten.
 */
export const ACTIVATIONS_KEY = `${HISTORY_PREFIX}activations`;
/** The activations whose changes a recovery has knowingly given up. */
export const ABANDONED_KEY = `${HISTORY_PREFIX}abandoned`;

export function historyOf(
  { controllerState }: Pick<MetadataImage, 'controllerState'>,
  key: string = HISTORY_KEY,
): MetadataHistory {
  return (controllerState.get(key)?.split(',') ?? []).map((text) => {
    const [id = '', offset] = text.split('@');
    return { id, branchOffset: Number(offset) };
  });
}

/** Undefined for an empty history. */
export function encodeHistory(history: MetadataHistory): string | undefined {
  return history.map(({ id, branchOffset }) => `${id}@${branchOffset}`).join(',') || undefined;
}

export function compareHistories(known: HistoryPosition, current: HistoryPosition): HistoryRelation {
  if (isPrefix(known, current)) return 'includes';
  if (isPrefix(current, known)) return 'behind';
  if (known.history.some(({ id }) => current.history.some((branch) => branch.id === id))) return 'diverged';
  return mayPrecede(known, current) || mayPrecede(current, known) ? 'unknown' : 'unrelated';
}

function isPrefix(earlier: HistoryPosition, later: HistoryPosition): boolean {
  const index = later.history.findIndex(({ id }) => id === earlier.history.at(-1)?.id);
  return index >= 0 && earlier.offset <= (later.history[index + 1]?.branchOffset ?? later.offset);
}

function mayPrecede(earlier: HistoryPosition, later: HistoryPosition): boolean {
  return earlier.offset <= (later.history[0]?.branchOffset ?? later.offset);
}
