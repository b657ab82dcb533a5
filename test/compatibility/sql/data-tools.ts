/** Runs data_tools.py, in which real data tools read a topic with their default settings. Installs them from PyPI. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { BarnabasClient } from '@barnabas/client';

const PACKAGES = [
  'adbc-driver-postgresql==1.13.0',
  'asyncpg==0.32.0',
  'connectorx==0.4.6',
  'duckdb==1.5.5',
  'duckdb-extension-postgres-scanner==1.5.5',
  'psycopg[binary]==3.3.11',
  'pyarrow==27.0.0',
  'SQLAlchemy==2.1.10',
];
const ROWS = 3_000;
const TIMEOUT_MS = 900_000;

const run = (command: string, ...args: readonly string[]) =>
  promisify(execFile)(command, args, { timeout: TIMEOUT_MS });

async function installedPython(): Promise<string> {
  const directory = path.resolve('node_modules/.cache/data-tools');
  const [python, marker] = [path.join(directory, 'bin/python'), path.join(directory, 'installed')];
  if (fs.existsSync(marker) && fs.readFileSync(marker, 'utf8') === PACKAGES.join()) return python;
  await run('python3', '-m', 'venv', directory);
  await run(python, '-m', 'pip', 'install', '--quiet', '--no-compile', ...PACKAGES);
  fs.writeFileSync(marker, PACKAGES.join());
  return python;
}

/** Prints a line for each tool, and returns whether all of them read the right rows. */
export async function checkDataTools(client: BarnabasClient, port: number): Promise<boolean> {
  await client.admin().createTopics([{ name: 'sales', partitions: 2 }]);
  const producer = client.producer();
  const saleOf = (id: number) => ({
    id,
    price: id < 40 ? 0.75 : 2,
    city: id % 3 === 0 ? null : 'Zürich',
    paid: id % 2 === 0,
    at: new Date(Date.UTC(2026, 2, 8, id)).toISOString(),
    tags: ['a', `t${id}`],
    meta: { kind: id % 2 === 0 ? 'web' : 'shop', sizes: [id, 7] },
  });
  await Promise.all(
    Array.from({ length: ROWS }, (_, id) => producer.send({ topic: 'sales', value: JSON.stringify(saleOf(id)) })),
  );
  for await (const _row of client.sql("CREATE STREAM timed (id BIGINT, at TIMESTAMP) WITH (topic='sales')"));
  const program = path.resolve('test/compatibility/sql/data_tools.py');
  try {
    console.log((await run(await installedPython(), program, String(port), String(ROWS))).stdout.trimEnd());
    return true;
  } catch (error) {
    console.log((error as { readonly stdout?: string }).stdout ?? '', (error as Error).message);
    return false;
  }
}
