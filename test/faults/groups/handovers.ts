/**
 * Records partition handovers between assignments: the records redelivered, the upper limit for them, and the member
 * whose exit caused the redelivery.
 *
 * Performs no checks. Redelivery is attributed to the member that first printed the records, because an owner that
 * printed nothing may join and leave cleanly between a killed owner and the next one.
 */
import type { FaultPeriods } from './fault-periods.js';

/** One period in which a member owns a partition. */
export interface Assignment {
  readonly member: string;
  readonly memberId: string;
  readonly partition: number;
  readonly atMs: number;
  readonly start: number;
  /** The known committed offset at its start. */
  readonly committed: number;
  /** The offset after the last record delivered in it. */
  next: number;
  /** When the member reported the end of the assignment. */
  releasedAtMs: number;
  wasLost: boolean;
  /** When the coordinator first reported another owner of the partition. */
  deposedAtMs: number;
  wasReported: boolean;
}

/** How an owner released a partition. `hindered` means that it was paused or isolated, and reported nothing. */
export type Ending = 'killed' | 'hindered' | 'lost' | 'orderly';

/** The transfer of a partition from one assignment to the next. */
export interface Handover {
  readonly partition: number;
  /** The member that first printed the redelivered records, or the previous owner if there are none. */
  readonly from: string;
  readonly to: string;
  /** How that owner released the partition. */
  readonly ending: Ending;
  /** Whether a node had a fault at that time or shortly before. */
  readonly isDisturbed: boolean;
  /** The first offset delivered to the new owner. */
  readonly start: number;
  /** The number of redelivered records. */
  readonly repeated: number;
  /** The records printed but not known to be committed: the limit for redelivery. */
  readonly inFlight: number;
}

/** `assignments` of one partition, in the order in which they began; `killedAtMs` by member. */
export function handoversOf(
  assignments: readonly Assignment[],
  faultPeriods: FaultPeriods,
  killedAtMs: ReadonlyMap<string, number>,
): readonly Handover[] {
  const handovers: Handover[] = [];
  let end = assignments[0]?.next ?? 0;
  for (const [index, to] of assignments.entries()) {
    if (index === 0) continue;
    const { partition, start, next, committed } = to;
    const before = assignments.slice(0, index);
    const printed = before.findLastIndex((one) => Math.min(one.next, next) > Math.max(one.start, start));
    const at = printed === -1 ? index - 1 : printed;
    const [from = to, successor = to] = assignments.slice(at, at + 2);
    handovers.push({
      partition,
      from: from.member,
      to: to.member,
      start,
      ending: endingOf(from, successor.atMs, faultPeriods, killedAtMs),
      isDisturbed: faultPeriods.isDisturbed(successor.atMs),
      repeated: Math.max(0, Math.min(end, next) - start),
      inFlight: Math.max(0, end - committed),
    });
    end = Math.max(end, next);
  }
  return handovers;
}

function endingOf(
  { member, atMs, releasedAtMs, wasLost }: Assignment,
  nextAtMs: number,
  faultPeriods: FaultPeriods,
  killedAtMs: ReadonlyMap<string, number>,
): Ending {
  if (wasLost) return 'lost';
  if ((killedAtMs.get(member) ?? Infinity) <= nextAtMs) return 'killed';
  if (releasedAtMs > nextAtMs && faultPeriods.wasBlocked(member, atMs, nextAtMs)) return 'hindered';
  return 'orderly';
}
