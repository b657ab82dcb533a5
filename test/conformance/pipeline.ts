/**
 * Runs examples/clients/python/pipeline.py behind HAProxy while both gateways restart, one after the other. Every
 * order must be billed exactly once and mailed, and the program must have at most 40 lines.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { BarnabasClient } from '@barnabas/client';
import { ProcessCluster } from '../support/process-cluster.js';
import { endWith, withDataDirectory } from '../support/suite-helpers.js';
import { repository } from '../support/node-process.js';
import { verify } from './checker.js';
import { waitFor } from './driver.js';
import { follow } from './library-run.js';
import { startProxy } from './proxies.js';
import { python } from './toolchains.js';

const SCRIPT = path.join(repository, 'examples', 'clients', 'python', 'pipeline.py');
const MAX_LINES = 40;
// As in the script.
const [ORDERS, CUSTOMERS, PARTITIONS] = [600, 7, 3];

async function main(directory: string): Promise<number> {
  const lines = fs.readFileSync(SCRIPT, 'utf8').trimEnd().split('\n').length;
  assert(lines <= MAX_LINES, `${SCRIPT} has ${lines} lines`);
  const interpreter = await python();
  const exits: string[] = [];
  const cluster = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 1, gateways: 2 },
    dataDir: directory,
    logLevel: 'info',
    isDirect: true,
    set: {},
    onUnexpectedExit: (node, how) => exits.push(`${node.name} ${how}`),
  });
  const proxy = await startProxy('haproxy', directory, cluster.bootstrap);
  const observer = new BarnabasClient({ bootstrap: cluster.of('broker').map(({ address }) => address) });
  const env = { ...process.env, BARNABAS_BOOTSTRAP: proxy.address };
  const child = spawn(interpreter, [SCRIPT], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  const mailed: number[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => mailed.push(Number(line.split(' ')[1])));
  const untilMailed = (count: number) =>
    waitFor(`${count} mailed bills`, () => {
      assert.equal(child.exitCode, null, 'the pipeline has exited');
      return new Set(mailed).size >= count;
    });
  try {
    await untilMailed(1);
    const [orders = [], bills = []] = await Promise.all(
      ['orders', 'bills'].map((topic) => follow(observer, topic, PARTITIONS)),
    );
    for (const gateway of cluster.of('gateway')) {
      console.log(`restarting ${gateway.name} after ${new Set(mailed).size} of ${ORDERS} bills`);
      await cluster.stop(gateway);
      await cluster.startNode(gateway);
    }
    await untilMailed(ORDERS);
    child.kill('SIGTERM');
    assert.deepEqual(await exited, [0, null]);
    await waitFor('the topics to be read', () => orders.length >= ORDERS && bills.length >= ORDERS);
    for (const [what, values] of Object.entries({ orders, bills })) {
      const numbers = values.map((value) => (JSON.parse(value) as { number: number }).number);
      verify(what, numbers, { sent: ORDERS, exactlyOnceWithKeys: CUSTOMERS });
    }
    verify('mail', mailed, { sent: ORDERS });
    assert.deepEqual(exits, []);
    console.log(`ok      ${lines} lines of Python billed ${ORDERS} orders exactly once, and mailed ${mailed.length}`);
    return 0;
  } finally {
    child.kill('SIGKILL');
    proxy.stop();
    await observer.close(0);
    await cluster.close();
  }
}

endWith(() => withDataDirectory(undefined, 'pipeline', main));
