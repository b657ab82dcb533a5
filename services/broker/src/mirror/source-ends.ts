/**
 * Polls the source cluster's leaders once a second for the end offsets of the mirrored partitions. Fetch responses are
 * not enough: none arrive over a broken or throttled connection, so a mirror that is hours behind would appear to be up
 * to date.
 *
 * Each leader is polled independently with one request in flight, so an unresponsive leader does not delay the others.
 * Errors are ignored here, because the partition's fetcher reports them.
 */
import { InvariantError } from '@barnabas/common';
import type { Clock, Timer, Timers } from '@barnabas/common';
import type { ClusterRouter } from '@barnabas/client/internals';
import { v1 } from '@barnabas/protocol';

export interface FollowedPlace {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
}

/** `askedAt` is the time at which the request was sent, in monotonic milliseconds. */
type Heard = (endOffset: number, askedAt: number) => void;

const PAUSE_MS = 1_000;
/** On a slow connection, a response queues behind all the data sent before it. */
const TIMEOUT_MS = 60_000;

export interface SourceEndsParts {
  readonly router: ClusterRouter;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly onFault: (fault: Error) => void;
}

export class SourceEnds {
  readonly #followed = new Map<FollowedPlace, Heard>();
  /** Addresses of the leaders with a request in flight. */
  readonly #asked = new Set<string>();
  #timer: Timer | undefined;

  constructor(private readonly parts: SourceEndsParts) {}

  /** Starts polling a partition. Returns a function that stops it. */
  follow(place: FollowedPlace, heard: Heard): () => void {
    this.#followed.set(place, heard);
    this.#timer ??= this.parts.timers.after(0, () => this.#ask());
    return () => {
      this.#followed.delete(place);
      if (this.#followed.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    };
  }

  #ask(): void {
    const leaders = new Map<string, FollowedPlace[]>();
    for (const place of this.#followed.keys()) {
      const address = this.parts.router.leader(place.topic, place.partition)?.address;
      if (address === undefined || this.#asked.has(address)) continue;
      leaders.set(address, [...(leaders.get(address) ?? []), place]);
    }
    for (const [address, places] of leaders) {
      this.#asked.add(address);
      this.#askLeader(address, places)
        .catch((error: unknown) => {
          if (error instanceof InvariantError) this.parts.onFault(error);
        })
        .finally(() => this.#asked.delete(address));
    }
    this.#timer = this.parts.timers.after(PAUSE_MS, () => this.#ask());
  }

  async #askLeader(address: string, places: readonly FollowedPlace[]): Promise<void> {
    const { router, clock } = this.parts;
    const entries = places.map((place) => ({
      ...place,
      spec: { $case: 'latest', latest: true } as const,
      currentLeaderEpoch: -1,
    }));
    const request = { entries, isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED };
    const askedAt = clock.monotonic();
    const client = router.channel(address).client(v1.LogServiceDefinition);
    const { results } = await client.listOffsets(request, { timeoutMs: TIMEOUT_MS });
    for (const [index, place] of places.entries()) {
      const result = results[index];
      if (result !== undefined && result.error === undefined) this.#followed.get(place)?.(result.offset, askedAt);
    }
  }
}
