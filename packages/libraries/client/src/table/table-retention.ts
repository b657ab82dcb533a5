/**
 * Keeps retention from deleting a table's rows unnoticed. A table that only reads warns, because the topic may belong
 * to others. One that writes also removes the retention limits of a topic that is not compacted.
 */
import type { Timer } from '@barnabas/common';
import { toBarnabasError } from '@barnabas/protocol';
import type { Environment } from '@barnabas/rpc';
import { preventExpiry } from '../admin/state-topics.js';

/** The topic may be altered while the table is open. */
const CHECK_INTERVAL_MS = 300_000;

export class TableRetention {
  readonly #warnings = new Set<string>();
  #firstWrite: Promise<void> | undefined;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(
    private readonly admin: Parameters<typeof preventExpiry>[0],
    private readonly topic: string,
    private readonly environment: Pick<Environment, 'timers' | 'logger'>,
  ) {}

  /** Checks the topic now and periodically. Never rejects. */
  async watch(): Promise<void> {
    if (this.#firstWrite !== undefined) await this.#check({ allowsExpiryIfCompacted: true });
    await this.#check({ onlyWarns: true });
    if (!this.#isStopped) this.#timer = this.environment.timers.after(CHECK_INTERVAL_MS, () => void this.watch());
  }

  /** Never rejects. */
  onWrite(): Promise<void> {
    return (this.#firstWrite ??= this.#check({ allowsExpiryIfCompacted: true }));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #check(options: { readonly onlyWarns?: boolean; readonly allowsExpiryIfCompacted?: boolean }): Promise<void> {
    const warn = (message: string, action: string): void => {
      if (this.#isStopped || this.#warnings.has(message)) return;
      this.#warnings.add(message);
      this.environment.logger.warn(message, { action: `${action}; or open the table with allowsExpiry` });
    };
    if (this.#isStopped) return;
    await preventExpiry(this.admin, this.topic, { ...options, warn }).catch((error: unknown) =>
      warn(toBarnabasError(error).message, 'alter the topic'),
    );
  }
}
