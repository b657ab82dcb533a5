/**
 * The leader's side of one follower broker's stream: the partitions that it follows, and where their logs diverge.
 * Messages from the follower are passed to the driver. No replica decisions are made here.
 *
 *   served-partition  one partition on the stream
 *   batch-sender      scheduling and flow control (BSE1 to BSE3)
 *   watermark-sender  updates of the leader's offsets
 *   probe-sender      confirmations of leadership
 * Protocol: docs/protocols/replication.md, section 3.
 */
import { InvariantError } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { ReadableLog } from '@barnabas/log';
import { lossDifference, replicaErrors } from '../core/index.js';
import type { Follow, FollowPosition } from '../core/index.js';
import { BatchSender } from './batch-sender.js';
import type { BatchSenderOptions } from './batch-sender.js';
import { WatermarkSender } from './watermark-sender.js';
import type { WatermarkSenderOptions } from './watermark-sender.js';
import { ended, positionToProto, response } from './messages.js';
import { ProbeSender } from './probe-sender.js';
import { SendGate } from './send-gate.js';
import type { Send } from './send-gate.js';
import { canSkipRemotePart, mayMissMarkers, mayMissTombstones, restartPosition } from './restart-position.js';
import { ServedPartition } from './served-partition.js';
import type { ServedPartitionEvents } from './served-partition.js';
import type { Replicas } from '../replicas/replica-driver.js';

/** Bounds memory use, and is far above the number of partitions that two brokers share. */
const MAX_HANDLES = 100_000;

/** Options shared by all sessions. */
export interface LeaderSessionOptions extends BatchSenderOptions, WatermarkSenderOptions {
  readonly driver: Replicas<ReadableLog>;
  readonly onFault: (fault: InvariantError) => void;
}

interface FollowerIdentity {
  readonly brokerId: number;
  readonly brokerEpoch: number;
}

export class LeaderSession implements ServedPartitionEvents {
  readonly #handles = new Map<number, ServedPartition>();
  readonly #outlet: SendGate;
  readonly #batches: BatchSender;
  readonly #marks: WatermarkSender;
  readonly #probes: ProbeSender;

  constructor(
    private readonly options: LeaderSessionOptions,
    private readonly follower: FollowerIdentity,
    send: Send,
  ) {
    this.#outlet = new SendGate(send);
    this.#batches = new BatchSender(options, follower.brokerId, this.#outlet, () => this.#marks.onBatchesSent());
    this.#marks = new WatermarkSender(this.#outlet, options);
    this.#probes = new ProbeSender(this.#outlet);
  }

  // --- messages from the follower ---

  /** Throws INVALID_REQUEST on a protocol violation. Any other error ends only the handle. */
  follow(request: internal.Follow): void {
    const { handle, topicId, partition: number } = request;
    if (this.#handles.has(handle)) throw invalid(`handle ${handle} is already in use on this stream`);
    if (this.#handles.size >= MAX_HANDLES) throw invalid(`a stream may follow at most ${MAX_HANDLES} partitions`);
    if (request.logStartOffset < 0 || request.logEndOffset < request.logStartOffset) {
      throw invalid(`the log range ${request.logStartOffset} to ${request.logEndOffset} is not valid`);
    }
    const { driver } = this.options;
    const partition = driver.findById(topicId, number);
    if (partition === undefined) {
      this.#outlet.send(ended(handle, replicaErrors.unknownTopicId({ topicId, partition: number })));
      return;
    }
    const served = new ServedPartition(handle, partition, this.#followOf(request), request.throttled, this);
    this.#handles.set(handle, served);
    const error = partition.epochError(request.leaderEpoch);
    if (error !== undefined) {
      this.ended(served, error);
      return;
    }
    driver.openLog(partition).then(
      (log) => {
        if (served.state !== 'opening') return;
        served.log = log;
        driver.followed(partition, served.follow, served);
      },
      (caught: unknown) => this.failed(served, caught),
    );
  }

  unfollow(handle: number): void {
    const served = this.#handles.get(handle);
    if (served !== undefined) this.#forget(served);
  }

  acknowledge({ partitions, probe }: internal.Acknowledge): void {
    if (probe !== undefined) this.#probes.onResponse(probe);
    const { driver } = this.options;
    const { brokerId } = this.follower;
    for (const { handle, stableEndOffset, logStartOffset, full: isFull } of partitions) {
      const served = this.#handles.get(handle);
      // Ignore acknowledgements that were in flight when the handle ended.
      if (served === undefined || served.state === 'opening') continue;
      const { partition } = served;
      if (stableEndOffset > partition.logEndOffset || stableEndOffset < logStartOffset) {
        throw invalid(
          `acknowledged offset ${stableEndOffset} is not valid for a log that ends at ${partition.logEndOffset}`,
        );
      }
      driver.acknowledged(partition, brokerId, served, { logEndOffset: stableEndOffset, logStartOffset, isFull });
    }
  }

  grant({ bytes, throttledBytes }: internal.ReplicaCredit): void {
    this.#batches.grant(bytes, throttledBytes);
  }

  throttle({ handle, throttled }: internal.ThrottleFollow): void {
    const served = this.#handles.get(handle);
    if (served !== undefined) this.#batches.throttle(served, throttled);
  }

  /** Called when the stream accepts messages again. */
  drained(): void {
    this.#outlet.drained();
    this.#marks.drained();
    this.#batches.drained();
  }

  close(): void {
    this.#outlet.close();
    for (const served of [...this.#handles.values()]) this.#forget(served);
    this.#batches.close();
    this.#marks.close();
    this.#probes.close();
  }

  async confirm(served: ServedPartition): Promise<boolean> {
    return (await this.#probes.probe()) && served.state !== 'ended';
  }

  // --- callbacks from the core ---

  positioned(served: ServedPartition, position: FollowPosition): void {
    const { log, follow } = served;
    if (served.state !== 'opening' || log === undefined) return;
    const { isr, eligibleLeaderReplicas } = served.partition;
    const isElectable = isr.includes(follow.brokerId) || eligibleLeaderReplicas.includes(follow.brokerId);
    const loss = lossDifference(log.losses, follow, isElectable);
    const respond = (result: FollowPosition): void => {
      if (loss === undefined) this.#respond(served, result);
      else this.#respond(served, result.kind === 'agreed' ? { kind: 'afterLoss', loss } : { ...result, loss });
    };
    if (loss !== undefined && position.kind === 'agreed') return respond(position);
    const mayContinue = position.kind === 'agreed' && !mayMissTombstones(log, follow);
    if (
      position.kind === 'diverging' ||
      (mayContinue && !canSkipRemotePart(log, follow) && !mayMissMarkers(log, follow))
    ) {
      respond(position);
      return;
    }
    restartPosition(log, follow, mayContinue).then(
      (result) => {
        if (served.state !== 'opening') return;
        const isDiverging = position.kind === 'restart' && follow.logEndOffset > log.logStartOffset;
        respond(result.kind === 'restart' && isDiverging ? { ...result, isDiverging } : result);
      },
      (caught: unknown) => this.failed(served, caught),
    );
  }

  ended(served: ServedPartition, error: BarnabasError): void {
    if (served.state === 'ended') return;
    this.#forget(served);
    this.#outlet.send(ended(served.handle, error));
  }

  moved(served: ServedPartition): void {
    if (served.state === 'opening' || served.state === 'ended') return;
    this.#batches.enqueueIfReady(served);
    this.#marks.moved(served);
  }

  /** Handles an error from the partition's log. */
  failed(served: ServedPartition, caught: unknown): void {
    if (caught instanceof InvariantError) this.options.onFault(caught);
    this.ended(served, toBarnabasError(caught));
  }

  // --- positions ---

  #followOf(request: internal.Follow): Follow {
    const { leaderEpoch, partitionEpoch, lastEpoch, logStartOffset, logEndOffset } = request;
    const { tombstonesExpiredTo, hasRemoteStorage, openTransactionOffsets } = request;
    const log = {
      lastEpoch,
      logStartOffset,
      logEndOffset,
      tombstonesExpiredTo,
      hasRemoteStorage,
      openTransactionOffsets,
    };
    return { ...this.follower, leaderEpoch, partitionEpoch, ...log, losses: request.losses?.losses };
  }

  #respond(served: ServedPartition, position: FollowPosition): void {
    if (position.kind === 'agreed') served.state = 'waiting';
    const message = positionToProto(served.handle, position, served.mark);
    // The follower sends a new Follow, under another handle, once it has truncated or emptied its log.
    if (position.kind !== 'agreed') this.#forget(served);
    this.#outlet.send(response({ $case: 'position', position: message }));
    if (position.kind === 'agreed') this.#batches.enqueueIfReady(served);
  }

  #forget(served: ServedPartition): void {
    if (served.state === 'ended') return;
    served.state = 'ended';
    this.#handles.delete(served.handle);
    this.#batches.forget(served);
    this.options.driver.unfollowed(served.partition, this.follower.brokerId, served);
  }
}

function invalid(problem: string): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', `Replication protocol violation: ${problem}`);
}
