// Runs a DuckDB query on the archived Parquet files. DuckDB is not a dependency of Barnabas: the first report installs
// it from npm into the repository's .cache directory.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';

const PACKAGE = '@duckdb/node-api';
const VERSION = '1.5.6-r.1';

interface DuckDb {
  readonly DuckDBInstance: {
    create(file: string): Promise<{ connect(): Promise<Connection> }>;
  };
}
interface Connection {
  runAndReadAll(sql: string): Promise<{ getRowObjectsJson(): Record<string, unknown>[] }>;
  closeSync(): void;
}

function duckDb(folder: string): DuckDb {
  const manifest = path.join(folder, 'package.json');
  if (!fs.existsSync(path.join(folder, 'node_modules', PACKAGE))) {
    fs.mkdirSync(folder, { recursive: true });
    fs.writeFileSync(manifest, '{ "private": true }\n');
    execFileSync('npm', ['install', '--no-audit', '--no-fund', '--loglevel=error', `${PACKAGE}@${VERSION}`], {
      cwd: folder,
      stdio: ['ignore', 'ignore', 'inherit'],
    });
  }
  return createRequire(manifest)(PACKAGE) as DuckDb;
}

/** For each product: the number of visitors, the number of buyers, and the conversion rate. */
export const SALES = `
  SELECT replace(page, '/products/', '') AS product,
         count(DISTINCT visitor) AS visitors,
         count(DISTINCT visitor) FILTER (type = 'click') AS buyers,
         round(100 * buyers / visitors) AS percent
  FROM read_parquet(['ARCHIVE/page-views/**/*.parquet', 'ARCHIVE/clicks/**/*.parquet'], union_by_name = true)
  WHERE page LIKE '/products/%'
  GROUP BY ALL ORDER BY buyers DESC, product`;

export async function report(archive: string, sql: string, installDir: string): Promise<Record<string, unknown>[]> {
  const instance = await duckDb(installDir).DuckDBInstance.create(':memory:');
  const connection = await instance.connect();
  try {
    return (
      await connection.runAndReadAll(sql.replaceAll('ARCHIVE', archive.replaceAll("'", "''")))
    ).getRowObjectsJson();
  } finally {
    connection.closeSync();
  }
}
