/** Reads a consistent snapshot of tables in chunks. */
import type { Client } from 'pg';
import type { TableEvents } from '../tables/events.js';
import type { Event, Origin } from '../tables/events.js';
import { isDenied, isDataError } from './connection.js';
import { quoteName, quoteTable, quoteText } from './sql.js';

export interface SnapshotTable {
  readonly events: TableEvents;
  readonly isPartitioned: boolean;
}

/** `onFailure` is called for a table that cannot be read. The other tables are still read. */
export async function* snapshot(
  client: Client,
  tables: readonly SnapshotTable[],
  origin: Origin,
  batchRows: number,
  onFailure: (table: TableEvents['table'], error: unknown) => void,
): AsyncGenerator<Event[]> {
  for (const table of tables) {
    await client.query('SAVEPOINT before_table');
    try {
      yield* readTable(client, table, origin, batchRows);
    } catch (error) {
      if (!isTableError(error)) throw error;
      await client.query('ROLLBACK TO SAVEPOINT before_table');
      onFailure(table.events.table, error);
    }
  }
  await client.query('COMMIT');
}

/** Errors specific to one table: its data, its privileges, or corruption of its files. */
const isTableError = (error: unknown): boolean =>
  isDataError(error) || isDenied(error) || /^XX00[12]$/.test(String((error as { readonly code?: unknown }).code));

async function* readTable(
  client: Client,
  { events, isPartitioned }: SnapshotTable,
  origin: Origin,
  batchRows: number,
): AsyncGenerator<Event[]> {
  const names = events.table.columns.map(({ name }) => quoteName(name)).join(', ');
  await client.query(
    `DECLARE rows NO SCROLL CURSOR FOR SELECT ${names} FROM ${isPartitioned ? '' : 'ONLY '}${quoteTable(events.table)}`,
  );
  for (;;) {
    const { rows } = await client.query<(string | null)[]>({ text: `FETCH ${batchRows} FROM rows`, rowMode: 'array' });
    if (rows.length === 0) break;
    yield rows.flatMap((row) => events.events('r', undefined, events.row(row), origin));
  }
  await client.query('CLOSE rows');
}

/** Whether a snapshot includes a transaction's changes, given the 32-bit transaction id from the log. */
export type TransactionFilter = (transaction: number) => boolean;

/**
 * `text` is the result of txid_current_snapshot(): the oldest running id, the next id, and the running ids in between.
 */
export function seenBy(text: string): TransactionFilter {
  const [first = '0', next = '0', running = ''] = text.split(':');
  const [from, end] = [BigInt(first), BigInt(next)];
  const isRunning = new Set(running.split(',').filter((id) => id !== ''));
  return (transaction) => {
    const id = end + BigInt.asIntN(32, BigInt(transaction) - end);
    return id < from || (id < end && !isRunning.has(String(id)));
  };
}

/** Must be called inside a snapshot. */
export async function transactionsSeen(client: Client): Promise<TransactionFilter> {
  const { rows } = await client.query<{ text: string }>('SELECT txid_current_snapshot()::text AS text');
  return seenBy(rows[0]?.text ?? '');
}

/** `exported` is a new slot's snapshot. Without it, the tables' current state is read. */
export async function beginSnapshot(client: Client, exported?: string): Promise<void> {
  await client.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY');
  if (exported !== undefined) await client.query(`SET TRANSACTION SNAPSHOT ${quoteText(exported)}`);
}
