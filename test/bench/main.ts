/**
 * `npm run bench`: measures the machine's upper bounds and Barnabas in a single run. Prints a table and writes JSON
 * (`--json FILE`, default bench.json in the temporary directory).
 *
 * `--only PART` measures one part. Some parts run only with this option.
 *
 * `--gib 10` transfers that many GiB per figure instead of half a GiB. `--short` transfers a tenth of the data.
 * `--smoke` transfers a hundredth and only verifies that the benchmark runs: its figures mean nothing. Figures are
 * ratios within a run, because a machine's absolute numbers drift.
 *
 * `--check` exits with status 1 if a goal is missed, and is never used in tests.
 *
 * Each part defines its own measurements, rows and goals.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { chosen, endWith } from '../support/suite-helpers.js';
import { benchCalls } from './calls-benchmarks.js';
import { benchConditions } from './conditional-append-benchmarks.js';
import { benchController } from './controller-benchmarks.js';
import { benchCores } from './cores-benchmarks.js';
import { benchGroups } from './groups-benchmarks.js';
import { benchJournal } from './journal-benchmarks.js';
import { benchKeyed } from './keyed-benchmarks.js';
import { benchLibraries } from './libraries-benchmarks.js';
import { benchLog } from './log-benchmarks.js';
import { MiB } from './measure.js';
import { benchDatacenters, benchMirrors } from './mirrors-benchmarks.js';
import { benchPartitions } from './partitions-benchmarks.js';
import { benchReplication } from './replication-benchmarks.js';
import { Rows } from './result-table.js';
import type { Bench } from './result-table.js';
import { benchScrape } from './scrape-benchmarks.js';
import { benchSql } from './sql-benchmarks.js';
import { benchTransactions } from './transactions-benchmarks.js';
import { benchAcls, benchSecurity } from './security-benchmarks.js';
import { benchTenants } from './tenants-benchmarks.js';

/** In the order in which they are measured. */
const PARTS: Readonly<Record<string, (bench: Bench) => Promise<void>>> = {
  keyed: benchKeyed,
  calls: benchCalls,
  libraries: benchLibraries,
  partitions: benchPartitions,
  log: benchLog,
  cores: benchCores,
  journal: benchJournal,
  controller: benchController,
  replication: benchReplication,
  groups: benchGroups,
  conditions: benchConditions,
  transactions: benchTransactions,
  mirrors: benchMirrors,
  datacenters: benchDatacenters,
  security: benchSecurity,
  acls: benchAcls,
  tenants: benchTenants,
  scrape: benchScrape,
  sql: benchSql,
};
/** These need Go, or start clusters or databases of their own, and are measured only where `--only` names them. */
const OPTIONAL_PARTS: ReadonlySet<string> = new Set([
  'keyed',
  'calls',
  'libraries',
  'partitions',
  'cores',
  'journal',
  'transactions',
  'mirrors',
  'datacenters',
  'security',
  'acls',
  'tenants',
  'sql',
]);

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      short: { type: 'boolean' },
      smoke: { type: 'boolean' },
      check: { type: 'boolean' },
      json: { type: 'string' },
      only: { type: 'string' },
      gib: { type: 'string', default: '0.5' },
    },
  });
  const only = values.only === undefined ? undefined : chosen(values.only, Object.keys(PARTS), 'part');
  const scale = values.smoke === true ? 0.01 : values.short === true ? 0.1 : 1;
  const rows = new Rows();
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-bench-'));
  try {
    for (const [name, part] of Object.entries(PARTS)) {
      if (only === undefined ? OPTIONAL_PARTS.has(name) : !only.includes(name)) continue;
      await part({ rows, directory, bytes: Number(values.gib) * 1024 * MiB * scale, scale });
    }
  } finally {
    fs.rmSync(directory, { recursive: true, force: true });
  }
  rows.report(values.json ?? path.join(os.tmpdir(), 'bench.json'));
  return values.check === true && rows.missesGoals ? 1 : 0;
}

endWith(main);
