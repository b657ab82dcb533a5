/**
 * Drops a silent connection if its calls can go elsewhere. This covers the peers that no metadata reports as lost: a
 * gateway behind a load balancer, and a controller whose name now belongs to its replacement.
 *
 * Silence alone cannot tell a lost peer from a busy one, so the connection stays until a new one gets a response. If
 * none does, only the channel's keepalive ends it. Ticks are counted, so a stall of this process is not silence.
 */
import type { Timer, Timers } from '@barnabas/common';

export interface MonitoredConnection {
  readonly bytesRead: number;
  readonly hasCalls: boolean;
  ping(): void;
  destroy(): void;
}

const TICK_MS = 1_000;
const PING_AFTER_TICKS = 3;
/** Longer than the default broker.session.timeout.ms, so that the cluster decides about a broker first. */
const REPLACE_AFTER_TICKS = 10;
/** A busy peer that resumes responds on both connections, in either order. */
const LAST_CHANCE_MS = 250;

export class ConnectionMonitor {
  #timer: Timer | undefined;
  #bytesRead = 0;
  #silentTicks = 0;
  #isProbing = false;

  /** `canReplace` resolves with true if a new connection gets a response. It must not reject. */
  constructor(
    private readonly connection: MonitoredConnection,
    private readonly canReplace: () => Promise<boolean>,
    private readonly timers: Pick<Timers, 'after'>,
  ) {
    this.#arm();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #arm(): void {
    this.#timer = this.timers.after(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    this.#arm();
    const { bytesRead, hasCalls } = this.connection;
    if (bytesRead !== this.#bytesRead) this.#silentTicks = 0;
    // Once a ping is unanswered, the silence also counts between calls that time out.
    else if (hasCalls || this.#silentTicks >= PING_AFTER_TICKS) this.#silentTicks++;
    this.#bytesRead = bytesRead;
    if (this.#silentTicks === PING_AFTER_TICKS) this.connection.ping();
    if (this.#silentTicks >= REPLACE_AFTER_TICKS && !this.#isProbing) void this.#probe(bytesRead);
  }

  async #probe(bytesRead: number): Promise<void> {
    this.#isProbing = true;
    if (await this.canReplace()) {
      await new Promise<void>((resolve) => this.timers.after(LAST_CHANCE_MS, resolve));
      if (this.#timer !== undefined && this.connection.bytesRead === bytesRead) this.connection.destroy();
    }
    this.#isProbing = false;
  }
}
