/**
 * A misbehaving member that implements the protocol directly. It misreports its partitions and its epoch, commits
 * partitions that it does not own, and commits late. Its commits never exceed the group's committed offset, so one that
 * happens to be accepted cannot make the group skip a record.
 */
import { GroupCalls } from '@barnabas/client/internals';
import { partitionKey } from '@barnabas/broker/parts';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { ClientProcess } from '../../cluster/clients/client-process.js';
import type { GroupsWorld } from '../world.js';

const REQUEST_TIMEOUT_MS = 2000;

export class MisbehavingMember {
  readonly #process: ClientProcess;
  readonly #calls: GroupCalls;
  #epoch = 0;
  #incarnation = 1;
  #version = 0;
  #owned: v1.GroupPartition[] = [];
  #lateCommit: v1.CommitOffsetsRequest | undefined;
  #isFinished = false;

  constructor(
    private readonly world: GroupsWorld,
    private readonly groupId: string,
  ) {
    this.#process = new ClientProcess(world, `${groupId}-liar`);
    this.#calls = new GroupCalls(this.#process.client.router, groupId);
    this.#scheduleRequest();
  }

  end(): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    this.#process.kill();
  }

  #scheduleRequest(): void {
    const { rng } = this.world;
    this.#process.scope.after(rng.between(50, 1500), () => {
      if (this.#isFinished) return;
      const work = rng.chance(0.5) ? this.#heartbeat() : this.#commit();
      work
        .catch((error: unknown) => this.#onRejected(error))
        .then(() => this.#scheduleRequest())
        .catch((error: unknown) => this.world.fail(error));
    });
  }

  async #heartbeat(): Promise<void> {
    const { rng, world } = { rng: this.world.rng, world: this.world };
    const isMisreport = this.#epoch > 0 && rng.chance(0.4);
    const epoch = isMisreport && rng.chance(0.4) ? rng.between(0, this.#epoch + 1) : this.#epoch;
    const owned = isMisreport ? this.#owned.filter(() => rng.chance(0.3)) : this.#owned;
    const appliedVersion = isMisreport && rng.chance(0.3) ? rng.between(0, this.#version + 1) : this.#version;
    const isJoining = epoch === 0;
    const request = v1.ConsumerGroupHeartbeatRequest.create({
      groupId: this.groupId,
      memberId: 'liar',
      memberEpoch: epoch,
      incarnation: this.#incarnation,
      maxWaitMs: 0,
      ...(isJoining ? { subscription: { topics: ['strict'], pattern: '' }, rebalanceTimeoutMs: 2000 } : {}),
      ...(isJoining ? {} : { owned: { appliedVersion, partitions: owned } }),
    });
    world.counters.count(isMisreport ? 'false heartbeats' : 'truthful heartbeats of misbehaving members');
    const response = await this.#calls.call((client, options) => client.consumerGroupHeartbeat(request, options), {
      timeoutMs: REQUEST_TIMEOUT_MS,
    });
    this.#epoch = response.memberEpoch;
    if (response.assignment === undefined) return;
    this.#version = response.assignment.version;
    this.#owned = response.assignment.partitions;
  }

  async #commit(): Promise<void> {
    const { rng, counters } = this.world;
    const again = this.#lateCommit;
    if (again !== undefined && rng.chance(0.5)) return this.#send(again);
    // For a partition that it owns, the commit is allowed but stale.
    const isOwn = this.#owned.length > 0 && rng.chance(0.5);
    const { topic, partition } = rng.pick(isOwn ? this.#owned : this.world.partitions());
    const topicId = this.world.image?.topics.named(topic)?.id;
    if (topicId === undefined) return;
    const committed = this.world.history.image(this.groupId).offsets.get(partitionKey(topicId, partition))?.offset ?? 0;
    const request = v1.CommitOffsetsRequest.create({
      groupId: this.groupId,
      memberId: 'liar',
      memberEpoch: isOwn ? this.#epoch : rng.between(1, this.#epoch + 1),
      incarnation: this.#incarnation + (isOwn ? 0 : rng.between(-1, 1)),
      offsets: [
        {
          partition: { topic, topicId, partition },
          offset: rng.between(0, committed),
          metadata: '',
          ...(!isOwn && rng.chance(0.3) && { rewinds: rng.between(0, 3) }),
        },
      ],
    });
    this.#lateCommit = request;
    counters.count('commits of misbehaving members');
    await this.#send(request);
  }

  async #send(request: v1.CommitOffsetsRequest): Promise<void> {
    await this.#calls.call((client, options) => client.commitOffsets(request, options), {
      timeoutMs: REQUEST_TIMEOUT_MS,
    });
  }

  #onRejected(error: unknown): void {
    if (!(error instanceof BarnabasError)) return this.world.fail(error);
    const { errorName } = error;
    this.world.counters.count(`misbehaving members rejected with ${errorName}`);
    if (errorName !== 'FENCED_MEMBER_EPOCH' && errorName !== 'UNKNOWN_MEMBER_ID') return;
    this.#epoch = 0;
    this.#version = 0;
    this.#owned = [];
    this.#incarnation += 1;
  }
}
