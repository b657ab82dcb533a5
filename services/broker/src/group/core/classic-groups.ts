/**
 * The groups of one shard whose members assign the work among themselves: Kafka's classic protocol, for members that
 * Barnabas cannot assign to (Kafka Streams, workers of Kafka Connect, schema registries).
 *
 * What is stored: a generation, with its members and assignments, once its leader has assigned; and that the group is
 * empty. So a new coordinator knows the members, and they go on; a rebalance that was under way begins again. What the
 * log does not have, no member has heard: an assignment is answered when its record is committed.
 *
 * An answer of `undefined` waits: the member is nudged when there is more to say, and asks the same again.
 *
 * Errors: INVALID_GROUP_ID, INVALID_REQUEST, INVALID_SESSION_TIMEOUT; INCONSISTENT_GROUP_PROTOCOL (another kind of group,
 * or no protocol that all know); GROUP_MAX_SIZE_REACHED; UNKNOWN_MEMBER_ID (join as a new member); FENCED_INSTANCE_ID
 * (another process has taken over: stop); ILLEGAL_GENERATION and REBALANCE_IN_PROGRESS (join again).
 * Protocol: docs/protocols/groups.md, section 13.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import type { Now } from '../../coordinator/core/coordinator-shard.js';
import { ClassicGroup, sameProtocols } from './classic-group.js';
import type { ClassicMember } from './classic-group.js';
import { Deadlines } from './deadlines.js';
import { emptyGroup } from './group-image.js';
import type { GroupImage } from './group-image.js';
import { checkGroupId, checkId } from './limits.js';
import { groupRecord } from './member-records.js';
import type { Decision, Groups, Nudge } from './plan.js';
import type { GroupRecord } from './record.js';
import type { GroupSettings } from './settings.js';
import { streamsTombstones } from './streams/streams-records.js';

/** Who asks. */
export interface ClassicClaim {
  readonly groupId: string;
  readonly memberId: string;
  /** Empty for a dynamic member. */
  readonly instanceId: string;
}

export interface ClassicJoin extends ClassicClaim {
  /** The group need not know the member. */
  readonly begins: boolean;
  readonly protocolType: string;
  readonly protocols: readonly v1.GroupProtocol[];
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly clientId: string;
  readonly clientHost: string;
}

export interface ClassicSync extends ClassicClaim {
  readonly generation: number;
  readonly assignments: readonly v1.ClassicAssignment[];
}

export type JoinedGroup = Omit<v1.JoinGroupResponse, 'waiting' | 'error'>;

/** Records of a group whose members say and are given more than this are not written: they join again elsewhere. */
const MAX_RECORDED_BYTES = 512 * 1024;
/** Protocols that a member may know. */
const MAX_PROTOCOLS = 100;
/** Before a record that was refused is written again. */
const RETRY_MS = 500;

export class ClassicGroups {
  readonly #groups = new Map<string, ClassicGroup>();
  readonly #deadlines = new Deadlines();

  constructor(
    private readonly settings: GroupSettings,
    private readonly images: Groups,
  ) {}

  /** When `tick` has something to do, in monotonic milliseconds. */
  get wakeAt(): number {
    return this.#deadlines.next;
  }

  /** A group that has members who assign. */
  find(groupId: string): ClassicGroup | undefined {
    const group = this.#groups.get(groupId);
    return group === undefined || group.members.size === 0 ? undefined : group;
  }

  *all(): Iterable<ClassicGroup> {
    for (const group of this.#groups.values()) if (group.members.size > 0) yield group;
  }

  // --- what the log says ---

  /** All has been replayed: members get their whole sessions again. */
  loaded(now: Now): void {
    for (const { id, epoch, classic } of this.images.values()) {
      if (classic === undefined) continue;
      const group = ClassicGroup.restored(id, epoch, classic);
      this.#groups.set(id, group);
      for (const member of group.members.values()) this.#heard(group, member, now);
    }
  }

  /** A record of the group stands in the log. */
  follow(groupId: string): void {
    const group = this.#groups.get(groupId);
    const image = this.images.get(groupId);
    if (group === undefined) return;
    if (group.members.size === 0) this.#forget(group);
    else if (image?.epoch === group.generation) group.settle();
    if (group.phase === 'stable') this.#deadlines.drop({ groupId, memberId: '' });
  }

  // --- what members ask ---

  join(request: ClassicJoin, now: Now): Decision<JoinedGroup | undefined> {
    this.#checkJoin(request);
    const { groupId, memberId, instanceId, begins, protocolType, protocols } = request;
    const group = this.#groups.get(groupId) ?? new ClassicGroup(groupId, this.images.get(groupId)?.epoch ?? 0);
    const known = group.members.get(memberId);
    const holder = group.holderOf(instanceId);
    const isTaken = holder !== undefined && holder.id !== memberId;
    if (isTaken && !begins) throw fenced(instanceId, holder.id);
    if (known === undefined && !begins) throw unknown(request);
    if (!group.accepts(holder?.id ?? memberId, protocolType, protocols)) throw inconsistent(group, request);
    if (known === undefined && !isTaken && group.members.size >= this.settings.maxSize) {
      throw new BarnabasError(
        'GROUP_MAX_SIZE_REACHED',
        `group ${groupId} has ${group.members.size} members, as many as group.consumer.max.size allows`,
      );
    }
    const assignment = (holder ?? known)?.assignment ?? Buffer.alloc(0);
    const { sessionTimeoutMs, rebalanceTimeoutMs, clientId, clientHost } = request;
    const timeouts = { sessionTimeoutMs, rebalanceTimeoutMs };
    const member = { ...timeouts, id: memberId, instanceId, clientId, clientHost, protocols, assignment };
    const isFirst = group.members.size === 0;
    this.#groups.set(groupId, group);
    group.protocolType = protocolType;
    this.#heard(group, member, now);
    if (isTaken) return this.#takeOver(group, holder, member, now);
    group.put(member);
    if (isFirst) this.#gather(group, 'gathering', now);
    const nudges: Nudge[] = [];
    const isNews = known === undefined || !sameProtocols(known.protocols, protocols);
    // A leader joins again when the work has changed. Other members, which may have missed an answer, get it again.
    if (group.phase === 'assigning' ? isNews : group.phase === 'stable' && (isNews || group.leaderId === memberId)) {
      nudges.push(...this.#gather(group, 'joining', now));
    }
    return this.#arrive(group, memberId, now, nudges, known === undefined);
  }

  sync(request: ClassicSync, now: Now): Decision<Buffer | undefined> {
    const { groupId, memberId, generation, assignments } = request;
    const { group, member } = this.#member(request, generation);
    this.#heard(group, member, now);
    if (group.phase === 'stable') return decided([], member.assignment);
    if (group.phase !== 'assigning') throw rebalancing(groupId);
    group.arrive(memberId);
    if (group.leaderId !== memberId) return decided([], undefined);
    const others = [...group.present].filter((id) => id !== memberId);
    const records = [...this.#formerStreams(groupId), this.#record(group, group.give(assignments))];
    const own = assignments.find((one) => one.memberId === memberId)?.assignment ?? Buffer.alloc(0);
    return decided(records, own, [{ groupId, memberIds: others }]);
  }

  heartbeat(request: ClassicClaim & { readonly generation: number }, now: Now): Decision<void> {
    const { group, member } = this.#member(request, request.generation);
    this.#heard(group, member, now);
    if (group.phase === 'joining' || group.phase === 'gathering') throw rebalancing(group.id);
    return decided([], undefined);
  }

  leave(request: ClassicClaim, now: Now): Decision<void> {
    const memberId = request.memberId || (this.find(request.groupId)?.holderOf(request.instanceId)?.id ?? '');
    const { group } = this.#member({ ...request, memberId });
    return this.#remove(group, memberId, now);
  }

  /** Throws where offsets are not to be committed. `generation`: -1 for a client that is no member. */
  checkCommitter(request: ClassicClaim & { readonly generation: number; readonly isTransactional: boolean }): void {
    const { groupId, memberId, instanceId, generation, isTransactional } = request;
    if (memberId === '' && instanceId === '' && generation < 0) {
      // The transactional id says whether the producer is the last of its name.
      if (isTransactional) return;
      throw new BarnabasError(
        'UNKNOWN_MEMBER_ID',
        `group ${groupId} has members: only they commit. Stop them to set offsets`,
      );
    }
    const { group } = this.#member(request, generation);
    // Its last generation is over, and it does not know yet what is still its own.
    if (group.phase === 'assigning' && !isTransactional) throw rebalancing(groupId);
  }

  /** What time asks for: sessions that are over, members that did not join or sync in time. */
  tick(now: Now): readonly Decision<void>[] {
    return this.#deadlines.expire(now.monotonicMs).flatMap(({ groupId, memberId }) => {
      const group = this.#groups.get(groupId);
      if (group === undefined) return [];
      if (memberId !== '') return group.members.has(memberId) ? [this.#remove(group, memberId, now)] : [];
      if (group.members.size === 0) return [this.#emptied(group, now)];
      if (group.phase !== 'assigning') return [this.#begin(group, now)];
      const late = [...group.members.keys()].filter((id) => !group.present.has(id));
      return late.map((id) => this.#remove(group, id, now));
    });
  }

  // --- phases ---

  /** All join again; returns who waits for an assignment that does not come any more. */
  #gather(group: ClassicGroup, phase: 'gathering' | 'joining', now: Now): Nudge[] {
    const waiting = [...group.present];
    group.gather(phase);
    group.gatheredByMs = now.monotonicMs + group.patienceMs;
    const waitMs = phase === 'gathering' ? this.settings.initialRebalanceDelayMs : group.patienceMs;
    this.#deadlines.set({ groupId: group.id, memberId: '' }, now.monotonicMs + waitMs);
    return [{ groupId: group.id, memberIds: waiting }];
  }

  #arrive(
    group: ClassicGroup,
    memberId: string,
    now: Now,
    nudges: readonly Nudge[],
    isNew: boolean,
  ): Decision<JoinedGroup | undefined> {
    if (group.phase === 'assigning' || group.phase === 'stable') return decided([], joined(group, memberId));
    group.arrive(memberId);
    const { initialRebalanceDelayMs } = this.settings;
    // More are coming, as a rule, when instances are started together: each puts off the beginning a little.
    if (group.phase === 'gathering' && isNew) {
      const end = Math.min(group.gatheredByMs, now.monotonicMs + initialRebalanceDelayMs);
      this.#deadlines.set({ groupId: group.id, memberId: '' }, end);
    }
    const isOver = group.phase === 'gathering' ? initialRebalanceDelayMs === 0 : group.isComplete;
    if (!isOver) return decided([], undefined, nudges);
    const begun = this.#begin(group, now);
    return decided([], joined(group, memberId), [...nudges, ...begun.nudges]);
  }

  /** Those that are here are the next generation. */
  #begin(group: ClassicGroup, now: Now): Decision<void> {
    const { id: groupId } = group;
    const missing = [...group.members.values()].filter(({ id }) => !group.present.has(id));
    const late = missing.filter(({ instanceId }) => instanceId === '').map(({ id }) => id);
    for (const memberId of late) {
      group.remove(memberId);
      this.#deadlines.drop({ groupId, memberId });
    }
    if (group.members.size === 0) return this.#emptied(group, now);
    this.#deadlines.set({ groupId, memberId: '' }, now.monotonicMs + group.patienceMs);
    // Static members alone, and all away: their sessions say when to give them up.
    if (group.present.size === 0) return decided([], undefined);
    const memberIds = [...group.present];
    group.begin();
    return decided([], undefined, [{ groupId, memberIds: [...memberIds, ...late] }]);
  }

  /** Another process takes over as a static member. If it sends the same metadata, the group keeps its assignment. */
  #takeOver(
    group: ClassicGroup,
    old: ClassicMember,
    member: ClassicMember,
    now: Now,
  ): Decision<JoinedGroup | undefined> {
    const { id: groupId, leaderId } = group;
    const before = group.metadataOf(old.id);
    group.replace(old.id, member);
    this.#deadlines.drop({ groupId, memberId: old.id });
    const told = { groupId, memberIds: [old.id] };
    if (group.phase === 'stable' && before.equals(group.metadataOf(member.id))) {
      // The successor of a leader is not told that it leads: it would assign, and no member waits for that.
      return decided([this.#record(group, group.recorded())], { ...joined(group, member.id), leaderId, members: [] }, [
        told,
      ]);
    }
    const isUnderWay = group.phase === 'joining' || group.phase === 'gathering';
    const nudges = isUnderWay ? [] : this.#gather(group, 'joining', now);
    return this.#arrive(group, member.id, now, [told, ...nudges], false);
  }

  #remove(group: ClassicGroup, memberId: string, now: Now): Decision<void> {
    const { id: groupId } = group;
    group.remove(memberId);
    this.#deadlines.drop({ groupId, memberId });
    const told = { groupId, memberIds: [memberId] };
    if (group.members.size === 0) {
      const { records } = this.#emptied(group, now);
      return decided(records, undefined, [told]);
    }
    if (group.phase === 'joining' && group.isComplete) {
      return decided([], undefined, [told, ...this.#begin(group, now).nudges]);
    }
    const isUnderWay = group.phase === 'joining' || group.phase === 'gathering';
    return decided([], undefined, [told, ...(isUnderWay ? [] : this.#gather(group, 'joining', now))]);
  }

  /** Without members it is as any other group, of which offsets and an epoch are known. */
  #emptied(group: ClassicGroup, now: Now): Decision<void> {
    const { id: groupId } = group;
    const image = this.images.get(groupId);
    if (image?.isRecorded !== true || image.members.size > 0) {
      this.#forget(group);
      return decided([], undefined);
    }
    this.#deadlines.set({ groupId, memberId: '' }, now.monotonicMs + RETRY_MS);
    const epoch = Math.max(image.epoch, group.generation) + 1;
    const change = { epoch, metadataHash: 0, emptySinceMs: now.wallMs, classic: undefined };
    return decided([groupRecord(image, change)], undefined);
  }

  #forget({ id: groupId }: ClassicGroup): void {
    this.#groups.delete(groupId);
    this.#deadlines.drop({ groupId, memberId: '' });
  }

  // --- members ---

  #heard({ id: groupId }: ClassicGroup, { id: memberId, sessionTimeoutMs }: ClassicMember, now: Now): void {
    this.#deadlines.set({ groupId, memberId }, now.monotonicMs + sessionTimeoutMs);
  }

  #member(claim: ClassicClaim, generation?: number): { readonly group: ClassicGroup; readonly member: ClassicMember } {
    const { groupId, memberId, instanceId } = claim;
    checkGroupId(groupId);
    const group = this.#groups.get(groupId);
    const holder = group?.holderOf(instanceId);
    if (holder !== undefined && holder.id !== memberId) throw fenced(instanceId, holder.id);
    const member = group?.members.get(memberId);
    if (group === undefined || member === undefined) throw unknown(claim);
    if (generation === undefined || generation === group.generation) return { group, member };
    throw new BarnabasError(
      'ILLEGAL_GENERATION',
      `group ${groupId} is at generation ${group.generation}, not ${generation}: join again`,
      { generation, current: group.generation },
    );
  }

  /** Of a stream processor that the group was before nothing is of use. */
  #formerStreams(groupId: string): readonly GroupRecord[] {
    return streamsTombstones(groupId, this.images.get(groupId)?.streams);
  }

  #record(group: ClassicGroup, classic: internal.ClassicGeneration): GroupRecord {
    const size = classic.members.reduce(
      (sum, { metadata, assignment }) => sum + metadata.length + assignment.length,
      0,
    );
    const kept = size > MAX_RECORDED_BYTES ? undefined : classic;
    const image: GroupImage = this.images.get(group.id) ?? emptyGroup(group.id);
    return groupRecord(image, { epoch: group.generation, metadataHash: 0, emptySinceMs: -1, classic: kept });
  }

  #checkJoin(request: ClassicJoin): void {
    const { groupId, memberId, instanceId, clientId, clientHost, protocolType, protocols } = request;
    checkGroupId(groupId);
    checkId('member id', memberId, { mayBeEmpty: false });
    checkId('group.instance.id', instanceId, { mayBeEmpty: true });
    checkId('client id', clientId, { mayBeEmpty: true });
    checkId('client host', clientHost, { mayBeEmpty: true });
    checkId('protocol type', protocolType, { mayBeEmpty: false });
    if (protocols.length === 0 || protocols.length > MAX_PROTOCOLS) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        `a member knows 1 to ${MAX_PROTOCOLS} protocols, not ${protocols.length}`,
      );
    }
    const { minSessionTimeoutMs: least, maxSessionTimeoutMs: most, maxRebalanceTimeoutMs } = this.settings;
    const { sessionTimeoutMs, rebalanceTimeoutMs } = request;
    if (!(sessionTimeoutMs >= least && sessionTimeoutMs <= most)) {
      throw new BarnabasError(
        'INVALID_SESSION_TIMEOUT',
        `a session timeout is from ${least} to ${most} milliseconds, not ${sessionTimeoutMs}: see group.min.session.timeout.ms and group.max.session.timeout.ms`,
      );
    }
    if (!(rebalanceTimeoutMs >= 0 && rebalanceTimeoutMs <= maxRebalanceTimeoutMs)) {
      throw new BarnabasError('INVALID_REQUEST', `a rebalance timeout is not negative, as ${rebalanceTimeoutMs} is`);
    }
    if ((this.images.get(groupId)?.members.size ?? 0) === 0) return;
    throw new BarnabasError(
      'INCONSISTENT_GROUP_PROTOCOL',
      `group ${groupId} has members to whom the coordinator assigns: stop them, or take another group.id`,
    );
  }
}

function decided<R>(records: readonly GroupRecord[], response: R, nudges: readonly Nudge[] = []): Decision<R> {
  return { records, response, nudges: nudges.filter(({ memberIds }) => memberIds.length > 0) };
}

function joined(group: ClassicGroup, memberId: string): JoinedGroup {
  const { generation, protocol, leaderId } = group;
  const all = leaderId === memberId && group.phase === 'assigning' ? [...group.members.values()] : [];
  const members = all.map(({ id, instanceId }) => ({ memberId: id, instanceId, metadata: group.metadataOf(id) }));
  return { generation, protocol, leaderId, members };
}

function unknown({ groupId, memberId }: ClassicClaim): BarnabasError {
  return new BarnabasError(
    'UNKNOWN_MEMBER_ID',
    `group ${groupId} has no member ${memberId}: let all work go and join as a new member`,
  );
}

function fenced(instanceId: string, holderId: string): BarnabasError {
  return new BarnabasError(
    'FENCED_INSTANCE_ID',
    `member ${holderId} has taken over group.instance.id ${instanceId}: stop this one`,
  );
}

function inconsistent({ id, protocolType }: ClassicGroup, { protocols }: ClassicJoin): BarnabasError {
  const names = protocols.map(({ name }) => name).join(', ');
  return new BarnabasError(
    'INCONSISTENT_GROUP_PROTOCOL',
    `the members of group ${id} (${protocolType}) do not all know one of ${names}`,
  );
}

function rebalancing(groupId: string): BarnabasError {
  return new BarnabasError('REBALANCE_IN_PROGRESS', `group ${groupId} is rebalanced: join again`);
}
