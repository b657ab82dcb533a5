/**
 * Suspends unreadable tables with increasing backoff while the others continue, and reports them in the task's status.
 */
import type { SourceTaskContext } from '@barnabas/connect';
import { newBackoff } from '@barnabas/connect/backoff';
import type { Backoff } from '@barnabas/connect/backoff';

const MAX_PAUSE_MS = 3_600_000;

interface Suspension {
  readonly backoff: Backoff;
  readonly untilMs: number;
  readonly reason: string;
}

export class SuspendedTables {
  readonly #tables = new Map<string, Suspension>();

  constructor(
    private readonly context: Pick<SourceTaskContext, 'log' | 'retrying'>,
    private readonly firstMs: number,
  ) {}

  add(table: string, error: unknown): void {
    const backoff = this.#tables.get(table)?.backoff ?? newBackoff(this.firstMs, MAX_PAUSE_MS);
    const pauseMs = backoff.next();
    const reason = `Cannot read ${table}: ${(error as Error).message}`;
    this.#tables.set(table, { backoff, untilMs: performance.now() + pauseMs, reason });
    this.context.log(`${reason}. Retrying in ${Math.ceil(pauseMs / 1_000)} s; other tables are not affected.`, 'warn');
    this.#report();
  }

  has(table: string): boolean {
    return this.#tables.has(table);
  }

  /** Whether the table is currently suspended. */
  isSuspended(table: string): boolean {
    return (this.#tables.get(table)?.untilMs ?? 0) > performance.now();
  }

  /** Ends the suspension after the table has been read. */
  remove(table: string): void {
    if (this.#tables.delete(table)) this.#report();
  }

  #report(): void {
    const all = [...this.#tables.values()].map(({ reason }) => reason);
    this.context.retrying?.(all.length === 0 ? undefined : all.join('; '));
  }
}
