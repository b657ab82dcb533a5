/**
 * `npm run suite -- from-kafka`: a cluster of Apache Kafka is moved to this one while it is written to, by the steps of
 * docs/from-kafka.md. Records, their offsets and the positions of groups must be the same at both ends, whatever Kafka's own
 * clients wrote: every compression, transactions, tombstones, compacted and deleted records.
 *
 * Needs Java, Maven and Go for the peers (test/bench/kafka/peers.ts). Exit: 0 all is the same, 1 it is not.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { installPeers } from '../../bench/kafka/peers.js';
import { Move } from './move.js';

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

void main().then((code) => process.exit(code));
