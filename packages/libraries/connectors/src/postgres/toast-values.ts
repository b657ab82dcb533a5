/**
 * Recovers unchanged TOAST values, the large values that PostgreSQL does not log when an update leaves them untouched.
 * A value is taken from the old row if that is logged (REPLICA IDENTITY FULL), or else from the table if the row has
 * not changed since. Otherwise the record omits the column, and the row's next change includes it.
 */
import type { Client } from 'pg';
import type { EventTable } from '../tables/events.js';
import { identityOf } from '../tables/row-identity.js';
import { tableOf } from './catalog.js';
import { parseLsn } from './pgoutput.js';
import type { Change, Lsn, StreamMessage, Tuple } from './pgoutput.js';
import type { Replication } from './replication.js';
import { quoteName } from './sql.js';
import { typeOf } from './values.js';

type RowChange = Exclude<Change, { readonly kind: 'truncate' }>;
type Update = Exclude<RowChange, { readonly kind: 'delete' }>;

/** Tracks which rows the received messages change, and the last message that changes each. Pure. */
export class UpcomingRows {
  readonly #last = new Map<string, number>();
  #count = 0;

  /** `tableOf` looks up a table by relation id. */
  constructor(private readonly tableOf: (relation: number) => EventTable | undefined) {}

  /** `messages` may include some that were already seen. */
  record(messages: readonly StreamMessage[], from: number): void {
    for (; this.#count < from + messages.length; this.#count++) {
      const streamMessage = messages[this.#count - from];
      if (streamMessage?.kind !== 'data') continue;
      const { message } = streamMessage;
      if (message.kind !== 'insert' && message.kind !== 'update' && message.kind !== 'delete') continue;
      for (const row of this.#rowsOf(message)) this.#last.set(row, this.#count);
    }
  }

  isChangedAfter(change: RowChange, place: number): boolean {
    return this.#rowsOf(change).some((row) => (this.#last.get(row) ?? -1) > place);
  }

  #rowsOf(change: RowChange): string[] {
    const columns = this.tableOf(change.relation)?.columns ?? [];
    const tuples = [
      ...(change.kind === 'insert' || change.before === undefined ? [] : [change.before]),
      ...(change.kind === 'delete' ? [] : [change.after]),
    ];
    return tuples.map((tuple) => identityOf([change.relation, ...tuple.filter((_, index) => columns[index]?.isKey)]));
  }
}

export interface Lookahead {
  readonly rows: UpcomingRows;
  /** The current batch, and the update's index in it. */
  readonly batch: readonly StreamMessage[];
  readonly place: number;
  readonly signal: AbortSignal;
}

/** Returns the row after the update. A value is undefined if it can no longer be recovered. */
export async function completed(
  change: Update,
  table: EventTable,
  transaction: number,
  { client, replication }: { readonly client: Client; readonly replication: Replication },
  { rows: upcoming, batch, place, signal }: Lookahead,
): Promise<Tuple> {
  const old = change.kind === 'update' ? change.before : undefined;
  const filled = change.after.map((text, index) => (text === undefined ? (old?.[index] ?? undefined) : text));
  const missing = table.columns.filter((_, index) => filled[index] === undefined);
  const key = table.columns.flatMap((column, index) => (column.isKey ? [{ column, text: filled[index] }] : []));
  if (missing.length === 0 || key.length === 0) return filled;
  const result = await currentRow(
    client,
    table,
    missing.map(({ name }) => name),
    key,
  );
  if (result === undefined) return filled;
  // A row last written by this transaction is unchanged since. After a savepoint, the row has a different transaction
  // id.
  const isOwnWrite = result.writer === String(transaction);
  if (!isOwnWrite && !(await replication.hasReached(result.lsn, signal))) return filled;
  upcoming.record(batch, 0);
  upcoming.record(replication.waiting, batch.length);
  if (upcoming.isChangedAfter(change, place)) return filled;
  const values = new Map(missing.map(({ name }, index) => [name, result.values[index] ?? null]));
  return filled.map((text, index) => (text === undefined ? values.get(table.columns[index]?.name ?? '') : text));
}

async function currentRow(
  client: Client,
  table: EventTable,
  names: readonly string[],
  key: readonly { readonly column: EventTable['columns'][number]; readonly text: string | null | undefined }[],
): Promise<{ readonly writer: string; readonly lsn: Lsn; readonly values: readonly (string | null)[] } | undefined> {
  const whereClause = key.map(({ column }, index) => `${quoteName(column.name)} = $${index + 1}::${typeOf(column)}`);
  try {
    const { rows } = await client.query<(string | null)[]>({
      text: `SELECT xmin::text, pg_current_wal_flush_lsn()::text, ${names.map(quoteName).join(', ')} FROM ${tableOf(table.schema, table.name).sql} WHERE ${whereClause.join(' AND ')}`,
      values: key.map(({ text }) => text),
      rowMode: 'array',
    });
    const [writer, lsn, ...values] = rows[0] ?? [];
    return typeof writer === 'string' && typeof lsn === 'string' ? { writer, lsn: parseLsn(lsn), values } : undefined;
  } catch (error) {
    // The table, or a column, has been dropped or renamed since.
    if (/^42(P01|703|883|804)$/.test(String((error as { readonly code?: unknown }).code))) return undefined;
    throw error;
  }
}
