/** Runs SQL statements as `barnabas sql` does, and returns as much of the results as a page can show. */
import type { SqlColumn } from '@barnabas/client';
import { stringifyJson } from '@barnabas/protocol';
import { z } from 'zod';
import { change } from '../pages.js';
import type { Change, Page } from '../pages.js';

const MAX_ROWS = 1_000;
const MAX_CHARACTERS = 2 * 1024 * 1024;
/** The memory of the largest result, as cells and as JSON. */
export const SQL_RESULT_BYTES = 4 * MAX_CHARACTERS;
/** Shorter than the timeout of the page's request. */
const MAX_MS = 12_000;

interface Result {
  readonly columns: readonly SqlColumn[];
  /** Each cell is a string or null. */
  readonly rows: (readonly (string | null)[])[];
}

export const pages: Readonly<Record<string, Page>> = {};

export const changes: Readonly<Record<string, Change>> = {
  sql: change(z.strictObject({ sql: z.string().min(1) }), async (view, { sql }) => {
    const { client } = view;
    const results: Result[] = [];
    const messages: string[] = [];
    const rows = client.sql(sql, {
      onColumns: (columns) => void results.push({ columns, rows: [] }),
      onMessage: (text) => void messages.push(text),
    });
    const { timers } = client.router.environment;
    let end = (): void => undefined;
    const finished = new Promise<'over'>((resolve) => (end = () => resolve('over')));
    const timer = timers.after(MAX_MS, end);
    let isCut = false;
    try {
      for (let count = 0, characters = 0; ; count++) {
        const next = await Promise.race([rows.next(), finished]);
        if (next !== 'over' && next.done === true) break;
        isCut = next === 'over' || count === MAX_ROWS || characters >= MAX_CHARACTERS;
        if (isCut || next === 'over') break;
        const result = results.at(-1);
        const cells = result?.columns.map(({ name }) => cellOf(next.value[name])) ?? [];
        result?.rows.push(cells);
        for (const cell of cells) characters += cell?.length ?? 0;
      }
    } finally {
      timer.cancel();
      // Not awaited, because it waits for the pending row. It completes when the client is closed.
      void rows.return();
    }
    // A streaming query may have outlasted the credentials.
    view.check();
    return { results, messages, isCut };
  }),
};

function cellOf(value: unknown): string | null {
  if (value === null || value === undefined) return null;
  return typeof value === 'string' ? value : stringifyJson(value);
}
