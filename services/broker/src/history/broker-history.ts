/**
 * This broker's own measurements over the last six hours, for HistoryService/DescribeHistory. Traffic is counted as it
 * occurs, and history-sampler.ts samples disks and groups.
 *
 * Memory use: 0.3 MB for the broker and its disks, plus 12 KB per topic and per group, for up to 1,000 of each.
 */
import type { Clock } from '@barnabas/common';
import { isInternalTopic } from '@barnabas/metadata';
import type { LocalHistory } from '@barnabas/api';
import { v1 } from '@barnabas/protocol';
import { IntervalValues } from './interval-values.js';
import type { IntervalOptions } from './interval-values.js';

const HOURS_MS = 6 * 3_600_000;
const MAX_NAMES = 1_000;
const MAX_DISKS = 100;
const TRAFFIC = ['records_in', 'bytes_in', 'records_out', 'bytes_out'];
/** The series name for the broker's totals. */
const BROKER = '';

const everyInterval = (intervalMs: number) => ({ intervalMs, intervals: HOURS_MS / intervalMs });

const RETENTION = {
  broker: { ...everyInterval(10_000), metrics: TRAFFIC, maxNames: 1, empty: 0 },
  topics: { ...everyInterval(60_000), metrics: TRAFFIC, maxNames: MAX_NAMES, empty: 0 },
  groups: {
    ...everyInterval(30_000),
    metrics: ['lag', 'committed', 'consumed'],
    maxNames: MAX_NAMES,
    empty: Number.NaN,
  },
  disks: { ...everyInterval(60_000), metrics: ['used_bytes', 'total_bytes'], maxNames: MAX_DISKS, empty: Number.NaN },
} satisfies Record<string, IntervalOptions>;

export class BrokerHistory implements LocalHistory {
  readonly #broker: IntervalValues;
  readonly #topics: IntervalValues;
  readonly #groups: IntervalValues;
  readonly #disks: IntervalValues;

  constructor(
    readonly brokerId: number,
    private readonly clock: Pick<Clock, 'now'>,
  ) {
    const now = clock.now();
    this.#broker = new IntervalValues(RETENTION.broker, now);
    this.#topics = new IntervalValues(RETENTION.topics, now);
    this.#groups = new IntervalValues(RETENTION.groups, now);
    this.#disks = new IntervalValues(RETENTION.disks, now);
    // A broker that has had no traffic has a history of zeros.
    this.#broker.add(BROKER, now, []);
  }

  appended(topic: string, records: number, bytes: number): void {
    this.#passed(topic, [records, bytes, 0, 0]);
  }

  fetched(topic: string, records: number, bytes: number): void {
    this.#passed(topic, [0, 0, records, bytes]);
  }

  recordGroup(group: string, lag: number, committed: number, consumed: number): void {
    this.#groups.set(group, this.clock.now(), [lag, committed, consumed]);
  }

  recordDisk(directory: string, usedBytes: number, totalBytes: number): void {
    this.#disks.set(directory, this.clock.now(), [usedBytes, totalBytes]);
  }

  describe({ subject, names, sinceMs }: v1.DescribeHistoryRequest): v1.BrokerHistory {
    const { startMs, intervalMs, series } = this.#valuesOf(subject).read(names, sinceMs, this.clock.now());
    return { brokerId: this.brokerId, startMs, intervalMs, series: [...series], error: undefined };
  }

  #passed(topic: string, amounts: readonly number[]): void {
    const now = this.clock.now();
    this.#topics.add(topic, now, amounts);
    if (!isInternalTopic(topic)) this.#broker.add(BROKER, now, amounts);
  }

  #valuesOf(subject: v1.HistorySubject): IntervalValues {
    switch (subject) {
      case v1.HistorySubject.TOPIC:
        return this.#topics;
      case v1.HistorySubject.GROUP:
        return this.#groups;
      case v1.HistorySubject.DISK:
        return this.#disks;
      default:
        return this.#broker;
    }
  }
}
