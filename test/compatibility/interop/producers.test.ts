/**
 * The Java and Rust producers write every line once, and their group members read a record above gRPC's default limit.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { BarnabasClient } from '@barnabas/client';
import { appendBatch, compressedBatch } from '../../support/compressed-record.js';
import { example, leftOut } from '../../support/examples.js';
import { reservePort } from '../../support/ports.js';
import { Server } from '../../support/server.js';
import { waitFor } from '../../support/until.js';

const BUILD_MS = 900_000;
/** More than one batch. */
const LINES = Array.from({ length: 2_000 }, (_, n) => `line-${n}`.padEnd(600));

for (const language of ['java', 'rust'] as const) {
  const problem = leftOut(language);
  (problem === undefined ? test : test.skip)(
    `${language}: ${problem ?? 'produces past a dead gateway, and consumes'}`,
    async () => {
      const dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-producers-'));
      const [producer, group] = [await example(language, 'producer'), await example(language, 'group')];
      const server = await Server.start({ dataDir, set: { 'offsets.topic.num.partitions': 1 } });
      const client = new BarnabasClient({ bootstrap: server.bootstrap });
      const addresses = `127.0.0.1:${await reservePort()},${server.bootstrap}`;
      const member = spawn(group.command, [...group.args, addresses, 'g', 'lines'], {
        stdio: ['ignore', 'pipe', 'ignore'],
      });
      try {
        const seen: string[] = [];
        createInterface({ input: member.stdout }).on(
          'line',
          (line) => /^\d/.test(line) && seen.push(line.split(' ', 3)[2] ?? ''),
        );
        await client.admin().createTopics([{ name: 'lines', partitions: 1 }]);
        await appendBatch(client, server.bootstrap, 'lines', compressedBatch('large', 5_000_000));
        const writer = spawn(producer.command, [...producer.args, addresses, 'lines'], {
          stdio: ['pipe', 'ignore', 'ignore'],
        });
        writer.stdin.end(LINES.join('\n'));
        expect(await once(writer, 'exit')).toEqual([0, null]);
        await waitFor('every line', () => seen.length > LINES.length);
        expect(seen).toEqual(['large', ...LINES.map((line) => line.trim())]);
      } finally {
        member.kill('SIGKILL');
        await client.close(0);
        await server.stop();
        fs.rmSync(dataDir, { recursive: true, force: true });
      }
    },
    BUILD_MS,
  );
}
