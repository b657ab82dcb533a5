/**
 * A broker's part in a rolling restart: when it rejoins, whether it is ready, and when it leaves. The first catch-up is
 * in startup-readiness.ts. Rules: docs/operations.md, "Readiness".
 */
import { requiredIsrOf } from '@barnabas/common';
import type { Clock, Logger } from '@barnabas/common';
import { NO_LEADER } from '@barnabas/metadata';
import type { MetadataImage, MetadataSource, PartitionImage } from '@barnabas/metadata';
import type { NotReady } from '@barnabas/rpc';

export interface ReadinessOptions {
  readonly nodeId: number;
  readonly source: Pick<MetadataSource, 'image' | 'waitFor'>;
  readonly minIsrOf: (topic: string) => number;
  readonly hasUsableDisk: () => boolean;
  /** Describes how the broker is cut off from the cluster, if it is. */
  readonly isolation: () => Promise<string | undefined>;
  readonly hasStaleMetadata: () => boolean;
  /** Whether the quorum is gone or all other brokers are stopping too, so that no replica will catch up. */
  readonly isClusterStopping: () => Promise<boolean>;
  /** barnabas.ready.timeout.ms. */
  readonly catchUpTimeoutMs: number;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly logger: Logger;
}

/** `spare` is the number of in-sync replicas that the partition can lose and still accept writes. */
type PartitionTest = (partition: PartitionImage, spare: number) => boolean;

const STOP_CHECK_INTERVAL_MS = 1_000;

export class BrokerReadiness {
  readonly #startedAtMs: number;
  #scannedOffset = -1;
  #lag: { readonly partition: string; readonly sinceMs: number } | undefined;

  constructor(private readonly options: ReadinessOptions) {
    this.#startedAtMs = options.clock.monotonic();
  }

  /**
   * Delays a restarted broker's registration while others may have its previous address, because it could be elected
   * leader and be unreachable. The wait ends as soon as a partition is unavailable without this broker.
   */
  async waitForDnsCaches(cacheMs: number): Promise<void> {
    const { nodeId, source, clock, logger } = this.options;
    const waitMs = Math.ceil(this.#startedAtMs + cacheMs - clock.monotonic());
    if (waitMs <= 0 || !source.image.brokers.has(nodeId)) return;
    logger.info('Waiting for DNS caches to expire before registering', { waitMs });
    const isUnavailable: PartitionTest = ({ leader }, spare) => leader === NO_LEADER || spare < 0;
    await source.waitFor((image) => this.#find(image, isUnavailable) !== undefined, waitMs);
  }

  /** Delays a shutdown that would stop a partition's writes only because another replica is not in sync yet. */
  async waitUntilSafeToStop(timeoutMs: number): Promise<void> {
    const { nodeId, source, clock, logger, isClusterStopping } = this.options;
    const isNeeded: PartitionTest = ({ isr }, spare) => spare === 0 && isr.includes(nodeId);
    const partition = this.#find(source.image, isNeeded);
    if (partition === undefined) return;
    logger.info('Waiting for other replicas to catch up before shutting down', { partition, timeoutMs });
    const isSafe = (image: MetadataImage): boolean => this.#find(image, isNeeded) === undefined;
    const deadlineMs = clock.monotonic() + timeoutMs;
    // The checks are counted, because `waitFor` returns immediately once the metadata follower has failed.
    for (let checks = timeoutMs / STOP_CHECK_INTERVAL_MS; checks > 0; checks--) {
      const leftMs = deadlineMs - clock.monotonic();
      if (leftMs <= 0) break;
      if (await isClusterStopping()) return;
      if (await source.waitFor(isSafe, Math.min(leftMs, STOP_CHECK_INTERVAL_MS))) return;
    }
    logger.warn('Shutting down although a partition needs this broker to accept writes', {
      action: 'start the stopped brokers, unless you are stopping the whole cluster',
      partition: this.#find(source.image, isNeeded),
    });
  }

  async check(): Promise<NotReady | undefined> {
    const reason = await this.#failure();
    if (reason !== undefined) return { reason };
    const { nodeId, source, clock, catchUpTimeoutMs } = this.options;
    if (this.#scannedOffset !== source.image.offset) {
      this.#scannedOffset = source.image.offset;
      const partition = this.#find(
        source.image,
        ({ leader, isr }, spare) => leader !== NO_LEADER && spare <= 0 && !isr.includes(nodeId),
      );
      this.#lag = partition === undefined ? undefined : { partition, sinceMs: this.#lag?.sinceMs ?? clock.monotonic() };
    }
    if (this.#lag === undefined || clock.monotonic() - this.#lag.sinceMs >= catchUpTimeoutMs) return undefined;
    return { reason: `the replica of ${this.#lag.partition} is not in sync`, servesClients: true };
  }

  async #failure(): Promise<string | undefined> {
    const { nodeId, source, hasUsableDisk, hasStaleMetadata, isolation } = this.options;
    if (source.image.brokers.get(nodeId)?.fenced !== false) return 'the broker is fenced';
    if (hasStaleMetadata()) return 'the broker is catching up with the metadata log';
    return hasUsableDisk() ? isolation() : 'all log directories have failed or are hung';
  }

  /** Names the first leaderless or under-replicated partition of this broker that matches. */
  #find(image: MetadataImage, matches: PartitionTest): string | undefined {
    const { nodeId, minIsrOf } = this.options;
    for (const topic of image.topics.index.topicsWith('leaderless', 'underReplicated')) {
      for (const [number, partition] of topic.partitions.entries()) {
        const { replicas, addingReplicas, isr, leader } = partition;
        if (!replicas.includes(nodeId) || addingReplicas.includes(nodeId)) continue;
        if (leader !== NO_LEADER && isr.length === replicas.length) continue;
        const minIsr = minIsrOf(topic.name);
        if (matches(partition, isr.length - requiredIsrOf(minIsr, partition))) return `${topic.name}-${number}`;
      }
    }
    return undefined;
  }
}
