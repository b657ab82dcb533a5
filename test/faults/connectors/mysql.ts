/**
 * Replicates MariaDB tables through topics into copies, under every kind of change, including column changes. The
 * copies would hide duplicate changes, so the rows of another table are written to files. One copy rejects some rows,
 * and must still receive the rest.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '@barnabas/common';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { Archive, compare } from './file-sink-output.js';
import type { MysqlServer } from './mysql-server.js';
import { JSON_CONVERTERS, REFUSED } from './scenarios.js';
import type { Scenario } from './scenarios.js';

const LATER = 'orders_later';

export class MysqlScenario implements Scenario {
  readonly name = 'mysql';
  readonly #clients: { writer?: Connection; reader?: Connection } = {};
  #next = 1;
  #writes = 0;
  #isFollowed = false;
  readonly #archive: Archive;

  constructor(
    folder: string,
    private readonly server: MysqlServer,
  ) {
    this.#archive = new Archive(path.join(folder, 'visits'));
  }

  async prepare(): Promise<void> {
    await this.#query(`CREATE DATABASE copy; CREATE TABLE visits (id bigint AUTO_INCREMENT PRIMARY KEY, page text); INSERT INTO visits (page) VALUES ('first');
      CREATE TABLE orders (id bigint unsigned PRIMARY KEY, customer varchar(20) CHARACTER SET latin1, price decimal(10, 2),
        note longtext, paid boolean, data json, at timestamp(6) NULL DEFAULT now(6), day date, share float);
      INSERT INTO orders SELECT 1000000000 + seq, concat('old ü ', seq), seq / 3.0, repeat('x', 3000), seq % 2, '{"a": [1, 2.5]}',
        now(6), '2026-01-31', seq / 7 FROM seq_1_to_500;
      CREATE TABLE copy.\`my.orders\` LIKE orders; ALTER TABLE copy.\`my.orders\` ADD CHECK (customer <> '${REFUSED}')`);
  }

  connectors(): ReturnType<Scenario['connectors']> {
    return {
      'mysql-in': {
        'connector.class': 'MysqlCdcSource',
        'connection.url': this.server.url,
        'table.include.list': 'orders*,visits',
        // Transactions are delivered in several chunks.
        'max.batch.size': '20',
        'table.poll.interval.ms': '1000',
        'topic.prefix': 'my.',
        ...JSON_CONVERTERS,
      },
      'mysql-out': {
        'connector.class': 'MysqlSink',
        'connection.url': this.server.url,
        'topics.regex': 'my\\.orders.*',
        'table.name.format': 'copy.${topic}',
        'insert.mode': 'upsert',
        'pk.mode': 'record_key',
        'delete.enabled': 'true',
        'auto.create': 'true',
        'auto.evolve': 'true',
        'errors.tolerance': 'all',
        ...JSON_CONVERTERS,
      },
      'mysql-files': {
        'connector.class': 'FileSink',
        topics: 'my.visits',
        directory: this.#archive.folder,
        'flush.size': '500',
        'rotate.schedule.interval.ms': '2000',
        ...JSON_CONVERTERS,
      },
    };
  }

  async write(random: Random): Promise<void> {
    if (++this.#writes === 50)
      await this.#untilDone(`CREATE TABLE ${LATER} LIKE orders;
      INSERT INTO ${LATER} (id, customer, price) SELECT 1000000000 + seq, concat('later ', seq), seq FROM seq_1_to_3000`);
    // Alters the table under load, so that the binlog has rows of both shapes.
    if (this.#writes === 80)
      await this.#untilDone("ALTER TABLE orders ADD COLUMN extra varchar(9) DEFAULT 'none' AFTER id");
    const table = this.#writes > 50 && random.below(2) === 0 ? LATER : 'orders';
    const randomIdsSql = `(SELECT id FROM (SELECT id FROM ${table} ORDER BY md5(concat(id, '${random.below(1e9)}')) LIMIT 3) some)`;
    const next = this.#next;
    this.#next += 1000;
    const changes = [
      `INSERT INTO ${table} (id, customer, price, note, paid, share) SELECT seq, 'new €', seq / 7.0, repeat('y', 10 + 3000 * (seq % 2)), seq % 3 = 0, seq / 11 FROM seq_${next}_to_${next + 1 + random.below(20)}`,
      `UPDATE ${table} SET price = price + 0.01, at = now(6) WHERE id IN ${randomIdsSql}`,
      `DELETE FROM ${table} WHERE id IN ${randomIdsSql}`,
      `UPDATE ${table} SET id = id + 500 WHERE id < 1000000000 ORDER BY id DESC LIMIT 1`,
    ];
    if (random.below(20) === 0) {
      const id = 2_000_000_000 + this.#writes;
      await this.#query(`INSERT INTO orders (id, customer) VALUES (${id}, '${REFUSED}')`).catch(() => undefined);
    }
    // Rows of the initial snapshot may be read twice if a worker dies during it.
    this.#isFollowed ||= this.#archive.values('my.visits').length > 0;
    const visits = `INSERT INTO visits (page) SELECT seq FROM seq_1_to_${1 + random.below(30)}`;
    const chosen = Array.from({ length: 1 + random.below(3) }, () => changes[random.below(changes.length)]);
    if (this.#isFollowed) chosen.push(visits, visits);
    // The server may be down. A failed change is not expected in the copy either.
    await this.#query(`BEGIN; ${chosen.join('; ')}; ${random.below(10) === 0 ? 'ROLLBACK' : 'COMMIT'}`).catch(
      () => undefined,
    );
  }

  async #untilDone(text: string): Promise<void> {
    for (;;) {
      const error = await this.#query(text).then(
        () => undefined,
        (thrown: Error) => thrown,
      );
      if (error === undefined || /already exists|Duplicate column/.test(error.message)) return;
      await sleep(100);
    }
  }

  async arrived(): Promise<string | undefined> {
    const rows = await this.#query('SELECT max(at) AS digest FROM copy.`my.orders`', 'reader').catch(() => []);
    return rows[0]?.digest === undefined || rows[0].digest === null ? undefined : String(rows[0].digest);
  }

  async difference(): Promise<string | undefined> {
    const results: string[] = [];
    for (const table of this.#writes >= 50 ? ['orders', LATER] : ['orders']) {
      const [source, copy] = [await this.#digest(table), await this.#digest(`copy.\`my.${table}\``)];
      if (source !== copy) results.push(`${table} has ${source}, its copy ${copy}`);
    }
    const visits = await this.#query('SELECT id AS digest FROM visits').catch(() => []);
    const filed = this.#archive.values('my.visits') as readonly { readonly id: number }[];
    const difference = compare(
      visits.map(({ digest }) => String(digest)),
      filed.map(({ id }) => String(id)),
    );
    if (difference !== undefined) results.push(`visits: ${difference}`);
    return results.length === 0 ? undefined : results.join('; ');
  }

  async #digest(table: string): Promise<string> {
    const columns = 'id, customer, price, md5(note), paid, data, at, day, share';
    const rows = await this.#query(
      `SELECT concat(count(*), ' rows ', sum(conv(left(md5(concat_ws('|', ${columns}, isnull(note), isnull(data), isnull(day))), 12), 16, 10))) AS digest FROM ${table} WHERE customer <> '${REFUSED}'`,
    ).catch((error: Error) => [{ digest: `no response for ${table}: ${error.message}` }]);
    return String(rows[0]?.digest ?? `no rows in ${table}`);
  }

  async #query(text: string, by: 'writer' | 'reader' = 'writer'): Promise<{ readonly digest?: unknown }[]> {
    const client = this.#clients[by] ?? (await this.server.connect());
    if (this.#clients[by] === undefined) {
      client.on('error', () => delete this.#clients[by]);
      this.#clients[by] = client;
    }
    try {
      return (await client.query<(RowDataPacket & { readonly digest?: unknown })[]>(text))[0];
    } catch (error) {
      // Otherwise all that follows would fail too.
      await client.query('ROLLBACK').catch(() => delete this.#clients[by]);
      throw error;
    }
  }

  async close(): Promise<void> {
    for (const client of Object.values(this.#clients)) await client.end();
  }
}
