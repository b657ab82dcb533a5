/**
 * Follows the committed metadata log from any controller and maintains the latest image. It replays records into deltas
 * and notifies publishers in order. When a stream ends, it resumes from its own offset on the same or another
 * controller.
 * Protocol: docs/protocols/metadata.md, section 3.
 *
 * Invariants:
 *   MF1  the image's offset never decreases: repeated records are skipped, and a gap is a fault
 *   MF2  publishers see every change once and in order, and never a partly loaded snapshot
 *   MF3  publishers are not notified after a fault (`failed`) or stop()
 *   MF4  the follower switches away from a controller that has known no leader for LEADERLESS_MS
 *   MF5  `controllers.isLeaderless` is set after LEADERLESS_MS without a leader from any controller
 *   MF6  the follower switches from a silent controller to one that responds (controller-monitor.ts)
 */
import { Backoff, InvariantError, assert, deferred } from '@barnabas/common';
import type { Deferred, Logger, Random, Timer, Timers } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import { BarnabasError, internal } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Connector, MessageStream } from '@barnabas/rpc';
import { changesBetween } from '../changes.js';
import type { ImageChanges } from '../changes.js';
import { MetadataDelta } from '../delta.js';
import { emptyImage } from '../image.js';
import type { MetadataImage } from '../image.js';
import { isLoaded } from '../loaded.js';
import type { MetadataPublisher, MetadataSource } from '../publisher.js';
import { activationIdOf, recoveryEpochOf } from '../recovery.js';
import { SnapshotLoader } from '../snapshot.js';
import type { ControllerDirectory, ControllerAddress } from './controller-directory.js';
import { ControllerMonitor } from './controller-monitor.js';

export interface MetadataFollowerOptions {
  readonly connector: Connector;
  /** Updated with the voters that the stream reports. */
  readonly controllers: ControllerDirectory;
  /** node.id, or -1 for a node without one. */
  readonly nodeId: number;
  /** The cluster that this node's disk belongs to. Empty or absent if it is not yet known. */
  readonly clusterId?: string;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** Called when a stream has failed, before the follower tries the next controller. */
  readonly onStreamFailed?: (error: BarnabasError) => void;
}

interface Waiter {
  readonly condition: (image: MetadataImage) => boolean;
  readonly done: Deferred<boolean>;
  readonly timer: Timer;
}

const BACKOFF = { minMs: 20, maxMs: 1_000 };
/**
 * MF4: a controller that was removed or partitioned from the quorum keeps its stream open, but sends nothing new while
 * the rest of the cluster continues. Elections take less time than this.
 */
const LEADERLESS_MS = 3_000;

export class MetadataFollower implements MetadataSource {
  #image: MetadataImage = emptyImage;
  #controllerId = -1;
  #clusterId: string;
  #stream: MessageStream<internal.FollowMetadataResponse, never> | undefined;
  #loading: SnapshotLoader | undefined;
  #next: number;
  #retry: Timer | undefined;
  /** Runs while the followed controller knows no leader. */
  #leaderless: Timer | undefined;
  #node: v1.NodeVersion | undefined;
  /** Runs from the loss of the leader, across reconnections. */
  #outage: Timer | undefined;
  #started = false;
  #isStopped = false;
  #announcedControllerId = -1;
  readonly #publishers: MetadataPublisher[] = [];
  readonly #backoff: Backoff;
  readonly #monitor: ControllerMonitor;
  readonly #waiters = new Set<Waiter>();
  readonly #ready = deferred<void>();
  readonly #failed = deferred<never>();

  constructor(private readonly options: MetadataFollowerOptions) {
    this.#clusterId = options.clusterId ?? '';
    this.#next = options.random.below(options.controllers.addresses.length);
    this.#backoff = new Backoff(BACKOFF, options.random);
    this.#monitor = new ControllerMonitor(options);
    // Awaiting `failed` is optional, so it must not cause an unhandled rejection.
    this.#failed.promise.catch(() => {});
    this.#ready.promise.catch(() => {});
  }

  get image(): MetadataImage {
    return this.#image;
  }

  get controllerId(): number {
    return this.options.controllers.isLeaderless ? -1 : this.#controllerId;
  }

  /** Resolves once the first image with a cluster id has been published. Rejects if the follower ends before that. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Rejects with the fault (another cluster, a broken log, a throwing publisher) that ended the follower. */
  get failed(): Promise<never> {
    return this.#failed.promise;
  }

  /** Adds a publisher, which is notified of each change after those added earlier. Call it before start(). */
  addPublisher(publisher: MetadataPublisher): void {
    assert(!this.#started, 'publishers must be added before the follower starts', { publisher: publisher.name });
    this.#publishers.push(publisher);
  }

  /** `node` describes this node to the controllers, for DescribeNodes. */
  start(node?: v1.NodeVersion): void {
    if (this.#started || this.#isStopped) return;
    this.#node = node;
    this.#started = true;
    this.#connect();
  }

  stop(): void {
    this.#end(new BarnabasError('BROKER_NOT_AVAILABLE', 'The node is shutting down'));
  }

  /** Resolves with true when the image satisfies the condition, or with false on timeout. */
  waitFor(condition: (image: MetadataImage) => boolean, timeoutMs: number): Promise<boolean> {
    if (condition(this.#image)) return Promise.resolve(true);
    if (this.#isStopped) return Promise.resolve(false);
    const done = deferred<boolean>();
    const timer = this.options.timers.after(timeoutMs, () => this.#settle(waiter, false));
    const waiter: Waiter = { condition, done, timer };
    this.#waiters.add(waiter);
    return done.promise;
  }

  #connect(): void {
    const { connector, controllers, nodeId } = this.options;
    const controller = controllers.at(this.#next);
    const client = connector.channel(formatAddress(controller)).client(internal.ControllerServiceDefinition);
    const request = {
      nodeId,
      fromOffset: this.#image.offset,
      clusterId: this.#clusterId,
      node: this.#node,
      activationId: activationIdOf(this.#image),
      ...controllers.recovery,
    };
    this.#loading = undefined;
    const stream = client.followMetadata(request);
    this.#stream = stream;
    this.#monitor.watch(controller, (responsive) => {
      this.#leave(controller, new BarnabasError('NETWORK_EXCEPTION', 'The controller does not respond'));
      this.#next = Math.max(
        0,
        controllers.addresses.findIndex((one) => formatAddress(one) === formatAddress(responsive)),
      );
    });
    stream.handle({
      onMessage: (message) => {
        if (this.#stream === stream) this.#runGuarded(() => this.#receive(message));
      },
      onClose: (error) => {
        if (this.#stream === stream) this.#reconnect(controller, error);
      },
    });
  }

  #leave(controller: ControllerAddress, reason: BarnabasError): void {
    const stream = this.#stream;
    this.#reconnect(controller, reason);
    stream?.cancel();
  }

  #reconnect(controller: ControllerAddress, error: BarnabasError | undefined): void {
    this.#stream = undefined;
    this.#monitor.unwatch();
    this.#leaderless?.cancel();
    this.#leaderless = undefined;
    if (error?.errorName === 'INCONSISTENT_CLUSTER_ID') return this.#fail(error);
    this.#onLeaderLost();
    const delayMs = this.#backoff.next();
    this.options.logger.debug('Metadata stream ended; following another controller', {
      controller: controller.id ?? formatAddress(controller),
      offset: this.#image.offset,
      delayMs,
      error: error?.message,
    });
    this.#next++;
    this.#retry = this.options.timers.after(delayMs, () => this.#connect());
    if (error !== undefined) this.options.onStreamFailed?.(error);
  }

  #receive(message: internal.FollowMetadataResponse): void {
    this.#backoff.reset();
    this.#controllerId = message.leaderId;
    this.#checkCluster(message.clusterId);
    this.options.controllers.updateVoters(message.voters);
    this.#monitor.received(message.leaderId);
    this.#watchLeader(message.leaderId);
    this.#announceController();
    switch (message.part?.$case) {
      case 'snapshot':
        return this.#loadSnapshot(message.part.snapshot);
      case 'records':
        return this.#replay(message.part.records);
      case undefined:
        return;
    }
  }

  /** Enforces MF4. */
  #watchLeader(leaderId: number): void {
    if (leaderId !== -1) {
      this.#leaderless?.cancel();
      this.#leaderless = undefined;
      this.#outage?.cancel();
      this.#outage = undefined;
      this.options.controllers.isLeaderless = false;
      return;
    }
    this.#onLeaderLost();
    this.#leaderless ??= this.options.timers.after(LEADERLESS_MS, () => {
      this.#leave(
        this.options.controllers.at(this.#next),
        new BarnabasError('NOT_CONTROLLER', 'The controller has been without a known leader for too long'),
      );
    });
  }

  /** Enforces MF5. */
  #onLeaderLost(): void {
    const { timers, controllers } = this.options;
    this.#outage ??= timers.after(LEADERLESS_MS, () => {
      controllers.isLeaderless = true;
      this.#announceController();
    });
  }

  #announceController(): void {
    if (this.controllerId === this.#announcedControllerId) return;
    this.#announcedControllerId = this.controllerId;
    for (const publisher of this.#publishers) publisher.controllerChanged?.();
  }

  #checkCluster(clusterId: string): void {
    if (clusterId === '' || clusterId === this.#clusterId) return;
    if (this.#clusterId !== '') {
      throw new BarnabasError(
        'INCONSISTENT_CLUSTER_ID',
        `This node belongs to cluster ${this.#clusterId}, but its controllers belong to cluster ${clusterId}. Check controller.quorum.voters and controller.quorum.bootstrap.servers.`,
      );
    }
    this.#clusterId = clusterId;
  }

  #loadSnapshot(chunk: internal.MetadataSnapshotChunk): void {
    // MF1: a lagging controller may send a snapshot that is older than the current image.
    if (chunk.endOffset < this.#image.offset) return;
    this.#loading ??= new SnapshotLoader();
    const image = this.#loading.add(chunk);
    if (image === undefined) return;
    this.#loading = undefined;
    this.#publish({ ...changesBetween(this.#image, image), isSnapshot: true }, image);
  }

  #replay(batch: internal.MetadataRecordBatch): void {
    if (batch.endOffset <= this.#image.offset) return;
    if (batch.baseOffset !== this.#image.offset) {
      throw new InvariantError('the metadata log must have no gaps', {
        expected: this.#image.offset,
        got: batch.baseOffset,
      });
    }
    const delta = new MetadataDelta(this.#image);
    for (const record of batch.records) delta.replay(record);
    this.#publish(Object.assign(delta, { batch }), delta.apply({ offset: batch.endOffset, term: batch.term }));
  }

  #publish(changes: ImageChanges, image: MetadataImage): void {
    for (const publisher of this.#publishers) publisher.checkImage?.(changes, image);
    this.#image = image;
    for (const publisher of this.#publishers) {
      if (!this.#isStopped) publisher.publish(changes, image);
    }
    this.options.controllers.learnRecoveryEpoch(recoveryEpochOf(image));
    if (isLoaded(image)) this.#ready.resolve();
    for (const waiter of this.#waiters) if (waiter.condition(image)) this.#settle(waiter, true);
  }

  #runGuarded(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#fail(error instanceof Error ? error : new InvariantError(String(error)));
    }
  }

  #fail(error: Error): void {
    this.#failed.reject(error);
    this.#end(error);
  }

  #end(reason: Error): void {
    this.#isStopped = true;
    this.#monitor.stop();
    this.#retry?.cancel();
    this.#outage?.cancel();
    this.#leaderless?.cancel();
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.cancel();
    this.#ready.reject(reason);
    for (const waiter of this.#waiters) this.#settle(waiter, false);
  }

  #settle(waiter: Waiter, satisfied: boolean): void {
    this.#waiters.delete(waiter);
    waiter.timer.cancel();
    waiter.done.resolve(satisfied);
  }
}
