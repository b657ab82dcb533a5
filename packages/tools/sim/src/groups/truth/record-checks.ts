/**
 * Checks every committed record against the preceding state.
 *
 *   epochs        group and target epochs increase, as do a member's epochs within an incarnation
 *   offsets-back  a committed offset decreases only if a client requested a reset or a backward commit. Each such
 *                 rewind is counted, so that a commit requested before it is not applied after it
 *   group-state   G1 to G5 of the protocol hold after every record
 *   balanced      with identical subscriptions, a new target of the uniform assignor is balanced to within one
 *   sticky        a member keeps as much of its previous assignment as balance allows
 */
import { checkGroup, partitionKey, targetOf } from '@barnabas/broker/parts';
import type { GroupImage, GroupRecord, MemberImage } from '@barnabas/broker/parts';
import { Violation } from '../../kernel/violation.js';
import type { RequestedRewinds } from './rewinds.js';

/** The current target assignment: the members and each one's partitions. */
type Targets = ReadonlyMap<string, ReadonlySet<string>>;

export class RecordChecks {
  readonly #targets = new Map<string, Targets>();

  constructor(private readonly rewinds: RequestedRewinds) {}

  check(record: GroupRecord, before: GroupImage, after: GroupImage): void {
    if (record.type === 'offsetCommit') {
      const key = partitionKey(record.key.topicId, record.key.partition);
      this.#checkOffset(key, before, after);
      return;
    }
    this.#checkEpochs(record, before, after);
    try {
      checkGroup(after);
    } catch (error) {
      throw new Violation('group-state', String(error), { group: after.id, record: record.type });
    }
    if (record.type === 'target' && record.value !== undefined) this.#checkTarget(after);
  }

  #checkOffset(key: string, before: GroupImage, after: GroupImage): void {
    const [previous, current] = [before.offsets.get(key), after.offsets.get(key)];
    if (previous === undefined || current === undefined) return;
    const isSame = current.rewinds === previous.rewinds && current.offset >= previous.offset;
    if (isSame || (current.rewinds > previous.rewinds && this.rewinds.allows(after.id, key, current))) return;
    throw new Violation('offsets-back', 'a committed offset decreased although no client requested it', {
      group: after.id,
      partition: key,
      was: `${previous.rewinds}:${previous.offset}`,
      is: `${current.rewinds}:${current.offset}`,
    });
  }

  #checkEpochs(record: GroupRecord, before: GroupImage, after: GroupImage): void {
    const isDeleted = record.type === 'group' && record.value === undefined;
    if (!isDeleted && after.epoch < before.epoch) throw epochDecreased('the epoch of a group', before.epoch, after);
    const isForgotten = record.type === 'target' && record.value === undefined;
    if (!isForgotten && after.targetEpoch < before.targetEpoch)
      throw epochDecreased('the epoch of a target', before.targetEpoch, after);
    if (record.type !== 'currentAssignment' || record.value === undefined) return;
    const { memberId } = record.key;
    const [previous, current] = [before.members.get(memberId), after.members.get(memberId)];
    const isSameIncarnation = previous?.incarnation === current?.incarnation && (current?.epoch ?? 0) > 0;
    if (isSameIncarnation && (previous?.epoch ?? 0) > (current?.epoch ?? 0)) {
      throw epochDecreased(`the epoch of member ${memberId}`, previous?.epoch ?? 0, after);
    }
  }

  #checkTarget(group: GroupImage): void {
    const before = this.#targets.get(group.id) ?? new Map<string, ReadonlySet<string>>();
    const now: Targets = new Map([...group.members.keys()].map((id) => [id, targetOf(group, id)]));
    this.#targets.set(group.id, now);
    const members = [...group.members.values()];
    if (members.some(({ serverAssignor }) => serverAssignor === 'range')) return;
    const loads = members.map(({ id }) => now.get(id)?.size ?? 0);
    const loadSpread = Math.max(...loads) - Math.min(...loads);
    const areAlike = members.every((member) => isAlike(member, members[0]));
    if (!areAlike || members.length === 0) return;
    if (loadSpread > 1) throw targetViolation('balanced', 'a target is not balanced within one', group, now);
    this.#checkMoves(group, before, now);
  }

  #checkMoves(group: GroupImage, before: Targets, now: Targets): void {
    const total = [...now.values()].reduce((sum, { size }) => sum + size, 0);
    const fair = Math.floor(total / now.size);
    const wanted = new Set([...now.values()].flatMap((keys) => [...keys]));
    for (const [id, had] of before) {
      const has = now.get(id);
      if (has === undefined) continue;
      const stillThere = [...had].filter((key) => wanted.has(key));
      const kept = stillThere.filter((key) => has.has(key)).length;
      if (kept < Math.min(stillThere.length, fair)) {
        throw targetViolation(
          'sticky',
          `member ${id} kept ${kept} of ${stillThere.length}, with ${fair} for each`,
          group,
          now,
        );
      }
    }
  }
}

function isAlike(a: MemberImage, b: MemberImage | undefined): boolean {
  const { topicNames, topicPattern } = b ?? { topicNames: [], topicPattern: '' };
  return a.topicPattern === topicPattern && a.topicNames.join() === topicNames.join();
}

function epochDecreased(what: string, was: number, { id, epoch, targetEpoch }: GroupImage): Violation {
  return new Violation('epochs', `${what} decreased`, { group: id, was, epoch, targetEpoch });
}

function targetViolation(check: string, what: string, { id, epoch }: GroupImage, targets: Targets): Violation {
  const loads = [...targets].map(([member, keys]) => `${member}: ${[...keys].join(' ')}`).join('; ');
  return new Violation(check, what, { group: id, epoch, loads });
}
