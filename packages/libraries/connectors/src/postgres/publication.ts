/**
 * Manages a logical source's publications and tracks which tables still need a snapshot. That list is stored in the
 * first publication's comment, which is updated in the same transaction as its tables, so it survives a crash.
 *
 * PostgreSQL rejects UPDATE and DELETE on a table without a replica identity if those operations are published. Such
 * tables therefore go in a second publication, NAME_inserts, which publishes only inserts. A table moves between the
 * two when it gains or loses its replica identity.
 *
 * The server resolves publications as of the change that it is sending. If the second publication was created after the
 * slot, it is streamed only once the slot has passed all earlier transactions. Until then, its comment records this.
 */
import type { Client } from 'pg';
import type { Table } from './catalog.js';
import { inTransaction, isDenied } from './connection.js';
import { formatLsn, parseLsn } from './pgoutput.js';
import type { Lsn } from './pgoutput.js';
import { quoteName, quoteText } from './sql.js';

const UNREAD = 'rows still to be read: ';
const UNSTREAMED = 'not streamed yet';
/** The lock timeout, which avoids waiting for a lock held by an ALTER TABLE. */
const LOCK_MS = 2_000;

const VIA_ROOT = 'publish_via_partition_root = true';
/** PostgreSQL's error code for a lock timeout. */
const LOCK_NOT_AVAILABLE = '55P03';

interface Known {
  /** FOR ALL TABLES. */
  readonly isEvery: boolean;
  readonly comment: string;
}

export class Publication {
  readonly #inserts: string;
  #known = new Map<string, Known>();
  readonly #reported = new Set<string>();
  /**
   * Tables that this task has added and whose snapshot has not started. None of their changes were published before.
   */
  readonly added = new Set<string>();
  /** Transactions from this id onward see the current publications. */
  #since: bigint | undefined;
  #settled: Lsn | undefined;

  constructor(
    private readonly client: Client,
    readonly name: string,
    private readonly log: (text: string, level?: 'info' | 'warn') => void,
  ) {
    this.#inserts = `${name.slice(0, 63 - '_inserts'.length)}_inserts`;
  }

  /** Whether the second publication is still to be streamed. */
  get isWaiting(): boolean {
    return this.#known.get(this.#inserts)?.comment === UNSTREAMED;
  }

  /** The publications to stream. */
  get streamed(): readonly string[] {
    return [this.name, ...(this.#hasInserts ? [this.#inserts] : [])];
  }

  get #hasInserts(): boolean {
    const existing = this.#known.get(this.#inserts);
    return existing !== undefined && !this.isWaiting;
  }

  /** Creates missing publications. `hasSlot` means that the slot predates them. */
  async open(tables: readonly Table[], hasSlot: boolean): Promise<void> {
    await this.#refresh();
    if (!this.#known.has(this.name)) {
      await this.client
        .query(`CREATE PUBLICATION ${quoteName(this.name)} WITH (${VIA_ROOT})`)
        .catch((error: unknown) => {
          throw this.#explainError(error, tables);
        });
    }
    if (!this.#known.has(this.#inserts)) {
      await inTransaction(this.client, async () => {
        await this.client.query(
          `CREATE PUBLICATION ${quoteName(this.#inserts)} WITH (publish = 'insert, truncate', ${VIA_ROOT})`,
        );
        if (hasSlot) await this.#comment(this.#inserts, UNSTREAMED);
      }).catch((error: unknown) => {
        // An administrator created the first publication, which is enough for tables with a replica identity.
        if (!isDenied(error)) throw error;
      });
    }
    await this.#refresh();
  }

  async #refresh(): Promise<void> {
    const { rows } = await this.client.query<{ name: string; every: string; comment: string | null }>(
      "SELECT pubname AS name, puballtables::text AS every, obj_description(oid, 'pg_publication') AS comment FROM pg_publication WHERE pubname IN ($1, $2)",
      [this.name, this.#inserts],
    );
    this.#known = new Map(
      rows.map(({ name, every, comment }) => [name, { isEvery: every === 'true', comment: comment ?? '' }]),
    );
  }

  /**
   * Adds each table to the right publication, which starts publishing its changes. `isNew` means that added tables have
   * no rows in the topic yet and need a snapshot. Returns the published tables.
   */
  async arrange(tables: readonly Table[], isNew: boolean): Promise<readonly Table[]> {
    if (this.#known.get(this.name)?.isEvery === true) {
      for (const table of tables) if (!table.hasIdentity) this.#warnOfIdentity(table, this.name);
      return tables;
    }
    const { rows } = await this.client.query<{ table: string; publication: string }>(
      "SELECT schemaname || '.' || tablename AS table, pubname AS publication FROM pg_publication_tables WHERE pubname IN ($1, $2)",
      [this.name, this.#inserts],
    );
    const published = new Map(rows.map((row) => [row.table, row.publication]));
    const foundTables: Table[] = [];
    for (const table of tables) {
      const from = published.get(table.fullName);
      const to = table.hasIdentity ? this.name : this.#hasInserts ? this.#inserts : from;
      if (!table.hasIdentity) this.#warnOfIdentity(table, to);
      // A table whose changes were not all captured needs a new snapshot.
      const isUnread = isNew && (from === undefined || to === this.name);
      if (to !== undefined && (from === to || (await this.#move(table, from, to, isUnread)))) foundTables.push(table);
    }
    return foundTables;
  }

  #warnOfIdentity({ fullName, sql, isPartitioned }: Table, publication: string | undefined): void {
    const description =
      publication === undefined
        ? 'it is not captured'
        : publication === this.name
          ? 'the application cannot update or delete its rows'
          : 'only its inserts are captured';
    this.#warnOnce(
      `${fullName} has no primary key and no replica identity: ${description}, because PostgreSQL rejects UPDATE and DELETE on such a table if they are published. To capture all changes, run: ALTER TABLE ${sql} REPLICA IDENTITY FULL${isPartitioned ? ', and the same for each of its partitions' : ''}`,
    );
  }

  /** Returns whether the table is now published. */
  async #move(table: Table, from: string | undefined, to: string, isUnread: boolean): Promise<boolean> {
    const alter = (name: string, verb: string): string =>
      `ALTER PUBLICATION ${quoteName(name)} ${verb} TABLE ONLY ${table.sql}`;
    const statements = [...(from === undefined ? [] : [alter(from, 'DROP')]), alter(to, 'ADD')];
    try {
      await inTransaction(this.client, async () => {
        await this.client.query(`SET LOCAL lock_timeout = ${LOCK_MS}`);
        for (const statement of statements) await this.client.query(statement);
        if (isUnread) await this.#note([...(await this.unread()), table.fullName]);
      });
      this.#since = undefined;
      if (isUnread) {
        if (from === undefined) this.added.add(table.fullName);
        this.log(`Capturing ${table.fullName}`);
      }
      return true;
    } catch (error) {
      const { code, message } = error as { readonly code?: unknown; readonly message: string };
      // An error without a code is a connection failure.
      if (typeof code !== 'string' || !/^(0A|22|42|55)/.test(code)) throw error;
      if (code === LOCK_NOT_AVAILABLE) this.log(`Postponed capturing ${table.fullName} because it is locked`);
      else {
        const hint = isDenied(error) ? `. Its owner can run: ${statements.join('; ')}` : '';
        this.#warnOnce(
          `Failed to ${from === undefined ? 'add' : 'update'} ${table.fullName} in the publication: ${message}${hint}`,
        );
      }
      return from !== undefined;
    }
  }

  #warnOnce(text: string): void {
    if (this.#reported.has(text)) return;
    this.#reported.add(text);
    this.log(text, 'warn');
  }

  #explainError(error: unknown, tables: readonly Table[]): Error {
    if (!isDenied(error)) return error as Error;
    const create = (name: string, has: readonly Table[], more: string): string[] =>
      has.length === 0
        ? []
        : [
            `CREATE PUBLICATION ${quoteName(name)} FOR TABLE ONLY ${has.map(({ sql }) => sql).join(', ONLY ')} WITH (${more}${VIA_ROOT})`,
          ];
    const all = tables.filter(({ hasIdentity }) => hasIdentity);
    const others = tables.filter(({ hasIdentity }) => !hasIdentity);
    const statements = [
      ...create(this.name, all, ''),
      ...create(this.#inserts, others, "publish = 'insert, truncate', "),
    ];
    return new Error(
      `The user lacks permission to create publication ${this.name}: ${(error as Error).message}. An administrator can run: ${statements.join('; ')}`,
      { cause: error },
    );
  }

  /**
   * Whether all transactions that began before the last publication change have ended. They may have written
   * unpublished rows, which any snapshot from now on includes.
   */
  async isSettled(): Promise<boolean> {
    const { rows } = await this.client.query<{ oldest: string; next: string }>(
      'SELECT txid_snapshot_xmin(s)::text AS oldest, txid_snapshot_xmax(s)::text AS next FROM txid_current_snapshot() s',
    );
    const [oldest, next] = [BigInt(rows[0]?.oldest ?? 0), BigInt(rows[0]?.next ?? 0)];
    this.#since ??= next;
    return oldest >= this.#since;
  }

  /** Whether the second publication has just become ready to stream. */
  async isReady(slot: string): Promise<boolean> {
    if (!this.isWaiting) return false;
    if (this.#settled === undefined) {
      if (!(await this.isSettled())) return false;
      const { rows } = await this.client.query<{ lsn: string }>('SELECT pg_current_wal_lsn()::text AS lsn');
      this.#settled = parseLsn(rows[0]?.lsn ?? '0/0');
    }
    const { rows } = await this.client.query<{ past: string }>(
      'SELECT (confirmed_flush_lsn >= $2::pg_lsn)::text AS past FROM pg_replication_slots WHERE slot_name = $1',
      [slot, formatLsn(this.#settled)],
    );
    if (rows[0]?.past !== 'true') return false;
    await this.#comment(this.#inserts, '');
    await this.#refresh();
    return true;
  }

  /** Returns the names of the tables that still need a snapshot. */
  async unread(): Promise<readonly string[]> {
    const { rows } = await this.client.query<{ comment: string | null }>(
      "SELECT obj_description(oid, 'pg_publication') AS comment FROM pg_publication WHERE pubname = $1",
      [this.name],
    );
    const comment = rows[0]?.comment ?? '';
    return comment.startsWith(UNREAD) ? (JSON.parse(comment.slice(UNREAD.length)) as readonly string[]) : [];
  }

  /** Marks these tables as needing a snapshot again. */
  async markUnread(tables: readonly string[]): Promise<void> {
    if (tables.length === 0) return;
    const unread = new Set([...(await this.unread()), ...tables]);
    await this.#note([...unread]).catch((error: unknown) => {
      // Only the administrator who created the publication may comment on it. The next full snapshot reads these
      // tables.
      if (!isDenied(error)) throw error;
    });
  }

  /** Marks the snapshots of these tables as written to the topic. */
  async read(tables: readonly string[]): Promise<void> {
    const unread = await this.unread();
    const remaining = unread.filter((name) => !tables.includes(name));
    if (remaining.length < unread.length) await this.#note(remaining);
  }

  #note(unread: readonly string[]): Promise<void> {
    return this.#comment(this.name, unread.length === 0 ? '' : UNREAD + JSON.stringify(unread));
  }

  async #comment(name: string, text: string): Promise<void> {
    await this.client.query(`COMMENT ON PUBLICATION ${quoteName(name)} IS ${text === '' ? 'NULL' : quoteText(text)}`);
  }
}
