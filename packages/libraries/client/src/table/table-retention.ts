/**
 * Keeps retention from deleting a table's rows unnoticed. A table that only reads warns, because the topic may belong
 * to others. One that has written also removes the retention limits that an uncompacted topic inherits from the cluster.
 * Limits that are set on the topic are deliberate, as for a cache or a legal deadline, and stay unless `keepsOwnLimits`
 * is false.
 */
import type { Timer } from '@barnabas/common';
import { toBarnabasError } from '@barnabas/protocol';
import type { Environment } from '@barnabas/rpc';
import { preventExpiry, watchStateTopics } from '../admin/state-topics.js';
import type { StateTopicNeeds } from '../admin/state-topics.js';

type ConfigAdmin = Parameters<typeof preventExpiry>[0];

/** The opening of a table and its first write wait for these calls, but must not depend on a controller. */
const CALL_TIMEOUT_MS = 2_000;

export class TableRetention {
  readonly #admin: ConfigAdmin;
  /** Those since the topic was last altered, so that every alteration is reported. */
  readonly #warnings = new Set<string>();
  readonly #watches: Timer[] = [];
  #hasWritten = false;
  #isStopped = false;

  constructor(
    admin: ConfigAdmin,
    private readonly topic: string,
    private readonly environment: Pick<Environment, 'timers' | 'logger'>,
    private readonly keepsOwnLimits: boolean,
  ) {
    this.#admin = {
      describeConfigs: (resources, options) =>
        admin.describeConfigs(resources, { ...options, timeoutMs: CALL_TIMEOUT_MS }),
      incrementalAlterConfigs: async (changes) => {
        await admin.incrementalAlterConfigs(changes, { timeoutMs: CALL_TIMEOUT_MS });
        this.#warnings.clear();
      },
    };
  }

  /** Checks the topic now and periodically. Never rejects. */
  watch(): Promise<void> {
    return this.#watch({ onlyWarns: true });
  }

  /** Call it after a write has succeeded. Never rejects. */
  async onWritten(): Promise<void> {
    if (this.#hasWritten) return;
    this.#hasWritten = true;
    await this.#watch({ allowsExpiryIfCompacted: true, keepsOwnLimits: this.keepsOwnLimits });
  }

  stop(): void {
    this.#isStopped = true;
    for (const watch of this.#watches) watch.cancel();
  }

  async #watch(needs: StateTopicNeeds): Promise<void> {
    if (this.#isStopped) return;
    const warn = (message: string, action: string): void => {
      if (this.#warnings.has(message)) return;
      this.#warnings.add(message);
      this.environment.logger.warn(message, { action: `${action}; or open the table with allowsExpiry` });
    };
    this.#watches.push(watchStateTopics(this.#admin, this.environment.timers, [{ ...needs, name: this.topic }], warn));
    await preventExpiry(this.#admin, this.topic, { ...needs, warn }).catch((error: unknown) =>
      warn(toBarnabasError(error).message, 'alter the topic'),
    );
  }
}
