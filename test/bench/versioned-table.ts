/**
 * The PostgreSQL equivalent of a conditional append: an event table in which a row is inserted only if its key is at
 * the expected version. Uses the defaults of Debian's package, so every commit is synced.
 */
import { Pool } from 'pg';
import { PostgresServer } from '../faults/connectors/postgres-server.js';
import { timed } from './measure.js';

/** PostgreSQL accepts 100 connections by default. */
const MAX_CONNECTIONS = 90;
const INSERT = `
  insert into events (key, version, value)
  select $1, $2::int + 1, $3
  where coalesce((select max(version) from events where key = $1), -1) = $2`;

export class VersionedTable {
  #runs = 0;

  private constructor(
    private readonly server: PostgresServer,
    private readonly pool: Pool,
  ) {}

  /** Prints a notice and returns undefined if PostgreSQL is missing and cannot be installed. */
  static async start(): Promise<VersionedTable | undefined> {
    try {
      const server = await PostgresServer.start();
      const pool = new Pool({ connectionString: server.url, max: MAX_CONNECTIONS });
      // The server stops before every idle connection has closed.
      pool.on('error', () => undefined);
      await pool.query('create table events (key text, version int, value bytea not null, primary key (key, version))');
      return new VersionedTable(server, pool);
    } catch (error) {
      console.error(`  PostgreSQL is left out: ${String(error)}`);
      return undefined;
    }
  }

  /** Rows per second. */
  async run(inFlight: number, rows: number, value: Buffer): Promise<number> {
    const perSender = Math.ceil(rows / inFlight);
    const runId = this.#runs++;
    const write = async (writer: number): Promise<void> => {
      for (let version = -1; version < perSender - 1; version++) {
        const { rowCount } = await this.pool.query({
          name: 'insert',
          text: INSERT,
          values: [`${runId}-${writer}`, version, value],
        });
        if (rowCount !== 1) throw new Error(`PostgreSQL has inserted ${rowCount} rows`);
      }
    };
    const seconds = await timed(async () => {
      await Promise.all(Array.from({ length: inFlight }, (_, writer) => write(writer)));
    });
    return (perSender * inFlight) / seconds;
  }

  async stop(): Promise<void> {
    await this.pool.end();
    await this.server.stop();
  }
}
