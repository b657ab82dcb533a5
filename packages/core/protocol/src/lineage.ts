/**
 * Decides whether a stored position is valid in a partition. A mirror or a restored topic continues its source. A
 * recreated topic does not. Protocol: docs/protocols/mirroring.md, section 8.
 */
import type * as v1 from './messages/v1.js';

/** A log that a partition continues: it has the same records at the same offsets. */
export interface AncestorLog {
  /** The id of its topic, which may be in another cluster. */
  readonly topicId: string;
  /** Its last lineage version to which this entry applies. */
  readonly version: number;
  /** The first offset at which the two logs may differ. Undefined while the partition follows the ancestor. */
  readonly endOffset?: number | undefined;
  /** Transactions with records below this offset have the same outcome in both logs. Undefined with `endOffset`. */
  readonly stableOffset?: number | undefined;
}

/** The identity of a partition's log, and the logs that it continues. Store `topicId` and `version` with a position. */
export interface Lineage {
  /** The topic's unique id, which changes if the topic is recreated. */
  readonly topicId: string;
  /** Increases when a mirror is truncated, as in a failback; 0 if it never was. */
  readonly version: number;
  /** Empty unless the topic is or was a mirror, or was restored from a backup. */
  readonly ancestors: readonly AncestorLog[];
  /** Set while it is unknown whether the partition will have its ancestors' records from this offset on. */
  readonly knownTo?: number | undefined;
}

/** A position, and the log in which it was taken. */
export interface StoredPosition {
  /** `Lineage.topicId` at that time. */
  readonly topicId: string;
  /** `Lineage.version` at that time. Default: the latest version of that topic. */
  readonly version?: number | undefined;
  /** The next offset to read. */
  readonly offset: number;
}

/** The result of `checkPosition`. */
export type PositionCheck =
  /** Resume at the position. Unless `isStable`, a transaction that was read as committed may be aborted in this log. */
  | { readonly kind: 'valid'; readonly isStable: boolean }
  /** The records from `offset` to the position are lost, and others take their offsets. Resume at `offset`. */
  | { readonly kind: 'diverged'; readonly offset: number }
  /** The topic was recreated. Read it from its beginning. */
  | { readonly kind: 'unrelated' }
  /** The mirror has not reached the position. Check again after it has, or after its promotion. */
  | { readonly kind: 'pending' };

/**
 * Decides whether a reader may keep its position in a partition.
 *
 * @example
 * ```ts
 * import { BarnabasClient, checkPosition } from '@barnabas/client';
 *
 * const client = new BarnabasClient();
 * const stored = { topicId: 'q1Sh-9_ISia_zwGINzRvyQ', version: 0, offset: 42 };
 * for (const lineage of await client.admin().describeLineages([{ topic: 'orders', partition: 0 }])) {
 *   console.log(checkPosition(lineage, stored).kind);
 * }
 * ```
 */
export function checkPosition(lineage: Lineage, position: StoredPosition): PositionCheck {
  const { topicId, version = Infinity, offset } = position;
  if (topicId === lineage.topicId && version >= lineage.version) return { kind: 'valid', isStable: true };
  const entries = lineage.ancestors
    .filter((ancestor) => ancestor.topicId === topicId)
    .sort((one, other) => one.version - other.version);
  const ancestor = entries.find((entry) => entry.version >= version) ?? entries.at(-1);
  if (ancestor === undefined) return { kind: 'unrelated' };
  const { endOffset = Infinity, stableOffset = Infinity } = ancestor;
  if (Math.min(offset, endOffset) > (lineage.knownTo ?? Infinity)) return { kind: 'pending' };
  if (offset > endOffset) return { kind: 'diverged', offset: endOffset };
  return { kind: 'valid', isStable: offset <= stableOffset };
}

/** The lineage as far as a partition's metadata gives it, without the offsets that only its leader knows. */
export function lineageFrom(topicId: string, message: v1.PartitionLineage | undefined): Lineage {
  const { version = 0, ancestors = [], promotedLeaderEpoch } = message ?? {};
  return { topicId, version, ancestors, ...(promotedLeaderEpoch !== undefined && { knownTo: 0 }) };
}

/** The ancestors of a log that stopped following them at `endOffset`. */
export function endingAt(ancestors: readonly AncestorLog[], endOffset: number, stableOffset: number): AncestorLog[] {
  return ancestors.map((ancestor) => ({
    ...ancestor,
    endOffset: Math.min(endOffset, ancestor.endOffset ?? Infinity),
    stableOffset: Math.min(stableOffset, ancestor.stableOffset ?? Infinity),
  }));
}

/** Each failover or restore adds at most two. */
const MAX_ANCESTORS = 32;

/** The ancestors of a mirror of this log, nearest first. */
export function ancestorsOfMirror({ topicId, version, ancestors }: Lineage): AncestorLog[] {
  const others = ancestors.filter((ancestor) => ancestor.topicId !== topicId || ancestor.version < version);
  return [{ topicId, version }, ...others].slice(0, MAX_ANCESTORS);
}
