/**
 * Runs one kind of write that abandoned records need: dead letters, or failure replies. Each group has its own loop, so
 * a topic that rejects writes holds up no other group. A record is marked only after its write, so the write is never
 * lost. If the coordinator fails in between, its successor repeats the write, which may duplicate it.
 */
import { InvariantError } from '@barnabas/common';
import type { Timer, Timers } from '@barnabas/common';
import type { DeadLetter, SharePartitionId } from './core/index.js';

export interface AbandonedWriter {
  /** Returns a group's next batch once its state is committed. Otherwise a record could be dead and accepted. */
  next(groupId: string): Promise<{ readonly letters: readonly DeadLetter[]; readonly hasMore: boolean }>;
  /** Writes and marks the records of one partition. */
  write(sharePartition: SharePartitionId, letters: readonly DeadLetter[]): Promise<void>;
  /** Called for the first of consecutive failures. */
  warn(groupId: string, error: unknown): void;
}

interface Loop {
  isDue: boolean;
  isFailing: boolean;
  retry: Timer | undefined;
}

const RETRY_MS = 1_000;

export class AbandonedWrites {
  /** The groups that are writing, or waiting to retry. */
  readonly #loops = new Map<string, Loop>();
  #isStopped = false;

  constructor(
    private readonly writer: AbandonedWriter,
    private readonly ports: { readonly timers: Timers; readonly onFault: (fault: Error) => void },
  ) {}

  /** Checks for the group's abandoned records, and writes them. */
  poll(groupId: string): void {
    const running = this.#loops.get(groupId);
    if (running !== undefined) running.isDue = true;
    if (running !== undefined || this.#isStopped) return;
    const loop = { isDue: true, isFailing: false, retry: undefined };
    this.#loops.set(groupId, loop);
    this.#run(groupId, loop);
  }

  stop(): void {
    this.#isStopped = true;
    for (const { retry } of this.#loops.values()) retry?.cancel();
  }

  #run(groupId: string, loop: Loop): void {
    this.#write(groupId, loop).catch((error: unknown) => {
      if (error instanceof InvariantError) this.ports.onFault(error);
      if (this.#isStopped) return;
      if (!loop.isFailing) this.writer.warn(groupId, error);
      loop.isFailing = true;
      loop.isDue = true;
      loop.retry = this.ports.timers.after(RETRY_MS, () => this.#run(groupId, loop));
    });
  }

  async #write(groupId: string, loop: Loop): Promise<void> {
    // Let the caller's turn finish first.
    await Promise.resolve();
    while (loop.isDue && !this.#isStopped) {
      loop.isDue = false;
      const { letters, hasMore } = await this.writer.next(groupId);
      if (hasMore) loop.isDue = true;
      const byPartition = new Map<SharePartitionId, DeadLetter[]>(letters.map((one) => [one.sharePartition, []]));
      for (const letter of letters) byPartition.get(letter.sharePartition)?.push(letter);
      const results = await Promise.allSettled([...byPartition].map((batch) => this.writer.write(...batch)));
      for (const result of results) if (result.status === 'rejected') throw result.reason;
      loop.isFailing = false;
    }
    this.#loops.delete(groupId);
  }
}
