/** Reads a table in chunks, as a snapshot consistent with one binary log position. */
import { sleepUnlessAborted } from '@barnabas/common/system';
import type { ConnectionOptions } from 'mysql2';
import type { TableEvents } from '../tables/events.js';
import type { Event, Origin } from '../tables/events.js';
import type { LogPosition } from './binlog/transactions.js';
import { logEnd, snapshotPosition } from './catalog.js';
import type { Server, Table } from './catalog.js';
import { codeOf, connect } from './connection.js';
import type { Connection } from './connection.js';
import { quoteName, quoteTable, TYPE_PARAMETER } from './sql.js';
import { selected } from './values.js';

/**
 * The lock timeout. While the lock waits for a transaction that has written to the table, all other writers are
 * blocked.
 */
const LOCK_S = 1;
const MAX_LOCK_ATTEMPTS = 4;
const LOCK_PAUSE_MS = 1_000;

/** Another transaction is currently blocking the table's snapshot. */
export class TableInUse extends Error {}

export interface Snapshot {
  readonly position: LogPosition;
  readonly connection: Connection;
}

/** MariaDB reports a snapshot's log position. MySQL does not, so a lock blocks writes until both have been taken. */
export async function beginSnapshot(
  options: ConnectionOptions,
  server: Server,
  table: Table,
  signal: AbortSignal,
): Promise<Snapshot> {
  const connection = await connect(options);
  try {
    // Otherwise the server closes a connection that reads no rows for a minute.
    await connection.query('SET SESSION net_write_timeout = 31536000');
    await connection.query('SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ');
    const begin = async (): Promise<void> => {
      await connection.query('START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY');
    };
    if (server.isMariaDb) {
      await begin();
      return { position: await snapshotPosition(connection), connection };
    }
    const lock = await connect(options);
    try {
      await lockTable(lock, table, signal);
      await begin();
      return { position: await logEnd(lock, server), connection };
    } finally {
      await lock.end();
    }
  } catch (error) {
    connection.abort();
    throw error;
  }
}

async function lockTable(lock: Connection, table: Table, signal: AbortSignal): Promise<void> {
  await lock.query(`SET SESSION lock_wait_timeout = ${LOCK_S}`);
  for (let attempt = 1; ; attempt++) {
    try {
      await lock.query(`LOCK TABLES ${table.sql} READ`);
      return;
    } catch (error) {
      if (codeOf(error) !== 'ER_LOCK_WAIT_TIMEOUT') throw error;
      if (attempt === MAX_LOCK_ATTEMPTS || signal.aborted) {
        throw new TableInUse(
          'a long-running transaction has modified the table, and the snapshot must wait until it ends',
          {
            cause: error,
          },
        );
      }
      await sleepUnlessAborted(LOCK_PAUSE_MS, signal);
    }
  }
}

export async function* readTable(
  { driver }: Connection,
  events: TableEvents,
  origin: Origin,
  batchRows: number,
): AsyncGenerator<Event[]> {
  const names = events.table.columns.map(({ name, schema }) =>
    selected(quoteName(name), schema.parameters?.[TYPE_PARAMETER] ?? ''),
  );
  const rows = driver
    .query(`SELECT ${names.join(', ')} FROM ${quoteTable(events.table)}`)
    .stream({ highWaterMark: batchRows }) as AsyncIterable<readonly (Buffer | null)[]>;
  let foundEvents: Event[] = [];
  for await (const row of rows) {
    foundEvents.push(...events.events('r', undefined, events.row(row), origin));
    if (foundEvents.length < batchRows) continue;
    yield foundEvents;
    foundEvents = [];
  }
  if (foundEvents.length > 0) yield foundEvents;
}
