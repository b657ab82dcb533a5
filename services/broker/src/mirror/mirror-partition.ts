/**
 * Replicates one mirror partition from its source, on the partition's leader. It fetches whole batches from the local
 * log end and appends them at their source offsets. An instance lasts for one leader epoch.
 *
 *   finding    resolving the source topic and, if this log has its own records, where the logs diverge
 *   fetching   batches are appended in order, and count against the link's window until they are stable
 *   pausing    backing off after a failure, which `progress` reports
 *
 * Invariants:
 *   MIR1  a batch has the same offset and records as in the source
 *   MIR2  a source leader epoch is recorded in the metadata log before any of its batches is appended, so that a
 *         successor can tell the source which log it has
 *   MIR3  records are truncated only if the source reports a divergence, or has removed open transactions that cannot be
 *         aborted in place; a new leader epoch then replaces this object
 * Protocol: docs/protocols/mirroring.md.
 */
import { InvariantError, growingPauseMs } from '@barnabas/common';
import type { Clock, Logger, Timer, Timers } from '@barnabas/common';
import { removedTransactions, transactionsAtGap } from '@barnabas/client/internals';
import type { FetchSubscription, FetchedData, TopicMetadata } from '@barnabas/client/internals';
import type { PartitionLog } from '@barnabas/log';
import type { MirrorTopicImage, SourceEpochImage } from '@barnabas/metadata';
import { BarnabasError, errorToProto, toBarnabasError } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import type { ProduceOutcome } from '../core/index.js';
import type { ProduceToken, ReplicaDriver, ReplicaPartition } from '../runtime/replica-driver.js';
import { EndOffsetHistory } from './end-offset-history.js';
import { mapProducers, mappedProducerId, producerNamespace } from './producer-id-mapping.js';
import { continuationOf, fillers, withAbortMarkers } from './source-batches.js';
import type { Continuation } from './source-batches.js';
import type { SourceCluster } from './source-cluster.js';
import { promotedMirrorOf } from './reverse-mirrors.js';

/** Stores the state that later leaders need with the controller. Resolves once it is committed. */
export type UpdateController = (
  update: Pick<
    internal.AlterMirrorPartitionRequest,
    'topicId' | 'partition' | 'leaderEpoch' | 'sourceEpochs' | 'cutOffset' | 'logEndOffset' | 'source'
  >,
) => Promise<void>;

export interface MirrorPartitionParts {
  readonly partition: ReplicaPartition;
  readonly mirror: MirrorTopicImage;
  /** The source epochs in the metadata log, or undefined if none were ever recorded. */
  readonly sourceEpochs: readonly SourceEpochImage[] | undefined;
  readonly source: SourceCluster;
  readonly clusterId: string;
  readonly driver: ReplicaDriver;
  readonly updateController: UpdateController;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly fetched: (bytes: number) => void;
  readonly onFault: (fault: Error) => void;
}

const BACKOFF = { minMs: 100, maxMs: 10_000 };
const APPEND_TIMEOUT_MS = 30_000;
const FIND_TOPIC_MS = 10_000;
/** More are never needed. One is enough unless the source has had an unclean election. */
const MAX_EPOCHS = 32;

/** One subscription, from its start until it fails. */
interface Attempt {
  readonly log: PartitionLog;
  readonly namespace: number;
  readonly topicId: string;
  isStopped: boolean;
  readonly fail: (error: unknown) => void;
}

export class MirrorPartition {
  readonly source: SourceCluster;
  readonly leaderEpoch: number;
  readonly #parts: MirrorPartitionParts;
  #epochs: readonly SourceEpochImage[];
  #isStopped = false;
  readonly #stopping = new AbortController();
  #attempts = 0;
  #subscription: FetchSubscription | undefined;
  /** Aborts the operation in progress. */
  #interrupt: (error: BarnabasError) => void = () => {};
  #unlisten: () => void = () => {};
  #timer: Timer | undefined;
  #error: BarnabasError | undefined;
  #sourceStartOffset = -1;
  #sourceEndOffset = -1;
  /** The source's latest count of the records to copy. Apache Kafka and older brokers do not count. */
  #countedLag: { readonly endOffset: number; readonly lag: number } | undefined;
  readonly #sourceEnds = new EndOffsetHistory();
  readonly #startedAt: number;
  #unfollowEnds: (() => void) | undefined;
  /** Cancels a wait imposed by the link's throttle. */
  #endPause: () => void = () => {};
  #isMovingStart = false;

  constructor(parts: MirrorPartitionParts) {
    this.#parts = parts;
    this.source = parts.source;
    this.leaderEpoch = parts.partition.leaderEpoch;
    this.#epochs = parts.sourceEpochs ?? [];
    this.#startedAt = parts.clock.monotonic();
    this.#begin();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopping.abort();
    this.#timer?.cancel();
    this.#unlisten();
    this.#unfollowEnds?.();
    this.#subscription?.close();
    this.#endPause();
    this.#interrupt(stoppedError());
  }

  progress(): v1.MirrorProgress {
    const { partition, mirror } = this.#parts;
    const sourceEndOffset = this.#sourceEndOffset;
    const lag = sourceEndOffset < 0 ? -1 : this.#lag;
    const topicId = this.source.router.view.topic(mirror.topic)?.topicId ?? mirror.topicId;
    // The source does not end a subscription when its topic is deleted and created again.
    const isDifferentTopic = mirror.topicId !== '' && mirror.topicId !== topicId;
    const error = isDifferentTopic ? recreatedTopicError(mirror.topic, partition.topic) : this.#error;
    const endOffset = partition.logEndOffset;
    return { sourceEndOffset, endOffset, lag, lagMs: this.#lagMs ?? -1, error: error && errorToProto(error) };
  }

  /** At least 1 while any offset is missing, because 0 means that the mirror is complete. */
  get #lag(): number {
    const offsets = Math.max(0, this.#sourceEndOffset - this.#parts.partition.logEndOffset);
    if (this.#countedLag === undefined) return offsets;
    const { endOffset, lag } = this.#countedLag;
    return Math.min(offsets, Math.max(1, lag + this.#sourceEndOffset - endOffset));
  }

  /** How long the mirror has been behind its source, as far as this leader knows. */
  get behindMs(): number {
    return this.#lagMs ?? Math.round(this.#parts.clock.monotonic() - this.#startedAt);
  }

  /** All source records older than this have been mirrored. Undefined until this leader can establish such a time. */
  get #lagMs(): number | undefined {
    const { partition, clock } = this.#parts;
    const completeUntil = this.#sourceEnds.completeUntil(partition.logEndOffset);
    return completeUntil === undefined ? undefined : Math.round(clock.monotonic() - completeUntil);
  }

  #begin(): void {
    this.#follow()
      .catch((thrown: unknown) => {
        if (thrown instanceof InvariantError) this.#parts.onFault(thrown);
        else this.#onFailed(toBarnabasError(thrown));
      })
      .catch((fault: unknown) => this.#parts.onFault(fault as Error));
  }

  #onFailed(error: BarnabasError): void {
    this.#unlisten();
    this.#subscription?.close();
    this.#subscription = undefined;
    if (this.#isStopped) return;
    const { logger, timers, partition } = this.#parts;
    if (this.#error?.message !== error.message) {
      logger.warn('Failed to replicate mirror partition from its source', {
        action: 'no action is needed unless this persists; "barnabas mirrors describe" shows the current state',
        topic: partition.topic,
        partition: partition.partition,
        link: this.source.link,
        error: error.message,
      });
    }
    this.#error = error;
    this.#timer = timers.after(growingPauseMs(BACKOFF, ++this.#attempts), () => this.#begin());
  }

  /** Runs until it fails or is stopped. */
  async #follow(): Promise<void> {
    const { partition, driver, clusterId, mirror } = this.#parts;
    const log = await driver.openLog(partition);
    const sourceClusterId = await this.source.clusterId();
    const namespace = producerNamespace(sourceClusterId, clusterId);
    const topic = await this.#topic();
    if (this.#isStopped) return;
    this.#unfollowEnds ??= this.source.ends.follow(
      {
        topic: topic.name,
        topicId: topic.topicId,
        partition: partition.partition,
        position: () => partition.logEndOffset,
      },
      (endOffset, requestedAt, lag) => {
        this.#countedLag = lag === undefined ? undefined : { endOffset, lag };
        this.#sourceEndOffset = endOffset;
        this.#sourceEnds.record(requestedAt, endOffset, partition.logEndOffset);
      },
    );
    const hasOwnRecords = this.#parts.sourceEpochs !== undefined && this.#epochs.length === 0 && log.logEndOffset > 0;
    if (hasOwnRecords) await this.#findDivergence(log, topic, sourceClusterId);
    else if (mirror.topicId === '') await this.#updateController({ source: sourceOf(mirror, topic, sourceClusterId) });
    const offset = await this.#firstOffset(log, topic);
    if (this.#isStopped) return;
    await this.#fetch(log, topic, offset, namespace);
  }

  async #topic(): Promise<TopicMetadata> {
    const { mirror, partition } = this.#parts;
    const options = { timeoutMs: FIND_TOPIC_MS, allowAutoTopicCreation: false };
    const topic = await this.source.router.view.ensureTopic(mirror.topic, options);
    if (mirror.topicId !== '' && mirror.topicId !== topic.topicId)
      throw recreatedTopicError(mirror.topic, partition.topic);
    return topic;
  }

  // --- fetching ---

  #fetch(log: PartitionLog, { topicId }: TopicMetadata, offset: number, namespace: number): Promise<never> {
    const { partition, mirror, driver } = this.#parts;
    return new Promise((_, reject) => {
      const fail = (error: unknown): void => {
        attempt.isStopped = true;
        reject(error instanceof Error ? error : toBarnabasError(error));
      };
      const attempt: Attempt = { log, namespace, topicId, isStopped: false, fail };
      this.#interrupt = fail;
      this.#unlisten = driver.listen(partition, {
        onHighWatermark: () => this.#followLogStart(log),
        onUnavailable: fail,
      });
      let line = Promise.resolve();
      const sourcePartition = { topic: mirror.topic, topicId, partition: partition.partition };
      const position = { offset, lastEpoch: offset === log.logEndOffset ? this.#lastEpoch : -1 };
      this.#subscription = this.source.session.subscribe(sourcePartition, position, {
        onData: (data) => {
          const sourceEpoch = this.#sourceLeaderEpoch;
          line = line
            .then(() => this.#take(data, sourceEpoch, attempt))
            .catch((error: unknown) => {
              data.release();
              fail(error);
            });
        },
        onError: (error) => {
          // Append the data received before the error first, because it determines where the logs diverge.
          void line.then(() => (attempt.isStopped ? undefined : this.#onEnded(log, error))).catch(fail);
        },
      });
    });
  }

  async #take(data: FetchedData, sourceEpoch: number | undefined, attempt: Attempt): Promise<void> {
    const { partition, driver, clock, fetched } = this.#parts;
    const { log, namespace, fail } = attempt;
    if (!attempt.isStopped) await this.#pauseFor(data.batches.length);
    if (attempt.isStopped) {
      data.release();
      return;
    }
    this.#sourceEndOffset = Math.max(data.highWatermark, this.#sourceEndOffset);
    this.#error = undefined;
    const { batches: sent, epochs } = this.#continuation(log, data);
    const batches = await this.#endRemovedTransactions(
      sent,
      { startOffset: data.logStartOffset, sourceEpoch },
      attempt,
    );
    if (epochs.length > 0 && !attempt.isStopped) await this.#learnEpochs([...this.#epochs, ...epochs]);
    // Once this attempt is over, the next one refetches the data. Appending it here would duplicate it.
    if (attempt.isStopped || batches.length === 0) {
      data.release();
    } else {
      mapProducers(batches, namespace);
      fetched(batches.length);
      const token = new AppendToken(() => data.release(), fail);
      const deadline = clock.monotonic() + APPEND_TIMEOUT_MS;
      driver.produce(partition, { batches, ownsBuffer: true, acks: 'leader', deadline, token, origin: 'mirror' });
      if (token.isRejected) return;
      this.#attempts = 0;
    }
    this.#sourceStartOffset = data.logStartOffset;
    this.#followLogStart(log);
  }

  /**
   * Aborts the open transactions whose records the source has removed, since their markers may be gone too. Those records
   * were aborted, superseded or deleted, so readers of the mirror see the same as readers of the source.
   */
  async #endRemovedTransactions(
    batches: Buffer,
    { startOffset, sourceEpoch }: { readonly startOffset: number; readonly sourceEpoch: number | undefined },
    attempt: Attempt,
  ): Promise<Buffer> {
    const { log, namespace, topicId } = attempt;
    const { partition, mirror, clock } = this.#parts;
    const open = log
      .openTransactions()
      .map((one) => ({ ...one, producerId: mappedProducerId(one.producerId, namespace) }));
    const atGap = transactionsAtGap(open, batches);
    if (atGap.length === 0) return batches;
    const removed = await removedTransactions(atGap, {
      router: this.source.router,
      partition: { topic: mirror.topic, topicId, partition: partition.partition },
      startOffset,
      endOffset: log.logEndOffset,
      signal: this.#stopping.signal,
    });
    // Replicas compact independently, so a batch at one leader proves nothing about a gap at another.
    if (sourceEpoch !== this.#sourceLeaderEpoch)
      throw new BarnabasError('FENCED_LEADER_EPOCH', 'The source partition has a new leader');
    if (removed[0] === undefined || attempt.isStopped) return batches;
    const { firstOffset } = removed[0];
    const epochs = this.#epochs.filter((epoch) => epoch.startOffset < firstOffset);
    return withAbortMarkers(batches, removed, clock.now()) ?? this.#truncate(firstOffset, epochs);
  }

  get #sourceLeaderEpoch(): number | undefined {
    const { partition, mirror } = this.#parts;
    return this.source.router.view.topic(mirror.topic)?.partitions[partition.partition]?.leaderEpoch;
  }

  /** Waits as long as the link's throttle requires. */
  async #pauseFor(bytes: number): Promise<void> {
    const { bucket } = this.source;
    bucket.take(bytes);
    const { waitMs } = bucket;
    if (waitMs === 0) return;
    await new Promise<void>((resolve) => {
      const timer = this.#parts.timers.after(waitMs, resolve);
      this.#endPause = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #continuation(log: PartitionLog, { batches, nextOffset, highWatermark }: FetchedData): Continuation {
    const { logEndOffset } = log;
    const sent = continuationOf(batches, logEndOffset, this.#lastEpoch);
    // These offsets will never arrive, because the source has deleted all of its records.
    const isEmpty = batches.length === 0 && nextOffset === highWatermark && nextOffset > logEndOffset;
    const all = isEmpty ? { ...sent, batches: fillers(logEndOffset, nextOffset), endOffset: nextOffset } : sent;
    // Record a placeholder epoch. Otherwise a successor would mistake these batches for local records.
    const isUnknown = all.batches.length > 0 && this.#epochs.length + all.epochs.length === 0;
    return isUnknown ? { ...all, epochs: [UNKNOWN_EPOCH] } : all;
  }

  /** Applies the source's deletions to the mirror, up to the local high watermark. */
  #followLogStart(log: PartitionLog): void {
    const { partition, driver, onFault } = this.#parts;
    const to = Math.min(this.#sourceStartOffset, partition.highWatermark);
    if (this.#isMovingStart || to <= log.logStartOffset) return;
    this.#isMovingStart = true;
    log
      .deleteRecordsBefore(to)
      .then(() => driver.logStartMoved(partition, log.logStartOffset))
      .catch((error: unknown) => {
        if (error instanceof InvariantError) onFault(error);
      })
      .finally(() => {
        this.#isMovingStart = false;
      });
  }

  get #lastEpoch(): number {
    return this.#epochs.at(-1)?.leaderEpoch ?? -1;
  }

  async #learnEpochs(epochs: readonly SourceEpochImage[]): Promise<void> {
    const recentEpochs = epochs.slice(-MAX_EPOCHS);
    await this.#updateController({ sourceEpochs: recentEpochs.map((epoch) => ({ ...epoch })) });
    this.#epochs = recentEpochs;
  }

  #updateController(update: Partial<Parameters<UpdateController>[0]>): Promise<void> {
    const { partition, updateController } = this.#parts;
    const { topicId, partition: number, logEndOffset } = partition;
    const sourceEpochs = this.#epochs.map((epoch) => ({ ...epoch }));
    const sourcePartition = { topicId, partition: number, leaderEpoch: this.leaderEpoch, logEndOffset };
    return updateController({ ...sourcePartition, sourceEpochs, ...update });
  }

  // --- log divergence ---

  /** Handles the source ending the subscription with a terminal error. */
  async #onEnded(log: PartitionLog, error: BarnabasError): Promise<never> {
    const diverging = divergingOf(error);
    if (diverging === undefined) throw error;
    const { leaderEpoch, offset } = diverging;
    const epochs = this.#epochs.filter(({ startOffset }) => startOffset < offset);
    if (offset < log.logEndOffset) await this.#truncate(offset, epochs);
    // Nothing needs truncating. The source only reports a different epoch for the last batch.
    await this.#learnEpochs([{ leaderEpoch, startOffset: log.logStartOffset }]);
    throw error;
  }

  async #truncate(cutOffset: number, epochs: readonly SourceEpochImage[], source?: v1.MirrorSource): Promise<never> {
    const sourceEpochs = epochs.length > 0 ? epochs : [UNKNOWN_EPOCH];
    await this.#updateController({ cutOffset, sourceEpochs: sourceEpochs.map((epoch) => ({ ...epoch })), source });
    throw new BarnabasError('FENCED_LEADER_EPOCH', `The source log diverges at offset ${cutOffset}`);
  }

  /**
   * Finds the divergence point when a topic starts to follow its own promoted mirror (failback). The logs match up to
   * the promotion, or up to an unclean election in this cluster that the mirror never learned about.
   */
  async #findDivergence(log: PartitionLog, topic: TopicMetadata, sourceClusterId: string): Promise<void> {
    const { partition, mirror } = this.#parts;
    const remote = (await this.source.mirrors()).topics.find(({ topicId }) => topicId === topic.topicId);
    const sourcePartition = promotedMirrorOf(remote, partition).partitions[partition.partition];
    if (sourcePartition === undefined)
      throw new BarnabasError('INVALID_REQUEST', 'The promoted mirror has fewer partitions than this topic');
    const source = sourceOf(mirror, topic, sourceClusterId);
    const promotion = await this.#endOfEpoch(topic, sourcePartition.promotedLeaderEpoch - 1, log.logEndOffset);
    const common = commonEnd(log, sourcePartition.sourceEpochs, promotion.offset);
    const epochs = common === promotion.offset ? [{ leaderEpoch: promotion.leaderEpoch, startOffset: 0 }] : [];
    if (common < log.logEndOffset) await this.#truncate(common, epochs, source);
    this.#epochs = epochs.length > 0 ? epochs : [UNKNOWN_EPOCH];
    await this.#updateController({ source });
  }

  /** Returns the source's end offset for `leaderEpoch` and earlier epochs, or `upTo` if that is lower. */
  #endOfEpoch(
    { name, topicId }: TopicMetadata,
    leaderEpoch: number,
    upTo: number,
  ): Promise<{ readonly leaderEpoch: number; readonly offset: number }> {
    return new Promise((resolve, reject) => {
      this.#interrupt = reject;
      const sourcePartition = { topic: name, topicId, partition: this.#parts.partition.partition };
      this.#subscription = this.source.session.subscribe(
        sourcePartition,
        { offset: upTo, lastEpoch: leaderEpoch },
        {
          onData: (data) => {
            // The source continues from that offset, so the logs do not diverge before it.
            data.release();
            this.#subscription?.close();
            resolve({ leaderEpoch, offset: upTo });
          },
          onError: (error) => {
            const diverging = divergingOf(error);
            if (diverging === undefined) reject(error);
            else resolve(diverging);
          },
        },
      );
    });
  }

  /** The local log end, or the source's log start if that is later. Records in between are permanently lost. */
  async #firstOffset(log: PartitionLog, { name, topicId }: TopicMetadata): Promise<number> {
    const query = { topic: name, topicId, partition: this.#parts.partition.partition, spec: 'earliest' as const };
    const [start] = await this.source.admin.listOffsets([query]);
    return Math.max(log.logEndOffset, start?.offset ?? 0);
  }
}

/** The first offset at which the logs differ, based on the leader epochs that the mirror recorded from this log. */
export function commonEnd(
  log: Pick<PartitionLog, 'endOffsetForEpoch'>,
  epochs: readonly SourceEpochImage[],
  promotedAt: number,
): number {
  let end = promotedAt;
  for (const { leaderEpoch, startOffset } of [...epochs].reverse()) {
    if (startOffset >= end) continue;
    const localEnd = log.endOffsetForEpoch(leaderEpoch);
    // An epoch that was entirely truncated has nothing in common, and the previous one may be truncated too.
    if (localEnd?.leaderEpoch === leaderEpoch) return Math.min(end, localEnd.endOffset);
    end = startOffset;
  }
  return end;
}

const UNKNOWN_EPOCH: SourceEpochImage = { leaderEpoch: -1, startOffset: 0 };

function sourceOf({ link }: MirrorTopicImage, { name, topicId }: TopicMetadata, clusterId: string): v1.MirrorSource {
  return { link, topic: name, topicId, clusters: [clusterId] };
}

function divergingOf({ facts }: BarnabasError): { leaderEpoch: number; offset: number } | undefined {
  const [leaderEpoch, offset] = [facts?.['divergingEpoch'], facts?.['divergingOffset']];
  return typeof leaderEpoch === 'number' && typeof offset === 'number' ? { leaderEpoch, offset } : undefined;
}

function recreatedTopicError(sourceTopic: string, topic: string): BarnabasError {
  return new BarnabasError(
    'INCONSISTENT_TOPIC_ID',
    `Source topic ${sourceTopic} was deleted and recreated. Its mirror ${topic} has the only copy of the old records. Promote the mirror to keep them, or delete it to copy the new topic instead.`,
  );
}

function stoppedError(): BarnabasError {
  return new BarnabasError('BROKER_NOT_AVAILABLE', 'This broker no longer replicates the mirror partition');
}

class AppendToken implements ProduceToken {
  isRejected = false;
  #isReleased = false;

  constructor(
    private readonly done: () => void,
    private readonly fail: (error: BarnabasError) => void,
  ) {}

  appended(): void {}

  written(): void {}

  answer(outcome: ProduceOutcome): void {
    if (outcome.kind === 'refused') {
      this.isRejected = true;
      this.fail(outcome.error);
    }
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.done();
  }
}
