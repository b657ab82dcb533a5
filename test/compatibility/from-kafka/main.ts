/**
 * `npm run suite -- from-kafka`: migrates a live Apache Kafka cluster to Barnabas, following docs/from-kafka.md.
 * Records, offsets and committed group offsets must match on both sides for everything that Kafka's clients wrote:
 * every compression codec, transactions, tombstones, and compacted and deleted records.
 *
 * Needs Java, Maven and Go (test/bench/kafka/external-dependencies.ts). Exits with status 1 if the clusters differ.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { installPeers } from '../../bench/kafka/external-dependencies.js';
import { endWith } from '../../support/suite-helpers.js';
import { Move } from './migration.js';

async function main(): Promise<number> {
  installPeers();
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-from-kafka-'));
  const move = new Move(directory);
  const problems = await move.run();
  for (const problem of problems) console.log(`BAD: ${problem}`);
  console.log(problems.length === 0 ? 'GOOD' : `see ${directory}`);
  if (problems.length === 0) fs.rmSync(directory, { recursive: true, force: true });
  return problems.length === 0 ? 0 : 1;
}

endWith(main);
