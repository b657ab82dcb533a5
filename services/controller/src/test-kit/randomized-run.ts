/**
 * A randomized run of a cluster around the controller's core. Brokers start, stop, crash and lose unsynced data.
 * Leaders append, followers replicate, and ISRs change by the rules of docs/protocols/replication.md. Replicas fail,
 * move and are emptied. All brokers see new metadata immediately; the cluster simulator covers stale metadata.
 *
 * After every step, it checks PC1 to PC4 of core/partition-change.ts, the epochs, and that each leader has all
 * committed records.
 */
import { InvariantError, SeededRandom, assert, messageOf } from '@barnabas/common';
import { NO_LEADER } from '@barnabas/metadata';
import type { MetadataImage, PartitionImage } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import {
  TopicRules,
  alterConfigs,
  alterReassignments,
  cancelDecommission,
  decommissionBroker,
  electLeaders,
  isReassigning,
  originalOf,
  rebalanceLeaders,
  sameMembers,
  targetOf,
} from '../core/index.js';
import { CoreCluster, SESSION_TIMEOUT_MS } from './core-cluster.js';

/** The logs of one partition's replicas, and its committed records. */
interface Data {
  readonly topic: string;
  readonly lazy: boolean;
  readonly logs: Map<number, number[]>;
  committed: number[];
  /** The leader's log end when its epoch began. */
  epochStart: number;
  leaderEpoch: number;
}

export interface RunOptions {
  readonly brokers?: number;
  readonly steps?: number;
  /** With it, other events and failovers happen between the slices of elections. */
  readonly sliceSize?: number;
  /** A replication bug to inject, to confirm that a check detects it. */
  readonly bug?: 'watermark-below-min-isr' | 'early-admission' | undefined;
}

const NAMES = ['strict', 'lazy', 'unclean'] as const;

export class RandomizedClusterRun {
  readonly core = new CoreCluster({ leaderImbalancePercentage: 0 });
  readonly #random: SeededRandom;
  readonly #brokers: readonly number[];
  readonly #data = new Map<string, Data>();
  #next = 1;
  #previous: MetadataImage;
  /** Brokers that did not shut down cleanly. */
  readonly #crashed = new Set<number>();
  #history: string[] = [];
  /** Elections so far, by where the new leader came from. */
  readonly elections = { isr: 0, elr: 0, unclean: 0 };
  endedReassignments = 0;

  constructor(
    readonly seed: number,
    private readonly options: RunOptions = {},
  ) {
    this.#random = new SeededRandom(seed);
    this.#brokers = Array.from({ length: options.brokers ?? 5 }, (_, index) => index + 1);
    for (const id of this.#brokers) this.core.join(id, { rack: `rack-${id % 3}` });
    for (const name of NAMES) {
      const configs = {
        'min.insync.replicas': String(1 + this.#random.below(3)),
        'flush.messages': name === 'lazy' ? '1000' : '1',
        'unclean.leader.election.enable': String(name === 'unclean'),
      };
      this.core.createTopic(name, { partitions: 3, replicationFactor: 3, configs });
      for (let partition = 0; partition < 3; partition++) this.#data.set(`${partition}/${name}`, emptyData(name));
    }
    this.#previous = this.core.image;
    this.core.cluster.sliceSize = options.sliceSize ?? Infinity;
  }

  /** Runs the steps. Throws on a violation, with the seed and the last steps. */
  run(): void {
    try {
      for (let step = 0; step < (this.options.steps ?? 150); step++) {
        this.#step();
        this.#checkAll();
        const due = this.core.dueElections();
        if (due.units.length === 0) continue;
        this.core.run(due);
        this.#history.push('automatic unclean elections');
        this.#checkAll();
      }
      this.#heal();
    } catch (error) {
      const text = messageOf(error);
      throw new Error(`seed ${this.seed}: ${text}\n${this.#history.slice(-25).join('\n')}`, { cause: error });
    }
  }

  #step(): void {
    const weights: readonly (readonly [number, () => string])[] = [
      [30, () => this.#append()],
      [40, () => this.#replicate()],
      [20, () => this.#admit()],
      [8, () => this.#shrink()],
      [8, () => this.#crash()],
      [this.#brokers.filter((id) => this.#runs(id)).length < 3 ? 60 : 14, () => this.#return()],
      [4, () => this.#shutDown()],
      [2, () => this.#requestFencing()],
      [3, () => this.#failReplica()],
      [6, () => this.#reassign()],
      [3, () => this.#cancel()],
      [2, () => this.#decommission()],
      [2, () => this.#configure()],
      [3, () => this.#elect()],
      [3, () => this.#failOver()],
      [6, () => this.#fill()],
      [this.core.cluster.hasPendingElections ? 100 : 0, () => this.#continueElections()],
    ];
    let remaining = this.#random.below(weights.reduce((sum, [weight]) => sum + weight, 0));
    for (const [weight, action] of weights) {
      remaining -= weight;
      if (remaining < 0) {
        this.#history.push(action());
        return;
      }
    }
  }

  #continueElections(): string {
    this.core.run(this.core.cluster.continueElections(this.core.image));
    return 'a slice of elections';
  }

  #append(): string {
    const target = this.#pick();
    const { leader } = target.partition;
    if (!this.#leads(leader)) return 'no leader to append';
    const log = logOf(target.data, leader);
    log.push(this.#next++);
    return `append at ${leader} of ${target.name}, log end ${log.length}`;
  }

  /** A follower truncates records that its leader lacks, then replicates some of the leader's log. */
  #replicate(): string {
    const target = this.#pick();
    const { leader, replicas, offlineReplicas } = target.partition;
    const follower = this.#pickId(
      replicas.filter((id) => id !== leader && this.#runs(id) && !offlineReplicas.includes(id)),
    );
    if (!this.#leads(leader) || follower === undefined) return 'no follower to copy';
    const source = logOf(target.data, leader);
    const commonPrefixLength = commonLength(source, logOf(target.data, follower));
    const end = commonPrefixLength + this.#random.below(source.length - commonPrefixLength + 1);
    target.data.logs.set(follower, source.slice(0, end));
    return `${follower} copies ${target.name} to ${end}`;
  }

  /** A leader proposes a follower for the ISR once it has reached the high watermark and the start of the epoch. */
  #admit(): string {
    const target = this.#pick();
    const { leader, isr, replicas } = target.partition;
    const ready = replicas.filter((id) => !isr.includes(id) && this.#isServing(id) && this.#isCaughtUp(target, id));
    const member = this.#pickId(ready);
    if (leader === NO_LEADER || member === undefined) return 'no replica to admit';
    const { error } = this.core.alterPartition(target.topic, target.number, [...isr, member]);
    // A member that was offline can be used again from here on.
    return `${leader} admits ${member} to ${target.name}: ${error === undefined ? 'done' : v1.ErrorCode[error.code]}`;
  }

  #isCaughtUp({ data, partition }: PartitionRef, id: number): boolean {
    const source = logOf(data, partition.leader);
    const log = logOf(data, id);
    if (this.options.bug === 'early-admission') return true;
    const isPrefix = commonLength(source, log) === log.length;
    return isPrefix && log.length >= Math.max(data.committed.length, data.epochStart);
  }

  #shrink(): string {
    const target = this.#pick();
    const { leader, isr } = target.partition;
    if (leader === NO_LEADER || isr.length === 1) return 'nothing to shrink';
    const remaining = isr.filter((id) => id === leader || this.#random.below(2) === 0);
    this.core.alterPartition(target.topic, target.number, remaining);
    return `${leader} shrinks ${target.name} to ${remaining.join()}`;
  }

  #crash(): string {
    const running = this.#brokers.filter((id) => this.#runs(id));
    const id = this.#pickId(running);
    if (id === undefined) return 'no broker to crash';
    this.#silence([id, ...(this.#random.below(6) === 0 ? running : [])]);
    // A power loss discards unsynced data.
    for (const data of this.#data.values()) {
      if (data.lazy && this.#random.below(2) === 0) loseUnsynced(data, id, this.#random);
    }
    return `${id} crashes`;
  }

  #silence(ids: readonly number[]): void {
    const { core } = this;
    for (const id of ids) this.#crashed.add(id);
    core.now += SESSION_TIMEOUT_MS - 1;
    for (const id of this.#brokers) if (this.#runs(id) && !ids.includes(id)) core.heartbeat(id);
    core.now += 1;
    core.expire();
  }

  #return(): string {
    const id = this.#pickId(this.#brokers.filter((broker) => !this.#runs(broker)));
    if (id === undefined) return 'all are there';
    return this.#restart(id);
  }

  /** Starts a new incarnation. A broker that did not shut down cleanly has lost some unsynced data. */
  #restart(id: number): string {
    const broker = this.core.broker(id);
    const crashed = this.#crashed.delete(id);
    const clean = broker.inControlledShutdown && broker.fenced && !crashed;
    if (!clean) {
      for (const data of this.#data.values()) if (data.lazy) loseUnsynced(data, id, this.#random);
    }
    this.core.register(
      this.core.registration(id, { rack: broker.rack, previousBrokerEpoch: clean ? broker.epoch : -1 }),
    );
    this.#acceptLosses(id);
    this.#checkAll();
    this.core.heartbeat(id);
    return `${id} returns ${clean ? 'after a clean stop' : 'after a crash'}`;
  }

  /** Accepts that the last in-sync replica may have lost committed records if it was configured not to sync them. */
  #acceptLosses(id: number): void {
    for (const target of this.#allPartitions()) {
      const { isr, leader } = target.partition;
      if (!target.data.lazy || leader !== NO_LEADER || !sameMembers(isr, [id])) continue;
      target.data.committed.length = commonLength(target.data.committed, logOf(target.data, id));
    }
  }

  #shutDown(): string {
    const id = this.#pickId(this.#brokers.filter((broker) => this.#isServing(broker)));
    if (id === undefined) return 'no broker to shut down';
    this.core.heartbeat(id, { wantShutDown: true });
    this.#checkAll();
    if (this.#random.below(3) === 0) return `${id} shuts down, and is still there`;
    for (const other of this.#brokers) if (this.#runs(other) && other !== id) this.core.heartbeat(other);
    this.core.heartbeat(id, { wantShutDown: true });
    return `${id} shuts down`;
  }

  /** Fills a disk, or frees space on it. */
  #fill(): string {
    const id = this.#pickId(this.#brokers.filter((broker) => this.#isServing(broker)));
    if (id === undefined) return 'no disk to fill';
    const isFull = !this.core.full.isAnyOf(id) && this.#random.below(3) > 0;
    const topics = NAMES.map((name) => ({
      topicId: this.core.image.topics.named(name)?.id ?? '',
      partitions: [0, 1, 2],
    }));
    this.core.heartbeat(id, isFull ? { fullReplicas: { topics } } : {});
    for (const { partition, topic, name } of this.#allPartitions()) {
      if (!isFull || partition.leader !== id) continue;
      const rules = new TopicRules(this.core.image, topic, this.core.settings.defaults);
      const withSpace = partition.isr.filter((other) => this.#isServing(other) && !this.core.full.isAnyOf(other));
      assert(withSpace.length < rules.minIsr(partition), 'a full leader hands over', { name });
    }
    return `the disk of ${id} ${isFull ? 'is full' : 'has room'}`;
  }

  #requestFencing(): string {
    const id = this.#pickId(this.#brokers.filter((broker) => this.#isServing(broker)));
    if (id === undefined) return 'no broker to fence';
    this.core.heartbeat(id, { wantFence: true });
    return `${id} is fenced by its own wish`;
  }

  /** Corrupts a log. It is reported, and emptied once no replica depends on it. */
  #failReplica(): string {
    const target = this.#pick();
    const id = this.#pickId(target.partition.replicas.filter((replica) => this.#runs(replica)));
    if (id === undefined) return 'nothing to fail';
    this.core.reportOffline(id, target.topic, target.number);
    const { isr, eligibleLeaderReplicas, leader } = this.core.partition(target.topic, target.number);
    const counts = isr.includes(id) || eligibleLeaderReplicas.includes(id) || leader === id;
    if (!counts) target.data.logs.set(id, []);
    return `${id} cannot use ${target.name}${counts ? ', and is the last' : ''}`;
  }

  #reassign(): string {
    const at = this.#pick();
    const target = this.#brokers.filter(() => this.#random.below(2) === 0);
    if (target.length === 0) return 'no target';
    if (this.#random.below(2) === 0) target.reverse();
    return `${at.name} to ${target.join()}: ${this.#alterReassignment(at, target)}`;
  }

  #cancel(): string {
    const target = this.#pick();
    return `${target.name} is cancelled: ${this.#alterReassignment(target, [])}`;
  }

  #alterReassignment(target: PartitionRef, replicas: readonly number[]): string {
    const partitions = [{ topic: target.topic, partition: target.number, replicas: [...replicas] }];
    const request = { partitions, forbidReplicationFactorChange: false };
    const [result] = this.core.run(alterReassignments(this.core.image, request, this.core.settings.defaults));
    return result?.error === undefined ? 'done' : (v1.ErrorCode[result.error.code] ?? '');
  }

  #decommission(): string {
    const id = this.#pickId(this.#brokers) ?? 1;
    const decide = this.#random.below(2) === 0 ? decommissionBroker : cancelDecommission;
    const options = { defaults: this.core.settings.defaults, random: this.#random };
    const { stuck } = this.core.run(decide(this.core.image, id, options));
    return `${decide.name} ${id}, ${stuck.length} stuck`;
  }

  #configure(): string {
    const name = NAMES[this.#random.below(NAMES.length)] ?? 'strict';
    const resource = { type: v1.ConfigResourceType.TOPIC, name };
    const value = String(1 + this.#random.below(3));
    const ops = [{ key: 'min.insync.replicas', type: v1.AlterConfigOpType.SET, value }];
    const request = { resources: [{ resource, ops }], validateOnly: false };
    this.core.runSlices((image) => alterConfigs(image, request, this.core.settings, this.core.cluster.sliceSize));
    return `min.insync.replicas of ${name} is ${value}`;
  }

  #elect(): string {
    const { defaults } = this.core.settings;
    if (this.#random.below(2) === 0) {
      this.core.run(rebalanceLeaders(this.core.image, this.core.settings, this.core.full));
      return 'leaderships go back';
    }
    const target = this.#pick();
    const type = target.topic === 'unclean' ? v1.ElectionType.UNCLEAN : v1.ElectionType.PREFERRED;
    const topics = [{ topic: target.topic, partitions: [target.number] }];
    this.core.run(electLeaders(this.core.image, { type, topics }, defaults, this.core.full));
    return `election of ${target.name}`;
  }

  /** Fails over to another controller, which must find nothing to repair. */
  #failOver(): string {
    const { core } = this;
    core.sessions.activate(core.image, core.now);
    core.full.forget();
    const wasPending = core.cluster.hasPendingElections;
    core.cluster.forgetElections();
    if (wasPending) {
      core.run(core.cluster.repair(core.image));
      return 'another controller, which continues the elections';
    }
    // In one piece, so that the check below sees every partition.
    core.cluster.sliceSize = Infinity;
    const { units } = core.cluster.repair(core.image);
    core.cluster.sliceSize = this.options.sliceSize ?? Infinity;
    // A lower min.insync.replicas may have made a member that is shutting down dispensable. It leaves soon anyway.
    const isSettled = units.length === 0 || this.#brokers.some((id) => this.#runs(id) && !this.#isServing(id));
    assert(isSettled, 'there is nothing to repair between two decisions', { units: JSON.stringify(units) });
    return 'another controller';
  }

  /** Restarts all brokers and replicates. Every partition must then have a leader, and reassignments must complete. */
  #heal(): void {
    const { core } = this;
    this.#history.push('heal');
    for (const id of this.#brokers) {
      core.run(cancelDecommission(core.image, id, { defaults: core.settings.defaults, random: this.#random }));
      this.#checkAll();
    }
    // Restart all of them, so that a last in-sync replica that was offline is retried.
    for (const id of this.#brokers) {
      this.#history.push(this.#restart(id));
      this.#checkAll();
    }
    core.finishElections();
    this.#checkAll();
    for (const { topic, number, name } of this.#allPartitions()) {
      const target = this.#partitionRef(topic, number);
      assert(target.partition.leader !== NO_LEADER, 'when all are back every partition has a leader', {
        name,
        state: core.show(topic, number),
      });
      for (const id of target.partition.replicas)
        target.data.logs.set(id, [...logOf(target.data, target.partition.leader)]);
      const { error } = core.alterPartition(topic, number, target.partition.replicas);
      if (error !== undefined) this.#history.push(`${name}: ${v1.ErrorCode[error.code]}`);
      this.#checkAll();
      const { partition } = this.#partitionRef(topic, number);
      assert(!isReassigning(partition), 'a reassignment ends', { name });
      const [isr, replicas] = [partition.isr.join(), partition.replicas.join()];
      assert(sameMembers(partition.isr, partition.replicas), 'all are in sync', { name, isr, replicas });
    }
  }

  // The methods below are checks.

  #checkAll(): void {
    const { image } = this.core;
    for (const target of this.#allPartitions())
      this.#check(target, this.#previous.topics.named(target.topic)?.partitions[target.number]);
    this.#previous = image;
  }

  #check(target: PartitionRef, before: PartitionImage | undefined): void {
    const { partition, data, name } = target;
    const { replicas, isr, leader, eligibleLeaderReplicas: elr, addingReplicas, removingReplicas } = partition;
    const rules = new TopicRules(this.core.image, target.topic, this.core.settings.defaults);
    const includesAll = (ids: readonly number[]) => ids.every((id) => replicas.includes(id));
    const usable = (id: number) => this.#isServing(id) && !partition.offlineReplicas.includes(id);
    assert(isr.length > 0 && includesAll(isr), 'the ISR has members, all of them replicas', { name, isr: isr.join() });
    assert(leader === NO_LEADER || isr.includes(leader), 'PC1: a leader is in sync', { name, leader });
    assert(includesAll(elr) && !elr.some((id) => isr.includes(id)), 'eligible replicas are replicas outside the ISR', {
      name,
      elr: elr.join(),
    });
    assert(elr.length === 0 || isr.length < rules.minIsr(partition), 'PC2: no replica is eligible beside a large ISR', {
      name,
    });
    const mayLackLeader = this.core.cluster.hasPendingElections || ![...isr, ...elr].some(usable);
    assert(leader !== NO_LEADER || mayLackLeader, 'PC3: a partition has a leader', { name });
    assert(includesAll(addingReplicas) && includesAll(removingReplicas), 'what is added or removed is a replica', {
      name,
    });
    if (before !== undefined && before !== partition) this.#checkStep(target, before);
    this.#checkData(target, before);
    for (const id of data.logs.keys()) if (!replicas.includes(id)) data.logs.delete(id);
  }

  #checkStep({ partition, name }: PartitionRef, before: PartitionImage): void {
    assert(partition.partitionEpoch > before.partitionEpoch, 'partition epochs grow', { name });
    assert(partition.leaderEpoch >= before.leaderEpoch, 'leader epochs grow', { name });
    if (partition.leader !== before.leader || before.replicas.some((id) => !partition.replicas.includes(id))) {
      assert(partition.leaderEpoch > before.leaderEpoch, 'a new leader, or a replica less, is a new epoch', { name });
    }
    if (!isReassigning(before) || isReassigning(partition)) return;
    this.endedReassignments++;
    const ends = [targetOf(before), originalOf(before)];
    // A new reassignment may start and complete in one decision.
    const isNewTarget = / to |^decommission/.test(this.#history.at(-1) ?? '');
    const isExpected = isNewTarget || ends.some((end) => sameMembers(end, partition.replicas));
    const isTarget =
      sameMembers(targetOf(before), partition.replicas) && !sameMembers(originalOf(before), partition.replicas);
    const isComplete = partition.replicas.every((id) => partition.isr.includes(id) || !this.#isServing(id));
    assert(isNewTarget || !isTarget || isComplete, 'a reassignment ends when all of its target are in sync', { name });
    assert(isExpected, 'a reassignment ends with its target, or where it began', {
      name,
      replicas: partition.replicas.join(),
    });
  }

  #checkData({ partition, data, name, topic }: PartitionRef, before: PartitionImage | undefined): void {
    const { leader, leaderEpoch } = partition;
    if (!this.#leads(leader)) return;
    const log = logOf(data, leader);
    if (leaderEpoch !== data.leaderEpoch) {
      const trusted = [...(before?.isr ?? [leader])];
      const kind = trusted.includes(leader)
        ? 'isr'
        : before?.eligibleLeaderReplicas.includes(leader)
          ? 'elr'
          : 'unclean';
      this.elections[kind]++;
      if (kind === 'unclean' && topic === 'unclean') data.committed.length = commonLength(data.committed, log);
      data.leaderEpoch = leaderEpoch;
      data.epochStart = log.length;
    }
    const held = commonLength(data.committed, log);
    if (held < data.committed.length) {
      throw new InvariantError('a leader holds everything that was committed', {
        name,
        leader,
        held,
        committed: data.committed.length,
      });
    }
    const watermark = this.#watermark(data, partition);
    if (watermark > data.committed.length) data.committed = log.slice(0, watermark);
  }

  /** Advances the high watermark as a leader does (replication.md, R2). */
  #watermark(data: Data, partition: PartitionImage): number {
    const { isr, leader, eligibleLeaderReplicas } = partition;
    const rules = new TopicRules(this.core.image, data.topic, this.core.settings.defaults);
    const isStalled = isr.length < rules.minIsr(partition) || eligibleLeaderReplicas.length > 0;
    if (isStalled && this.options.bug !== 'watermark-below-min-isr') return 0;
    const source = logOf(data, leader);
    return Math.min(...isr.map((id) => commonLength(source, logOf(data, id))));
  }

  #allPartitions(): PartitionRef[] {
    return NAMES.flatMap((topic) => [0, 1, 2].map((number) => this.#partitionRef(topic, number)));
  }

  #pick(): PartitionRef {
    return this.#partitionRef(NAMES[this.#random.below(NAMES.length)] ?? 'strict', this.#random.below(3));
  }

  #partitionRef(topic: string, number: number): PartitionRef {
    const data = this.#data.get(`${number}/${topic}`);
    if (data === undefined) throw new Error('Missing data for the partition');
    return { topic, number, data, name: `${topic}-${number}`, partition: this.core.partition(topic, number) };
  }

  #pickId(ids: readonly number[]): number | undefined {
    return ids.length === 0 ? undefined : ids[this.#random.below(ids.length)];
  }

  #runs(id: number): boolean {
    return !this.core.broker(id).fenced;
  }

  /** A fenced broker is the leader in name only, until a slice replaces it. */
  #leads(leader: number): boolean {
    if (leader === NO_LEADER) return false;
    assert(this.#runs(leader) || this.core.cluster.hasPendingElections, 'a fenced broker does not stay the leader');
    return this.#runs(leader);
  }

  #isServing(id: number): boolean {
    return this.#runs(id) && !this.core.broker(id).inControlledShutdown;
  }
}

interface PartitionRef {
  readonly topic: string;
  readonly number: number;
  readonly name: string;
  readonly data: Data;
  readonly partition: PartitionImage;
}

function emptyData(topic: string): Data {
  return { topic, lazy: topic === 'lazy', logs: new Map(), committed: [], epochStart: 0, leaderEpoch: 0 };
}

function logOf(data: Data, id: number): number[] {
  const log = data.logs.get(id) ?? [];
  data.logs.set(id, log);
  return log;
}

function loseUnsynced(data: Data, id: number, random: SeededRandom): void {
  const log = logOf(data, id);
  log.length = random.below(log.length + 1);
}

function commonLength(one: readonly number[], other: readonly number[]): number {
  let length = 0;
  while (length < one.length && length < other.length && one[length] === other[length]) length++;
  return length;
}
