/**
 * Randomized runs of a group whose coordinators lose leadership, uncommitted records and in-sync replicas.
 * The checks use only what members receive and do.
 *
 *   CLT1  no two members believe that they own the same partition, according to their latest responses.
 *         (No member here is silent for a whole session: group-faults.property.test.ts tests that.)
 *   CLT2  an acknowledged offset commit is never rolled back
 *   CLT3  every fetched offset was committed by some member
 *   CLT4  once faults end, the group becomes stable, and every partition has an owner
 */
import { InvariantError, SeededRandom } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { runs } from '../../../../test/support/run-count.js';
import type { HeartbeatRequest, HeartbeatResponse, TopicPartitionId } from './core/index.js';
import { TestCoordinators } from './test-kit/coordinators.js';

const SEEDS = runs(60);
const STEPS = 120;
const MEMBERS = 4;
const RETRIABLE_ERRORS = new Set([
  'NOT_COORDINATOR',
  'COORDINATOR_NOT_AVAILABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'REQUEST_TIMED_OUT',
  'STALE_MEMBER_EPOCH',
]);

class Member {
  epoch = 0;
  version = -1;
  incarnation = 1;
  owned: readonly TopicPartitionId[] = [];
  /** Counts restarts, so that responses to requests from before a restart are ignored. */
  restarts = 0;

  constructor(readonly id: string) {}

  request(enforceRebalance: boolean): HeartbeatRequest {
    const { id: memberId, epoch: memberEpoch, incarnation } = this;
    const identity = { groupId: 'g', memberId, memberEpoch, incarnation };
    if (this.epoch === 0) return { ...identity, topicNames: ['orders'], rebalanceTimeoutMs: 600_000 };
    return { ...identity, enforceRebalance, owned: this.owned, appliedVersion: this.version };
  }

  apply({ memberEpoch, assignment }: HeartbeatResponse): void {
    // Responses may be reordered, so ignore an older one.
    if (memberEpoch < this.epoch) return;
    this.epoch = memberEpoch;
    if (assignment === undefined || assignment.version < this.version) return;
    this.version = assignment.version;
    this.owned = assignment.partitions;
  }

  restart(): void {
    this.restarts += 1;
    this.incarnation += 1;
    this.epoch = 0;
    this.version = -1;
    this.owned = [];
  }
}

class RandomizedRun {
  readonly cluster = new TestCoordinators({ settings: { sessionTimeoutMs: 3_600_000, heartbeatIntervalMs: 5_000 } });
  readonly random: SeededRandom;
  readonly members = Array.from({ length: MEMBERS }, (_, index) => new Member(`m${index}`));
  /** The acknowledged and the requested offsets, by partition. */
  readonly acknowledged = new Map<number, number>();
  readonly requested = new Map<number, number>();
  #offset = 0;
  #partitions = 4;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
  }

  async run(): Promise<void> {
    await this.cluster.start();
    for (let step = 0; step < STEPS; step++) {
      await this.#step();
      await this.cluster.settle();
      this.#checkOwners();
    }
    await this.#recover();
    for (const coordinator of this.cluster.all.values())
      coordinator.stop(new BarnabasError('BROKER_NOT_AVAILABLE', 'end'));
    await this.cluster.settle();
  }

  async #step(): Promise<void> {
    const { cluster, random } = this;
    const member = this.members[random.below(MEMBERS)];
    if (member === undefined) return;
    const roll = random.below(100);
    if (roll < 40) this.#heartbeat(member, random.below(2) * 5_000);
    else if (roll < 60) this.#commit(member);
    else if (roll < 68) this.#fetch();
    else if (roll < 70) this.#leave(member);
    else if (roll < 74) cluster.partition.commits = !cluster.partition.commits;
    else if (roll < 82) cluster.partition.commit();
    else if (roll < 86) this.#toggleAppendErrors();
    else if (roll < 88) this.#grow();
    else if (roll < 95) await cluster.move(1 + random.below(3), { lost: random.below(2) === 0 });
    else if (roll < 96) await cluster.move(-1, { lost: random.below(2) === 0 });
    else await cluster.advance(1 + random.below(3_000));
  }

  #heartbeat(member: Member, waitMs: number): void {
    const { restarts } = member;
    const request = member.request(this.random.below(20) === 0);
    this.#send(member, async () => {
      const runner = await this.cluster.coordinator(this.#anyBroker()).runnerFor('g');
      const response = await runner.heartbeat(request, { waitMs });
      if (member.restarts === restarts) member.apply(response);
    });
  }

  #commit(member: Member): void {
    if (member.owned.length === 0) return;
    const { id: memberId, epoch: memberEpoch, incarnation } = member;
    const offsets = member.owned.map((item) => ({ ...item, offset: ++this.#offset, leaderEpoch: -1, metadata: '' }));
    for (const { partition, offset } of offsets) this.requested.set(partition, offset);
    const request = { groupId: 'g', memberId, memberEpoch, incarnation, offsets };
    this.#send(member, async () => {
      const runner = await this.cluster.coordinator(this.#anyBroker()).runnerFor('g');
      const outcomes = await runner.request((shard, now, image) => shard.commitOffsets(request, now, image));
      for (const [index, { error }] of outcomes.entries()) {
        const { partition = -1, offset = -1 } = offsets[index] ?? {};
        if (error === undefined)
          this.acknowledged.set(partition, Math.max(offset, this.#acknowledgedOffset(partition)));
        else if (error.errorName !== 'STALE_MEMBER_EPOCH') throw error;
      }
    });
  }

  #fetch(): void {
    const before = new Map(this.acknowledged);
    this.#send(undefined, async () => {
      const runner = await this.cluster.coordinator(this.#anyBroker()).runnerFor('g');
      const claim = { groupId: 'g', memberId: '', memberEpoch: -1, incarnation: 0 };
      this.#checkFetched(await runner.request((shard, _, image) => shard.fetchOffsets(claim, image)), before);
    });
  }

  #checkFetched(
    fetched: readonly { readonly partition: number; readonly offset: number }[],
    before: ReadonlyMap<number, number>,
  ): void {
    const offsetByPartition = new Map(fetched.map(({ partition, offset }) => [partition, offset]));
    for (const [partition, offset] of before) {
      if ((offsetByPartition.get(partition) ?? -1) < offset) {
        throw new InvariantError('CLT2', {
          partition,
          acknowledged: offset,
          fetched: offsetByPartition.get(partition),
        });
      }
    }
    for (const [partition, offset] of offsetByPartition) {
      if (offset > (this.requested.get(partition) ?? -1)) throw new InvariantError('CLT3', { partition, offset });
    }
  }

  #leave(member: Member): void {
    if (member.epoch === 0) return;
    const { id: memberId, incarnation } = member;
    // The member stops consuming first, whether or not its leave request arrives.
    member.restart();
    this.#send(undefined, async () => {
      const runner = await this.cluster.coordinator(this.#anyBroker()).runnerFor('g');
      await runner.heartbeat({ groupId: 'g', memberId, memberEpoch: -1, incarnation }, { waitMs: 0 });
    });
  }

  #toggleAppendErrors(): void {
    const { partition } = this.cluster;
    const rejection = new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    partition.appendError = partition.appendError === undefined ? rejection : undefined;
    partition.appendsLeft = this.random.below(3);
  }

  #grow(): void {
    if (this.#partitions >= 9) return;
    this.#partitions += 1;
    this.cluster.publish(this.cluster.metadata.grow('orders', this.#partitions));
  }

  /** Returns the leader most of the time, and sometimes another broker. */
  #anyBroker(): number {
    const { leader } = this.cluster;
    return leader === -1 || this.random.below(10) === 0 ? 1 + this.random.below(3) : leader;
  }

  #send(member: Member | undefined, run: () => Promise<void>): void {
    const { restarts } = member ?? { restarts: 0 };
    run().catch((error: unknown) => {
      if (!(error instanceof BarnabasError)) {
        this.cluster.faults.push(error instanceof Error ? error : new Error(String(error)));
        return;
      }
      if (RETRIABLE_ERRORS.has(error.errorName) || error.errorName === 'BROKER_NOT_AVAILABLE') return;
      const isRemoved = error.errorName === 'UNKNOWN_MEMBER_ID' || error.errorName === 'FENCED_MEMBER_EPOCH';
      if (!isRemoved) this.cluster.faults.push(error);
      else if (member?.restarts === restarts) member.restart();
    });
  }

  #acknowledgedOffset(partition: number): number {
    return this.acknowledged.get(partition) ?? -1;
  }

  #checkOwners(): void {
    const owners = new Map<string, string>();
    for (const { id, owned } of this.members) {
      for (const { topicId, partition } of owned) {
        const key = `${topicId}/${partition}`;
        const other = owners.get(key);
        if (other !== undefined) throw new InvariantError('CLT1', { partition, one: other, other: id });
        owners.set(key, id);
      }
    }
  }

  async #recover(): Promise<void> {
    const { cluster } = this;
    cluster.partition.appendError = undefined;
    cluster.partition.commits = true;
    cluster.partition.commit();
    await cluster.move(1);
    await cluster.advance(5_000);
    for (let round = 0; round < 12; round++) {
      for (const member of this.members) {
        this.#heartbeat(member, 0);
        await cluster.settle();
      }
      this.#checkOwners();
    }
    const owned = this.members.reduce((sum, member) => sum + member.owned.length, 0);
    if (owned !== this.#partitions) throw new InvariantError('CLT4', { owned, partitions: this.#partitions });
    const { shard } = await cluster.coordinator().runnerFor('g');
    shard.checkAll();
    this.#fetch();
    await cluster.settle();
  }
}

// Each run is its own test with its own timeout, because all of them take minutes on a busy machine.
test.each(Array.from({ length: SEEDS }, (_, index) => index + 1))(
  'no partition has two owners and no committed offset is lost under coordinator faults (seed %i)',
  (seed) => new RandomizedRun(seed).run(),
);
