/**
 * A member built from a Membership and a FetchSession, like the server side of a Subscribe stream. It processes records
 * immediately and commits occasionally. Unless it is too busy, it releases revoked partitions once it has committed
 * them.
 */
import { FetchSession, GroupCalls, Membership } from '@barnabas/client/internals';
import type { FetchedOffset, GroupTopicPartition, OffsetOfMember } from '@barnabas/client';
import type { ClusterRouter, FetchedData, FetchSubscription, ResumedMember } from '@barnabas/client/internals';
import { formatPartition } from '@barnabas/common';
import { BarnabasError, decodeRecords, splitBatches, v1 } from '@barnabas/protocol';
import { Violation } from '../../kernel/violation.js';
import type { Worker } from '../truth/ledger.js';
import type { MemberIdentity } from '../world.js';
import { patternOf, topicsOf } from './group-member.js';
import type { MemberOptions, GroupMember, TopicSubscription } from './group-member.js';

/** The state that a client carries to another node. */
export interface Resumption extends ResumedMember {
  /** The positions to resume from, by `<topic id>-<partition>`. */
  readonly positions: ReadonlyMap<string, number>;
}

interface PartitionCursor extends GroupTopicPartition {
  position: number;
  committed: number;
  subscription: FetchSubscription | undefined;
  /** Fetched while the application was busy. */
  readonly waiting: FetchedData[];
  isRevoked: boolean;
  /** The number of times that the group has rewound this partition. */
  rewinds: number;
}

const COMMIT_TIMEOUT_MS = 3000;

export class FetchSessionMember implements GroupMember, MemberIdentity, Worker {
  readonly #router: ClusterRouter;
  readonly #membership: Membership;
  readonly #fetches: FetchSession;
  readonly #cursors = new Map<string, PartitionCursor>();
  readonly #resumed: ReadonlyMap<string, number>;
  #busyUntilMs = 0;
  #isFinished = false;
  /** The client has resumed its membership elsewhere. This instance still sends heartbeats, but reads nothing. */
  #isAbandoned = false;

  constructor(
    private readonly parts: MemberOptions,
    resume?: Resumption,
  ) {
    const { world, groupId, plan, process, topicSubscription } = parts;
    const { router } = process.client;
    this.#router = router;
    this.#resumed = resume?.positions ?? new Map();
    const options = {
      groupId,
      topics: topicsOf(topicSubscription),
      pattern: patternOf(topicSubscription),
      instanceId: plan.instanceId,
      rackId: '',
      clientId: process.name,
      assignor: plan.assignor,
      rebalanceTimeoutMs: plan.maxPollMs,
      isResumable: true,
      ...(resume === undefined ? {} : { resume }),
    };
    this.#fetches = new FetchSession(router, {
      windowBytes: 100_000,
      maxBytes: 10_000,
      minBytes: 1,
      maxWaitMs: 500,
      isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED,
    });
    this.#membership = new Membership(router, world.bug.membership?.(options) ?? options, {
      onJoined: ({ memberId, memberEpoch }) => {
        world.trace.note(`  ${this.name} is member ${memberId} at epoch ${memberEpoch}`);
        if (resume === undefined || memberId !== resume.memberId) world.runCheck(() => world.ledger.joinedGroup(this));
      },
      onAssigned: (partitions, committed) => this.#onAssigned(partitions, committed),
      onRevoked: (partitions, graceMs) => this.#onRevoked(partitions, graceMs),
      onLost: (_, error) => this.#onLost(error),
      onRefused: ({ message }) =>
        world.runCheck(() => {
          throw new Violation('refused', `a subscription was rejected: ${message}`, { member: this.name });
        }),
      onFatal: (error) => {
        this.#onLost(error);
        this.#onEnded();
        parts.onEnded(error.errorName);
      },
    });
    world.runningMembers.add(this);
    this.#commitLater();
    this.#membership.start();
  }

  get name(): string {
    return this.parts.process.name;
  }

  get groupId(): string {
    return this.parts.groupId;
  }

  get memberId(): string {
    return this.#membership.identity.memberId;
  }

  get incarnation(): number {
    return this.#membership.identity.incarnation;
  }

  isProcessing(name: string): boolean {
    return this.#cursors.has(name);
  }

  subscribe(topicSubscription: TopicSubscription): void {
    this.#membership.subscribe(topicsOf(topicSubscription), patternOf(topicSubscription));
  }

  busy(ms: number): void {
    this.#busyUntilMs = this.parts.world.scheduler.elapsedMs + ms;
    this.parts.process.scope.after(ms, () => this.#processBacklog(), 'is no longer busy');
  }

  rewind(): void {
    const { rng, ledger } = this.parts.world;
    const assigned = [...this.#cursors.values()].filter(({ isRevoked }) => !isRevoked);
    if (assigned.length === 0 || this.#isAbandoned) return;
    const cursor = rng.pick(assigned);
    cursor.position = rng.between(0, cursor.position);
    cursor.rewinds += 1;
    ledger.sought(this, formatPartition(cursor), cursor.position);
    this.#read(cursor);
  }

  enforceRebalance(): void {
    this.#membership.enforceRebalance();
  }

  /**
   * Returns the state needed to resume elsewhere, or undefined if there is none. This instance keeps sending heartbeats
   * until it is fenced.
   */
  abandon(attempt: number): Resumption | undefined {
    if (!this.#membership.isMember || this.#isAbandoned) return undefined;
    const { memberId, memberEpoch, incarnation } = this.#membership.identity;
    const assigned = [...this.#cursors.values()].filter(({ isRevoked }) => !isRevoked);
    const positions = new Map(assigned.map((cursor) => [positionKey(cursor), cursor.position]));
    const owned = assigned.map(({ topic, topicId, partition }) => ({ topic, topicId, partition }));
    this.#isAbandoned = true;
    this.#stopReading();
    return { memberId, memberEpoch, incarnation: incarnation + attempt, owned, positions };
  }

  async leave(timeoutMs: number): Promise<void> {
    await this.#commit([...this.#cursors.values()]);
    this.#stopReading();
    this.#onEnded();
    await this.#membership.leave(timeoutMs);
  }

  died(): void {
    this.#cursors.clear();
    this.#onEnded();
  }

  #onEnded(): void {
    this.#isFinished = true;
    this.parts.world.runningMembers.delete(this);
    this.parts.world.ledger.lost(this);
    this.#fetches.close();
  }

  #stopReading(): void {
    for (const { subscription } of this.#cursors.values()) subscription?.close();
    this.#cursors.clear();
    this.parts.world.ledger.lost(this);
  }

  // --- membership events ---

  #onAssigned(partitions: readonly GroupTopicPartition[], committed: readonly FetchedOffset[]): void {
    const { world } = this.parts;
    world.runCheck(() => world.ledger.assigned(this, partitions));
    for (const [index, partition] of partitions.entries()) {
      const name = formatPartition(partition);
      const stored = Math.max(0, committed[index]?.offset ?? 0);
      const own = this.#isAbandoned ? undefined : this.#resumed.get(positionKey(partition));
      if (own !== undefined) world.ledger.sought(this, name, own);
      const cursor: PartitionCursor = {
        ...partition,
        position: own ?? stored,
        committed: stored,
        subscription: undefined,
        waiting: [],
        isRevoked: false,
        rewinds: (committed[index]?.rewinds ?? 0) + ((own ?? stored) < stored ? 1 : 0),
      };
      this.#cursors.set(name, cursor);
      if (!this.#isAbandoned) this.#read(cursor);
    }
  }

  #onRevoked(partitions: readonly GroupTopicPartition[], graceMs: number): void {
    const { world, process } = this.parts;
    const names = new Set(partitions.map(formatPartition));
    const revoked = [...this.#cursors.values()].filter((reading) => names.has(formatPartition(reading)));
    for (const cursor of revoked) {
      cursor.isRevoked = true;
      cursor.subscription?.close();
      cursor.waiting.splice(0).forEach((data) => data.release());
    }
    let isRemoved = false;
    const releaseLocally = (): void => {
      if (isRemoved) return;
      isRemoved = true;
      for (const cursor of revoked) if (this.#cursors.get(formatPartition(cursor)) === cursor) this.#forget(cursor);
    };
    // The membership releases them itself when the grace period ends.
    process.scope.after(Math.max(0, graceMs - 1), releaseLocally, 'grace');
    const release = async (): Promise<void> => {
      await process.scope.delay(Math.max(0, this.#busyUntilMs - world.scheduler.elapsedMs), 'releases partitions');
      if (!isRemoved) await this.#commit(revoked);
      releaseLocally();
      this.#membership.released(partitions);
    };
    release().catch((error: unknown) => world.fail(error));
  }

  #onLost(error: BarnabasError): void {
    const { world } = this.parts;
    world.trace.note(`  ${this.name} lost all partitions: ${error.errorName}`);
    world.counters.count(`memberships lost: ${error.errorName}`);
    this.#stopReading();
  }

  #forget(cursor: PartitionCursor): void {
    cursor.subscription?.close();
    this.#cursors.delete(formatPartition(cursor));
    this.parts.world.ledger.released(this, [formatPartition(cursor)]);
  }

  // --- reading ---

  #read(cursor: PartitionCursor): void {
    cursor.subscription?.close();
    cursor.waiting.splice(0).forEach((data) => data.release());
    const { topic, partition, topicId, position } = cursor;
    const { world } = this.parts;
    const begin = async (): Promise<void> => {
      try {
        await this.#router.view.ensureTopic(topic, { timeoutMs: 5000, allowAutoTopicCreation: false });
      } catch (error) {
        return this.#onFailed(cursor, error);
      }
      if (!this.#isCurrent(cursor) || cursor.position !== position || cursor.subscription !== undefined) return;
      const subscription = this.#fetches.subscribe(
        { topic, topicId, partition },
        { offset: position },
        {
          onData: (data) => this.#onReceived(cursor, subscription, data),
          onError: (error) => this.#onFailed(cursor, error),
        },
      );
      cursor.subscription = subscription;
    };
    cursor.subscription = undefined;
    begin().catch((error: unknown) => world.fail(error));
  }

  #isCurrent(cursor: PartitionCursor): boolean {
    return !this.#isFinished && !cursor.isRevoked && this.#cursors.get(formatPartition(cursor)) === cursor;
  }

  #onReceived(cursor: PartitionCursor, subscription: FetchSubscription, data: FetchedData): void {
    if (!this.#isCurrent(cursor) || cursor.subscription !== subscription) return data.release();
    // Buffered data comes first, even if the process was suspended when it was due to be processed.
    const isBusy = this.#busyUntilMs > this.parts.world.scheduler.elapsedMs;
    if (isBusy || cursor.waiting.length > 0) cursor.waiting.push(data);
    else this.#process(cursor, data);
  }

  #processBacklog(): void {
    if (this.#busyUntilMs > this.parts.world.scheduler.elapsedMs) return;
    for (const cursor of this.#cursors.values()) {
      for (const data of cursor.waiting.splice(0)) this.#process(cursor, data);
    }
  }

  #process(cursor: PartitionCursor, data: FetchedData): void {
    const { world } = this.parts;
    for (const { bytes } of splitBatches(data.batches)) {
      for (const { offset, value } of decodeRecords(bytes)) {
        if (offset < cursor.position) continue;
        world.runCheck(() => world.ledger.received(this, formatPartition(cursor), offset, value));
        cursor.position = offset + 1;
      }
    }
    data.release();
  }

  /** Most likely the topic was deleted, which the next assignment will reflect. */
  #onFailed(cursor: PartitionCursor, error: unknown): void {
    const { world, process } = this.parts;
    if (!(error instanceof BarnabasError)) return world.fail(error);
    world.trace.note(`  ${this.name} cannot read ${formatPartition(cursor)}: ${error.errorName}`);
    world.counters.count(`reading failed with ${error.errorName}`);
    process.scope.after(300, () => {
      if (this.#isCurrent(cursor)) this.#read(cursor);
    });
  }

  // --- commits ---

  #commitLater(): void {
    const { process, plan, world } = this.parts;
    process.scope.after(plan.commitEveryMs, () => {
      if (this.#isFinished) return;
      const isBusy = this.#busyUntilMs > world.scheduler.elapsedMs;
      void (isBusy ? Promise.resolve() : this.#commit([...this.#cursors.values()])).then(() => this.#commitLater());
    });
  }

  /** Delivers an earlier commit attempt that was abandoned because it was delayed in flight. */
  #resendCommit(offsets: readonly OffsetOfMember[]): void {
    const { world, process, groupId } = this.parts;
    const { memberId, memberEpoch, incarnation, instanceId } = this.#membership.identity;
    const request = v1.CommitOffsetsRequest.create({
      groupId,
      memberId,
      memberEpoch,
      incarnation,
      instanceId,
      offsets: offsets.map(({ topic, topicId = '', partition, offset, rewinds }) => ({
        partition: { topic, topicId, partition },
        offset,
        metadata: '',
        rewinds,
      })),
    });
    process.scope.after(world.rng.between(100, 5000), () => {
      const calls = new GroupCalls(this.#router, groupId);
      world.counters.count('duplicate commits');
      calls
        .call((client, options) => client.commitOffsets(request, options), { timeoutMs: COMMIT_TIMEOUT_MS })
        .catch((error: unknown) => error instanceof BarnabasError || world.fail(error));
    });
  }

  async #commit(cursors: readonly PartitionCursor[]): Promise<void> {
    const { world } = this.parts;
    const due = cursors.filter(({ position, committed }) => position !== committed);
    if (due.length === 0) return;
    const offsets = due.map(({ topic, topicId, partition, position, rewinds }) => ({
      topic,
      topicId,
      partition,
      offset: position,
      rewinds,
    }));
    try {
      const outcomes = await this.#membership.commit(offsets, { timeoutMs: COMMIT_TIMEOUT_MS });
      for (const [index, cursor] of due.entries()) {
        if (outcomes[index]?.error === undefined) cursor.committed = offsets[index]?.offset ?? 0;
      }
      if (!offsets.some(({ rewinds }) => rewinds > 0)) return;
      for (let copies = 0; copies < 4; copies++) this.#resendCommit(offsets);
    } catch (error) {
      if (!(error instanceof BarnabasError)) return world.fail(error);
      world.counters.count(`commits failed with ${error.errorName}`);
    }
  }
}

/** The key includes the topic id, so that a recreated topic is read from the beginning. */
function positionKey({ topicId, partition }: { readonly topicId: string; readonly partition: number }): string {
  return `${topicId}-${partition}`;
}
