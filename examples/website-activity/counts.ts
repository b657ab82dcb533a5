// Live event counts for the last few minutes. Each instance of the site reads all partitions, so its counts are complete.
import type { BarnabasClient, Consumer } from '@barnabas/client';
import { TOPICS } from './events.js';
import type { Event } from './events.js';

const MINUTES = 5;

export interface Count {
  readonly what: string;
  readonly count: number;
}

export class LiveCounts {
  /** Counts by minute, then by activity. */
  readonly #minutes = new Map<number, Map<string, number>>();
  readonly #done: Promise<void>;

  private constructor(private readonly consumer: Consumer) {
    this.#done = this.#read();
  }

  static async start(client: BarnabasClient): Promise<LiveCounts> {
    const consumer = client.consumer();
    const partitions = [];
    for (const topic of Object.values(TOPICS)) {
      for (const { partition } of await consumer.partitionsFor(topic)) partitions.push({ topic, partition });
    }
    const position = { timestamp: Date.now() - MINUTES * 60_000 };
    await consumer.assign(partitions.map((topicPartition) => ({ ...topicPartition, position })));
    return new LiveCounts(consumer);
  }

  /** Returns the counts in descending order. */
  top(): Count[] {
    const oldest = Math.floor(Date.now() / 60_000) - MINUTES;
    const totals = new Map<string, number>();
    for (const [minute, counts] of this.#minutes) {
      if (minute <= oldest) this.#minutes.delete(minute);
      else for (const [what, count] of counts) totals.set(what, (totals.get(what) ?? 0) + count);
    }
    return [...totals].map(([what, count]) => ({ what, count })).sort((a, b) => b.count - a.count);
  }

  async close(): Promise<void> {
    await this.consumer.close();
    await this.#done;
  }

  async #read(): Promise<void> {
    for await (const { value, timestamp } of this.consumer) {
      const { type, page, what } = JSON.parse(String(value)) as Event;
      const name = `${type} ${what ?? page}`;
      const minute = Math.floor(timestamp / 60_000);
      const counts = this.#minutes.get(minute) ?? new Map<string, number>();
      this.#minutes.set(minute, counts.set(name, (counts.get(name) ?? 0) + 1));
    }
  }
}
