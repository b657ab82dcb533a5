/**
 * ShareGroupHeartbeat: share group members that use Kafka's protocol (KIP-932). Each member is assigned all partitions
 * of its topics, because the group's coordinator distributes individual records. Consumption is driven by the member's
 * fetches (share-sessions.ts). A member that arrives from another gateway is asked to rejoin, and keeps its acquired
 * records.
 */
import type { Clock } from '@barnabas/common';
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { codeAndMessageOf, errorFields } from '../requests/request-handler.js';
import type { RequestHandler } from '../requests/request-handler.js';
import type { MessageInput } from '../messages/codec.js';
import type { KEYS } from '../schema/gen/table.js';
import type { Requests, Responses } from '../schema/gen/types.js';
import type { ShareSession } from './share-stream.js';

type Heartbeat = Requests[typeof KEYS.shareGroupHeartbeat];

interface Member {
  epoch: number;
  topics: readonly string[];
  /** The assignment last sent to the member. */
  assignment: string;
  /** Why the member cannot consume. Clients treat errors as fatal only in a heartbeat response. */
  failure: BarnabasError | undefined;
  seenAtMs: number;
}

interface Assigned {
  readonly topicId: string;
  readonly partitions: readonly number[];
}

const [JOINING, LEAVING] = [0, -1];

export interface ShareTiming {
  /** group.share.heartbeat.interval.ms */
  readonly heartbeatIntervalMs: number;
  /** group.share.session.timeout.ms */
  readonly sessionTimeoutMs: number;
}

const DEFAULT_TIMING: ShareTiming = { heartbeatIntervalMs: 5_000, sessionTimeoutMs: 45_000 };

export interface ShareMemberPorts {
  readonly shareMembers: ShareMembers;
  readonly channel: Channel;
  readonly version: number;
}

export const shareHeartbeat: RequestHandler<typeof KEYS.shareGroupHeartbeat, ShareMemberPorts> = (ports, request) =>
  ports.shareMembers.heartbeat(ports.channel, request);

export class ShareMembers {
  /** In the order of their latest heartbeats. */
  readonly #members = new Map<string, Member>();
  /** The share sessions of all connections (share-sessions.ts). */
  readonly sessions = new Map<string, ShareSession>();

  constructor(
    private readonly clock: Clock,
    private readonly pace: ShareTiming = DEFAULT_TIMING,
  ) {}

  async heartbeat(
    channel: Channel,
    request: Heartbeat,
  ): Promise<MessageInput<Responses[typeof KEYS.shareGroupHeartbeat]>> {
    const { groupId, memberId, memberEpoch: epoch, subscribedTopicNames } = request;
    const member = { memberId, heartbeatIntervalMs: this.pace.heartbeatIntervalMs };
    try {
      if (groupId === '') throw new BarnabasError('INVALID_GROUP_ID', 'The share group ID must not be empty');
      if (memberId === '')
        throw new BarnabasError(
          'INVALID_REQUEST',
          'The member ID is empty. A share group member must generate its own ID.',
        );
      if (epoch === LEAVING) {
        this.#members.delete(idOf(groupId, memberId));
        return { ...member, memberEpoch: LEAVING };
      }
      const known = this.#recordHeartbeat(idOf(groupId, memberId), epoch, subscribedTopicNames);
      const topicPartitions = await assignedTo(known.topics, channel);
      const assignment = JSON.stringify(topicPartitions.map(({ topicId, partitions }) => [topicId, partitions.length]));
      const hasChanged = assignment !== known.assignment;
      if (hasChanged) known.epoch += 1;
      known.assignment = assignment;
      // A client that repeats its subscription, as on joining, has dropped its assignment.
      const sendsAssignment = hasChanged || subscribedTopicNames !== null;
      return { ...member, memberEpoch: known.epoch, assignment: sendsAssignment ? { topicPartitions } : null };
    } catch (error) {
      return { ...member, ...errorFields(codeAndMessageOf(error)), memberEpoch: epoch };
    }
  }

  /** Makes the member's next heartbeat fail with this error. */
  fail(groupId: string, memberId: string, error: BarnabasError): void {
    const member = this.#members.get(idOf(groupId, memberId));
    if (member !== undefined) member.failure = error;
  }

  /**
   * Throws UNKNOWN_MEMBER_ID or FENCED_MEMBER_EPOCH, after which clients rejoin, or the error that prevents consuming.
   */
  #recordHeartbeat(id: string, epoch: number, topics: readonly string[] | null): Member {
    const now = this.clock.monotonic();
    for (const [other, { seenAtMs }] of this.#members) {
      if (now - seenAtMs <= this.pace.sessionTimeoutMs) break;
      this.#members.delete(other);
    }
    if (epoch === JOINING) {
      if (topics === null)
        throw new BarnabasError('INVALID_REQUEST', 'A request to join a share group must list the subscribed topics');
      this.#members.set(id, { epoch: JOINING, topics, assignment: '', failure: undefined, seenAtMs: now });
    }
    const member = this.#members.get(id);
    if (member === undefined) throw new BarnabasError('UNKNOWN_MEMBER_ID', 'Unknown member ID. Rejoin the group.');
    // The response with the latest epoch may have been lost.
    if (epoch !== member.epoch && epoch !== member.epoch - 1) {
      throw new BarnabasError(
        'FENCED_MEMBER_EPOCH',
        `Member epoch ${epoch} does not match the current epoch ${member.epoch}. Rejoin the group.`,
      );
    }
    if (member.failure !== undefined) throw member.failure;
    // The assignment may have been lost with that response.
    if (epoch !== member.epoch) member.assignment = '';
    if (topics !== null) member.topics = topics;
    member.seenAtMs = now;
    this.#members.delete(id);
    this.#members.set(id, member);
    return member;
  }
}

/** Topics that do not exist yet are omitted. Throws TOPIC_AUTHORIZATION_FAILED. */
async function assignedTo(topics: readonly string[], channel: Channel): Promise<readonly Assigned[]> {
  if (topics.length === 0) return [];
  const client = channel.client(v1.MetadataServiceDefinition);
  const response = await client.getMetadata(v1.GetMetadataRequest.create({ topics: [...topics] }));
  return response.topics.flatMap(({ topicId, partitions, error }) => {
    if (error?.code === v1.ErrorCode.TOPIC_AUTHORIZATION_FAILED) throw errorFromProto(error);
    return error === undefined ? [{ topicId, partitions: partitions.map(({ partition }) => partition) }] : [];
  });
}

const idOf = (groupId: string, memberId: string): string => `${groupId}\n${memberId}`;
