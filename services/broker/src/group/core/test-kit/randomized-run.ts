/**
 * A randomized run of a group under faults. Members join, leave, stall, crash, resume on another stream and misreport
 * their state. Requests and responses are lost, delayed and duplicated. Coordinators move and lose uncommitted records,
 * and topics grow. The checks use only what members are told and do, never the shard's own state:
 *
 *   GL1  no two members work on a partition, unless one of them misreports or has been removed from the group
 *   GL2  no commit is accepted for a partition that another honest, current member works on
 *   GL3  an acknowledged commit is never rolled back, even when the coordinator moves
 *   GL4  once faults end, the group becomes stable, with every partition owned and loads balanced to within one
 */
import { SeededRandom } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { parsePartitionKey, partitionKey } from '../../../coordinator/core/partition-key.js';
import type { PartitionKey } from '../../../coordinator/core/partition-key.js';
import { TestMetadata } from '../../../coordinator/core/test-kit/metadata.js';
import { stateOf } from '../state/group-image.js';
import type { HeartbeatRequest, HeartbeatResponse } from '../consumer/heartbeat-request.js';
import type { Decision } from '../state/decision-plan.js';
import { TestCoordinator, compacted } from './coordinator.js';

const GROUP = 'g';
const SESSION_MS = 10_000;
const REBALANCE_MS = 4_000;

export interface RunReport {
  readonly heartbeats: number;
  readonly commits: number;
  readonly rejectedCommits: number;
  readonly moves: number;
  readonly removals: number;
}

/** A consumer that works on partitions and sends one heartbeat at a time. It may misreport its state. */
class Consumer {
  epoch = 0;
  version = -1;
  incarnation = 0;
  /** The partitions that it works on, with their positions. */
  readonly working = new Map<PartitionKey, number>();
  /** The partitions assigned to it. */
  assigned = new Set<PartitionKey>();
  isStalled = false;
  isAlive = true;
  /** The request whose response it is waiting for. */
  waitingFor = 0;

  constructor(
    readonly id: string,
    readonly instanceId: string,
    readonly isDishonest: boolean,
  ) {}

  /** Stops all work: the consumer was fenced, or starts over. */
  reset(): void {
    this.epoch = 0;
    this.version = -1;
    this.working.clear();
    this.assigned.clear();
  }
}

interface HeartbeatMessage {
  readonly id: number;
  readonly from: Consumer;
  readonly request: HeartbeatRequest;
}

interface CommitMessage {
  readonly from: Consumer;
  readonly epoch: number;
  readonly incarnation: number;
  readonly partition: PartitionKey;
  readonly offset: number;
}

export class RandomizedGroupRun {
  readonly #random: SeededRandom;
  readonly #coordinator: TestCoordinator;
  readonly #consumers: Consumer[] = [];
  #heartbeats: HeartbeatMessage[] = [];
  #commits: CommitMessage[] = [];
  /** The end of the committed part of the log, which survives coordinator changes. */
  #committedTo = 0;
  /** Acknowledged commits, for GL3. */
  readonly #hasResponded = new Map<PartitionKey, number>();
  /** Every partition that was ever assigned to a member. */
  readonly #seen = new Set<PartitionKey>();
  #sent = 0;
  #names = 0;
  readonly #counts = { heartbeats: 0, commits: 0, rejectedCommits: 0, moves: 0, removals: 0 };
  #history: string[] = [];

  constructor(
    readonly seed: number,
    private readonly options: { readonly dishonestMembers: boolean } = { dishonestMembers: true },
  ) {
    this.#random = new SeededRandom(seed);
    const metadata = new TestMetadata(['a', 'b', 'c']);
    metadata.addTopic('orders', 1 + this.#randomBelow(6), (partition) => [1 + (partition % 3)]);
    metadata.addTopic('payments', 1 + this.#randomBelow(4));
    // In every other run, a group of two members already defers its assignments.
    const settings = { sessionTimeoutMs: SESSION_MS, maxSmallGroupSize: seed % 2 === 0 ? 1 : undefined };
    this.#coordinator = new TestCoordinator({ metadata, settings });
  }

  run(steps: number): RunReport {
    for (let step = 0; step < steps; step++) {
      this.#step();
      this.#check();
    }
    this.#recover();
    return this.#counts;
  }

  #step(): void {
    const roll = this.#randomBelow(100);
    if (roll < 4) this.#arrive();
    else if (roll < 34) this.#send();
    else if (roll < 64) this.#deliver();
    else if (roll < 72) this.#work();
    else if (roll < 79) this.#deliverCommit();
    else if (roll < 86) this.#advance(this.#randomBelow(1_500));
    else if (roll < 89) this.#depart();
    else if (roll < 92) this.#crash();
    else if (roll < 94) this.#stall();
    else if (roll < 97) this.#move();
    else if (roll < 98) this.#grow();
    else this.#loseMessages();
  }

  // --- members ---

  #arrive(): void {
    if (this.#alive().length >= 6) return;
    const isStatic = this.#randomBelow(4) === 0;
    const instance = isStatic ? `i${this.#randomBelow(2)}` : '';
    const isDishonest = this.options.dishonestMembers && this.#randomBelow(5) === 0;
    this.#consumers.push(new Consumer(`m${this.#names++}`, instance, isDishonest));
  }

  /** Sends a heartbeat, and stops waiting for the response to any earlier one. */
  #send(): void {
    const from = this.#pick(this.#alive().filter(({ isStalled }) => !isStalled));
    if (from === undefined) return;
    // The consumer stops working on revoked partitions after a random delay.
    if (this.#randomBelow(3) > 0)
      for (const key of from.working.keys()) if (!from.assigned.has(key)) from.working.delete(key);
    const id = ++this.#sent;
    from.waitingFor = id;
    this.#heartbeats.push({ id, from, request: this.#request(from) });
  }

  #request(from: Consumer): HeartbeatRequest {
    const { id: memberId, epoch, incarnation, instanceId } = from;
    const names = this.#names % 3 === 0 ? ['orders'] : ['orders', 'payments'];
    const joining = { topicNames: names, rebalanceTimeoutMs: REBALANCE_MS };
    const misreports = from.isDishonest && this.#randomBelow(3) === 0;
    const owned = misreports ? [] : [...from.working.keys()].map(parsePartitionKey);
    return {
      groupId: GROUP,
      memberId,
      incarnation,
      clientId: '',
      clientHost: '',
      memberEpoch: misreports && this.#randomBelow(4) === 0 ? this.#randomBelow(epoch + 2) : epoch,
      ...(epoch === 0 || misreports ? joining : {}),
      ...(epoch === 0 ? {} : { owned, appliedVersion: from.version }),
      ...(instanceId === '' ? {} : { instanceId }),
    };
  }

  #work(): void {
    const from = this.#pick(this.#consumers.filter(({ isAlive }) => isAlive));
    if (from === undefined) return;
    for (const [key, position] of from.working) from.working.set(key, position + this.#randomBelow(3));
    const partition = this.#pick([...from.working.keys()]);
    if (partition !== undefined) {
      this.#commits.push({ ...this.#claim(from), partition, offset: from.working.get(partition) ?? 0 });
    }
    const other = this.#pick([...this.#seen]);
    if (from.isDishonest && other !== undefined) {
      const isForeign = !from.assigned.has(other);
      if (isForeign) this.#commits.push({ ...this.#claim(from), partition: other, offset: this.#randomBelow(1_000) });
    }
  }

  #claim(from: Consumer): Pick<CommitMessage, 'from' | 'epoch' | 'incarnation'> {
    return { from, epoch: from.epoch, incarnation: from.incarnation };
  }

  #depart(): void {
    const from = this.#pick(this.#alive());
    if (from === undefined || from.epoch === 0) return;
    const id = ++this.#sent;
    const memberEpoch = from.instanceId !== '' && this.#randomBelow(2) === 0 ? -2 : -1;
    const request = { ...this.#request(from), memberEpoch };
    from.reset();
    from.isAlive = false;
    this.#heartbeats.push({ id, from, request });
  }

  /** Kills a consumer, or restarts it with the same id, no partitions and a new stream. */
  #crash(): void {
    const from = this.#pick(this.#alive());
    if (from === undefined) return;
    if (this.#randomBelow(3) === 0) {
      // The stream is lost, and the member resumes on a new one.
      from.incarnation++;
      from.version = -1;
      return;
    }
    from.reset();
    if (this.#randomBelow(2) === 0) from.isAlive = false;
    else from.incarnation++;
  }

  #stall(): void {
    const from = this.#pick(this.#alive());
    if (from !== undefined) from.isStalled = !from.isStalled;
  }

  // --- the network ---

  #deliver(): void {
    const message = this.#takeMessage(this.#heartbeats, (messages) => (this.#heartbeats = messages));
    if (message === undefined) return;
    this.#counts.heartbeats++;
    const { from, request } = message;
    let response: HeartbeatResponse;
    try {
      const decided = this.#coordinator.shard.heartbeat(
        request,
        this.#coordinator.now,
        this.#coordinator.metadata.image,
      );
      if (!this.#append(decided)) return;
      response = decided.response;
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      this.#trace(`${from.id} refused: ${error.errorName}`);
      const isFenced = ['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH', 'FENCED_INSTANCE_ID'].includes(error.errorName);
      if (isFenced && from.waitingFor === message.id) {
        from.reset();
        from.incarnation++;
      }
      return;
    }
    this.#trace(`${from.id} e${request.memberEpoch} -> e${response.memberEpoch} v${response.assignment?.version}`);
    // The response may be lost. One that the member no longer waits for is discarded.
    if (from.waitingFor !== message.id || this.#randomBelow(8) === 0 || !from.isAlive) return;
    this.#applyResponse(from, response);
  }

  #applyResponse(from: Consumer, response: HeartbeatResponse): void {
    from.epoch = response.memberEpoch;
    if (response.assignment === undefined) return;
    from.version = response.assignment.version;
    from.assigned = new Set(
      response.assignment.partitions.map((partition) => partitionKey(partition.topicId, partition.partition)),
    );
    for (const key of from.assigned) this.#seen.add(key);
    for (const key of from.assigned) if (!from.working.has(key)) from.working.set(key, this.#positionOf(key));
  }

  #positionOf(key: PartitionKey): number {
    return this.#coordinator.shard.group(GROUP)?.offsets.get(key)?.offset ?? 0;
  }

  #deliverCommit(): void {
    const message = this.#takeMessage(this.#commits, (messages) => (this.#commits = messages));
    if (message === undefined) return;
    this.#counts.commits++;
    const { from, epoch: memberEpoch, incarnation, partition, offset } = message;
    const topicPartition = parsePartitionKey(partition);
    const claim = { groupId: GROUP, memberId: from.id, memberEpoch, incarnation };
    try {
      const request = { ...claim, offsets: [{ ...topicPartition, offset, leaderEpoch: -1, metadata: '' }] };
      const decided = this.#coordinator.shard.commitOffsets(
        request,
        this.#coordinator.now,
        this.#coordinator.metadata.image,
      );
      const isAppended = this.#append(decided);
      if (decided.response[0]?.error !== undefined) this.#counts.rejectedCommits++;
      else {
        const worker = this.#workers().get(partition);
        if (worker !== undefined && worker !== from) this.#fail(`GL2: ${from.id} commits ${partition} of ${worker.id}`);
        if (isAppended) this.#hasResponded.set(partition, Math.max(offset, this.#hasResponded.get(partition) ?? 0));
      }
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      this.#counts.rejectedCommits++;
    }
  }

  #loseMessages(): void {
    this.#heartbeats = this.#heartbeats.filter(() => this.#randomBelow(3) > 0);
    this.#commits = this.#commits.filter(() => this.#randomBelow(3) > 0);
  }

  /** Takes a random message, which may be delivered again later. */
  #takeMessage<T>(messages: readonly T[], leave: (messages: T[]) => void): T | undefined {
    const index = messages.length === 0 ? -1 : this.#randomBelow(messages.length);
    const message = messages[index];
    if (message !== undefined && this.#randomBelow(6) > 0)
      leave(messages.filter((_, topicPartition) => topicPartition !== index));
    return message;
  }

  // --- the coordinator ---

  /** Returns true if the decision is known to be committed. Otherwise the log may still contain it. */
  #append(decision: Decision<unknown>): boolean {
    this.#coordinator.take(decision);
    // Either this decision commits together with all earlier ones, or its outcome is unknown.
    if (this.#randomBelow(12) === 0) return false;
    this.#committedTo = this.#coordinator.log.length;
    return true;
  }

  #advance(ms: number): void {
    this.#coordinator.advance(ms);
    for (const decision of this.#coordinator.shard.tick(this.#coordinator.now, this.#coordinator.metadata.image)) {
      this.#counts.removals++;
      this.#append(decision);
    }
  }

  /** Moves the coordinator. The new log has all committed records and a random prefix of the rest. */
  #move(): void {
    this.#counts.moves++;
    const lost = this.#coordinator.log.length - this.#committedTo;
    this.#coordinator.log = this.#coordinator.log.slice(0, this.#coordinator.log.length - this.#randomBelow(lost + 1));
    // Compact a random prefix of the committed records.
    const cleanTo = this.#randomBelow(2) === 0 ? 0 : this.#randomBelow(this.#committedTo + 1);
    const clean = compacted(this.#coordinator.log.slice(0, cleanTo));
    this.#coordinator.log = [...clean, ...this.#coordinator.log.slice(cleanTo)];
    this.#coordinator.move();
    this.#committedTo = this.#coordinator.log.length;
    this.#trace('moved');
  }

  #grow(): void {
    const { image } = this.#coordinator.metadata;
    const topic = image.topics.named(this.#randomBelow(2) === 0 ? 'orders' : 'payments');
    if (topic === undefined || topic.partitions.length > 9) return;
    const changes = this.#coordinator.metadata.grow(topic.name, topic.partitions.length + 1);
    this.#append(this.#coordinator.shard.metadataChanged(this.#coordinator.metadata.image, changes));
  }

  // --- checks ---

  /** The honest members that are in the group, by the partitions that they work on. */
  #workers(): Map<PartitionKey, Consumer> {
    const group = this.#coordinator.shard.group(GROUP);
    const workers = new Map<PartitionKey, Consumer>();
    for (const consumer of this.#consumers) {
      const member = group?.members.get(consumer.id);
      // A member that was removed, or whose stream was replaced, finds out at its next heartbeat. Its commits are
      // rejected.
      const isFenced =
        member === undefined || member.incarnation > consumer.incarnation || consumer.epoch > member.epoch;
      if (consumer.isDishonest || isFenced) continue;
      for (const key of consumer.working.keys()) {
        const other = workers.get(key);
        if (other !== undefined) this.#fail(`GL1: ${consumer.id} and ${other.id} work on ${key}`);
        workers.set(key, consumer);
      }
    }
    return workers;
  }

  #check(): void {
    this.#workers();
    const group = this.#coordinator.shard.group(GROUP);
    for (const [key, offset] of this.#hasResponded) {
      const now = group?.offsets.get(key)?.offset ?? -1;
      if (now < offset) this.#fail(`GL3: ${key} was committed at ${offset} and is at ${now}`);
    }
  }

  /** Ends all faults and misbehavior. */
  #recover(): void {
    this.#heartbeats = [];
    this.#commits = [];
    const last = new Map<string, Consumer>();
    for (const consumer of this.#alive()) last.set(consumer.instanceId || consumer.id, consumer);
    // Keep one process for each instance id, as an operator would.
    for (const consumer of this.#alive()) consumer.isAlive = last.get(consumer.instanceId || consumer.id) === consumer;
    if (this.#alive().length === 0) this.#consumers.push(new Consumer('last', '', false));
    for (let round = 0; round < 40; round++) {
      for (const consumer of this.#alive()) this.#sendHonestHeartbeat(consumer);
      this.#check();
      this.#advance(1_000);
    }
    const group = this.#coordinator.shard.group(GROUP);
    if (group === undefined || stateOf(group) !== 'Stable') this.#fail('GL4: the group is not stable');
    const loads = [...group.members.values()].map(({ assigned }) => assigned.size);
    const partitions = ['orders', 'payments'].reduce(
      (sum, name) => sum + (this.#coordinator.metadata.image.topics.named(name)?.partitions.length ?? 0),
      0,
    );
    if (group.owners.size !== partitions) this.#fail(`GL4: ${group.owners.size} of ${partitions} partitions are owned`);
    if (Math.max(...loads) - Math.min(...loads) > 1) this.#fail(`GL4: loads are ${loads.join()}`);
    if (group.members.size !== this.#alive().length) this.#fail('GL4: the members are not those that live');
  }

  #sendHonestHeartbeat(consumer: Consumer): void {
    for (const key of consumer.working.keys()) if (!consumer.assigned.has(key)) consumer.working.delete(key);
    const honest = new Consumer(consumer.id, consumer.instanceId, false);
    Object.assign(honest, { epoch: consumer.epoch, version: consumer.version, incarnation: consumer.incarnation });
    for (const [key, position] of consumer.working) honest.working.set(key, position);
    const subscription = { topicNames: ['orders', 'payments'], rebalanceTimeoutMs: REBALANCE_MS };
    try {
      const request = { ...this.#request(honest), ...subscription };
      const decided = this.#coordinator.shard.heartbeat(
        request,
        this.#coordinator.now,
        this.#coordinator.metadata.image,
      );
      this.#coordinator.take(decided);
      this.#committedTo = this.#coordinator.log.length;
      this.#applyResponse(consumer, decided.response);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      if (error.errorName === 'UNRELEASED_INSTANCE_ID') return;
      consumer.reset();
      consumer.incarnation++;
    }
  }

  #alive(): Consumer[] {
    return this.#consumers.filter(({ isAlive }) => isAlive);
  }

  #pick<T>(items: readonly T[]): T | undefined {
    return items.length === 0 ? undefined : items[this.#randomBelow(items.length)];
  }

  #randomBelow(bound: number): number {
    return this.#random.below(bound);
  }

  #trace(event: string): void {
    this.#history = [...this.#history.slice(-40), event];
  }

  #fail(event: string): never {
    throw new Error(`seed ${this.seed}: ${event}\n  ${this.#history.join('\n  ')}`);
  }
}
