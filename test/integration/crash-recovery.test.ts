/** A short version of `npm run suite -- crash`: three kills during an acks=all produce lose nothing. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { check } from '../faults/crash/checker';
import { readAll, Workload } from '../faults/crash/workload';
import { Server } from '../support/server';

const KILLS = 3;
const SET = { 'num.partitions': 2, 'log.segment.bytes': 1024 * 1024 };

let dataDir: string;
let server: Server;
beforeEach(() => {
  dataDir = mkdtempSync(path.join(tmpdir(), 'barnabas-kill-'));
});
afterEach(async () => {
  await server?.kill();
  rmSync(dataDir, { recursive: true, force: true });
});

test('every acknowledged record survives kill -9, in order and without duplicates', async () => {
  server = await Server.start({ dataDir, set: SET });
  const options = { bootstrap: server.bootstrap, topic: 'killed', partitions: 2, producers: 2 };
  const workload = new Workload(options);
  workload.start();
  for (let kill = 1; kill <= KILLS; kill++) {
    // The producers keep sending while the process is killed.
    await workload.progress(300 * kill);
    const { ports } = server;
    const acknowledged = workload.acknowledged.slice();
    await server.kill();
    server = await Server.start({ dataDir, ports, set: SET });
    // Reads the log first, so that the list of sent records covers everything in it.
    const found = await readAll(options);
    expect(found.length).toBeGreaterThanOrEqual(acknowledged.length);
    expect(check({ sent: workload.sent, acknowledged, found })).toEqual([]);
  }
  await workload.finish();
  expect(workload.failures).toEqual([]);
  const { sent, acknowledged } = workload;
  expect(acknowledged.length).toBe(sent.length);
  expect(check({ sent, acknowledged, found: await readAll(options) })).toEqual([]);
  expect(await server.stop()).toBe(0);
}, 120_000);
