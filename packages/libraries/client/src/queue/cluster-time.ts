/**
 * The current time by a node's clock, for delays that the cluster enforces, because the local clock may be wrong. It is
 * fetched on first use and refreshed periodically to correct for drift. It may be ahead by the duration of that call,
 * but never behind, so that no delay ends early.
 */
import { v1 } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';

const REFRESH_INTERVAL_MS = 600_000;
const TIMEOUT_MS = 5_000;
const REQUEST = { topics: [], allowAutoTopicCreation: false, brokersOnly: true };

export class ClusterTime {
  /** The node's clock minus this process's monotonic clock. */
  #clockOffsetMs: number | undefined;
  #requestedAtMs = -Infinity;
  #pendingRequest: Promise<void> | undefined;

  constructor(private readonly router: Pick<ClusterRouter, 'callAnyNode' | 'environment'>) {}

  /** Waits only during the first fetch. Concurrent senders wait too, which preserves their order. */
  async ready(isNeeded: boolean): Promise<void> {
    const isOld = this.router.environment.clock.monotonic() - this.#requestedAtMs > REFRESH_INTERVAL_MS;
    if (isNeeded && isOld) this.#pendingRequest ??= this.#fetchTime().finally(() => (this.#pendingRequest = undefined));
    if (this.#clockOffsetMs === undefined) await this.#pendingRequest;
  }

  /** Call `ready` first. */
  now(): number {
    const { clock } = this.router.environment;
    return this.#clockOffsetMs === undefined ? clock.now() : Math.ceil(clock.monotonic() + this.#clockOffsetMs);
  }

  async #fetchTime(): Promise<void> {
    const { clock } = this.router.environment;
    this.#requestedAtMs = clock.monotonic();
    let sentAtMs = this.#requestedAtMs;
    try {
      const { timeMs } = await this.router.callAnyNode(
        (channel, call) => {
          sentAtMs = clock.monotonic();
          return channel.client(v1.MetadataServiceDefinition).getMetadata(REQUEST, call);
        },
        { timeoutMs: TIMEOUT_MS },
      );
      // Older nodes do not report their time.
      if (timeMs !== undefined) this.#clockOffsetMs = timeMs - sentAtMs;
    } catch {
      // Fall back to the local clock. The next record triggers another attempt.
      this.#requestedAtMs = -Infinity;
    }
  }
}
