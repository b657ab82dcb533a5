/**
 * Manages mirroring on this broker. It replicates each mirror partition that the broker leads, coordinates the links
 * assigned to it, and completes promotions. It is driven entirely by the metadata log.
 *
 * Each leader epoch starts a new subscription for its partition, and each change to a link's configuration or secret
 * files opens new connections. Protocol: docs/protocols/mirroring.md.
 */
import { InvariantError, SECRET_CHECK_MS } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { Admin } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import { isMirror, recordsLineage } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage, TopicConfig, TopicImage } from '@barnabas/metadata';
import { mirrorCoordinatorOf } from '@barnabas/api';
import type { LinkStatus } from '@barnabas/api';
import { errorFromProto, errorToProto, toBarnabasError } from '@barnabas/protocol';
import type { BarnabasError, v1 } from '@barnabas/protocol';
import type { ServerEnvironment } from '@barnabas/rpc';
import type { ReplicaPartition, Replicas } from '../replicas/replica-driver.js';
import { writeMarker } from '../transaction/complete-participants.js';
import { LinkSynchronizer } from './link-synchronizer.js';
import type { MirrorController } from './link-synchronizer.js';
import { MirrorMetrics } from './mirror-metrics.js';
import { MirrorPartition } from './mirror-partition.js';
import type { UpdateController, MirrorLog } from './mirror-partition.js';
import { SourceCluster } from './source-cluster.js';
import type { LinkAccess, OpenKafkaLink } from './source-cluster.js';
import { promotedMirrorOf } from './failback.js';
import { notServingError } from '../lifecycle/not-available.js';

export interface MirrorsOptions {
  readonly nodeId: number;
  readonly environment: ServerEnvironment;
  readonly image: () => MetadataImage;
  readonly driver: Replicas<MirrorLog>;
  readonly controller: MirrorController;
  /** Routes calls to this cluster's leaders and coordinators. */
  readonly router: ClusterRouter;
  /** This broker's epoch, or undefined while it is not registered. */
  readonly brokerEpoch: () => number | undefined;
  readonly kafkaLink?: OpenKafkaLink | undefined;
  readonly linkAccess?: LinkAccess | undefined;
  /** The configuration of a topic that sets no key. */
  readonly topicDefaults: () => TopicConfig;
  readonly onFault: (fault: Error) => void;
}

const END_RETRY_MS = 5_000;
const REPLICATION_CHECK_MS = 100;

export class Mirrors {
  readonly #options: MirrorsOptions;
  readonly #metrics: MirrorMetrics;
  readonly #sources = new Map<string, SourceCluster>();
  /** Links whose configuration is unusable, with that configuration and the error. */
  readonly #unusable = new Map<string, { readonly entries: unknown; readonly error: v1.Error }>();
  readonly #synchronizers = new Map<string, LinkSynchronizer>();
  readonly #partitions = new Map<ReplicaPartition, MirrorPartition>();
  /** Serializes the aborts of transactions that promotions have left open. */
  #endings = Promise.resolve();
  /** Runs while there are links. */
  #secretCheck: Timer | undefined;
  #isServing = false;

  constructor(options: MirrorsOptions) {
    this.#options = options;
    this.#metrics = new MirrorMetrics(options.environment.metrics, () => this.#partitions.values());
  }

  begin(): void {
    this.#isServing = true;
    this.#linksChanged();
    for (const topic of this.#options.image().topics.values()) this.#topicChanged(topic, undefined);
  }

  metadataChanged({ base, changedTopics, removedTopics, changedBrokers }: ImageChanges): void {
    if (!this.#isServing) return;
    const image = this.#options.image();
    const haveLinksChanged = base.configs.mirrors !== image.configs.mirrors;
    if (haveLinksChanged || changedBrokers.size > 0) this.#linksChanged();
    if (removedTopics.size > 0) this.#stopWhere(({ log }) => log.kind === 'removed');
    if (haveLinksChanged) for (const topic of image.topics.values()) this.#topicChanged(topic, topic);
    if (recordsLineage(image) && !recordsLineage(base))
      for (const topic of image.topics.values()) this.#topicChanged(topic, undefined);
    for (const { topic, previous } of changedTopics) this.#topicChanged(topic, previous);
  }

  stop(): void {
    this.#isServing = false;
    this.#secretCheck?.cancel();
    this.#secretCheck = undefined;
    this.#stopWhere(() => true);
    for (const synchronizer of this.#synchronizers.values()) synchronizer.stop();
    this.#synchronizers.clear();
    for (const link of [...this.#sources.keys()]) this.#disconnect(link);
  }

  /** The status of a link that this broker coordinates. */
  status(link: string): LinkStatus {
    const unusable = this.#unusable.get(link);
    if (unusable !== undefined) return { sourceClusterId: '', problems: [unusable.error.message] };
    return (
      this.#synchronizers.get(link)?.status ?? { sourceClusterId: '', problems: ["The link's coordinator is changing"] }
    );
  }

  /**
   * Returns an error for each topic that cannot follow its promoted mirror. Omits topics that the controller rejects
   * anyway.
   */
  async cannotFollow(link: string, names: readonly string[]): Promise<ReadonlyMap<string, BarnabasError>> {
    const source = this.#source(link);
    if (source === undefined) throw errorFromProto(this.#unusable.get(link)?.error ?? notServing());
    const remote = new Map((await source.mirrors()).topics.map((topic) => [topic.topic, topic]));
    const rejections = new Map<string, BarnabasError>();
    for (const name of names) {
      const topic = this.#options.image().topics.named(name);
      if (topic === undefined || isMirror(topic)) continue;
      const sourceName = name.slice(source.config['topic.prefix'].length);
      try {
        promotedMirrorOf(remote.get(sourceName), { topic: name, topicId: topic.id });
      } catch (error) {
        rejections.set(name, toBarnabasError(error));
      }
    }
    return rejections;
  }

  /** Rejects if the source cluster does not respond. */
  async sourceHas(link: string, topic: string): Promise<boolean> {
    return ((await this.#source(link)?.topics()) ?? []).some(({ name }) => name === topic);
  }

  /** Whether the source topic of a mirror partition that this broker leads has been deleted or recreated. */
  hasLostSource(partition: ReplicaPartition): boolean {
    return this.#partitions.get(partition)?.hasLostSource === true;
  }

  /** The progress of a partition that this broker leads, or undefined if it is not a mirror. */
  progress(partition: ReplicaPartition): v1.MirrorProgress | undefined {
    const followed = this.#partitions.get(partition);
    if (followed !== undefined) return followed.progress();
    if (!partition.isMirror) return undefined;
    const { mirror } = this.#options.image().topics.withId(partition.topicId) ?? {};
    const error = this.#unusable.get(mirror?.link ?? '')?.error;
    return { sourceEndOffset: -1, lag: -1, lagMs: -1, error };
  }

  // --- links ---

  #linksChanged(): void {
    const { nodeId, image } = this.#options;
    const { configs } = image();
    for (const [link, source] of this.#sources) {
      if (configs.mirrors.get(link) !== source.entries) this.#disconnect(link);
    }
    for (const link of this.#unusable.keys()) if (!configs.mirrors.has(link)) this.#unusable.delete(link);
    for (const link of configs.mirrors.keys()) {
      const isLocal = mirrorCoordinatorOf(image(), link) === nodeId;
      const synchronizer = this.#synchronizers.get(link);
      if (synchronizer !== undefined && !isLocal) {
        synchronizer.stop();
        this.#synchronizers.delete(link);
      }
      if (synchronizer === undefined && isLocal) this.#keep(link);
    }
    this.#scheduleSecretCheck();
  }

  #scheduleSecretCheck(): void {
    const { environment, image } = this.#options;
    if (image().configs.mirrors.size === 0) return;
    this.#secretCheck ??= environment.timers.after(SECRET_CHECK_MS, () => {
      this.#secretCheck = undefined;
      this.#checkSecrets();
      this.#scheduleSecretCheck();
    });
  }

  /** Reconnects the links whose secrets were replaced, and the unusable ones whose files have been repaired. */
  #checkSecrets(): void {
    const { environment, image } = this.#options;
    const stale = [...this.#sources.values()].filter(({ hasStaleSecrets }) => hasStaleSecrets);
    for (const { link } of stale) {
      environment.logger.info('Reconnecting a cluster link because a secret file has changed', { link });
      this.#disconnect(link);
    }
    const repaired = [...this.#unusable.keys()].filter((link) => this.#connect(link) !== undefined);
    if (stale.length + repaired.length === 0) return;
    this.#linksChanged();
    for (const topic of image().topics.values()) this.#topicChanged(topic, topic);
  }

  #keep(link: string): void {
    const source = this.#source(link);
    if (source === undefined) return;
    const { environment, image, controller, router, topicDefaults, onFault } = this.#options;
    const { clock, timers, logger } = environment;
    const admin = new Admin(router);
    const { clusterId } = image();
    this.#synchronizers.set(
      link,
      new LinkSynchronizer({
        source,
        clusterId,
        image,
        controller,
        admin,
        topicDefaults,
        clock,
        timers,
        logger,
        onFault,
      }),
    );
  }

  /** Returns the connection to the link's source cluster, or undefined if its configuration is unusable. */
  #source(link: string): SourceCluster | undefined {
    const existingSource = this.#sources.get(link);
    if (existingSource !== undefined) return existingSource;
    const isUnusable = this.#unusable.get(link)?.entries === this.#options.image().configs.mirrors.get(link);
    return isUnusable ? undefined : this.#connect(link);
  }

  #connect(link: string): SourceCluster | undefined {
    const { image, environment, kafkaLink, linkAccess: access, onFault } = this.#options;
    const entries = image().configs.mirrors.get(link);
    if (entries === undefined) return undefined;
    try {
      const source = new SourceCluster({ link, entries, environment, kafkaLink, access, onFault });
      this.#sources.set(link, source);
      this.#unusable.delete(link);
      return source;
    } catch (thrown) {
      if (thrown instanceof InvariantError) throw thrown;
      const error = toBarnabasError(thrown);
      const isReported = this.#unusable.get(link)?.error.message === errorToProto(error).message;
      this.#unusable.set(link, { entries, error: errorToProto(error) });
      const action = 'provide the file, or fix its configuration with "barnabas mirrors alter"';
      if (!isReported) environment.logger.error('Cluster link is unusable', { action, link, error: error.message });
      return undefined;
    }
  }

  #disconnect(link: string): void {
    const source = this.#sources.get(link);
    if (source === undefined) return;
    this.#sources.delete(link);
    this.#synchronizers.get(link)?.stop();
    this.#synchronizers.delete(link);
    for (const [partition, followed] of this.#partitions) {
      if (followed.source !== source) continue;
      followed.stop();
      this.#partitions.delete(partition);
    }
    source.close().catch((fault: unknown) => this.#options.onFault(fault as Error));
  }

  // --- partitions ---

  #topicChanged(topic: TopicImage, previous: TopicImage | undefined): void {
    const { mirror } = topic;
    if (mirror === undefined) return;
    const { nodeId, driver } = this.#options;
    for (const [number, { leader, leaderEpoch }] of topic.partitions.entries()) {
      const partition = driver.findById(topic.id, number);
      if (partition === undefined) continue;
      const isFollowed = leader === nodeId && mirror.state === 'mirroring';
      const followed = this.#partitions.get(partition);
      if (followed !== undefined && (!isFollowed || followed.leaderEpoch !== leaderEpoch)) {
        followed.stop();
        this.#partitions.delete(partition);
      }
      if (isFollowed && !this.#partitions.has(partition)) this.#follow(topic, number, partition);
      const isNewLeader = leader === nodeId && previous?.partitions[number]?.leaderEpoch !== leaderEpoch;
      if (!isMirror(topic) && isNewLeader) this.#completePromotion(topic, number, partition);
    }
  }

  #follow({ mirror, partitions }: TopicImage, number: number, partition: ReplicaPartition): void {
    const source = mirror === undefined ? undefined : this.#source(mirror.link);
    if (mirror === undefined || source === undefined) return;
    const { environment, image, driver, onFault } = this.#options;
    const { clock, timers, logger } = environment;
    const followed = new MirrorPartition({
      partition,
      mirror,
      state: partitions[number]?.mirror,
      image,
      source,
      driver,
      clock,
      timers,
      logger,
      onFault,
      clusterId: image().clusterId,
      fetched: (bytes) => this.#metrics.fetched(bytes),
      updateController: this.#updateController,
    });
    this.#partitions.set(partition, followed);
  }

  readonly #updateController: UpdateController = async (update) => {
    const { nodeId, controller, brokerEpoch } = this.#options;
    await controller.alterMirrorPartition({ brokerId: nodeId, brokerEpoch: brokerEpoch() ?? -1, ...update });
  };

  #stopWhere(shouldStop: (partition: ReplicaPartition) => boolean): void {
    for (const [partition, followed] of this.#partitions) {
      if (!shouldStop(partition)) continue;
      followed.stop();
      this.#partitions.delete(partition);
    }
  }

  /**
   * Records where the mirror was promoted, and aborts the transactions that were open at the source then. No local
   * coordinator would end them, so they would block read_committed consumers forever. Every new leader checks, because
   * its predecessor may have failed before finishing.
   */
  #completePromotion(topic: TopicImage, number: number, partition: ReplicaPartition): void {
    const { driver, environment, onFault } = this.#options;
    const { leaderEpoch, mirror: { promotedLeaderEpoch = -1 } = {} } = topic.partitions[number] ?? {};
    const retryIn = (ms: number): void => {
      // Retry only in the same leader epoch. A new leader runs its own check.
      environment.timers.after(ms, () => {
        if (partition.leaderEpoch === leaderEpoch) this.#completePromotion(topic, number, partition);
      });
    };
    this.#endings = this.#endings
      .then(async () => {
        if (promotedLeaderEpoch < 0 || !this.#isServing) return;
        const log = await driver.openLog(partition);
        const promotedAt = log.endOffsetForEpoch(promotedLeaderEpoch - 1)?.endOffset ?? log.logStartOffset;
        if (partition.leaderEpoch !== leaderEpoch) return;
        // Until the followers have the last mirrored records, the next leader may start its own at a lower offset.
        if (partition.highWatermark < promotedAt) return retryIn(REPLICATION_CHECK_MS);
        await this.#recordPromotion(partition, log, promotedAt);
        for (const { producerId, producerEpoch, transactionStart } of log.producers()) {
          if (transactionStart < 0 || transactionStart >= promotedAt) continue;
          const marker = { producerId, producerEpoch: producerEpoch + 1, committed: false, coordinatorEpoch: 0 };
          await writeMarker(driver, partition, environment.clock, marker);
        }
      })
      .catch((error: unknown) => {
        if (error instanceof InvariantError) {
          onFault(error);
          return;
        }
        environment.logger.warn('Failed to complete the promotion of a mirror partition', {
          action: 'check the controllers, and that enough replicas are in sync; the operation is retried',
          topic: topic.name,
          partition: number,
          error: toBarnabasError(error).message,
        });
        retryIn(END_RETRY_MS);
      });
  }

  async #recordPromotion(replica: ReplicaPartition, log: MirrorLog, promotedOffset: number): Promise<void> {
    const image = this.#options.image();
    const { topicId, partition, leaderEpoch, logEndOffset } = replica;
    const promotion = image.topics.withId(topicId)?.partitions[partition]?.mirror?.promotion;
    if (!recordsLineage(image) || (promotion?.offset ?? -1) >= 0) return;
    // Retention may have passed a promotion that happened at an earlier metadata.version.
    if (promotion === undefined && promotedOffset > 0 && promotedOffset <= log.logStartOffset) return;
    const promotedStableOffset = Math.min(
      promotedOffset,
      ...log.openTransactions().map(({ firstOffset }) => firstOffset),
    );
    const place = { topicId, partition, leaderEpoch, logEndOffset, sourceEpochs: [], ancestors: [] };
    await this.#updateController({ ...place, promotedOffset, promotedStableOffset });
  }
}

function notServing(): v1.Error {
  return errorToProto(notServingError());
}
