/**
 * Lets consumers that use Kafka's classic group protocol join Barnabas groups alongside gRPC members. The coordinator
 * assigns partitions, so none of these consumers is ever the group leader (but see classic-members.ts).
 *
 *   JoinGroup   joins, or confirms a revocation; the client is then reading no partition that others may receive
 *   SyncGroup   returns the assignment
 *   Heartbeat   is forwarded to the coordinator; returns REBALANCE_IN_PROGRESS when there is a new assignment
 *
 * A client with the cooperative protocol keeps consuming while it joins. The revocation of a partition that it still
 * owns is confirmed only when it rejoins without that partition, which it does automatically after revoking.
 *
 * A client that arrives from another gateway, for example after that gateway has stopped, is asked to rejoin, and then
 * replaces its earlier self. Its member id encodes its incarnation, and the next incarnation immediately gets the same
 * partitions. Until then its commits are forwarded to the coordinator, because its generation is the member epoch with
 * which it joined.
 *
 * A static member's instance id is also registered with the coordinator (static-members.ts).
 *
 * Kafka responds to JoinGroup once all members have rejoined, so applications expect a new member to have partitions.
 * Here the other members revoke theirs asynchronously, so a new member that is due to receive partitions waits for the
 * first one.
 */
import { sleep } from '@barnabas/common';
import type { Clock, Timers } from '@barnabas/common';
import { BarnabasError, errorFromProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { OfTopic, Subscription } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';
import { partitionsByTopic } from '../requests/request-handler.js';
import type { ClassicMember } from './classic-members.js';
import { validTopics } from './consumer-members.js';
import { memberKeyOf, newMemberId } from './ids.js';
import { JoinedProtocols } from './joined-protocols.js';
import { PendingMembers } from './pending-members.js';
import { checkInstanceId, releaseInstance } from './static-members.js';

type Groups = ServiceClient<v1.GroupServiceDefinition>;

interface Assignment {
  readonly version: number;
  readonly partitions: v1.GroupPartition[];
}

export interface GroupMember {
  readonly groupId: string;
  /** The id that the client knows: the coordinator's id, followed by the incarnation from the second one on. */
  readonly memberId: string;
  readonly incarnation: number;
  /** A static member's instance id. Empty for dynamic members, and for members that have not joined here. */
  readonly instanceId: string;
  /** The member joined through another gateway, and has not yet joined through this one. */
  readonly joinedElsewhere: boolean;
  epoch: number;
  /** Kafka's generation id: the member epoch at the last JoinGroup. */
  generation: number;
  /** The owned partitions that were reported to the coordinator. */
  applied: Assignment;
  /** The new assignment, which is not yet applied. */
  next: Assignment | undefined;
  /** The timeout that the client requested; undefined until it has joined here. */
  sessionTimeoutMs: number | undefined;
  seenAtMs: number;
}

const FIRST_INCARNATION = 1;
/** `consumer-UUID.1`, then `consumer-UUID.1.2`. Members with client-side assignment have no suffix after the UUID. */
const MEMBER_ID = /^(.+-[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\.1)(?:\.(\d{1,9}))?$/s;
/** The generation of a client that must revoke the partitions it got through another gateway. No member epoch is 0. */
const REVOKING_GENERATION = 0;
const NO_ASSIGNMENT: Assignment = { version: 0, partitions: [] };
/** After this long without contact, the coordinator has removed a member, whatever its session timeout. */
const MEMBER_EXPIRY_MS = 3_600_000;
const SWEEP_INTERVAL_MS = 1_000;
/** Partitions that other members have revoked meanwhile arrive immediately in a further assignment. */
const MAX_ROUNDS = 3;
/** The interval at which a new member polls for partitions that other members revoke. */
const POLL_INTERVAL_MS = 250;

export class GroupMembers {
  readonly #members = new Map<string, GroupMember>();
  #sweptAtMs = -Infinity;
  /** Includes the members with client-side assignment. */
  readonly protocols = new JoinedProtocols();
  readonly pending: PendingMembers;

  constructor(
    private readonly clock: Clock,
    private readonly timers: Timers,
  ) {
    this.pending = new PendingMembers(clock);
  }

  async join(
    groups: Groups,
    request: {
      readonly groupId: string;
      readonly memberId: string;
      /** For a new member, whose `memberId` is empty: the id that it has already received. */
      readonly pendingId?: string | undefined;
      readonly instanceId: string;
      readonly clientId: string;
      readonly clientHost: string;
      readonly sessionTimeoutMs: number;
      readonly rebalanceTimeoutMs: number;
      readonly subscription: Subscription;
      /** The server-side assignor that the client needs. Empty or absent means any. */
      readonly assignor?: string;
      /** Whether the client is still connected. */
      readonly isOpen: () => boolean;
    },
  ): Promise<GroupMember> {
    const { groupId, instanceId, clientId, clientHost, rebalanceTimeoutMs, subscription } = request;
    const existingMember = request.memberId === '' ? undefined : this.get(groupId, request.memberId);
    if (existingMember !== undefined) await checkInstanceId(groups, existingMember, instanceId);
    // A member from another gateway first gets an empty assignment, revokes its partitions, and rejoins. Otherwise:
    //   1. M reads p, and its gateway stops. Meanwhile p is reassigned to member N, which waits for M to release it.
    //   2. M joins here as a new member that owns nothing, so N gets p while M is still reading it.
    if (existingMember?.joinedElsewhere === true && subscription.owned.some(({ partitions }) => partitions.length > 0))
      return existingMember;
    const isNew = existingMember === undefined || existingMember.joinedElsewhere;
    const member = isNew ? { ...newIncarnation(request, existingMember), instanceId } : existingMember;
    member.sessionTimeoutMs = request.sessionTimeoutMs;
    const topics = validTopics(subscription.topics);
    const { assignor = '' } = request;
    const fields = { rebalanceTimeoutMs, clientId, clientHost, assignor, subscription: { topics, pattern: '' } };
    const first = member.next ?? member.applied;
    const isFree = owns(first, subscription.owned);
    if (isFree) this.#apply(member, first);
    let received = await (isNew
      ? this.#begin(groups, member, fields, existingMember !== undefined)
      : this.#sendHeartbeat(groups, member, fields));
    for (let round = 1; round < MAX_ROUNDS && received !== undefined && owns(received, subscription.owned); round++) {
      this.#apply(member, received);
      received = await this.#sendHeartbeat(groups, member, {});
    }
    if (received !== undefined) member.next = received;
    else if (isNew && subscription.owned.length === 0) await this.#awaitPartitions(groups, member, request);
    member.generation = member.epoch;
    if (isNew) this.#keep(member);
    return member;
  }

  /**
   * The assignment by topic, for SyncGroup. Throws REBALANCE_IN_PROGRESS if the member joined through another gateway.
   */
  assignmentOf(member: GroupMember): OfTopic<number>[] {
    if (member.joinedElsewhere && member.generation !== REVOKING_GENERATION) throw rejoinError();
    const { applied, next } = member;
    return partitionsByTopic((next ?? applied).partitions);
  }

  /** Throws REBALANCE_IN_PROGRESS if the member must rejoin. */
  async heartbeat(groups: Groups, member: GroupMember): Promise<void> {
    if (member.joinedElsewhere) throw rejoinError();
    member.next = (await this.#sendHeartbeat(groups, member, {})) ?? member.next;
    if (member.next !== undefined)
      throw new BarnabasError('REBALANCE_IN_PROGRESS', 'The assignment has changed. Rejoin the group.');
  }

  async leave(groups: Groups, member: GroupMember): Promise<void> {
    this.#members.delete(memberKeyOf(member));
    member.epoch = -1;
    await this.#sendHeartbeat(groups, member, {});
  }

  /** Whether this is a classic member with server-side assignment, on this gateway or another. */
  has(_groupId: string, memberId: string): boolean {
    return isClassicMember(memberId);
  }

  /** Throws UNKNOWN_MEMBER_ID, after which clients join as new members, and ILLEGAL_GENERATION. */
  get(groupId: string, memberId: string, generation?: number): GroupMember {
    const member = this.#members.get(memberKeyOf({ groupId, memberId }));
    if (member === undefined) {
      const [whole, , incarnation = FIRST_INCARNATION] = MEMBER_ID.exec(memberId) ?? [];
      if (whole === undefined) throw new BarnabasError('UNKNOWN_MEMBER_ID', `${memberId} is not a member of the group`);
      return { ...memberOf(groupId, memberId, Number(incarnation), generation), joinedElsewhere: true };
    }
    if (generation !== undefined && generation !== member.generation) {
      throw new BarnabasError(
        'ILLEGAL_GENERATION',
        `Generation ${generation} does not match the member's current generation ${member.generation}`,
      );
    }
    return member;
  }

  /** Like `get`, and also checks the request's instance id. */
  async identify(
    groups: Groups,
    request: Omit<ClassicMember, 'generation'> & { readonly generation?: number },
  ): Promise<GroupMember> {
    const { groupId, memberId, instanceId, generation } = request;
    await checkInstanceId(groups, this.get(groupId, memberId), instanceId);
    return this.get(groupId, memberId, generation);
  }

  /** Sends a member's first heartbeat. A static member replaces the member that holds its instance id. */
  async #begin(
    groups: Groups,
    member: GroupMember,
    fields: Partial<v1.ConsumerGroupHeartbeatRequest>,
    isKnown: boolean,
  ): Promise<Assignment | undefined> {
    const { groupId, instanceId } = member;
    for (let round = 1; ; round++) {
      try {
        return await this.#sendHeartbeat(groups, member, fields);
      } catch (error) {
        // Another client may claim the instance id first.
        if (instanceId === '' || round === MAX_ROUNDS) throw error;
        await releaseInstance(groups, { groupId, memberId: memberIdAtCoordinator(member), instanceId }, isKnown, error);
      }
    }
  }

  async #awaitPartitions(
    groups: Groups,
    member: GroupMember,
    { rebalanceTimeoutMs, isOpen }: { readonly rebalanceTimeoutMs: number; readonly isOpen: () => boolean },
  ): Promise<void> {
    const end = this.clock.monotonic() + rebalanceTimeoutMs;
    const isWaiting = () => member.applied.partitions.length === 0 && isOpen() && this.clock.monotonic() < end;
    while (isWaiting() && (await expectsPartitions(groups, member))) {
      await sleep(this.timers, POLL_INTERVAL_MS);
      try {
        const received = await this.#sendHeartbeat(groups, member, {});
        if (received !== undefined) this.#apply(member, received);
      } catch (error) {
        // The member has already joined. If the client rejoined as a new member, it would wait for this one.
        if (!toBarnabasError(error).retriable) throw error;
      }
    }
  }

  #apply(member: GroupMember, assignment: Assignment): void {
    member.applied = assignment;
    member.next = undefined;
  }

  #keep(member: GroupMember): void {
    const now = this.clock.monotonic();
    if (now - this.#sweptAtMs >= SWEEP_INTERVAL_MS) {
      this.#sweptAtMs = now;
      for (const [id, { seenAtMs }] of this.#members) if (now - seenAtMs > MEMBER_EXPIRY_MS) this.#members.delete(id);
    }
    this.#members.set(memberKeyOf(member), member);
  }

  /** Sends a heartbeat. Returns the assignment if it differs from the applied one. */
  async #sendHeartbeat(
    groups: Groups,
    member: GroupMember,
    fields: Partial<v1.ConsumerGroupHeartbeatRequest>,
  ): Promise<Assignment | undefined> {
    const { groupId, incarnation, epoch, applied, instanceId, sessionTimeoutMs } = member;
    member.seenAtMs = this.clock.monotonic();
    const request = v1.ConsumerGroupHeartbeatRequest.create({
      groupId,
      memberId: memberIdAtCoordinator(member),
      memberEpoch: epoch,
      incarnation,
      owned: { appliedVersion: applied.version, partitions: applied.partitions },
      ...(instanceId !== '' && { instanceId }),
      sessionTimeoutMs,
      ...fields,
    });
    const { error, memberEpoch, assignment } = await groups.consumerGroupHeartbeat(request);
    if (error !== undefined) {
      const knownError = errorFromProto(error);
      const isLost = ['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH'].includes(knownError.errorName);
      if (!isLost) throw knownError;
      this.#members.delete(memberKeyOf(member));
      throw new BarnabasError('UNKNOWN_MEMBER_ID', knownError.message);
    }
    member.epoch = memberEpoch;
    return assignment === undefined || assignment.version === applied.version ? undefined : assignment;
  }
}

/** Whether the coordinator has partitions for a member, or is about to compute an assignment. */
async function expectsPartitions(groups: Groups, member: GroupMember): Promise<boolean> {
  const response = await groups.describeGroups({ groupIds: [member.groupId] }).catch(() => undefined);
  const group = response?.groups[0];
  if (group === undefined || group.error !== undefined) return false;
  const ownMember = group.members.find(({ memberId }) => memberId === memberIdAtCoordinator(member));
  return group.state === v1.GroupState.ASSIGNING || (ownMember !== undefined && ownMember.target.length > 0);
}

/** Whether the id belongs to a classic protocol client, on this gateway or another. */
export const isClassicMember = (memberId: string): boolean => MEMBER_ID.test(memberId);

function rejoinError(): BarnabasError {
  return new BarnabasError('REBALANCE_IN_PROGRESS', 'The member has joined through another gateway. Rejoin the group.');
}

/** The member's id at the coordinator. */
export function memberIdAtCoordinator({ memberId }: Pick<GroupMember, 'memberId'>): string {
  return MEMBER_ID.exec(memberId)?.[1] ?? memberId;
}

/** An id for a new member with server-side assignment. */
export const newAssignedMemberId = (clientId: string): string =>
  `${newMemberId(clientId, 'consumer')}.${FIRST_INCARNATION}`;

/** Creates a new member, or the next incarnation of one from another gateway. */
function newIncarnation(
  { groupId, clientId, pendingId }: { groupId: string; clientId: string; pendingId?: string | undefined },
  before: GroupMember | undefined,
): GroupMember {
  if (before === undefined) return memberOf(groupId, pendingId ?? newAssignedMemberId(clientId), FIRST_INCARNATION);
  const incarnation = before.incarnation + 1;
  return memberOf(groupId, `${memberIdAtCoordinator(before)}.${incarnation}`, incarnation);
}

function memberOf(groupId: string, memberId: string, incarnation: number, epoch = REVOKING_GENERATION): GroupMember {
  const state = {
    epoch,
    generation: epoch,
    applied: NO_ASSIGNMENT,
    next: undefined,
    sessionTimeoutMs: undefined,
    seenAtMs: 0,
  };
  return { groupId, memberId, incarnation, instanceId: '', joinedElsewhere: false, ...state };
}

function owns({ partitions }: Assignment, owned: readonly OfTopic<number>[]): boolean {
  const assigned = new Set(partitions.map(({ topic, partition }) => `${topic}/${partition}`));
  return owned.every(({ topic, partitions: some }) => some.every((item) => assigned.has(`${topic}/${item}`)));
}
