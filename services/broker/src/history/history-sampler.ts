/** Samples this broker's disks, consumer groups and share groups every 30 seconds for its history. */
import type { ClusterRouter } from '@barnabas/client/internals';
import type { Clock, Timer, Timers } from '@barnabas/common';
import type { LogManager } from '@barnabas/log';
import { groupProgress } from '../group/group-lag.js';
import type { GroupProgress } from '../group/group-lag.js';
import type { GroupCoordinator } from '../group/group-coordinator.js';
import type { ShareCoordinator } from '../share/share-coordinator.js';
import { totalsOf } from '../share/share-totals.js';
import { MAX_NAMES } from './broker-history.js';
import type { BrokerHistory } from './broker-history.js';

export interface HistorySamplerOptions {
  readonly history: BrokerHistory;
  readonly directories: readonly string[];
  readonly logs: Pick<LogManager, 'diskNow'>;
  readonly groups: Pick<GroupCoordinator, 'runners'>;
  readonly shares?: Pick<ShareCoordinator, 'runners' | 'image'> | undefined;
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
    void Promise.allSettled([this.#sampleGroups(), this.#sampleShareGroups()]).then(() => {
      this.#pauseMs *= 2;
      // Align to the history's intervals, so that each one gets a sample.
      if (this.#pauseMs >= INTERVAL_MS) this.#pauseMs = INTERVAL_MS - (clock.now() % INTERVAL_MS);
      if (!this.#isStopped) this.#timer = timers.after(this.#pauseMs, this.#sample);
    });
  };

  /** If there are too many groups, those with consumers take precedence. */
  async #sampleShareGroups(): Promise<void> {
    const { history, shares, router } = this.options;
    if (shares === undefined || router === undefined) return;
    const groups = shares
      .runners()
      .flatMap((running) => (running.kind === 'active' ? [...running.runner.shard.groups()] : []))
      .sort((one, other) => Math.sign(other.members.size) - Math.sign(one.members.size))
      .slice(0, MAX_NAMES);
    const totals = await totalsOf(groups, { router, image: shares.image, isDetailed: true });
    for (const [index, { groupId, outcomes }] of groups.entries()) {
      const { depth = -1, oldestAgeMs = -1, deadLetters = -1 } = totals[index] ?? {};
      history.recordShareGroup(groupId, { depth, oldest_age_ms: oldestAgeMs, dead_letters: deadLetters, ...outcomes });
    }
  }

  async #sampleGroups(): Promise<void> {
    const { history, groups, router } = this.options;
    if (router === undefined) return;
    this.#progress = await groupProgress({ groups, router }, this.#progress);
    for (const { group, lag, committed, consumed } of this.#progress.values()) {
      if (!Number.isNaN(lag)) history.recordGroup(group, lag, committed, consumed);
    }
  }
}
