/** A ReplicaManager whose disks, followers and clock the test controls. The harness checks every response. */
import { BarnabasError } from '@barnabas/protocol';
import type {
  Acks,
  Assignment,
  Follow,
  FollowSink,
  Partition,
  PendingProduce,
  ProduceOutcome,
  ReplicaEffect,
  ReplicaEvent,
} from '../index.js';
import { ReplicaManager } from '../index.js';

const NODE = 1;

export interface Request {
  readonly id: number;
  readonly partition: Partition<Request>;
  readonly acks: Acks;
  readonly deadline: number;
  outcome?: ProduceOutcome;
  endOffset: number;
}

/** A test-controlled disk. Appends get offsets immediately, and become stable on request. */
interface Disk {
  logEndOffset: number;
  stableEndOffset: number;
  failsAppends: boolean;
  /** The error for rejected appends. Default: an out-of-order sequence number. */
  appendError?: BarnabasError;
}

/** Stands in for the runtime: executes effects and checks every response. */
export class Harness {
  readonly manager = new ReplicaManager<Request>(NODE);
  readonly requests: Request[] = [];
  readonly opening = new Set<Partition<Request>>();
  readonly disks = new Map<Partition<Request>, Disk>();
  readonly highWatermarks = new Map<Partition<Request>, { epoch: number; highWatermark: number }>();
  readonly deleted: Partition<Request>[] = [];
  readonly unavailable: BarnabasError[] = [];
  readonly ended: BarnabasError[] = [];
  readonly effects: ReplicaEffect<Request>[] = [];
  now = 0;
  wakeAt: number | undefined;

  send(event: ReplicaEvent<Request>): void {
    for (const effect of this.manager.handle(event)) this.#execute(effect);
    this.#watch();
  }

  assign(change: Partial<Assignment> = {}): Partition<Request> {
    const assignment: Assignment = {
      topic: 'orders',
      topicId: 'id-1',
      partition: 0,
      replicas: [1, 2, 3],
      isr: [1],
      leader: 1,
      leaderEpoch: 0,
      partitionEpoch: 0,
      eligibleLeaderReplicas: [],
      config: { 'min.insync.replicas': 1 },
      ...change,
    };
    this.send({ type: 'assigned', changes: [{ kind: 'assign', assignment }], now: this.now });
    const partition = this.manager.findById(assignment.topicId, assignment.partition);
    if (partition === undefined) throw new Error('The assigned partition was not found');
    return partition;
  }

  /** An assigned partition whose log is open. */
  online(change: Partial<Assignment> = {}): Partition<Request> {
    const partition = this.assign(change);
    this.send({ type: 'wanted', partition });
    this.open(partition);
    return partition;
  }

  open(partition: Partition<Request>, offsets: { start?: number; end?: number; highWatermark?: number } = {}): void {
    this.opening.delete(partition);
    const { start = 0, end = 0, highWatermark = 0 } = offsets;
    this.disks.set(partition, { logEndOffset: end, stableEndOffset: end, failsAppends: false });
    this.send({ type: 'opened', partition, logStartOffset: start, logEndOffset: end, highWatermark });
  }

  /** Connects a follower whose log matches the leader's. */
  follow(partition: Partition<Request>, brokerId: number, change: Partial<Follow> = {}): FollowSink {
    const sink: FollowSink = { positioned: () => {}, ended: (error) => void this.ended.push(error), moved: () => {} };
    const { leaderEpoch, partitionEpoch } = partition;
    const follow = {
      brokerId,
      brokerEpoch: 1,
      leaderEpoch,
      partitionEpoch,
      lastEpoch: -1,
      logStartOffset: 0,
      logEndOffset: 0,
      ...change,
    };
    this.send({ type: 'followed', partition, follow, sink });
    return sink;
  }

  acknowledge(
    partition: Partition<Request>,
    brokerId: number,
    sink: FollowSink,
    logEndOffset: number,
    isFull = false,
  ): void {
    const { now } = this;
    this.send({ type: 'followerProgress', partition, brokerId, sink, logEndOffset, logStartOffset: 0, isFull, now });
  }

  produce(partition: Partition<Request>, acks: Acks, timeoutMs = 1000, origin?: 'mirror'): Request {
    const request: Request = {
      id: this.requests.length,
      partition,
      acks,
      deadline: this.now + timeoutMs,
      endOffset: -1,
    };
    this.requests.push(request);
    const input = {
      ownsBuffer: false,
      batches: new Uint8Array(10),
      acks,
      deadline: request.deadline,
      token: request,
      ...(origin && { origin }),
    };
    this.send({ type: 'produce', partition, input });
    return request;
  }

  stable(partition: Partition<Request>, endOffset = this.disk(partition).logEndOffset): void {
    const disk = this.disk(partition);
    disk.stableEndOffset = Math.max(disk.stableEndOffset, Math.min(endOffset, disk.logEndOffset));
    this.send({ type: 'stable', partition, endOffset: disk.stableEndOffset });
  }

  advance(byMs: number): void {
    this.now += byMs;
    while (this.wakeAt !== undefined && this.wakeAt <= this.now) {
      this.wakeAt = undefined;
      this.send({ type: 'tick', now: this.now });
    }
  }

  disk(partition: Partition<Request>): Disk {
    const disk = this.disks.get(partition);
    if (disk === undefined) throw new Error('The log is not open');
    return disk;
  }

  #execute(effect: ReplicaEffect<Request>): void {
    this.effects.push(effect);
    switch (effect.type) {
      case 'openLog':
        this.opening.add(effect.partition);
        return;
      case 'append':
        this.#append(effect.partition, effect.produce);
        return;
      case 'respond':
        this.#hasResponded(effect.token, effect.outcome);
        return;
      case 'wakeAt':
        this.wakeAt = effect.at;
        return;
      case 'deleteLog':
        this.deleted.push(effect.partition);
        return;
      case 'unavailable':
        this.unavailable.push(effect.error);
        return;
      case 'endFollow':
        effect.sink.ended(effect.error);
        return;
      case 'position':
        effect.sink.positioned({ kind: 'agreed' });
        return;
      default:
        return;
    }
  }

  #append(partition: Partition<Request>, produce: PendingProduce<Request>): void {
    const disk = this.disk(partition);
    if (disk.failsAppends) {
      const error =
        disk.appendError ?? new BarnabasError('OUT_OF_ORDER_SEQUENCE_NUMBER', 'append rejected by the test');
      this.send({ type: 'refused', partition, produce, error });
      return;
    }
    const baseOffset = disk.logEndOffset;
    disk.logEndOffset += produce.takeBatches().length;
    produce.token.endOffset = disk.logEndOffset;
    const endOffset = disk.logEndOffset;
    this.send({ type: 'appended', partition, produce, baseOffset, endOffset, logAppendTimeMs: -1, duplicate: false });
  }

  #hasResponded(request: Request, outcome: ProduceOutcome): void {
    expect(request.outcome).toBeUndefined();
    request.outcome = outcome;
    if (outcome.kind !== 'appended' || request.acks === 'none') return;
    // The key check: a response guarantees that the records are on disk.
    expect(request.endOffset).toBeGreaterThan(0);
    expect(this.disk(request.partition).stableEndOffset).toBeGreaterThanOrEqual(request.endOffset);
    if (request.acks === 'all') {
      expect(request.partition.highWatermark).toBeGreaterThanOrEqual(request.endOffset);
    }
  }

  #watch(): void {
    for (const partition of this.manager.partitions()) {
      const seen = this.highWatermarks.get(partition);
      if (seen !== undefined && seen.epoch === partition.leaderEpoch) {
        expect(partition.highWatermark).toBeGreaterThanOrEqual(seen.highWatermark);
      }
      const { leaderEpoch: epoch, highWatermark } = partition;
      this.highWatermarks.set(partition, { epoch, highWatermark });
    }
  }
}

export function rejectedWith(request: Request): string | undefined {
  return request.outcome?.kind === 'refused' ? request.outcome.error.errorName : undefined;
}

export const typesOf = (harness: Harness) => harness.effects.map(({ type }) => type);
export const proposalsOf = (harness: Harness) =>
  harness.effects.flatMap((effect) =>
    effect.type === 'proposeIsr' ? [effect.proposal.isr.map(({ brokerId }) => brokerId)] : [],
  );
