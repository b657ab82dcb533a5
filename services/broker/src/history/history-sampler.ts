/** Samples this broker's disks and groups every 30 seconds for its history. */
import type { ClusterRouter } from '@barnabas/client/internals';
import type { Clock, Timer, Timers } from '@barnabas/common';
import type { LogManager } from '@barnabas/log';
import { groupProgress } from '../group/group-lag.js';
import type { GroupProgress } from '../group/group-lag.js';
import type { GroupCoordinator } from '../group/group-coordinator.js';
import type { BrokerHistory } from './broker-history.js';

export interface HistorySamplerOptions {
  readonly history: BrokerHistory;
  readonly directories: readonly string[];
  readonly logs: Pick<LogManager, 'diskNow'>;
  readonly groups: Pick<GroupCoordinator, 'runners'>;
  /** Routes requests for log end offsets to the leaders. */
  readonly router: ClusterRouter | undefined;
  readonly clock: Pick<Clock, 'now'>;
  readonly timers: Timers;
}

const INTERVAL_MS = 30_000;
/** The first sample is taken soon after startup, and the interval grows from there. */
const INITIAL_DELAY_MS = 2_000;

export class HistorySampler {
  #timer: Timer | undefined;
  #pauseMs = INITIAL_DELAY_MS;
  #isStopped = false;
  #progress: ReadonlyMap<string, GroupProgress> = new Map();

  constructor(private readonly options: HistorySamplerOptions) {}

  start(): void {
    this.#timer = this.options.timers.after(this.#pauseMs, this.#sample);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  readonly #sample = (): void => {
    const { history, directories, logs, clock, timers } = this.options;
    for (const directory of directories) {
      const disk = logs.diskNow?.(directory);
      if (disk === undefined) continue;
      const totalBytes = disk.totalBytes - (disk.reservedBytes ?? 0);
      history.recordDisk(directory, totalBytes - disk.usableBytes, totalBytes);
    }
    // Unresponsive leaders leave gaps in the history.
    void this.#sampleGroups()
      .catch(() => undefined)
      .then(() => {
        this.#pauseMs *= 2;
        // Align to the history's intervals, so that each one gets a sample.
        if (this.#pauseMs >= INTERVAL_MS) this.#pauseMs = INTERVAL_MS - (clock.now() % INTERVAL_MS);
        if (!this.#isStopped) this.#timer = timers.after(this.#pauseMs, this.#sample);
      });
  };

  async #sampleGroups(): Promise<void> {
    const { history, groups, router } = this.options;
    if (router === undefined) return;
    this.#progress = await groupProgress({ groups, router }, this.#progress);
    for (const { group, lag, committed, consumed } of this.#progress.values()) {
      if (!Number.isNaN(lag)) history.recordGroup(group, lag, committed, consumed);
    }
  }
}
