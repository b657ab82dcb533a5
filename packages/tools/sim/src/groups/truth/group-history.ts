/**
 * The committed history of groups: the sequence of states produced by the committed records of __consumer_offsets.
 * Every response to a client must match a state that was current between the request and the response.
 *
 * Time is measured in committed batches. The states are built by the coordinator's own code, since a record has the
 * same effect on a group everywhere. The checks cover who reports what about these states, and when.
 */
import { decodeBatches, emptyGroup, replayInto } from '@barnabas/broker/parts';
import type { GroupImage, GroupRecord } from '@barnabas/broker/parts';

interface GroupState {
  /** The batch that produced this state. */
  readonly at: number;
  readonly image: GroupImage;
}

/** Called for each committed record. */
export type RecordListener = (record: GroupRecord, before: GroupImage, after: GroupImage) => void;

export class GroupHistory {
  readonly #groups = new Map<string, GroupImage>();
  readonly #states = new Map<string, GroupState[]>();
  #now = 0;

  constructor(private readonly onRecord: RecordListener) {}

  /** Batches committed so far. */
  get now(): number {
    return this.#now;
  }

  image(groupId: string): GroupImage {
    return this.#groups.get(groupId) ?? emptyGroup(groupId);
  }

  /** Returns the state at `at` and all later states. */
  since(groupId: string, at: number): readonly GroupImage[] {
    const states = this.#states.get(groupId) ?? [];
    let first = states.length;
    while (first > 0 && (states[first - 1]?.at ?? 0) > at) first -= 1;
    const images = states.slice(Math.max(0, first - 1)).map(({ image }) => image);
    return first === 0 ? [emptyGroup(groupId), ...images] : images;
  }

  /** Yields the partitions that the member has owned, latest first. A recreated topic has a different id. */
  *ownedBy(groupId: string, memberId: string): Iterable<string> {
    for (const { image } of [...(this.#states.get(groupId) ?? [])].reverse()) {
      const member = image.members.get(memberId);
      yield* member?.assigned.keys() ?? [];
      yield* member?.pendingRevocation.keys() ?? [];
    }
  }

  take(batch: Buffer): void {
    this.#now += 1;
    const touched = new Set<string>();
    for (const record of decodeBatches([batch])) {
      const { groupId } = record.key;
      const before = this.image(groupId);
      replayInto(this.#groups, record);
      this.onRecord(record, before, this.image(groupId));
      touched.add(groupId);
    }
    for (const groupId of touched) {
      const states = this.#states.get(groupId) ?? [];
      this.#states.set(groupId, states);
      states.push({ at: this.#now, image: this.image(groupId) });
    }
  }
}
