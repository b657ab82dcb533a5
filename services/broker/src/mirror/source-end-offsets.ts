/**
 * Polls the source cluster's leaders once a second for the end offsets of the mirrored partitions. Fetch responses are
 * not enough: none arrive over a broken or throttled connection, so a mirror that is hours behind would appear to be up
 * to date. Start offsets are polled less often, because no response reports a deletion in an idle partition.
 *
 * Each leader is polled independently with one request in flight, so an unresponsive leader does not delay the others.
 * Errors are ignored here, because the partition's fetcher reports them.
 */
import { InvariantError } from '@barnabas/common';
import type { Clock, Timer, Timers } from '@barnabas/common';
import type { ClusterRouter } from '@barnabas/client/internals';
import { v1 } from '@barnabas/protocol';

export interface FollowedPartition {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** The mirror's log end offset, from which the source counts the lag. */
  readonly position?: () => number;
  /** Receives the source's log start offset. */
  readonly onStartOffset?: (offset: number) => void;
}

/** `requestedAt` is the time at which the request was sent, in monotonic milliseconds. */
type EndOffsetListener = (endOffset: number, requestedAt: number, lag: number | undefined) => void;

const PAUSE_MS = 1_000;
const POLLS_PER_START_POLL = 5;
/** On a slow connection, a response queues behind all the data sent before it. */
const TIMEOUT_MS = 60_000;

export interface SourceEndOffsetsOptions {
  readonly router: ClusterRouter;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly onFault: (fault: Error) => void;
}

export class SourceEndOffsets {
  readonly #followed = new Map<FollowedPartition, EndOffsetListener>();
  /** Addresses of the leaders with a request in flight. */
  readonly #inFlight = new Set<string>();
  #timer: Timer | undefined;
  #polls = 0;

  constructor(private readonly parts: SourceEndOffsetsOptions) {}

  /** Starts polling a partition. Returns a function that stops it. */
  follow(followed: FollowedPartition, listener: EndOffsetListener): () => void {
    this.#followed.set(followed, listener);
    this.#timer ??= this.parts.timers.after(0, () => this.#poll());
    return () => {
      this.#followed.delete(followed);
      if (this.#followed.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    };
  }

  #poll(): void {
    const leaders = new Map<string, FollowedPartition[]>();
    for (const followed of this.#followed.keys()) {
      const address = this.parts.router.leader(followed.topic, followed.partition)?.address;
      if (address === undefined || this.#inFlight.has(address)) continue;
      leaders.set(address, [...(leaders.get(address) ?? []), followed]);
    }
    const includesStarts = ++this.#polls % POLLS_PER_START_POLL === 0;
    for (const [address, partitions] of leaders) {
      this.#inFlight.add(address);
      this.#queryLeader(address, partitions)
        .then(() => (includesStarts ? this.#queryStarts(address, partitions) : undefined))
        .catch((error: unknown) => {
          if (error instanceof InvariantError) this.parts.onFault(error);
        })
        .finally(() => this.#inFlight.delete(address));
    }
    this.#timer = this.parts.timers.after(PAUSE_MS, () => this.#poll());
  }

  async #queryLeader(address: string, partitions: readonly FollowedPartition[]): Promise<void> {
    const { router, clock } = this.parts;
    const entries = partitions.map(({ topic, topicId, partition, position }) => ({
      topic,
      topicId,
      partition,
      lagFrom: position?.(),
      lagIncludesAborted: true,
      spec: { $case: 'latest', latest: true } as const,
      currentLeaderEpoch: -1,
    }));
    const request = { entries, isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED };
    const requestedAt = clock.monotonic();
    const client = router.channel(address).client(v1.LogServiceDefinition);
    const { results } = await client.listOffsets(request, { timeoutMs: TIMEOUT_MS });
    for (const [index, followed] of partitions.entries()) {
      const result = results[index];
      if (result !== undefined && result.error === undefined)
        this.#followed.get(followed)?.(result.offset, requestedAt, result.lag);
    }
  }

  async #queryStarts(address: string, partitions: readonly FollowedPartition[]): Promise<void> {
    const spec = { $case: 'earliest', earliest: true } as const;
    const entries = partitions.map(({ topic, topicId, partition }) => ({ topic, topicId, partition, spec }));
    const request = { entries, isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED };
    const client = this.parts.router.channel(address).client(v1.LogServiceDefinition);
    const { results } = await client.listOffsets(request, { timeoutMs: TIMEOUT_MS });
    for (const [index, followed] of partitions.entries()) {
      const result = results[index];
      if (result !== undefined && result.error === undefined && this.#followed.has(followed))
        followed.onStartOffset?.(result.offset);
    }
  }
}
