/**
 * Tracks the partitions that each member is assigned and that its application actually processes, and the records
 * delivered to each group. Deliberately misbehaving members are excluded. A member that resumes elsewhere has an entry
 * for each location.
 *
 *   one-owner   only one current member of the group processes a partition. A removed member that continues unaware
 *               is harmless, because its commits are rejected
 *   assigned-twice  a member is not assigned a partition that it already has
 *   rejoin      a member that has just joined processes no partition
 *   start       reading starts at the committed offset, or at the log start if there is none
 *   read        records match the committed log, with none skipped or repeated within one continuous read
 */
import type { GroupImage } from '@barnabas/broker/parts';
import { partitionKey } from '@barnabas/broker/parts';
import { formatPartition } from '@barnabas/common';
import { Violation } from '../../kernel/violation.js';
import type { GroundTruth } from '../../cluster/truth/ground-truth.js';
import { tagIn } from '../../cluster/truth/replica-log.js';

export interface PartitionId {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
}

/** One incarnation of a member, at one location. */
export interface Worker {
  readonly name: string;
  readonly groupId: string;
  readonly memberId: string;
  readonly incarnation: number;
  /** Whether its application may still process the partition. A release need not be reported immediately. */
  isProcessing(name: string): boolean;
  /**
   * A thin client learns late which partitions its node has been assigned or has released. The node does not wait for
   * the client, so by then a partition may belong to another member.
   */
  readonly isThinClient?: boolean;
}

interface ActiveAssignment extends PartitionId {
  /** The expected next offset. If undefined, any of `starts` is valid. */
  next: number | undefined;
  /** The valid start offsets. If undefined, any is valid, because the partition already has another owner. */
  readonly starts: ReadonlySet<number> | undefined;
}

export interface LedgerOptions {
  readonly truth: GroundTruth;
  readonly image: (groupId: string) => GroupImage;
  readonly count: (what: string) => void;
}

export class Ledger {
  readonly #work = new Map<Worker, Map<string, ActiveAssignment>>();
  /** Delivered offsets by group, then by topic id and partition. */
  readonly #delivered = new Map<string, Map<string, Set<number>>>();

  constructor(private readonly parts: LedgerOptions) {}

  /** Records that a member has joined, or has rejoined after losing all partitions. */
  joinedGroup(worker: Worker): void {
    const remaining = [...this.#assignmentsOf(worker).keys()].filter((name) => worker.isProcessing(name));
    if (remaining.length === 0) return;
    throw new Violation('rejoin', 'a member rejoined but still processes its previous partitions', {
      ...describe(worker),
      partitions: remaining.join(),
    });
  }

  /** Records an assignment to the worker. `starts` gives the offsets at which it will resume, if known. */
  assigned(worker: Worker, places: readonly PartitionId[]): void {
    const work = this.#assignmentsOf(worker);
    for (const topicPartition of places) {
      const name = formatPartition(topicPartition);
      if (work.has(name) && worker.isProcessing(name)) {
        throw new Violation('assigned-twice', 'a member was assigned a partition that it already has', {
          ...describe(worker),
          partition: name,
        });
      }
      this.parts.count('partitions assigned');
      if (worker.isThinClient !== true && this.#isCurrentMember(worker)) this.#checkSoleOwner(worker, topicPartition);
      work.set(name, { ...topicPartition, next: undefined, starts: this.#starts(worker, topicPartition) });
    }
  }

  /** Records that the application has released these partitions. */
  released(worker: Worker, names: Iterable<string>): void {
    const work = this.#assignmentsOf(worker);
    for (const name of names) work.delete(name);
  }

  lost(worker: Worker): void {
    this.#work.delete(worker);
  }

  has(worker: Worker, name: string): boolean {
    return this.#assignmentsOf(worker).has(name);
  }

  place(worker: Worker, name: string): PartitionId | undefined {
    return this.#assignmentsOf(worker).get(name);
  }

  names(worker: Worker): string[] {
    return [...this.#assignmentsOf(worker).keys()];
  }

  /** Records a seek by the application. */
  sought(worker: Worker, name: string, offset: number): void {
    const assignment = this.#assignmentsOf(worker).get(name);
    if (assignment !== undefined) assignment.next = offset;
  }

  received(worker: Worker, name: string, offset: number, value: Uint8Array | null): void {
    const assignment = this.#assignmentsOf(worker).get(name);
    // Already released because its grace period ended.
    if (assignment === undefined) return;
    const { truth, count } = this.parts;
    truth.checkReported('read', name, offset, value === null ? '' : tagIn(value));
    this.#checkOrder(worker, assignment, offset);
    assignment.next = offset + 1;
    const existing = this.delivered(worker.groupId, partitionKey(assignment.topicId, assignment.partition));
    count(existing.has(offset) ? 'records delivered again' : 'records delivered');
    existing.add(offset);
  }

  delivered(groupId: string, key: string): Set<number> {
    const group = this.#delivered.get(groupId) ?? new Map<string, Set<number>>();
    this.#delivered.set(groupId, group);
    const existing = group.get(key) ?? new Set<number>();
    group.set(key, existing);
    return existing;
  }

  #checkOrder(worker: Worker, { next, starts, ...place }: ActiveAssignment, offset: number): void {
    if (next === offset || (next === undefined && (starts === undefined || starts.has(offset)))) return;
    const check = next === undefined ? 'start' : 'read';
    const description =
      next === undefined
        ? 'consumption does not start at the committed offset'
        : 'a record was skipped or delivered twice';
    throw new Violation(check, description, {
      ...describe(worker),
      partition: formatPartition(place),
      offset,
      next,
      starts: [...(starts ?? [])].join(),
    });
  }

  /**
   * The committed offset, where the worker must begin to read. Undefined if the worker does not own the partition any
   * more: another member may commit meanwhile.
   */
  #starts(worker: Worker, place: PartitionId): ReadonlySet<number> | undefined {
    const image = this.parts.image(worker.groupId);
    const key = partitionKey(place.topicId, place.partition);
    if (!this.#isCurrentMember(worker) || image.owners.get(key) !== worker.memberId) return undefined;
    const committed = image.offsets.get(key)?.offset ?? 0;
    return new Set([committed]);
  }

  #checkSoleOwner(worker: Worker, place: PartitionId): void {
    const name = formatPartition(place);
    for (const [other, work] of this.#work) {
      const theirs = work.get(name);
      if (
        other === worker ||
        other.isThinClient === true ||
        other.groupId !== worker.groupId ||
        theirs?.topicId !== place.topicId
      )
        continue;
      if (!other.isProcessing(name) || !this.#isCurrentMember(other)) continue;
      throw new Violation('one-owner', 'a partition was assigned while another member still processes it', {
        partition: name,
        ...describe(worker),
        other: other.name,
        otherId: other.memberId,
        otherIncarnation: other.incarnation,
      });
    }
  }

  /** Whether this incarnation is a current member of the group. */
  #isCurrentMember({ groupId, memberId, incarnation }: Worker): boolean {
    return this.parts.image(groupId).members.get(memberId)?.incarnation === incarnation;
  }

  #assignmentsOf(worker: Worker): Map<string, ActiveAssignment> {
    const existing = this.#work.get(worker) ?? new Map<string, ActiveAssignment>();
    this.#work.set(worker, existing);
    return existing;
  }
}

function describe({ name, groupId, memberId, incarnation }: Worker) {
  return { worker: name, group: groupId, memberId, incarnation };
}
