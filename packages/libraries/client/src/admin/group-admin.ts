/**
 * Group administration: lists and describes groups, reads their committed offsets and lag, and alters those offsets
 * without joining. The group's coordinator serves every call, through a gateway or directly.
 *
 * Offsets can be altered only while a group is empty. Members would continue from their own positions and overwrite the
 * new offsets with their next commit.
 */
import {
  BarnabasError,
  CONSUMER_OFFSETS_TOPIC,
  coordinatorPartition,
  errorFromProto,
  toBarnabasError,
  GROUP_ORDER,
  readCoordinatorPages,
  v1,
} from '@barnabas/protocol';
import { countdown } from '../cluster/backoff.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { callLeaders } from '../cluster/leader-calls.js';
import { GroupCalls } from '../group/group-calls.js';
import type { WholeGroupClient } from '../group/group-calls.js';
import type { CommitOutcome, FetchedOffset, OffsetToCommit } from '../group/group-types.js';
import { fromOutcome, fromWireOffset } from '../group/group-wire.js';
import { MemberOffsets, NOBODYS_MEMBER } from '../group/member-offsets.js';
import type { PartitionToFetch } from '../group/member-offsets.js';
import type { TopicPartition } from '../records/records.js';
import type { AdminCallOptions } from './admin-types.js';
import type {
  GroupDescription,
  GroupLag,
  GroupListing,
  GroupMemberDescription,
  GroupMemberName,
  GroupState,
} from './group-admin-types.js';
import { callCoordinators, offsetsPartitions } from './group-coordinators.js';
import { lagOf } from './group-lag.js';
import { fromWireGroup, fromWireListing, toWireStates } from './group-mapping.js';
import { allOf } from './partial-failure.js';

export class GroupAdmin {
  readonly #router: ClusterRouter;

  constructor(router: ClusterRouter) {
    this.#router = router;
  }

  async list(
    options: AdminCallOptions & { readonly states?: readonly GroupState[] },
  ): Promise<readonly GroupListing[]> {
    const remainingMs = this.#countdown(options);
    const count = await offsetsPartitions(this.#router, remainingMs());
    const partitions = Array.from({ length: count }, (_, partition) => ({ topic: CONSUMER_OFFSETS_TOPIC, partition }));
    const request = { states: toWireStates(options.states ?? []) };
    // Use a coordinator's list only for the partitions it was queried for. Other coordinators list the rest.
    const outcomes = await callLeaders<TopicPartition, PartitionGroups>(this.#router, {
      entries: partitions,
      timeoutMs: remainingMs(),
      send: async (channel, entries, call) => {
        const { items: groups, errors } = await readCoordinatorPages(
          (page) => channel.client(v1.GroupServiceDefinition).listGroups({ ...request, ...page }, call),
          (response) => response.groups,
          GROUP_ORDER,
        );
        const groupPartitions = groups.map((group) => ({
          group,
          partition: coordinatorPartition(group.groupId, count),
        }));
        return entries.map(({ partition }) => ({
          groups: groupPartitions.filter((item) => item.partition === partition).map(({ group }) => group),
          error: errors[0],
        }));
      },
    });
    const groups = allOf(outcomes).flatMap((outcome) => outcome.groups.map(fromWireListing));
    return groups.sort((one, other) => (one.groupId < other.groupId ? -1 : 1));
  }

  async describe(groupIds: readonly string[], options: AdminCallOptions): Promise<readonly GroupDescription[]> {
    const timeoutMs = this.#timeoutMs(options);
    const outcomes = await callCoordinators(this.#router, groupIds, timeoutMs, async (client, requested, call) => {
      return (await client.describeGroups({ groupIds: requested }, call)).groups;
    });
    return allOf(outcomes).map(fromWireGroup);
  }

  async delete(groupIds: readonly string[], options: AdminCallOptions): Promise<void> {
    const timeoutMs = this.#timeoutMs(options);
    const tried = new Set<string>();
    const outcomes = await callCoordinators(this.#router, groupIds, timeoutMs, async (client, requested, call) => {
      const isRetry = requested.map((groupId) => tried.has(groupId));
      for (const groupId of requested) tried.add(groupId);
      const { results } = await client.deleteGroups({ groupIds: requested }, call);
      // An earlier attempt may have deleted the group, if its response was lost or its coordinator lost leadership.
      return results.map((result, index) =>
        isRetry[index] === true && isRemoved(result) ? { ...result, error: undefined } : result,
      );
    });
    allOf(outcomes);
  }

  async offsets(
    groupId: string,
    options: AdminCallOptions & { readonly partitions?: readonly PartitionToFetch[] },
  ): Promise<readonly FetchedOffset[]> {
    const { partitions = [] } = options;
    // On the wire, an empty list means all partitions.
    if (options.partitions?.length === 0) return [];
    const request = v1.FetchOffsetsRequest.create({
      groupId,
      partitions: partitions.map(toWirePartition),
    });
    const { offsets } = await this.#call(groupId, options, (client, call) => client.fetchOffsets(request, call));
    return allOf(offsets.map(fromWireOffset).map((offset) => offset.error ?? offset));
  }

  async alterOffsets(groupId: string, offsets: readonly OffsetToCommit[], options: AdminCallOptions): Promise<void> {
    const calls = new GroupCalls(this.#router, groupId);
    const commits = new MemberOffsets(this.#router, calls, NOBODYS_MEMBER);
    const timeoutMs = this.#timeoutMs(options);
    try {
      throwFailures(await commits.commit(offsets, { timeoutMs }));
    } catch (error) {
      // A commit without a member id is rejected with this error while the group has members.
      if (error instanceof BarnabasError && error.errorName === 'UNKNOWN_MEMBER_ID') throw hasMembers(groupId);
      throw error;
    }
  }

  async deleteOffsets(
    groupId: string,
    partitions: readonly PartitionToFetch[],
    options: AdminCallOptions,
  ): Promise<void> {
    if (partitions.length === 0) return;
    const request = { groupId, partitions: partitions.map(toWirePartition) };
    const { results } = await this.#call(groupId, options, (client, call) => client.deleteOffsets(request, call));
    throwFailures(partitions.map((partition, index) => fromOutcome(partition, results[index])));
  }

  async removeMembers(
    groupId: string,
    named: readonly GroupMemberName[] | undefined,
    options: AdminCallOptions,
  ): Promise<readonly string[]> {
    const remainingMs = this.#countdown(options);
    const [group] = await this.describe([groupId], options);
    const members = group?.members ?? [];
    const leavingMembers = named?.map(
      (name) => members.find((member) => isNamed(member, name)) ?? unknownMember(groupId, name),
    );
    const outcomes = (leavingMembers ?? members).map(async (leavingMember) => {
      if (leavingMember instanceof BarnabasError) return leavingMember;
      const { memberId, instanceId } = leavingMember;
      try {
        await this.#call(groupId, { timeoutMs: remainingMs() }, (client, call) => {
          switch (group?.protocolType) {
            case '':
              return client.consumerGroupHeartbeat(leaveRequestFor(groupId, memberId), call);
            case 'streams':
              return (client as WholeGroupClient).streamsGroupHeartbeat(
                streamsLeaveRequestFor(groupId, memberId),
                call,
              );
            default:
              return client.leaveGroup({ groupId, memberId, instanceId }, call);
          }
        });
      } catch (thrown) {
        const error = toBarnabasError(thrown);
        // The member has already left, or an attempt whose response was lost removed it.
        if (error.errorName !== 'UNKNOWN_MEMBER_ID') return error;
      }
      return memberId;
    });
    return allOf(await Promise.all(outcomes));
  }

  /** Describes the groups, with their committed offsets and the log end offsets. */
  async lag(groupIds: readonly string[], options: AdminCallOptions): Promise<readonly GroupLag[]> {
    const remainingMs = this.#countdown(options);
    const [described, offsets] = await Promise.all([
      this.describe(groupIds, options),
      Promise.all(groupIds.map((groupId) => this.offsets(groupId, options))),
    ]);
    return lagOf(
      this.#router,
      described.map((group, index) => ({ group, offsets: offsets[index] ?? [] })),
      remainingMs(),
    );
  }

  #call<T extends { readonly error?: v1.Error | undefined }>(
    groupId: string,
    options: AdminCallOptions,
    send: Parameters<typeof GroupCalls.prototype.call<T>>[0],
  ): Promise<T> {
    return new GroupCalls(this.#router, groupId).call(send, { timeoutMs: this.#timeoutMs(options) });
  }

  #countdown(options: AdminCallOptions): () => number {
    return countdown(this.#router.environment.clock, this.#timeoutMs(options));
  }

  #timeoutMs({ timeoutMs }: AdminCallOptions): number {
    return timeoutMs ?? this.#router.options.defaultApiTimeoutMs;
  }
}

interface PartitionGroups {
  readonly groups: readonly v1.ListedGroup[];
  readonly error: v1.Error | undefined;
}

function isRemoved({ error }: v1.DeletedGroup): boolean {
  return error !== undefined && errorFromProto(error).errorName === 'GROUP_ID_NOT_FOUND';
}

function throwFailures(outcomes: readonly CommitOutcome[]): void {
  allOf(outcomes.map((outcome) => outcome.error ?? outcome));
}

function toWirePartition({ topic, topicId = '', partition }: PartitionToFetch): v1.GroupPartition {
  return { topic, topicId, partition };
}

function isNamed(member: GroupMemberDescription, name: GroupMemberName): boolean {
  return 'memberId' in name ? member.memberId === name.memberId : member.instanceId === name.instanceId;
}

function unknownMember(groupId: string, name: GroupMemberName): BarnabasError {
  const text = 'memberId' in name ? name.memberId : `with group.instance.id ${name.instanceId}`;
  return new BarnabasError('UNKNOWN_MEMBER_ID', `Group ${groupId} has no member ${text}`, { groupId });
}

/** A leave request on behalf of a member, valid whichever of its streams is open. */
function leaveRequestFor(groupId: string, memberId: string): v1.ConsumerGroupHeartbeatRequest {
  return v1.ConsumerGroupHeartbeatRequest.create({ groupId, memberId, memberEpoch: -1, incarnation: 2 ** 31 - 1 });
}

/** The equivalent request for a streams instance whose tasks the coordinator assigns. */
function streamsLeaveRequestFor(groupId: string, memberId: string): v1.StreamsGroupHeartbeatRequest {
  return v1.StreamsGroupHeartbeatRequest.create({ groupId, memberId, memberEpoch: -1 });
}

function hasMembers(groupId: string): BarnabasError {
  const text = `Group ${groupId} has active members, whose commits would overwrite the change. Stop them all, wait until the group is empty, and retry.`;
  return new BarnabasError('NON_EMPTY_GROUP', text, { groupId });
}
