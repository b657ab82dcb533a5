/**
 * `npm run sql -- [--queries 3000] [--seed 1] [--kills 5] [--show 20]`: runs every expression form and random
 * statements in Barnabas and PostgreSQL, in several time zones, and compares the rows. Then real data tools read a
 * topic (`--no-tools` skips them). Finally, a table that is maintained across kills is compared with a one-off query.
 * Installs PostgreSQL from Debian's packages if necessary. Exits with status 1 on any difference.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { Client } from 'pg';
import { reservePort } from '../../support/ports.js';
import { PostgresServer } from '../../faults/connectors/postgres-server.js';
import { Server } from '../../support/server.js';
import { endWith, positive } from '../../support/suite-helpers.js';
import { isMetInTime } from '../../support/until.js';
import { checkDataTools } from './data-tools.js';
import { compareWithPostgres } from './postgres-comparison.js';
import type { Comparison } from './postgres-comparison.js';

const CLICKS = 2_000;
const USERS = 50;

type Row = Readonly<Record<string, unknown>>;

const { values } = parseArgs({
  options: {
    queries: { type: 'string' },
    seed: { type: 'string' },
    kills: { type: 'string' },
    show: { type: 'string' },
    'no-tools': { type: 'boolean' },
  },
});
const queries = positive(values.queries ?? 3_000, 'queries');
const seed = Number(values.seed ?? 1);
const kills = Number(values.kills ?? 5);
const shown = Number(values.show ?? 20);

async function rowsOf(client: BarnabasClient, sql: string): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for await (const row of client.sql<Row>(sql)) rows.push(row);
  return rows;
}

const sortRows = (rows: readonly Row[]): readonly string[] => rows.map((row) => JSON.stringify(row)).sort();

async function checkTableAcrossKills(directory: string): Promise<readonly string[]> {
  const dataDir = path.join(directory, 'kept');
  let server = await Server.start({ dataDir });
  const { ports } = server;
  const client = new BarnabasClient({ bootstrap: server.bootstrap });
  try {
    await client.admin().createTopics([{ name: 'clicks', partitions: 4 }]);
    await rowsOf(
      client,
      `CREATE STREAM clicks (user VARCHAR, ms BIGINT);
      CREATE TABLE totals AS SELECT user, count(*) AS n, sum(ms) AS ms FROM clicks GROUP BY user`,
    );
    const producer = client.producer();
    for (let part = 0; part <= kills; part++) {
      const sent = Array.from({ length: CLICKS }, (_, index) =>
        producer.send({ topic: 'clicks', value: JSON.stringify({ user: `u${index % USERS}`, ms: index }) }),
      );
      await Promise.all(sent);
      if (part === kills) break;
      await server.kill();
      server = await Server.start({ dataDir, ports });
    }
    const expectedRows = sortRows(
      await rowsOf(client, 'SELECT user, count(*) AS n, sum(ms) AS ms FROM clicks GROUP BY user'),
    );
    let rows: readonly string[] = [];
    const isEqual = async (): Promise<boolean> => {
      rows = sortRows(await rowsOf(client, 'SELECT user, n, ms FROM totals'));
      return rows.join() === expectedRows.join();
    };
    if (await isMetInTime(isEqual, { intervalMs: 500, progress: () => rows.join() })) return [];
    return [`the materialized table has ${rows[0] ?? 'no rows'}, and should have ${expectedRows[0] ?? 'none'}`];
  } finally {
    await client.close(1_000);
    await server.stop();
  }
}

async function main(): Promise<number> {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-sql-'));
  const port = await reservePort();
  const [server, postgres] = await Promise.all([
    Server.start({ dataDir: path.join(directory, 'random'), set: { 'postgres.listener': `127.0.0.1:${port}` } }),
    PostgresServer.start(),
  ]);
  const barnabas = new BarnabasClient({ bootstrap: server.bootstrap });
  const clients = [new Client({ host: '127.0.0.1', port, user: 'test' }), new Client(postgres.url)] as const;
  let comparison: Comparison;
  let doToolsWork: boolean;
  try {
    const [own, other] = clients;
    await Promise.all(clients.map((client) => client.connect()));
    comparison = await compareWithPostgres({ seed, queries }, { barnabas, own, postgres: other });
    doToolsWork = values['no-tools'] === true || (await checkDataTools(barnabas, port));
  } finally {
    await Promise.all(clients.map((client) => client.end()));
    await barnabas.close(1_000);
    await Promise.all([server.stop(), postgres.stop()]);
  }
  const { compared, differences } = comparison;
  console.log(`${compared} statements (seed ${seed}): ${differences.length} differ from PostgreSQL`);
  for (const difference of differences.slice(0, shown)) console.log(difference);
  if (kills === 0) return differences.length === 0 && doToolsWork ? 0 : 1;
  const kept = await checkTableAcrossKills(directory);
  console.log(`${kept.length === 0 ? 'good' : 'BAD '} a kept table after ${kills} kills of its node`);
  for (const problem of kept) console.log(problem);
  fs.rmSync(directory, { recursive: true });
  return differences.length + kept.length === 0 && doToolsWork ? 0 : 1;
}

endWith(main);
