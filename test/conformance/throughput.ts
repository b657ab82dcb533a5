/**
 * Measures the Go and Python libraries against one node with all roles: a program sends keyed records of 1 KiB one at
 * a time while a reader follows the topic. The arguments are partition counts (default: 1 100). Use a quiet machine.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { endWith, withDataDirectory } from '../support/suite-helpers.js';
import { Server } from '../support/server.js';
import { goProgram, python, PYTHON_CLIENT } from './toolchains.js';

const run = promisify(execFile);

async function main(directory: string): Promise<number> {
  const counts = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [1, 100];
  const programs = {
    go: [await goProgram('throughput')],
    python: [await python(), path.join(PYTHON_CLIENT, 'bench', 'throughput.py')],
  };
  for (const [library, [command = '', ...args]] of Object.entries(programs)) {
    for (const partitions of counts) {
      const dataDir = path.join(directory, `${library}-${partitions}`);
      const server = await Server.start({ dataDir });
      const client = new BarnabasClient({ bootstrap: server.bootstrap });
      await client.admin().createTopics([{ name: 'load', partitions }]);
      await client.close();
      const { stdout } = await run(command, [...args, server.bootstrap, 'load']);
      console.log(`${library} partitions=${partitions} ${stdout.trim()}`);
      await server.stop();
      fs.rmSync(dataDir, { recursive: true });
    }
  }
  return 0;
}

endWith(() => withDataDirectory(undefined, 'throughput', main));
