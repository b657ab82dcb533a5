/**
 * Keeps the rebalances of large groups cheap. An assignment takes time in proportion to the group, so after one, a large
 * group waits briefly before the next. Members that join or leave meanwhile only advance the group epoch (KIP-1263).
 *
 * Owns: those intervals, and which member waits for which partition. Both are kept only in memory: a new coordinator
 * assigns at once, and learns of waiting members from their heartbeats.
 */
import { Purgatory } from '@barnabas/common';
import type { PartitionKey } from '../../coordinator/core/partition-key.js';
import { membersOf } from './state/group-image.js';
import type { GroupImage } from './state/group-image.js';

const MAX_SMALL_GROUP_SIZE = 64;
/** A group with few members is also large if its members times its partitions reach this. */
const LARGE_GROUP_WORK = 10_000;
const MAX_INTERVAL_MS = 1_000;
const PARTITIONS_PER_MS = 10;

interface Interval {
  readonly groupId: string;
  readonly partitions: number;
  readonly deadline: number;
}

export class Rebalances {
  readonly #intervals = new Map<string, Interval>();
  readonly #purgatory = new Purgatory<Interval>();
  /** The members that wait for partitions of the current target, by group and partition. */
  readonly #waiting = new Map<string, Map<PartitionKey, string>>();

  constructor(private readonly maxSmallGroupSize = MAX_SMALL_GROUP_SIZE) {}

  /** When `expire` is next due, in monotonic milliseconds. */
  get wakeAt(): number {
    return this.#purgatory.nextDeadline() ?? Infinity;
  }

  /** Whether the group's next assignment waits until `expire` returns the group. */
  isDeferred(group: GroupImage): boolean {
    const interval = this.#intervals.get(group.id);
    return interval !== undefined && this.#isLarge(group, interval.partitions);
  }

  /** Called with every new target assignment. The interval starts only if the time is known. */
  assigned(group: GroupImage, partitions: number, nowMs: number | undefined): void {
    const { id: groupId } = group;
    this.#waiting.delete(groupId);
    if (!this.#isLarge(group, partitions) || nowMs === undefined || this.#intervals.has(groupId)) return;
    const intervalMs = Math.min(MAX_INTERVAL_MS, membersOf(group).size + Math.floor(partitions / PARTITIONS_PER_MS));
    const interval = { groupId, partitions, deadline: nowMs + intervalMs };
    this.#intervals.set(groupId, interval);
    this.#purgatory.add(interval);
  }

  /** Returns the groups whose interval has ended. */
  expire(nowMs: number): string[] {
    const groupIds = this.#purgatory.expire(nowMs).map(({ groupId }) => groupId);
    for (const groupId of groupIds) this.#intervals.delete(groupId);
    return groupIds;
  }

  awaits(groupId: string, memberId: string, partitions: readonly PartitionKey[]): void {
    const waiting = this.#waiting.get(groupId) ?? new Map<PartitionKey, string>();
    this.#waiting.set(groupId, waiting);
    for (const key of partitions) waiting.set(key, memberId);
  }

  /** The members that wait for any of these partitions, sorted by id. */
  waitingFor(groupId: string, partitions: readonly PartitionKey[]): string[] {
    const waiting = this.#waiting.get(groupId);
    return [...new Set(partitions.flatMap((key) => waiting?.get(key) ?? []))].sort();
  }

  #isLarge(group: GroupImage, partitions: number): boolean {
    const { size } = membersOf(group);
    return size > this.maxSmallGroupSize || size * partitions >= LARGE_GROUP_WORK;
  }
}
