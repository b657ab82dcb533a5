/**
 * Lets equal broker lists, and equal partition states, share one object. Partitions on the same brokers go through the
 * same failures, so a large cluster has far fewer distinct states than partitions. A state takes about 100 bytes, and
 * each of its lists about 70.
 *
 * The tables are caches: a miss only costs memory, and nothing but object identity depends on their contents. They
 * grow with the number of partitions, up to a limit, which also bounds the outdated objects that they keep alive.
 */
import type { PartitionImage } from './image.js';

type List = readonly number[];

const MIN_SLOTS = 256;
const EMPTY: List = [];

/** A hash table in which a value has two possible slots, and a new value evicts an older one. */
class SharingTable<T> {
  #slots = Array.from<T | undefined>({ length: MIN_SLOTS });

  constructor(
    private readonly maxSlots: number,
    private readonly hashOf: (value: T) => number,
    private readonly isSame: (one: T, other: T) => boolean,
  ) {}

  find(value: T): T | undefined {
    const slot = this.#slotOf(value);
    const first = this.#slots[slot];
    if (first !== undefined && this.isSame(first, value)) return first;
    const second = this.#slots[slot + 1];
    return second !== undefined && this.isSame(second, value) ? second : undefined;
  }

  add(value: T): T {
    const slot = this.#slotOf(value);
    this.#slots[slot + 1] = this.#slots[slot];
    this.#slots[slot] = value;
    return value;
  }

  growFor(partitions: number): void {
    const old = this.#slots;
    if (old.length >= partitions || old.length >= this.maxSlots) return;
    this.#slots = Array.from<T | undefined>({ length: 2 * old.length });
    for (const value of old) if (value !== undefined) this.add(value);
  }

  #slotOf(value: T): number {
    return this.hashOf(value) & (this.#slots.length - 2);
  }
}

function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1);
  return product ^ (product >>> 15);
}

function hashOfList(list: List, seed = list.length): number {
  let hash = mix(seed, 1);
  for (let index = 0; index < list.length; index++) hash = mix(hash, list[index] ?? 0);
  return hash;
}

/** The general `isSameList` sees arrays of every kind, which makes it several times slower. */
function haveSameIds(one: List, other: List): boolean {
  if (one.length !== other.length) return false;
  for (let index = 0; index < one.length; index++) if (one[index] !== other[index]) return false;
  return true;
}

const lists = new SharingTable<List>(2 ** 17, hashOfList, haveSameIds);

const states = new SharingTable<PartitionImage>(
  2 ** 16,
  ({ replicas, isr, leader, leaderEpoch, partitionEpoch }) =>
    hashOfList(isr, hashOfList(replicas, mix(mix(mix(0, leader), leaderEpoch), partitionEpoch))),
  (one, other) =>
    one.replicas === other.replicas &&
    one.isr === other.isr &&
    one.leader === other.leader &&
    one.leaderEpoch === other.leaderEpoch &&
    one.partitionEpoch === other.partitionEpoch &&
    one.addingReplicas === other.addingReplicas &&
    one.removingReplicas === other.removingReplicas &&
    one.eligibleLeaderReplicas === other.eligibleLeaderReplicas &&
    one.lastKnownElr === other.lastKnownElr &&
    one.offlineReplicas === other.offlineReplicas &&
    one.uncleanLeaderEpoch === other.uncleanLeaderEpoch,
);

/** Returns an equal list. It is never the argument, which may have spare capacity or be modified by its owner. */
export function sharedList(ids: List): List {
  return ids.length === 0 ? EMPTY : (lists.find(ids) ?? lists.add(ids.slice()));
}

/** Returns an equal state. Its lists must come from `sharedList`. `partitions` is the size of the cluster. */
export function sharedPartition(state: PartitionImage, partitions: number): PartitionImage {
  if (state.lostReplicas !== undefined || state.mirror !== undefined) return state;
  lists.growFor(partitions);
  states.growFor(partitions);
  return states.find(state) ?? states.add(state);
}
