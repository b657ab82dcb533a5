/**
 * A second queue in the same cluster, whose topic has a retention of a few seconds. Each record is delayed for longer
 * than that, and every third one fails at first. All must be delivered, and none before it is due.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BarnabasClient } from '@barnabas/client';
import { QUEUE_OPTIONS } from './options.js';
import type { Anomaly } from './checker.js';

const REMINDERS = 'reminders';
const RETENTION_MS = 5_000;
const EVERY_MS = 500;
const LATE_MS = 60_000;

interface Reminder {
  readonly dueMs: number;
  isSent: boolean;
  timesTried: number;
  isDone: boolean;
}

export class Reminders {
  readonly #all: Reminder[] = [];
  readonly #early: number[] = [];
  #isSending = true;

  /** Each record is delayed by one to two times `delayMs`, which should be well above RETENTION_MS. */
  constructor(
    private readonly client: BarnabasClient,
    private readonly delayMs: number,
  ) {}

  async start(): Promise<void> {
    const configs = { 'min.insync.replicas': '2', 'retention.ms': String(RETENTION_MS) };
    await this.client.admin().createTopics([{ name: REMINDERS, partitions: 2, replicationFactor: 3, configs }]);
    const queue = this.client.queue(REMINDERS, QUEUE_OPTIONS);
    queue.process(({ value }) => {
      const number = Number(String(value));
      const reminder = this.#all[number];
      if (reminder === undefined) return;
      if (Date.now() < reminder.dueMs) this.#early.push(number);
      reminder.timesTried += 1;
      if (number % 3 === 0 && reminder.timesTried === 1) throw new Error('not at first');
      reminder.isDone = true;
    });
    void this.#send();
  }

  /** Stops sending, and resolves when all reminders have arrived or are overdue. */
  async end(): Promise<readonly Anomaly[]> {
    this.#isSending = false;
    const lastMs = Math.max(0, ...this.#all.map(({ dueMs }) => dueMs)) + LATE_MS;
    const isMissing = ({ isSent, isDone }: Reminder): boolean => isSent && !isDone;
    while (Date.now() < lastMs && this.#all.some(isMissing)) await sleep(200);
    const lost = this.#all.flatMap((reminder, number) => (isMissing(reminder) ? [number] : []));
    const attemptedCount = this.#all.filter(({ timesTried }) => timesTried > 0).length;
    console.log(`reminders: ${this.#all.length} sent, ${attemptedCount} delivered`);
    return [
      ...lost.map((number) => ({ kind: 'lost', detail: `reminder ${number}` }) as const),
      ...this.#early.map((number) => ({ kind: 'early', detail: `reminder ${number}` }) as const),
    ];
  }

  async #send(): Promise<void> {
    const queue = this.client.queue(REMINDERS, QUEUE_OPTIONS);
    for (let number = 0; this.#isSending; number++) {
      const delayMs = this.delayMs + ((number * 7_919) % this.delayMs);
      const reminder: Reminder = { dueMs: Date.now() + delayMs, isSent: false, timesTried: 0, isDone: false };
      this.#all.push(reminder);
      queue.send({ key: `key ${number % 50}`, value: String(number), delayMs }).then(
        () => (reminder.isSent = true),
        () => undefined,
      );
      await sleep(EVERY_MS);
    }
  }
}
