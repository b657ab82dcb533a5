/**
 * Runs examples/clients/python/load.py while the program and PostgreSQL are killed in turn. The table must end up with
 * every order, and the program must have at most 15 lines. A lock on the table holds the program inside a batch, so
 * that each kill hits records that it has received and not stored.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { SchemaSerde } from '@barnabas/schemas';
import { Client } from 'pg';
import { PostgresServer } from '../faults/connectors/postgres-server.js';
import { endWith, withDataDirectory } from '../support/suite-helpers.js';
import { repository } from '../support/node-process.js';
import { Server } from '../support/server.js';
import { verify } from './checker.js';
import { waitFor } from './driver.js';
import { python } from './toolchains.js';

const SCRIPT = process.argv[2] ?? path.join(repository, 'examples', 'clients', 'python', 'load.py');
const MAX_LINES = 15;
const ORDERS_PER_ROUND = 700;
const FAULTS = ['program', 'database', 'program', 'database'] as const;
const SCHEMA = { type: 'object', properties: { id: { type: 'integer' }, item: { type: 'string' } } };

async function connect(url: string): Promise<Client> {
  const session = new Client(url);
  session.on('error', () => {}); // The server is killed on purpose.
  await session.connect();
  return session;
}

async function main(directory: string): Promise<number> {
  const lines = fs.readFileSync(SCRIPT, 'utf8').trimEnd().split('\n').length;
  assert(lines <= MAX_LINES, `${SCRIPT} has ${lines} lines`);
  const interpreter = await python();
  const set = { 'offsets.topic.num.partitions': 1, 'group.consumer.heartbeat.interval.ms': 500 };
  const server = await Server.start({ dataDir: path.join(directory, 'node'), set });
  const postgres = await PostgresServer.start();
  const client = new BarnabasClient({ bootstrap: server.bootstrap });
  const env = { ...process.env, BARNABAS_BOOTSTRAP: server.bootstrap };
  let errors = '';
  const start = () => {
    const child = spawn(interpreter, [SCRIPT, postgres.url], { env, stdio: ['ignore', 'ignore', 'pipe'] });
    child.stderr.on('data', (data: Buffer) => (errors += String(data)));
    return { child, exited: once(child, 'exit') };
  };
  let session = await connect(postgres.url);
  const count = async (query: string) => Number((await session.query<{ count: string }>(query)).rows[0]?.count);
  let loader = start();
  try {
    await session.query('CREATE TABLE orders (id bigint PRIMARY KEY, item text)');
    await client.admin().createTopics([{ name: 'orders', partitions: 3 }]);
    await client
      .admin()
      .schemas()
      .register('orders-value', { type: 'JSON', text: JSON.stringify(SCHEMA) });
    const [writer, producer] = [await new SchemaSerde(client).writer('orders-value'), client.producer()];
    let sent = 0;
    const send = () =>
      Promise.all(
        Array.from({ length: ORDERS_PER_ROUND }, () =>
          producer.send({ topic: 'orders', key: String(sent), value: writer.encode({ id: sent++, item: 'tea' }) }),
        ),
      );
    const untilLoaded = () => waitFor(`${sent} rows`, async () => (await count('SELECT count(*) FROM orders')) >= sent);
    for (const fault of FAULTS) {
      await session.query('BEGIN; LOCK TABLE orders');
      await send();
      await waitFor(
        'a blocked batch',
        async () => (await count('SELECT count(*) FROM pg_locks WHERE NOT granted')) > 0,
      );
      if (fault === 'program') loader.child.kill('SIGKILL');
      else await postgres.crash();
      assert.notEqual((await loader.exited)[0], 0, 'the program must not report success');
      // The next process would otherwise wait for the session of a killed one to expire.
      await client.admin().removeGroupMembers('warehouse');
      await session.end();
      if (fault === 'database') await postgres.up();
      session = await connect(postgres.url);
      loader = start();
      await untilLoaded();
    }
    loader.child.kill('SIGTERM');
    assert.deepEqual(await loader.exited, [0, null]);
    const { rows } = await session.query<{ id: string }>('SELECT id FROM orders');
    verify(
      'the table',
      rows.map(({ id }) => Number(id)),
      { sent },
    );
    console.log(`ok      ${lines} lines of Python loaded ${sent} orders through ${FAULTS.length} kills`);
    return 0;
  } catch (error) {
    console.log(errors);
    throw error;
  } finally {
    loader.child.kill('SIGKILL');
    await session.end();
    await client.close(0);
    await Promise.all([postgres.stop(), server.stop()]);
  }
}

endWith(() => withDataDirectory(undefined, 'loader', main));
