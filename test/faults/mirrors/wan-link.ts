/**
 * The link between two sites a thousand kilometres apart: high latency, low bandwidth, outages, and dropped
 * connections.
 */
import type { Random } from '@barnabas/common';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Site } from './datacenter.js';

const SLOW = { delayMs: 80, bytesPerSecond: 4 * 1024 * 1024 };

export class Line {
  readonly #nodes: readonly string[];

  /** Routes the connections from `from` to `to` through this link. */
  constructor(
    private readonly from: Site,
    private readonly to: Site,
  ) {
    to.cluster.others = () => from.pids.map((pid) => [pid, from.name] as const);
    this.#nodes = to.cluster.nodes.map(({ name }) => name);
  }

  /** Injects one fault after another until the time is up, and then restores the link. */
  async injectFaults(random: Random, totalMs: number): Promise<void> {
    for (const endsAt = performance.now() + totalMs; performance.now() < endsAt; ) {
      const kind = ['slow', 'cut', 'reset'][random.below(3)] ?? '';
      const lastsMs = Math.min(1_000 + random.below(5_000), Math.max(0, endsAt - performance.now()));
      console.log(`  line: ${kind}${kind === 'reset' ? '' : ` for ${(lastsMs / 1000).toFixed(1)} s`}`);
      if (kind === 'slow')
        await this.#during(
          lastsMs,
          (link) => link.slow(SLOW),
          (link) => link.quicken(),
        );
      else if (kind === 'cut')
        await this.#during(
          lastsMs,
          (link) => link.cut(),
          (link) => link.restore(),
        );
      else for (const node of this.#nodes) this.to.cluster.network.reset(this.from.name, node);
      await sleep(Math.min(500 + random.below(2_000), Math.max(0, endsAt - performance.now())));
    }
  }

  /** Cuts the link until it is restored. */
  cut(): void {
    for (const link of this.#links()) link.cut();
  }

  restore(): void {
    for (const link of this.#links()) link.restore();
    this.to.cluster.network.dialPending();
  }

  /** Sets a fixed one-way latency, for measurements. */
  delay(delayMs: number): void {
    for (const link of this.#links()) link.slow({ delayMs, bytesPerSecond: Number.POSITIVE_INFINITY });
  }

  async #during(ms: number, begin: (link: NetworkLink) => void, end: (link: NetworkLink) => void): Promise<void> {
    for (const link of this.#links()) begin(link);
    await sleep(ms);
    for (const link of this.#links()) end(link);
    this.to.cluster.network.dialPending();
  }

  #links(): readonly NetworkLink[] {
    const { network } = this.to.cluster;
    return this.#nodes.flatMap((node) => [network.link(this.from.name, node), network.link(node, this.from.name)]);
  }
}

type NetworkLink = ReturnType<Site['cluster']['network']['link']>;
