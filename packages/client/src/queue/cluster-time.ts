/**
 * The current time by a node's clock, for delays that the cluster enforces, because the local clock may be wrong. It is
 * fetched on first use and refreshed periodically to correct for drift.
 */
import { v1 } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';

const ASK_EVERY_MS = 600_000;
const TIMEOUT_MS = 5_000;
const REQUEST = { topics: [], allowAutoTopicCreation: false, brokersOnly: true };

export class ClusterTime {
  /** The node's clock minus this process's monotonic clock. */
  #ahead: number | undefined;
  #askedMs = -Infinity;
  #asking: Promise<void> | undefined;

  constructor(private readonly router: Pick<ClusterRouter, 'callAnyNode' | 'environment'>) {}

  /** Waits only during the first fetch. Concurrent senders wait too, which preserves their order. */
  async ready(isNeeded: boolean): Promise<void> {
    const isOld = this.router.environment.clock.monotonic() - this.#askedMs > ASK_EVERY_MS;
    if (isNeeded && isOld) this.#asking ??= this.#ask().finally(() => (this.#asking = undefined));
    if (this.#ahead === undefined) await this.#asking;
  }

  /** Call `ready` first. */
  now(): number {
    const { clock } = this.router.environment;
    return this.#ahead === undefined ? clock.now() : Math.round(clock.monotonic() + this.#ahead);
  }

  async #ask(): Promise<void> {
    const { clock } = this.router.environment;
    const startedMs = clock.monotonic();
    this.#askedMs = startedMs;
    try {
      const { timeMs } = await this.router.callAnyNode(
        (channel, call) => channel.client(v1.MetadataServiceDefinition).getMetadata(REQUEST, call),
        { timeoutMs: TIMEOUT_MS },
      );
      // Older nodes do not report their time.
      if (timeMs !== undefined) this.#ahead = timeMs - (startedMs + clock.monotonic()) / 2;
    } catch {
      // Fall back to the local clock. The next record triggers another attempt.
      this.#askedMs = -Infinity;
    }
  }
}
