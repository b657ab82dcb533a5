/**
 * Checks every coordinator response on arrival. It must match a state that was committed and current at some point
 * between the arrival of the request and now.
 *
 *   heartbeat       a heartbeat's epoch, and the member's assignment at that version
 *   committed       the offset of an acknowledged commit
 *   fenced-commit   a member whose commit was acknowledged owned the partition in that incarnation, or the group was
 *                   empty
 *   fetched         a fetched offset, and that the caller was a member at the time
 *   fenced          a member that was notified three times that it is fenced has ended its incarnation
 */
import { partitionKey } from '@barnabas/broker/parts';
import type { GroupImage } from '@barnabas/broker/parts';
import { errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { Violation } from '../../kernel/violation.js';
import type { Envelope } from '../../cluster/network/call.js';
import type { GroupHistory } from './group-history.js';
import type { RequestedRewinds } from './rewinds.js';

interface PendingRequest {
  readonly message: unknown;
  readonly at: number;
}

const METHODS = new Set(['ConsumerGroupHeartbeat', 'CommitOffsets', 'FetchOffsets']);
/**
 * A response observed in flight may miss its call's deadline or reach a suspended member. That is tolerated a few
 * times, but not indefinitely.
 */
const MAX_IGNORED_FENCINGS = 8;

export interface ResponseCheckOptions {
  readonly history: GroupHistory;
  readonly rewinds: RequestedRewinds;
  readonly topicId: (name: string) => string | undefined;
  /** Whether a member incarnation is still running after it was notified that it is fenced. */
  readonly isStillRunning: (groupId: string, memberId: string, incarnation: number) => boolean;
  readonly count: (what: string) => void;
}

export class ResponseChecks {
  readonly #requests = new WeakMap<object, PendingRequest>();
  /** The number of fencing responses sent to each incarnation. */
  readonly #fenced = new Map<string, number>();

  constructor(private readonly parts: ResponseCheckOptions) {}

  onReceive({ method, isRequest, message, call }: Envelope): void {
    if (!METHODS.has(method)) return;
    if (isRequest) {
      this.#requests.set(call, { message, at: this.parts.history.now });
      if (method === 'CommitOffsets') this.#noteRewinds(message as v1.CommitOffsetsRequest);
      return;
    }
    const pending = this.#requests.get(call);
    if (pending === undefined) return;
    const { at } = pending;
    if (method === 'ConsumerGroupHeartbeat') {
      this.#heartbeat(pending.message as v1.ConsumerGroupHeartbeatRequest, message as never, at);
    } else if (method === 'CommitOffsets') {
      this.#commit(pending.message as v1.CommitOffsetsRequest, message as never, at);
    } else this.#fetch(pending.message as v1.FetchOffsetsRequest, message as never, at);
  }

  #noteRewinds({ groupId, memberId, offsets }: v1.CommitOffsetsRequest): void {
    for (const { partition, offset, rewinds } of offsets) {
      const key = this.#keyOf(partition);
      if (memberId === '') this.parts.rewinds.reset(groupId, key, offset);
      else if (rewinds !== undefined) this.parts.rewinds.requested(groupId, key, { rewinds, offset });
    }
  }

  #heartbeat(request: v1.ConsumerGroupHeartbeatRequest, response: v1.ConsumerGroupHeartbeatResponse, at: number): void {
    const { groupId, memberId, incarnation, memberEpoch } = request;
    if (response.error !== undefined) {
      this.#onRejected(request, errorFromProto(response.error).errorName);
      return;
    }
    this.parts.count('heartbeats accepted');
    const states = this.parts.history.since(groupId, at);
    if (memberEpoch < 0) {
      const isRemoved = (image: GroupImage) => (image.members.get(memberId)?.epoch ?? memberEpoch) === memberEpoch;
      if (states.some(isRemoved)) return;
      throw new Violation('heartbeat', 'a leave was acknowledged, but the member is still in the group', {
        groupId,
        memberId,
      });
    }
    const incarnationCount = states.map((image) => image.members.get(memberId));
    const isValid = incarnationCount.some((member) => {
      // The member was waiting for an update, and left through another call.
      if (response.memberEpoch < 0) return member === undefined || member.epoch === response.memberEpoch;
      if (member === undefined || member.incarnation !== incarnation || member.epoch !== response.memberEpoch)
        return false;
      const { assignment } = response;
      if (assignment === undefined) return true;
      const keys = assignment.partitions.map((partition) => this.#keyOf(partition));
      return (
        member.assignmentVersion === assignment.version &&
        member.assigned.size === keys.length &&
        keys.every((key) => member.assigned.has(key))
      );
    });
    if (isValid) return;
    throw new Violation('heartbeat', 'a heartbeat response matches no committed state', {
      groupId,
      memberId,
      incarnation,
      epoch: response.memberEpoch,
      version: response.assignment?.version,
      partitions: response.assignment?.partitions.map((partition) => this.#keyOf(partition)).join(),
      truth: incarnationCount
        .map(
          (item) =>
            item &&
            `inc ${item.incarnation} e${item.epoch} v${item.assignmentVersion} ${[...item.assigned.keys()].join()}`,
        )
        .join(' | '),
    });
  }

  #onRejected({ groupId, memberId, incarnation }: v1.ConsumerGroupHeartbeatRequest, errorName: string): void {
    this.parts.count(`heartbeats rejected with ${errorName}`);
    if (errorName !== 'FENCED_MEMBER_EPOCH' && errorName !== 'UNKNOWN_MEMBER_ID') return;
    const key = `${groupId}/${memberId}/${incarnation}`;
    const times = (this.#fenced.get(key) ?? 0) + 1;
    this.#fenced.set(key, times);
    if (times < MAX_IGNORED_FENCINGS || !this.parts.isStillRunning(groupId, memberId, incarnation)) return;
    throw new Violation('fenced', 'a member keeps running although it was fenced', {
      groupId,
      memberId,
      incarnation,
      times,
    });
  }

  #commit(request: v1.CommitOffsetsRequest, response: v1.CommitOffsetsResponse, at: number): void {
    const { groupId, memberId, incarnation, offsets } = request;
    if (response.error !== undefined) {
      this.parts.count(`commits rejected with ${errorFromProto(response.error).errorName}`);
      return;
    }
    const states = this.parts.history.since(groupId, at);
    for (const [index, { partition, offset, rewinds }] of offsets.entries()) {
      const error = response.results[index]?.error;
      this.parts.count(error === undefined ? 'commits acknowledged' : 'partition commits rejected');
      if (error !== undefined) continue;
      const key = this.#keyOf(partition);
      const mayCommit = states.some((image) =>
        memberId === ''
          ? image.members.size === 0
          : image.owners.get(key) === memberId && image.members.get(memberId)?.incarnation === incarnation,
      );
      if (!mayCommit) {
        throw new Violation('fenced-commit', 'a commit was acknowledged to a caller that did not own the partition', {
          groupId,
          memberId,
          incarnation,
          key,
          offset,
        });
      }
      const values = states.map((image) => image.offsets.get(key));
      // A late commit may be superseded only by one that was committed later.
      const isValid = values.some((value) => {
        if (value === undefined) return false;
        const counted = rewinds ?? value.rewinds;
        const isLater = value.rewinds > counted || (value.rewinds === counted && value.offset > offset);
        return value.offset === offset || (memberId !== '' && isLater);
      });
      if (isValid) continue;
      throw new Violation('committed', 'an acknowledged offset commit was not committed', {
        groupId,
        memberId,
        key,
        offset,
        rewinds,
        truth: values.map((value) => value && `${value.rewinds}:${value.offset}`).join(),
      });
    }
  }

  #fetch(request: v1.FetchOffsetsRequest, response: v1.FetchOffsetsResponse, at: number): void {
    const { groupId, memberId, memberEpoch = -1 } = request;
    if (response.error !== undefined) {
      this.parts.count(`fetches rejected with ${errorFromProto(response.error).errorName}`);
      return;
    }
    this.parts.count('offsets fetched');
    const states = this.parts.history.since(groupId, at);
    const wasMember = states.some((image) => image.members.get(memberId)?.epoch === memberEpoch);
    if (memberId !== '' && !wasMember) {
      throw new Violation('fetched', 'offsets were returned to a caller that was not a member at the time', {
        groupId,
        memberId,
        memberEpoch,
      });
    }
    for (const { partition, offset, error } of response.offsets) {
      if (error !== undefined) continue;
      const key = this.#keyOf(partition);
      const values = states.map((image) => image.offsets.get(key)?.offset ?? -1);
      if (values.includes(offset)) continue;
      throw new Violation('fetched', 'a fetched offset differs from the committed offset', {
        groupId,
        memberId,
        key,
        offset,
        truth: values.join(),
      });
    }
  }

  #keyOf(partition: v1.GroupPartition | undefined): string {
    const { topic = '', topicId = '', partition: number = 0 } = partition ?? {};
    return partitionKey(topicId === '' ? (this.parts.topicId(topic) ?? '') : topicId, number);
  }
}
