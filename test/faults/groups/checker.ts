/**
 * Checks the records that group members received and the offsets that they committed. Pure; consumes events as they
 * occur.
 *
 *   lost                    acknowledged to its writer, but delivered to no member
 *   unsent                  delivered to a member, but never sent or sent to another partition
 *   inconsistent            two values at one offset
 *   duplicate-write         one value at two offsets
 *   not-owned               delivered to a member that was not assigned the partition, or had released it
 *   skipped, out-of-order   the offsets within one assignment are not consecutive
 *   committed-backwards     a committed offset decreased
 *   committed-unseen        an offset was committed beyond the records that members printed
 *   begun-behind-commit     a member starts below the previously committed offset
 *   needless-repeat         records were redelivered although the previous owner released the partition cleanly and
 *                           no node had a fault: a member that leaves cleanly commits what it has processed
 *   two-owners              the coordinator reports two owners for one partition
 *   fenced-goes-on          the old owner still receives records long after the coordinator reported a new owner,
 *                           although no fault affects it
 *   committed-by-fenced     a former owner committed beyond the records that owners printed
 *
 * Records may be redelivered if an owner was killed, fenced or unreachable, or if a node was down when a partition
 * changed owner. Redelivery is limited to the records that were printed but not committed. Both the actual number and
 * the limit are counted for each handover.
 *
 * A stalled or isolated member continues from its position until it learns that it was fenced. The records that it
 * receives in the meantime are counted, but not as received by an owner: the coordinator alone determines ownership.
 *
 * Assumes that logs start at offset 0 and have no gaps, that a single group starts at the first record, and that
 * members print a record before acknowledging it.
 */
import { handoversOf } from './handovers.js';
import type { Assignment, Handover } from './handovers.js';
import type { GroupEvent, Written } from './history.js';
import { FaultPeriods } from './fault-periods.js';

export const ANOMALIES = [
  'lost',
  'unsent',
  'inconsistent',
  'duplicate-write',
  'not-owned',
  'skipped',
  'out-of-order',
  'committed-backwards',
  'committed-unseen',
  'begun-behind-commit',
  'needless-repeat',
  'two-owners',
  'fenced-goes-on',
  'committed-by-fenced',
] as const;
export type AnomalyKind = (typeof ANOMALIES)[number];

export interface Anomaly {
  readonly kind: AnomalyKind;
  readonly detail: string;
}

export interface CheckResult {
  readonly anomalies: readonly Anomaly[];
  readonly handovers: readonly Handover[];
  /** Records that members received after the coordinator had reported another owner of the partition. */
  readonly deliveredToFenced: number;
}

interface Partition {
  readonly assignments: Assignment[];
  /** The assignments that may have committed since the observer's last poll. */
  owning: Assignment[];
  /** The value at each printed offset. */
  readonly valueAt: number[];
  /** All lower offsets have been printed. */
  printedUntil: number;
  committed: number;
}

export class GroupChecker {
  readonly #partitions: readonly Partition[];
  /** The current assignments of each member. */
  readonly #owned = new Map<string, Map<number, Assignment>>();
  readonly #killedAtMs = new Map<string, number>();
  readonly #offsetOf = new Map<number, readonly [partition: number, offset: number]>();
  readonly #faultPeriods = new FaultPeriods();
  readonly #anomalies: Anomaly[] = [];
  #deliveredToFenced = 0;

  constructor(partitions: number) {
    this.#partitions = Array.from({ length: partitions }, () => ({
      assignments: [],
      owning: [],
      valueAt: [],
      printedUntil: 0,
      committed: 0,
    }));
  }

  /** For each partition, the offset below which all records have been delivered. */
  get printedUntil(): readonly number[] {
    return this.#partitions.map(({ printedUntil }) => printedUntil);
  }

  get committed(): readonly number[] {
    return this.#partitions.map(({ committed }) => committed);
  }

  /** Records printed by a member's assignments that are not known to be committed. */
  inFlightOf(member: string): number {
    let records = 0;
    for (const { partition, next } of this.#owned.get(member)?.values() ?? []) {
      records += Math.max(0, next - this.#partition(partition).committed);
    }
    return records;
  }

  observe(event: GroupEvent): void {
    switch (event.kind) {
      case 'assigned':
        this.#onAssigned(event);
        return;
      case 'revoked':
      case 'lost':
        this.#onPartitionReleased(event);
        return;
      case 'record':
        this.#record(event);
        return;
      case 'committed':
        this.#onCommitted(event);
        return;
      case 'kill':
        this.#killedAtMs.set(event.member, event.atMs);
        return;
      case 'owners':
        for (const [partition, memberIds] of event.owners) this.#owners(partition, memberIds, event);
        return;
      case 'fault':
        this.#faultPeriods.startNodeFault(event.node, event.atMs);
        return;
      case 'fault-over':
        this.#faultPeriods.endNodeFault(event.node, event.atMs);
        return;
      case 'hindered':
        this.#faultPeriods.startMemberFault(event.member, event.atMs);
        return;
      case 'free':
        this.#faultPeriods.endMemberFault(event.member, event.atMs);
        return;
      case 'acknowledged':
      case 'stop':
      case 'exit':
    }
  }

  finish(written: Iterable<Written>): CheckResult {
    const partitionOf = new Map<number, number>();
    for (const { value, partition, isAcknowledged, offset } of written) {
      partitionOf.set(value, partition);
      if (!isAcknowledged || this.#offsetOf.has(value)) continue;
      const where = offset === undefined ? `in partition ${partition}` : `at ${positionLabel(partition, offset)}`;
      this.#report('lost', `${value} was acknowledged ${where} and no member received it`);
    }
    for (const [value, [partition, offset]] of this.#offsetOf) {
      const sentTo = partitionOf.get(value);
      if (sentTo === partition) continue;
      const instead = sentTo === undefined ? 'was never sent' : `was sent to partition ${sentTo}`;
      this.#report('unsent', `${positionLabel(partition, offset)} has ${value}, which ${instead}`);
    }
    const handovers = this.#partitions.flatMap((partition) => this.#handovers(partition));
    return { anomalies: this.#anomalies, handovers, deliveredToFenced: this.#deliveredToFenced };
  }

  #partition(number: number): Partition {
    const partition = this.#partitions[number];
    if (partition === undefined) throw new Error(`there is no partition ${number}`);
    return partition;
  }

  #report(kind: AnomalyKind, detail: string): void {
    this.#anomalies.push({ kind, detail });
  }

  #onAssigned({ member, memberId, partition: number, offset, atMs }: GroupEvent & { readonly kind: 'assigned' }): void {
    const partition = this.#partition(number);
    const { committed } = partition;
    const assignment: Assignment = {
      member,
      memberId,
      partition: number,
      atMs,
      start: offset,
      committed,
      next: offset,
      releasedAtMs: Infinity,
      wasLost: false,
      deposedAtMs: Infinity,
      wasReported: false,
    };
    partition.assignments.push(assignment);
    partition.owning.push(assignment);
    const owned = this.#owned.get(member) ?? new Map<number, Assignment>();
    this.#owned.set(member, owned.set(number, assignment));
    if (offset < committed) {
      this.#report(
        'begun-behind-commit',
        `${member} begins at ${positionLabel(number, offset)}; committed was ${committed}`,
      );
    }
  }

  #onPartitionReleased({ kind, member, partition, atMs }: GroupEvent & { readonly kind: 'revoked' | 'lost' }): void {
    const assignment = this.#owned.get(member)?.get(partition);
    if (assignment === undefined) return;
    assignment.releasedAtMs = atMs;
    assignment.wasLost = kind === 'lost';
  }

  /** A member that was assigned the partition before the poll, and is not its reported owner, has lost it. */
  #owners(number: number, memberIds: readonly string[], { askedMs, atMs }: { askedMs: number; atMs: number }): void {
    if (memberIds.length > 1) {
      this.#report('two-owners', `partition ${number} is owned by ${memberIds.join(' and ')}`);
    }
    for (const ownership of this.#partition(number).owning) {
      if (ownership.atMs < askedMs && !memberIds.includes(ownership.memberId))
        ownership.deposedAtMs = Math.min(ownership.deposedAtMs, atMs);
    }
  }

  #record({ member, partition: number, offset, value, atMs }: GroupEvent & { readonly kind: 'record' }): void {
    this.#recordValue(number, offset, value, member);
    const assignment = this.#owned.get(member)?.get(number);
    if (assignment === undefined || assignment.releasedAtMs < Infinity) {
      this.#report('not-owned', `${member} was given ${positionLabel(number, offset)}, and does not own the partition`);
      return;
    }
    const { next } = assignment;
    if (offset < next)
      this.#report('out-of-order', `${member} was given ${positionLabel(number, offset)} after ${next - 1}`);
    if (offset > next) {
      this.#report(
        'skipped',
        `${member} was given ${positionLabel(number, offset)}, and before it nothing from ${next}`,
      );
    }
    assignment.next = Math.max(next, offset + 1);
    if (assignment.deposedAtMs < Infinity) this.#deliveredToFormerOwner(assignment, offset, atMs);
  }

  #deliveredToFormerOwner(assignment: Assignment, offset: number, atMs: number): void {
    const { member, partition, deposedAtMs, wasReported } = assignment;
    this.#deliveredToFenced++;
    if (wasReported || atMs <= this.#faultPeriods.mustKnowBy(member, deposedAtMs)) return;
    assignment.wasReported = true;
    const since = Math.round(atMs - deposedAtMs);
    this.#report(
      'fenced-goes-on',
      `${member} was given ${positionLabel(partition, offset)}, ${since} ms after another owned it`,
    );
  }

  #recordValue(number: number, offset: number, value: number, member: string): void {
    const partition = this.#partition(number);
    const { valueAt } = partition;
    const known = valueAt[offset];
    if (known !== undefined) {
      if (known === value) return;
      this.#report('inconsistent', `${positionLabel(number, offset)} was ${known}, and ${member} was given ${value}`);
      return;
    }
    valueAt[offset] = value;
    while (valueAt[partition.printedUntil] !== undefined) partition.printedUntil++;
    const otherOffset = this.#offsetOf.get(value);
    if (otherOffset === undefined) this.#offsetOf.set(value, [number, offset]);
    else
      this.#report(
        'duplicate-write',
        `${value} is at ${positionLabel(...otherOffset)} and ${positionLabel(number, offset)}`,
      );
  }

  #onCommitted({ partition: number, offset }: GroupEvent & { readonly kind: 'committed' }): void {
    const partition = this.#partition(number);
    if (offset < partition.committed) {
      this.#report(
        'committed-backwards',
        `${positionLabel(number, offset)} is committed, and ${partition.committed} was before`,
      );
    }
    if (offset > partition.printedUntil) {
      this.#report(
        'committed-unseen',
        `${positionLabel(number, offset)} is committed; ${partition.printedUntil} is not printed`,
      );
    }
    const owned = Math.max(0, ...partition.owning.map(({ next }) => next));
    if (offset > partition.committed && offset > owned && offset <= partition.printedUntil) {
      const description = `${positionLabel(number, offset)} is committed, and owners have printed up to ${owned}`;
      this.#report('committed-by-fenced', description);
    }
    partition.committed = Math.max(partition.committed, offset);
    partition.owning = partition.owning.filter(({ deposedAtMs }) => deposedAtMs === Infinity);
  }

  #handovers({ assignments }: Partition): readonly Handover[] {
    const handovers = handoversOf(assignments, this.#faultPeriods, this.#killedAtMs);
    for (const { partition, from, to, start, ending, isDisturbed, repeated } of handovers) {
      if (repeated === 0 || ending !== 'orderly' || isDisturbed) continue;
      const description = `${to} was given ${repeated} records from ${positionLabel(partition, start)} once more`;
      this.#report('needless-repeat', `${description}: ${from} had revoked the partition gracefully`);
    }
    return handovers;
  }
}

function positionLabel(partition: number, offset: number): string {
  return `${partition}@${offset}`;
}
