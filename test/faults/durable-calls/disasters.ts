/**
 * A cluster with waiting calls is lost. Its standby must deliver nothing until it is promoted. The standby, and a cluster
 * that is restored from a backup, must then deliver exactly the waiting calls, and serve new ones.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { link } from '../../support/mirrors.js';
import { reservePort } from '../../support/ports.js';
import { Server } from '../../support/server.js';
import { until, waitForEnd } from '../../support/until.js';
import { check } from './checker.js';
import { goProgram, Running } from './programs.js';
import { barnabas, depthOf, register, report, untilDelivered, untilState } from './service.js';

/** Longer than the interval at which a gateway checks a target that is down. */
const QUIET_MS = 3_000;

interface Site {
  readonly node: Server;
  readonly client: BarnabasClient;
}

export async function runDisasters(dataDir: string): Promise<boolean> {
  const go = goProgram();
  const target = `127.0.0.1:${await reservePort()}`;
  const backup = path.join(dataDir, 'backup');
  const problems: string[] = [];
  let arrived: string[] = [];
  const startServer = () => new Running([go, 'server', target], (line) => arrived.push(line));
  const start = async (name: string): Promise<Site> => {
    const node = await Server.start({ dataDir: path.join(dataDir, name), set: { 'num.partitions': 3 } });
    return { node, client: new BarnabasClient({ bootstrap: node.bootstrap }) };
  };
  const lose = ({ node, client }: Site) => client.close(0).then(() => node.kill());
  /** The fifth call of a customer can have a response, so fewer calls complete without a server. */
  const call = async ({ node }: Site, prefix: string, calls: number): Promise<string[]> => {
    const lines: string[] = [];
    const caller = new Running([go, 'client', node.bootstrap, '8', `${calls}`, prefix], (line) => lines.push(line));
    await waitForEnd(`the calls of "${prefix}"`, caller.ended, { timeoutMs: 60_000 });
    return lines;
  };

  const primary = await start('primary');
  await register(primary.node.bootstrap, target);
  let server = startServer();
  await call(primary, 'delivered', 10);
  await untilDelivered(primary.client, () => arrived.length);
  await server.kill();
  const waiting = await call(primary, 'waiting', 4);
  await barnabas(primary.node.bootstrap, 'backup', 'create', backup);

  const checkRecovery = async (name: string, site: Site): Promise<void> => {
    await untilState(site.client, 'RUNNING');
    const acknowledged = [...waiting, ...(await call(site, 'new', 10))];
    await untilDelivered(site.client, () => arrived.length);
    await server.kill();
    await lose(site);
    const { anomalies, duplicates } = check({ acknowledged, arrived, storedIds: [], deadLetters: [] });
    const repeated = arrived.filter((line) => line.includes(' delivered-')).length;
    if (repeated > 0) problems.push(`${name}: ${repeated} calls that had been delivered were delivered again`);
    if (duplicates > 0) problems.push(`${name}: ${duplicates} calls were delivered twice`);
    problems.push(...anomalies.map((anomaly) => `${name}: ${anomaly}`));
    console.log(`${name}: ${waiting.length} waiting calls, ${arrived.length} deliveries, ${duplicates} duplicates`);
  };

  const standby = await start('standby');
  await link(standby.client, 'primary', primary.node.bootstrap, { topics: '.*' });
  await untilState(standby.client, 'STANDBY');
  await until(async () => (await depthOf(standby.client)) === waiting.length, "the standby to have the queue's state");
  await lose(primary);
  arrived = [];
  server = startServer();
  await sleep(QUIET_MS);
  if (arrived.length > 0) problems.push(`the standby delivered ${arrived.length} calls before its promotion`);
  await standby.client.admin().alterMirrors('primary', 'promote');
  await checkRecovery('standby', standby);

  arrived = [];
  server = startServer();
  const restored = await start('restored');
  await barnabas(restored.node.bootstrap, 'backup', 'restore', backup);
  await checkRecovery('restored cluster', restored);
  return report(problems);
}
