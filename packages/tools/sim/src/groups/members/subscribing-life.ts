/**
 * A thin client with one Subscribe stream to a broker, which acts as the group member. It acknowledges processed
 * records, releases partitions on request, and resumes on another broker if its stream breaks.
 */
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { MessageStream } from '@barnabas/rpc';
import { nameOf } from '../truth/ledger.js';
import type { Worker } from '../truth/ledger.js';
import { patternOf, topicsOf } from './life.js';
import type { LifeParts, MemberLife, Wish } from './life.js';

type Stream = MessageStream<v1.SubscribeResponse, v1.SubscribeRequest>;
type Said = NonNullable<v1.SubscribeResponse['response']>;

export class SubscribingLife implements MemberLife, Worker {
  /** The client learns late, or never, which partitions its node has released. */
  readonly isFarFromItsMember = true;
  memberId = '';
  incarnation = 0;
  #epoch = 0;
  #attempts = 0;
  #wish: Wish;
  #stream: Stream | undefined;
  readonly #positions = new Map<string, v1.SubscribePosition>();
  /** How often each partition was assigned. */
  readonly #stretches = new Map<string, number>();
  /** The correlation id of each pending seek. Records that arrive before its response are discarded. */
  readonly #seeking = new Map<string, number>();
  #seeks = 0;
  #busyUntilMs = 0;
  /** Revoked partitions that the application has not released yet. */
  readonly #leaving = new Map<string, () => void>();
  readonly #later: (() => void)[] = [];
  #isOver = false;
  #whenClosed: () => void = () => undefined;

  constructor(private readonly parts: LifeParts) {
    this.#wish = parts.wish;
    this.#open();
  }

  get name(): string {
    return this.parts.process.name;
  }

  get groupId(): string {
    return this.parts.groupId;
  }

  worksOn(name: string): boolean {
    return this.#positions.has(name);
  }

  subscribe(wish: Wish): void {
    this.#wish = wish;
    this.#say({ $case: 'change', change: { topics: [...topicsOf(wish)], pattern: patternOf(wish) } });
  }

  busy(ms: number): void {
    this.#busyUntilMs = this.parts.world.scheduler.elapsedMs + ms;
    this.parts.process.scope.after(ms, () => this.#workOff(), 'is free again');
  }

  rewind(): void {
    const { dice } = this.parts.world;
    const mine = [...this.#positions.values()].filter(({ offset }) => offset > 0);
    if (mine.length === 0) return;
    const last = dice.pick(mine);
    const correlationId = ++this.#seeks;
    this.#seeking.set(nameOf(last), correlationId);
    const position = { ...last, offset: dice.between(0, last.offset), leaderEpoch: undefined };
    this.#say({ $case: 'seek', seek: { correlationId, positions: [position] } });
  }

  enforceRebalance(): void {
    this.#say({ $case: 'rebalance', rebalance: {} });
  }

  async leave(): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined) return this.died();
    this.#letGoOfAll();
    await new Promise<void>((resolve) => {
      this.#whenClosed = resolve;
      this.#isOver = true;
      stream.end();
    });
  }

  died(): void {
    this.#isOver = true;
    this.#letGoOfAll();
    this.#whenClosed();
  }

  // --- the stream ---

  #open(): void {
    if (this.#isOver) return;
    const { plan, process, world } = this.parts;
    const broker = world.dice.pick(world.brokers);
    const { router } = process.client;
    const stream = router.channel(`${broker.name}:7700`).client(v1.GroupServiceDefinition).subscribe();
    this.#stream = stream;
    stream.handle({
      onMessage: ({ response }) => {
        if (this.#stream === stream && !this.#isOver && response !== undefined) this.#heard(response);
      },
      onEnd: () => undefined,
      onDrain: () => undefined,
      onClose: (error) => this.#closed(stream, error),
    });
    const owned = [...this.#positions.values()];
    this.#seeking.clear();
    world.ledger.lost(this);
    const { memberId } = this;
    const incarnation = this.incarnation + ++this.#attempts;
    const resume = memberId === '' ? undefined : { memberId, memberEpoch: this.#epoch, incarnation, owned };
    this.#say({
      $case: 'start',
      start: v1.SubscribeStart.create({
        groupId: this.groupId,
        topics: [...topicsOf(this.#wish)],
        pattern: patternOf(this.#wish),
        instanceId: plan.instanceId,
        assignor: plan.assignor,
        maxPollIntervalMs: plan.maxPollMs,
        autoCommitIntervalMs: plan.commitEveryMs,
        autoOffsetReset: v1.AutoOffsetReset.EARLIEST,
        resume,
      }),
    });
  }

  #closed(stream: Stream, error: BarnabasError | undefined): void {
    const { world, process } = this.parts;
    if (this.#stream !== stream) return;
    this.#stream = undefined;
    this.#whenClosed();
    if (this.#isOver) return;
    const why = error?.errorName ?? 'nothing was wrong';
    world.trace.note(`  ${this.name}: the stream is over: ${why}`);
    world.tally.count(`streams over: ${why}`);
    // A non-retriable error ends the membership, for example if the member came back too late.
    if (error?.retriable !== true) {
      this.#letGoOfAll();
      return this.parts.onOver(why);
    }
    process.scope.after(world.dice.between(10, 600), () => this.#open(), 'resumes');
  }

  #say(request: v1.SubscribeRequest['request']): void {
    if (!this.#isOver) this.#stream?.write({ request });
  }

  // --- messages from the node ---

  #heard(said: Said): void {
    const { world } = this.parts;
    switch (said.$case) {
      case 'joined':
        return this.#joined(said.joined);
      case 'assigned':
        return this.#assigned(said.assigned);
      case 'revoked':
        return this.#revoked(said.revoked);
      case 'lost':
        return this.#letGoOfAll();
      case 'records':
        return this.#received(said.records);
      case 'sought':
        return this.#whenFree(() => this.#sought(said.sought));
      case 'partitionError':
        world.tally.count(`errors of partitions: ${said.partitionError.error?.code ?? 0}`);
        return;
      case 'committed':
    }
  }

  #joined({ memberId, memberEpoch, incarnation }: v1.SubscribeJoined): void {
    const { world } = this.parts;
    const isResumed = memberId === this.memberId;
    world.trace.note(`  ${this.name} is member ${memberId} at epoch ${memberEpoch}${isResumed ? ', resumed' : ''}`);
    world.tally.count(isResumed ? 'streams resumed' : 'streams joined');
    this.memberId = memberId;
    this.#epoch = memberEpoch;
    this.incarnation = incarnation;
    this.#attempts = 0;
    if (!isResumed) world.judge(() => world.ledger.begun(this));
  }

  #assigned({ memberEpoch, positions }: v1.SubscribeAssigned): void {
    const { world } = this.parts;
    this.#epoch = memberEpoch;
    // A revoked partition that is assigned again is let go first: reading starts again at the committed offset.
    for (const position of positions) this.#leaving.get(nameOf(position))?.();
    world.judge(() => world.ledger.assigned(this, positions));
    for (const position of positions) {
      const name = nameOf(position);
      this.#positions.set(name, position);
      this.#stretches.set(name, (this.#stretches.get(name) ?? 0) + 1);
      // The node's start offset, which it fetched. Like any response, it was accurate at that time.
      if (position.offset >= 0) world.ledger.sought(this, name, position.offset);
    }
  }

  #revoked({ partitions, graceMs }: v1.SubscribeRevoked): void {
    const { ledger } = this.parts.world;
    const names = partitions.map(nameOf);
    const stream = this.#stream;
    let isGone = false;
    const letGo = (): void => {
      if (isGone || this.#stream !== stream) return;
      isGone = true;
      ledger.released(this, names);
      for (const name of names) this.#positions.delete(name);
      for (const name of names) if (this.#leaving.get(name) === letGo) this.#leaving.delete(name);
    };
    for (const name of names) this.#leaving.set(name, letGo);
    this.#whenFree(() => {
      letGo();
      this.#say({ $case: 'released', released: { partitions } });
    });
    this.parts.process.scope.after(graceMs, letGo);
  }

  /** Records buffered for a busy application are discarded if the partition was revoked and reassigned meanwhile. */
  #received(records: v1.SubscribeRecords): void {
    const name = nameOf(records);
    const stretch = this.#stretches.get(name);
    this.#whenFree(() => {
      if (this.#stretches.get(name) === stretch) this.#process(records);
    });
  }

  #process({ topic, partition, records, position }: v1.SubscribeRecords): void {
    const { world } = this.parts;
    const name = nameOf({ topic, partition });
    if (this.#seeking.has(name) || !this.#positions.has(name) || position === undefined) return;
    for (const { offset, value } of records) {
      world.judge(() => world.ledger.received(this, name, offset, value ?? null));
    }
    this.#positions.set(name, position);
    this.#say({ $case: 'ack', ack: { positions: [position] } });
  }

  /** An omitted partition keeps its position, because this client did not own it when the node received the seek. */
  #sought({ correlationId, positions }: v1.SubscribeSought): void {
    // Correlation id 0 means that the node itself had to reposition. A seek that was in flight when the membership was
    // lost also counts.
    const isLast = (name: string): boolean => (this.#seeking.get(name) ?? correlationId) === correlationId;
    const moved = positions.filter((one) => correlationId === 0 || isLast(nameOf(one)));
    for (const [name, asked] of this.#seeking) if (asked === correlationId) this.#seeking.delete(name);
    for (const position of moved) {
      const name = nameOf(position);
      if (!this.#positions.has(name)) continue;
      this.#positions.set(name, position);
      this.parts.world.ledger.sought(this, name, position.offset);
    }
  }

  #letGoOfAll(): void {
    this.#positions.clear();
    this.#seeking.clear();
    this.parts.world.ledger.lost(this);
  }

  // --- a slow application ---

  #whenFree(work: () => void): void {
    const stream = this.#stream;
    const guarded = (): void => {
      if (this.#stream === stream && !this.#isOver) work();
    };
    if (this.#busyUntilMs > this.parts.world.scheduler.elapsedMs || this.#later.length > 0) this.#later.push(guarded);
    else guarded();
  }

  #workOff(): void {
    if (this.#busyUntilMs > this.parts.world.scheduler.elapsedMs) return;
    for (const work of this.#later.splice(0)) work();
  }
}
