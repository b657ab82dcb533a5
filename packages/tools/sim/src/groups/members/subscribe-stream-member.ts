/**
 * A thin client with one Subscribe stream to a broker, which acts as the group member. It acknowledges processed
 * records, releases partitions on request, and resumes on another broker if its stream breaks.
 */
import { formatPartition } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { MessageStream } from '@barnabas/rpc';
import type { Worker } from '../truth/ledger.js';
import { patternOf, topicsOf } from './group-member.js';
import type { MemberOptions, GroupMember, TopicSubscription } from './group-member.js';

type Stream = MessageStream<v1.SubscribeResponse, v1.SubscribeRequest>;
type SubscribeEvent = NonNullable<v1.SubscribeResponse['response']>;

export class SubscribeStreamMember implements GroupMember, Worker {
  /** The client learns late, or never, which partitions its node has released. */
  readonly isThinClient = true;
  memberId = '';
  incarnation = 0;
  #epoch = 0;
  #attempts = 0;
  #topicSubscription: TopicSubscription;
  #stream: Stream | undefined;
  readonly #positions = new Map<string, v1.SubscribePosition>();
  /** How often each partition was assigned. */
  readonly #assignmentCounts = new Map<string, number>();
  /** The correlation id of each pending seek. Records that arrive before its response are discarded. */
  readonly #seeking = new Map<string, number>();
  #seeks = 0;
  #busyUntilMs = 0;
  /** Revoked partitions that the application has not released yet. */
  readonly #leaving = new Map<string, () => void>();
  readonly #later: (() => void)[] = [];
  #isFinished = false;
  #whenClosed: () => void = () => undefined;

  constructor(private readonly parts: MemberOptions) {
    this.#topicSubscription = parts.topicSubscription;
    this.#open();
  }

  get name(): string {
    return this.parts.process.name;
  }

  get groupId(): string {
    return this.parts.groupId;
  }

  isProcessing(name: string): boolean {
    return this.#positions.has(name);
  }

  subscribe(topicSubscription: TopicSubscription): void {
    this.#topicSubscription = topicSubscription;
    this.#send({
      $case: 'change',
      change: { topics: [...topicsOf(topicSubscription)], pattern: patternOf(topicSubscription) },
    });
  }

  busy(ms: number): void {
    this.#busyUntilMs = this.parts.world.scheduler.elapsedMs + ms;
    this.parts.process.scope.after(ms, () => this.#processBacklog(), 'is no longer busy');
  }

  rewind(): void {
    const { rng } = this.parts.world;
    const assigned = [...this.#positions.values()].filter(({ offset }) => offset > 0);
    if (assigned.length === 0) return;
    const last = rng.pick(assigned);
    const correlationId = ++this.#seeks;
    this.#seeking.set(formatPartition(last), correlationId);
    const position = { ...last, offset: rng.between(0, last.offset), leaderEpoch: undefined };
    this.#send({ $case: 'seek', seek: { correlationId, positions: [position] } });
  }

  enforceRebalance(): void {
    this.#send({ $case: 'rebalance', rebalance: {} });
  }

  async leave(): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined) return this.died();
    this.#releaseAll();
    await new Promise<void>((resolve) => {
      this.#whenClosed = resolve;
      this.#isFinished = true;
      stream.end();
    });
  }

  died(): void {
    this.#isFinished = true;
    this.#releaseAll();
    this.#whenClosed();
  }

  // --- the stream ---

  #open(): void {
    if (this.#isFinished) return;
    const { plan, process, world } = this.parts;
    const broker = world.rng.pick(world.brokers);
    const { router } = process.client;
    const stream = router.channel(`${broker.name}:7700`).client(v1.GroupServiceDefinition).subscribe();
    this.#stream = stream;
    stream.handle({
      onMessage: ({ response }) => {
        if (this.#stream === stream && !this.#isFinished && response !== undefined) this.#onReceive(response);
      },
      onEnd: () => undefined,
      onDrain: () => undefined,
      onClose: (error) => this.#onClosed(stream, error),
    });
    const owned = [...this.#positions.values()];
    this.#seeking.clear();
    world.ledger.lost(this);
    const { memberId } = this;
    const incarnation = this.incarnation + ++this.#attempts;
    const resume = memberId === '' ? undefined : { memberId, memberEpoch: this.#epoch, incarnation, owned };
    this.#send({
      $case: 'start',
      start: v1.SubscribeStart.create({
        groupId: this.groupId,
        topics: [...topicsOf(this.#topicSubscription)],
        pattern: patternOf(this.#topicSubscription),
        instanceId: plan.instanceId,
        assignor: plan.assignor,
        maxPollIntervalMs: plan.maxPollMs,
        autoCommitIntervalMs: plan.commitEveryMs,
        autoOffsetReset: v1.AutoOffsetReset.EARLIEST,
        resume,
      }),
    });
  }

  #onClosed(stream: Stream, error: BarnabasError | undefined): void {
    const { world, process } = this.parts;
    if (this.#stream !== stream) return;
    this.#stream = undefined;
    this.#whenClosed();
    if (this.#isFinished) return;
    const reason = error?.errorName ?? 'no error';
    world.trace.note(`  ${this.name}: the stream ended: ${reason}`);
    world.counters.count(`streams ended: ${reason}`);
    // A non-retriable error ends the membership, for example if the member came back too late.
    if (error?.retriable !== true) {
      this.#releaseAll();
      return this.parts.onEnded(reason);
    }
    process.scope.after(world.rng.between(10, 600), () => this.#open(), 'resumes');
  }

  #send(request: v1.SubscribeRequest['request']): void {
    if (!this.#isFinished) this.#stream?.write({ request });
  }

  // --- messages from the node ---

  #onReceive(event: SubscribeEvent): void {
    const { world } = this.parts;
    switch (event.$case) {
      case 'joined':
        return this.#onJoined(event.joined);
      case 'assigned':
        return this.#onAssigned(event.assigned);
      case 'revoked':
        return this.#onRevoked(event.revoked);
      case 'lost':
        return this.#releaseAll();
      case 'records':
        return this.#onReceived(event.records);
      case 'sought':
        return this.#whenFree(() => this.#onSeekCompleted(event.sought));
      case 'partitionError':
        world.counters.count(`errors of partitions: ${event.partitionError.error?.code ?? 0}`);
        return;
      case 'committed':
    }
  }

  #onJoined({ memberId, memberEpoch, incarnation }: v1.SubscribeJoined): void {
    const { world } = this.parts;
    const isResumed = memberId === this.memberId;
    world.trace.note(`  ${this.name} is member ${memberId} at epoch ${memberEpoch}${isResumed ? ', resumed' : ''}`);
    world.counters.count(isResumed ? 'streams resumed' : 'streams joined');
    this.memberId = memberId;
    this.#epoch = memberEpoch;
    this.incarnation = incarnation;
    this.#attempts = 0;
    if (!isResumed) world.runCheck(() => world.ledger.joinedGroup(this));
  }

  #onAssigned({ memberEpoch, positions }: v1.SubscribeAssigned): void {
    const { world } = this.parts;
    this.#epoch = memberEpoch;
    // A revoked partition that is assigned again is let go first: reading starts again at the committed offset.
    for (const position of positions) this.#leaving.get(formatPartition(position))?.();
    world.runCheck(() => world.ledger.assigned(this, positions));
    for (const position of positions) {
      const name = formatPartition(position);
      this.#positions.set(name, position);
      this.#assignmentCounts.set(name, (this.#assignmentCounts.get(name) ?? 0) + 1);
      // The node's start offset, which it fetched. Like any response, it was accurate at that time.
      if (position.offset >= 0) world.ledger.sought(this, name, position.offset);
    }
  }

  #onRevoked({ partitions, graceMs }: v1.SubscribeRevoked): void {
    const { ledger } = this.parts.world;
    const names = partitions.map(formatPartition);
    const stream = this.#stream;
    let isRemoved = false;
    const releaseLocally = (): void => {
      if (isRemoved || this.#stream !== stream) return;
      isRemoved = true;
      ledger.released(this, names);
      for (const name of names) this.#positions.delete(name);
      for (const name of names) if (this.#leaving.get(name) === releaseLocally) this.#leaving.delete(name);
    };
    for (const name of names) this.#leaving.set(name, releaseLocally);
    this.#whenFree(() => {
      releaseLocally();
      this.#send({ $case: 'released', released: { partitions } });
    });
    this.parts.process.scope.after(graceMs, releaseLocally);
  }

  /** Records buffered for a busy application are discarded if the partition was revoked and reassigned meanwhile. */
  #onReceived(records: v1.SubscribeRecords): void {
    const name = formatPartition(records);
    const assignment = this.#assignmentCounts.get(name);
    this.#whenFree(() => {
      if (this.#assignmentCounts.get(name) === assignment) this.#process(records);
    });
  }

  #process({ topic, partition, records, position }: v1.SubscribeRecords): void {
    const { world } = this.parts;
    const name = formatPartition({ topic, partition });
    if (this.#seeking.has(name) || !this.#positions.has(name) || position === undefined) return;
    for (const { offset, value } of records) {
      world.runCheck(() => world.ledger.received(this, name, offset, value ?? null));
    }
    this.#positions.set(name, position);
    this.#send({ $case: 'ack', ack: { positions: [position] } });
  }

  /** An omitted partition keeps its position, because this client did not own it when the node received the seek. */
  #onSeekCompleted({ correlationId, positions }: v1.SubscribeSought): void {
    // Correlation id 0 means that the node itself had to reposition. A seek that was in flight when the membership was
    // lost also counts.
    const isLast = (name: string): boolean => (this.#seeking.get(name) ?? correlationId) === correlationId;
    const moved = positions.filter((position) => correlationId === 0 || isLast(formatPartition(position)));
    for (const [name, requested] of this.#seeking) if (requested === correlationId) this.#seeking.delete(name);
    for (const position of moved) {
      const name = formatPartition(position);
      if (!this.#positions.has(name)) continue;
      this.#positions.set(name, position);
      this.parts.world.ledger.sought(this, name, position.offset);
    }
  }

  #releaseAll(): void {
    this.#positions.clear();
    this.#seeking.clear();
    this.parts.world.ledger.lost(this);
  }

  // --- a slow application ---

  #whenFree(work: () => void): void {
    const stream = this.#stream;
    const runIfCurrent = (): void => {
      if (this.#stream === stream && !this.#isFinished) work();
    };
    if (this.#busyUntilMs > this.parts.world.scheduler.elapsedMs || this.#later.length > 0)
      this.#later.push(runIfCurrent);
    else runIfCurrent();
  }

  #processBacklog(): void {
    if (this.#busyUntilMs > this.parts.world.scheduler.elapsedMs) return;
    for (const work of this.#later.splice(0)) work();
  }
}
