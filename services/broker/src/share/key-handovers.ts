/** Runs a KeyHandover for each subscribed topic to which partitions were added, and looks up the offsets that it needs. */
import type { Logger, Timers } from '@barnabas/common';
import { lastGrowthMs } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import { KeyHandover } from './core/index.js';
import type { EndLookup, ShareGroup, SharePartition } from './core/index.js';

export interface KeyHandoversOptions {
  readonly image: () => MetadataImage;
  /** Rejects if any partition is unavailable. */
  readonly endsOf: (partitions: readonly SharePartition[], isolationLevel: v1.IsolationLevel) => Promise<number[]>;
  readonly onProgress: (groupId: string) => void;
  readonly isStopped: () => boolean;
  readonly timers: Timers;
  readonly logger: Logger;
}

const RETRY_MS = 500;
/** This long after the change, an unavailable partition or an open transaction no longer delays other partitions. */
const MAX_WAIT_MS = 24 * 3_600_000;

export class KeyHandovers {
  /** By topic id. */
  readonly #groups = new WeakMap<ShareGroup, Map<string, KeyHandover>>();

  constructor(private readonly options: KeyHandoversOptions) {}

  /** Call it before the group starts or resumes reading `wanted`. */
  follow(group: ShareGroup, wanted: Iterable<SharePartition>): void {
    const image = this.options.image();
    /** Whether a partition of the topic is read from its start offset, by topic id. */
    const restarts = new Map<string, boolean>();
    for (const { sharePartition, readOffset } of wanted)
      restarts.set(sharePartition.topicId, readOffset < 0 || restarts.get(sharePartition.topicId) === true);
    const handovers = this.#groups.get(group) ?? new Map<string, KeyHandover>();
    for (const topicId of handovers.keys()) if (image.topics.withId(topicId) === undefined) handovers.delete(topicId);
    for (const [topicId, isRestarted] of restarts) {
      const [grownAtMs, topic] = [lastGrowthMs(image, topicId), image.topics.withId(topicId)];
      if (grownAtMs === undefined || topic === undefined) continue;
      const handover = handovers.get(topicId) ?? new KeyHandover();
      if (handover.partitionCount === topic.partitions.length && !isRestarted) continue;
      this.#groups.set(group, handovers.set(topicId, handover));
      handover.begin(
        topic.partitions.map((_, number) => group.ensure(topicId, number)),
        grownAtMs,
      );
    }
  }

  /** Call it after the group's partitions have been offered records. */
  advance(group: ShareGroup, nowMs: number): void {
    for (const [topicId, handover] of this.#groups.get(group) ?? []) {
      const lookups = handover.advance(nowMs);
      if (lookups.length === 0) continue;
      const waits = nowMs - (lastGrowthMs(this.options.image(), topicId) ?? 0) < MAX_WAIT_MS;
      // Without waiting, each partition must have its own outcome.
      for (const some of waits ? [lookups] : lookups.map((one) => [one]))
        this.#lookUp(group.groupId, topicId, some, waits);
    }
  }

  #lookUp(groupId: string, topicId: string, lookups: readonly EndLookup[], waits: boolean): void {
    const { endsOf, onProgress, isStopped, image, timers, logger } = this.options;
    const topic = image().topics.withId(topicId)?.name;
    if (isStopped() || topic === undefined) return;
    const found = (offsets: readonly number[]): void => {
      for (const [index, lookup] of lookups.entries()) lookup.endOffset = offsets[index] ?? -Infinity;
      if (!isStopped()) onProgress(groupId);
    };
    const isolationLevel = waits ? v1.IsolationLevel.READ_UNCOMMITTED : v1.IsolationLevel.READ_COMMITTED;
    const partitions = lookups.map(({ partition }) => partition);
    endsOf(partitions, isolationLevel).then(found, (error: unknown) => {
      if (isStopped()) return;
      logger.warn(
        waits
          ? 'Share group delays keyed records, because an unavailable partition may hold earlier records of their keys'
          : 'Share group delivers keyed records, although an unavailable partition may hold earlier records of their keys',
        { groupId, topic, error, action: 'bring the partition back online' },
      );
      if (waits) timers.after(RETRY_MS, () => this.#lookUp(groupId, topicId, lookups, waits));
      else found([]);
    });
  }
}
