/**
 * A small model of a coordinator's group. It follows the rules of docs/protocols/groups.md that a member can observe,
 * but has no records, racks or sessions. Members are removed only when a test asks. The
 * model is pure, so the tests of the member's core use it too.
 */
import { BarnabasError, TopicPattern, v1 } from '@barnabas/protocol';
import { toGroupPartition } from '../group/group-wire.js';

export interface FakeTopicPartition {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
}

export interface FakeGroupMember {
  readonly id: string;
  readonly instanceId: string;
  incarnation: number;
  epoch: number;
  previousEpoch: number;
  version: number;
  topics: readonly string[];
  pattern: string;
  rebalanceTimeoutMs: number;
  clientId: string;
  clientHost: string;
  assignor: string;
  /** Whether the member has left temporarily. */
  isAway: boolean;
  assigned: Map<string, FakeTopicPartition & { readonly since: number }>;
  pending: Map<string, FakeTopicPartition & { readonly since: number }>;
}

export interface FakeCommit extends FakeTopicPartition {
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly rewinds: number;
}

export const FAKE_INTERVAL_MS = 5_000;
export const FAKE_SESSION_MS = 45_000;
/** The default of offset.metadata.max.bytes. */
const MAX_METADATA_LENGTH = 4_096;

/** Returns every partition of every topic. */
export type FakeTopics = () => readonly FakeTopicPartition[];

export class FakeGroup {
  readonly members = new Map<string, FakeGroupMember>();
  readonly commits = new Map<string, FakeCommit>();
  /** Names of deleted topics that the group had consumed. */
  readonly deletedTopics = new Set<string>();
  epoch = 0;
  readonly #topics: FakeTopics;
  #target = new Map<string, string>();
  #layout = '';

  constructor(topics: FakeTopics) {
    this.#topics = topics;
  }

  /** Returns the owner of each `topic-partition`, including partitions pending revocation. */
  owners(): Map<string, string> {
    const owners = new Map<string, string>();
    for (const { id, assigned, pending } of this.members.values()) {
      for (const { topic, partition } of [...assigned.values(), ...pending.values()]) {
        owners.set(`${topic}-${partition}`, id);
      }
    }
    return owners;
  }

  /** Whether every member has its full assignment. */
  get isStable(): boolean {
    this.#refresh();
    return [...this.members.values()].every(
      (member) => member.epoch === this.epoch && member.pending.size === 0 && !this.#needsMorePartitions(member),
    );
  }

  /** Removes a member, as after a session timeout or a late revocation. */
  remove(memberId: string): void {
    if (this.members.delete(memberId)) this.#retarget();
  }

  /** Whether the group has any state. */
  get exists(): boolean {
    return this.members.size > 0 || this.commits.size > 0;
  }

  /** The assignor in use: `range` if a member asks for it. */
  get assignor(): 'range' | 'uniform' {
    return [...this.members.values()].some(({ assignor }) => assignor === 'range') ? 'range' : 'uniform';
  }

  get state(): v1.GroupState {
    if (this.members.size === 0) return v1.GroupState.EMPTY;
    return this.isStable ? v1.GroupState.STABLE : v1.GroupState.RECONCILING;
  }

  describe(): readonly v1.DescribedMember[] {
    const members = [...this.members.values()].sort((one, other) => (one.id < other.id ? -1 : 1));
    return members.map(({ id, assigned, pending, topics, pattern, ...member }) => ({
      memberId: id,
      instanceId: member.instanceId,
      rackId: '',
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscription: { topics: [...topics], pattern },
      epoch: member.epoch,
      assignment: [...assigned.values(), ...pending.values()].map(toGroupPartition),
      target: this.#topics()
        .filter((partition) => this.#target.get(keyOf(partition)) === id)
        .map(toGroupPartition),
    }));
  }

  /** Deletes offsets. Rejects partitions of topics that members subscribe to. */
  deleteOffsets(partitions: readonly v1.GroupPartition[]): (BarnabasError | undefined)[] {
    return partitions.map((requested) => {
      const found = this.#find(requested);
      if (found === undefined) return new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', 'there is no such partition');
      if ([...this.members.values()].some((member) => subscribes(member, found.topic))) {
        return new BarnabasError('GROUP_SUBSCRIBED_TO_TOPIC', `members subscribe to ${found.topic}`);
      }
      this.commits.delete(keyOf(found));
      return undefined;
    });
  }

  heartbeat(request: v1.ConsumerGroupHeartbeatRequest): v1.ConsumerGroupHeartbeatResponse {
    this.#refresh();
    if (request.memberEpoch < 0) return this.#leave(request);
    if (request.subscription?.pattern) compiled(request.subscription.pattern);
    if (!['', 'uniform', 'range'].includes(request.assignor ?? '')) {
      const text = `FakeCluster does not support the assignor ${request.assignor}. Use uniform or range.`;
      throw new BarnabasError('UNSUPPORTED_ASSIGNOR', text);
    }
    const member = request.memberEpoch === 0 ? this.#join(request) : this.#knownMember(request);
    if (request.memberEpoch > 0) this.#checkEpoch(member, request);
    const report = request.memberEpoch === 0 ? undefined : reportOf(member, request);
    this.#describe(member, request);
    const before = member.version;
    this.#reconcile(member, report);
    const hasIt = request.memberEpoch > 0 && (request.owned?.appliedVersion ?? before) === member.version;
    const partitions = [...member.assigned.values()].map(({ topic, topicId, partition }) => ({
      topic,
      topicId,
      partition,
    }));
    return {
      memberEpoch: member.epoch,
      heartbeatIntervalMs: FAKE_INTERVAL_MS,
      sessionTimeoutMs: FAKE_SESSION_MS,
      assignment: hasIt ? undefined : { version: member.version, partitions },
      error: undefined,
    };
  }

  /** Whether the member would learn something from a heartbeat now. */
  hasNews({ memberId, memberEpoch, owned, incarnation }: v1.ConsumerGroupHeartbeatRequest): boolean {
    this.#refresh();
    const member = this.members.get(memberId);
    if (member === undefined || incarnation < member.incarnation) return true;
    this.#reconcile(member, undefined);
    return member.epoch !== memberEpoch || member.version !== owned?.appliedVersion;
  }

  /** Validates and stores offsets. If `defer` is given, it receives each write, to run when a transaction commits. */
  commit(
    request: v1.CommitOffsetsRequest,
    defer?: (partition: FakeTopicPartition, write: () => void) => void,
  ): v1.CommittedOffsetResult['error'][] | BarnabasError[] {
    const member = this.#committer(request);
    return request.offsets.map(({ partition, offset, leaderEpoch = -1, metadata, rewinds: counted }) => {
      const found = this.#find(partition);
      if (found === undefined) return unknown(partition);
      if (metadata.length > MAX_METADATA_LENGTH) {
        return new BarnabasError(
          'OFFSET_METADATA_TOO_LARGE',
          `Commit metadata is limited to ${MAX_METADATA_LENGTH} characters`,
        );
      }
      const key = keyOf(found);
      const since = member?.assigned.get(key)?.since ?? member?.pending.get(key)?.since;
      const { memberEpoch = -1 } = request;
      if (member !== undefined && (since === undefined || memberEpoch < since)) {
        return new BarnabasError('STALE_MEMBER_EPOCH', `member ${member.id} does not own this partition`);
      }
      const existingCommit = this.commits.get(key);
      const before = existingCommit ?? { rewinds: 0, offset: -1 };
      const isBelow = offset < before.offset;
      const rewinds = member === undefined ? before.rewinds + Number(isBelow) : (counted ?? before.rewinds);
      const isLate = rewinds < before.rewinds || (rewinds === before.rewinds && isBelow);
      const write = (): void => {
        if (!isLate) this.commits.set(key, { ...found, offset, leaderEpoch, metadata, rewinds });
      };
      if (defer === undefined) write();
      else defer(found, write);
      return undefined;
    }) as BarnabasError[];
  }

  fetch(request: v1.FetchOffsetsRequest): FakeCommit[] {
    if (request.memberId !== '') {
      const member = this.#knownMember(request);
      if (member.epoch !== request.memberEpoch) throw new BarnabasError('STALE_MEMBER_EPOCH', 'an old epoch');
    }
    if (request.partitions.length === 0) return [...this.commits.values()];
    return request.partitions.map((requested) => {
      const found = this.#find(requested) ?? requested;
      return this.commits.get(keyOf(found)) ?? { ...found, offset: -1, leaderEpoch: -1, metadata: '', rewinds: 0 };
    });
  }

  // --- members ---

  #join(request: v1.ConsumerGroupHeartbeatRequest): FakeGroupMember {
    const { memberId, incarnation, instanceId = '', subscription } = request;
    if (subscription === undefined || request.rebalanceTimeoutMs === undefined) {
      throw new BarnabasError('INVALID_REQUEST', 'a member that joins says what it subscribes to');
    }
    const existingMember = this.members.get(memberId);
    if (existingMember !== undefined) {
      checkIncarnation(existingMember, incarnation);
      if (existingMember.isAway || incarnation > existingMember.incarnation) {
        existingMember.assigned = new Map();
        existingMember.pending = new Map();
        existingMember.version++;
        existingMember.epoch = 0;
      }
      existingMember.isAway = false;
      return existingMember;
    }
    const holder = [...this.members.values()].find((member) => instanceId !== '' && member.instanceId === instanceId);
    if (holder !== undefined && !holder.isAway) {
      throw new BarnabasError('UNRELEASED_INSTANCE_ID', `member ${holder.id} has the instance id`);
    }
    const member: FakeGroupMember = {
      id: memberId,
      instanceId,
      incarnation,
      epoch: 0,
      previousEpoch: 0,
      version: 0,
      topics: [],
      pattern: '',
      rebalanceTimeoutMs: 0,
      clientId: '',
      clientHost: '',
      assignor: '',
      isAway: false,
      assigned: new Map(),
      pending: new Map(),
    };
    this.members.set(memberId, member);
    if (holder === undefined) {
      this.#describe(member, request);
      this.#retarget();
      return member;
    }
    this.members.delete(holder.id);
    for (const [key, owner] of this.#target) if (owner === holder.id) this.#target.set(key, memberId);
    ({ topics: member.topics, pattern: member.pattern } = holder);
    member.assigned = holder.assigned;
    member.version = holder.version;
    return member;
  }

  #knownMember(request: {
    readonly memberId: string;
    readonly incarnation: number;
    readonly instanceId?: string | undefined;
  }) {
    const { memberId, incarnation, instanceId = '' } = request;
    const holder = [...this.members.values()].find((member) => instanceId !== '' && member.instanceId === instanceId);
    if (holder !== undefined && holder.id !== memberId) {
      throw new BarnabasError('FENCED_INSTANCE_ID', `member ${holder.id} has taken over`);
    }
    const member = this.members.get(memberId);
    if (member === undefined) throw new BarnabasError('UNKNOWN_MEMBER_ID', `there is no member ${memberId}`);
    checkIncarnation(member, incarnation);
    return member;
  }

  #checkEpoch(member: FakeGroupMember, { memberEpoch, owned }: v1.ConsumerGroupHeartbeatRequest): void {
    if (memberEpoch === member.epoch) return;
    const ownsNoMore = owned?.partitions.every((partition) => member.assigned.has(keyOf(partition))) === true;
    if (memberEpoch === member.previousEpoch && memberEpoch < member.epoch && ownsNoMore) return;
    throw new BarnabasError('FENCED_MEMBER_EPOCH', `member ${member.id} is at epoch ${member.epoch}`);
  }

  #leave(request: v1.ConsumerGroupHeartbeatRequest): v1.ConsumerGroupHeartbeatResponse {
    const member = this.#knownMember(request);
    if (request.memberEpoch === -1) this.remove(member.id);
    else {
      member.isAway = true;
      member.pending = new Map();
      member.version++;
    }
    const { memberEpoch } = request;
    return { memberEpoch, heartbeatIntervalMs: 0, sessionTimeoutMs: 0, assignment: undefined, error: undefined };
  }

  #describe(member: FakeGroupMember, request: v1.ConsumerGroupHeartbeatRequest): void {
    const { subscription, incarnation, rebalanceTimeoutMs = member.rebalanceTimeoutMs } = request;
    member.incarnation = incarnation;
    member.rebalanceTimeoutMs = rebalanceTimeoutMs;
    member.clientId = request.clientId ?? member.clientId;
    member.clientHost = request.clientHost ?? member.clientHost;
    member.assignor = request.assignor ?? member.assignor;
    if (request.enforceRebalance) this.#retarget();
    if (subscription === undefined) return;
    const { topics, pattern } = subscription;
    if (topics.join() === member.topics.join() && pattern === member.pattern) return;
    member.topics = topics;
    member.pattern = pattern;
    this.#retarget();
  }

  #committer(request: v1.CommitOffsetsRequest): FakeGroupMember | undefined {
    const { memberId, memberEpoch = -1 } = request;
    if (memberId === '' && memberEpoch === -1) {
      if (this.members.size === 0) return undefined;
      throw new BarnabasError('UNKNOWN_MEMBER_ID', 'the group has members: only they commit');
    }
    const member = this.#knownMember(request);
    if (memberEpoch > member.epoch || memberEpoch <= 0) throw new BarnabasError('STALE_MEMBER_EPOCH', 'another epoch');
    return member;
  }

  // --- assignment ---

  /** Assigns unowned partitions and revokes those outside the target, like the coordinator's reconciliation.ts. */
  #reconcile(member: FakeGroupMember, report: ReadonlySet<string> | undefined): void {
    const mayOwn = (key: string): boolean => report === undefined || report.has(key);
    if ([...member.pending.keys()].some(mayOwn)) return;
    if (member.pending.size === 0 && member.epoch === this.epoch && !this.#needsMorePartitions(member)) return;
    let isChanged = member.pending.size > 0;
    member.pending = new Map();
    const surplus = [...member.assigned].filter(([key]) => this.#target.get(key) !== member.id);
    for (const [key] of surplus) member.assigned.delete(key);
    isChanged ||= surplus.length > 0;
    if (surplus.some(([key]) => mayOwn(key))) {
      member.pending = new Map(surplus);
      member.version++;
      return;
    }
    const owned = new Set(
      [...this.members.values()].flatMap((member) => [...member.assigned.keys(), ...member.pending.keys()]),
    );
    for (const partition of this.#topics()) {
      const key = keyOf(partition);
      if (this.#target.get(key) !== member.id || owned.has(key)) continue;
      member.assigned.set(key, { ...partition, since: this.epoch });
      isChanged = true;
    }
    if (member.epoch !== this.epoch) member.previousEpoch = member.epoch;
    member.epoch = this.epoch;
    if (isChanged) member.version++;
  }

  #needsMorePartitions(member: FakeGroupMember): boolean {
    return [...this.#target].some(([key, owner]) => owner === member.id && !member.assigned.has(key));
  }

  /** Accounts for topics that were created, expanded or deleted. */
  #refresh(): void {
    const layout = this.#topics().map(keyOf).join();
    if (layout === this.#layout) return;
    this.#layout = layout;
    this.#retarget();
  }

  /**
   * Computes the target assignment with the requested assignor: range, or sticky and balanced to within one partition
   * among members with the same subscription.
   */
  #retarget(): void {
    this.epoch++;
    if (this.assignor === 'range') this.#target = this.#ranges();
    else this.#balance();
  }

  #ranges(): Map<string, string> {
    const nameOf = ({ id, instanceId }: FakeGroupMember): string => instanceId || id;
    const members = [...this.members.values()].sort((one, other) => (nameOf(one) < nameOf(other) ? -1 : 1));
    const target = new Map<string, string>();
    const all = this.#topics();
    for (const partition of all) {
      const able = members.filter((member) => subscribes(member, partition.topic));
      const count = all.filter(({ topicId }) => topicId === partition.topicId).length;
      const [shortest, longer] = [Math.floor(count / able.length), count % able.length];
      const startOf = (index: number): number => index * shortest + Math.min(index, longer);
      const owner = able.find((_, index) => partition.partition < startOf(index + 1));
      if (owner !== undefined) target.set(keyOf(partition), owner.id);
    }
    return target;
  }

  #balance(): void {
    const before = this.#target;
    const members = [...this.members.values()];
    const counts = new Map(members.map(({ id }) => [id, 0]));
    const target = new Map<string, string>();
    const all = this.#topics().filter(({ topic }) => members.some((member) => subscribes(member, topic)));
    const assign = (key: string, id: string): void => {
      target.set(key, id);
      counts.set(id, (counts.get(id) ?? 0) + 1);
    };
    const quota = Math.ceil(all.length / Math.max(1, this.members.size));
    const floor = Math.floor(all.length / Math.max(1, this.members.size));
    let membersWithExtra = all.length - floor * this.members.size;
    for (const partition of all) {
      const key = keyOf(partition);
      const owner = this.members.get(before.get(key) ?? '');
      const count = counts.get(owner?.id ?? '') ?? 0;
      if (owner === undefined || !subscribes(owner, partition.topic) || count >= quota) continue;
      if (count >= floor && membersWithExtra-- <= 0) continue;
      assign(key, owner.id);
    }
    for (const partition of all) {
      const key = keyOf(partition);
      if (target.has(key)) continue;
      const able = [...this.members.values()].filter((member) => subscribes(member, partition.topic));
      able.sort((one, other) => (counts.get(one.id) ?? 0) - (counts.get(other.id) ?? 0));
      if (able[0] !== undefined) assign(key, able[0].id);
    }
    this.#target = target;
  }

  #find(requested: v1.GroupPartition | undefined): FakeTopicPartition | undefined {
    return this.#topics().find(
      ({ topic, topicId, partition }) =>
        partition === requested?.partition &&
        (requested.topicId === '' ? topic === requested.topic : topicId === requested.topicId),
    );
  }
}

function unknown(requested: v1.GroupPartition | undefined): BarnabasError {
  const isById = (requested?.topicId ?? '') !== '';
  return new BarnabasError(isById ? 'UNKNOWN_TOPIC_ID' : 'UNKNOWN_TOPIC_OR_PARTITION', 'there is no such partition');
}

const patterns = new Map<string, TopicPattern>();

/** Throws INVALID_REGULAR_EXPRESSION. */
function compiled(source: string): TopicPattern {
  const pattern = patterns.get(source) ?? new TopicPattern(source);
  patterns.set(source, pattern);
  return pattern;
}

function subscribes({ topics, pattern }: FakeGroupMember, topic: string): boolean {
  return topics.includes(topic) || (pattern !== '' && compiled(pattern).matches(topic));
}

function reportOf(
  member: FakeGroupMember,
  { owned }: v1.ConsumerGroupHeartbeatRequest,
): ReadonlySet<string> | undefined {
  if (owned === undefined || owned.appliedVersion !== member.version) return undefined;
  return new Set(owned.partitions.map(keyOf));
}

function checkIncarnation(member: FakeGroupMember, incarnation: number): void {
  if (incarnation >= member.incarnation) return;
  throw new BarnabasError('FENCED_MEMBER_EPOCH', `member ${member.id} goes on in a later stream`);
}

function keyOf({ topicId, partition }: { readonly topicId: string; readonly partition: number }): string {
  return `${topicId}/${partition}`;
}
