/**
 * Keeps retention from deleting redriven records that are still waiting, for example in a paused group. Such a record
 * is read from its dead letter or, failing that, from its original (queued-records.ts). Shortly before retention
 * reaches both, it is rewritten at the end of its own topic, like a record whose retry outlives retention.
 */
import type { Clock, Logger, Timer, Timers } from '@barnabas/common';
import { isMirror } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { originalOffset, rewriteRedriven } from './core/index.js';
import type { RetentionOf, SharePartition, ShareShard } from './core/index.js';
import type { PartitionOffsets } from './partition-offsets.js';
import type { Decide } from './retrying-writes.js';

export interface ExpiringRedrivesOptions {
  readonly shard: ShareShard;
  readonly request: <T>(decide: Decide<T>) => Promise<T>;
  readonly offsets: PartitionOffsets;
  readonly retentionOf: RetentionOf;
  readonly image: () => MetadataImage;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** A record is rewritten this long before it may be deleted, or after half of a shorter retention. */
const MARGIN_MS = 3_600_000;
const CHECKS_PER_RETENTION = 8;
const [MIN_INTERVAL_MS, MAX_INTERVAL_MS] = [100, 60_000];
const MAX_RECORDS_PER_WRITE = 1_000;

export class ExpiringRedrives {
  #timer: Timer | undefined;
  #dueAtMs = Infinity;
  #isStopped = false;

  constructor(private readonly options: ExpiringRedrivesOptions) {}

  /** Schedules checks for as long as any group has redriven records. */
  watchAll(): void {
    const topicIds = new Set<string>();
    for (const { progress } of this.#partitions())
      for (const { letterTopicId } of progress.redriven.values()) topicIds.add(letterTopicId);
    for (const topicId of topicIds) this.watch(topicId);
  }

  /** Schedules a check for a record that was redriven from this topic. */
  watch(letterTopicId: string): void {
    const { clock, timers } = this.options;
    const intervalMs = this.#intervalOf(letterTopicId);
    if (this.#isStopped || clock.monotonic() + intervalMs >= this.#dueAtMs) return;
    this.#timer?.cancel();
    this.#dueAtMs = clock.monotonic() + intervalMs;
    this.#timer = timers.after(intervalMs, () => {
      void Promise.all(this.#partitions().map((partition) => this.#check(partition))).then(() => {
        this.#dueAtMs = Infinity;
        this.watchAll();
      });
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #partitions(): SharePartition[] {
    const groups = [...this.options.shard.groups()];
    return groups.flatMap((group) => group.partitions().filter(({ progress }) => progress.redriven.size > 0));
  }

  #intervalOf(topicId: string): number {
    const { retentionMs } = this.options.retentionOf(topicId);
    return Math.min(MAX_INTERVAL_MS, Math.max(MIN_INTERVAL_MS, retentionMs / CHECKS_PER_RETENTION));
  }

  async #check(source: SharePartition): Promise<void> {
    const topic = this.options.image().topics.withId(source.sharePartition.topicId);
    // Nothing can be appended to a mirror.
    if (topic === undefined || isMirror(topic)) return;
    try {
      const expiring = await this.#expiringIn(source);
      while (expiring.length > 0) {
        const batch = expiring.splice(0, MAX_RECORDS_PER_WRITE);
        await this.options.request((_shard, now) => rewriteRedriven(source, batch, now.wallMs));
      }
    } catch (error) {
      if (this.#isStopped) return;
      this.options.logger.warn('Failed to protect redriven records from retention; retrying', {
        groupId: source.sharePartition.groupId,
        error,
        action: "check that the group's topics and its dead letter topic are available",
      });
    }
  }

  async #expiringIn({ progress, sharePartition }: SharePartition): Promise<number[]> {
    const nowMs = this.options.clock.now();
    const known = new Map<string, { readonly safeFrom: number; readonly graceMs: number }>();
    const expiring: number[] = [];
    for (const [offset, { letterTopicId, letterPartition, letterOffset, redrivenMs }] of [...progress.redriven]) {
      const key = `${letterTopicId}/${letterPartition}`;
      const letters = known.get(key) ?? {
        safeFrom: await this.#safeFrom(letterTopicId, letterPartition),
        // A group that keeps up finishes its records first, and needs no copies.
        graceMs: this.#intervalOf(letterTopicId),
      };
      known.set(key, letters);
      if (letterOffset < letters.safeFrom && nowMs - redrivenMs >= letters.graceMs) expiring.push(offset);
    }
    if (expiring.length === 0) return expiring;
    const { topicId, partition } = sharePartition;
    const [start = 0] = await this.options.offsets.find([{ sharePartition }], 'earliest');
    const safeFrom = Math.max(start, await this.#safeFrom(topicId, partition));
    return expiring.filter((offset) => offset < safeFrom || originalOffset(offset) !== offset);
  }

  /** Retention by time deletes no record from this offset on in the near future. */
  async #safeFrom(topicId: string, partition: number): Promise<number> {
    const { retentionOf, offsets, clock } = this.options;
    const { retentionMs } = retentionOf(topicId);
    if (retentionMs === Infinity) return 0;
    const timestamp = Math.max(0, Math.floor(clock.now() - retentionMs + Math.min(MARGIN_MS, retentionMs / 2)));
    const [offset = 0] = await offsets.findOrEnd([{ sharePartition: { topicId, partition } }], { timestamp });
    return offset;
  }
}
