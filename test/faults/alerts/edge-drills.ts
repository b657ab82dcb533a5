/** Alert drills for authentication, connections, tiered storage and connectors. */
import fs from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { expectText } from './cluster-drills.js';
import type { Drill } from './drill.js';
import type { Stage } from './stage.js';

const EVERY_MS = 200;
const MOST_CONNECTIONS = 5;

/** Calls `again` until the drill is over. */
function keepDoing(stage: Stage, again: () => Promise<unknown>): void {
  let isOver = false;
  stage.afterwards(() => (isOver = true));
  void (async () => {
    for (; !isOver; await sleep(EVERY_MS)) await again().catch(() => undefined);
  })();
}

/** Authenticates with a new client. */
async function logIn(stage: Stage): Promise<void> {
  const client = new BarnabasClient({
    bootstrap: `127.0.0.1:${stage.grpcPort('g2')}`,
    route: 'bootstrap',
    defaultApiTimeoutMs: 2_000,
    security: { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.username': 'ann', 'sasl.password': 'right' },
  });
  await client
    .admin()
    .listTopics()
    .finally(() => client.close(0));
}

const remoteDirectory = (stage: Stage) => path.join(stage.directory, 'remote');
const blockedDirectory = (stage: Stage) => path.join(stage.directory, 'archive');

export const edgeDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasLoginsFailing'],
    fault: 'a program has an old password',
    breakIt: async (stage) => {
      await stage.run('barnabas users set ann', false, 'another\n');
      await stage.restart('g2', {
        set: {
          'gateway.listeners': `GATE://127.0.0.1:${stage.grpcPort('g2')}`,
          'listener.security.protocol.map': 'GATE:SASL_PLAINTEXT',
        },
      });
      keepDoing(stage, () => logIn(stage));
    },
    cure: async (stage, page) => {
      expectText(fs.readFileSync(path.join(stage.directory, 'logs', 'gateway-2.log'), 'utf8'), '"user":"ann"');
      await page.runWith('right\n', 'barnabas users set USER', { USER: 'ann' });
      await logIn(stage);
    },
  },
  {
    alerts: ['BarnabasConnectionsRefused'],
    fault: 'a program opens a connection for each of its calls',
    breakIt: async (stage) => {
      await stage.restart('g2', { set: { 'max.connections.per.ip': MOST_CONNECTIONS } });
      const open = () => connect(stage.grpcPort('g2'), '127.0.0.1').on('error', () => {});
      const held = Array.from({ length: MOST_CONNECTIONS }, open);
      stage.afterwards(() => held.forEach((socket) => socket.destroy()));
      keepDoing(stage, async () => {
        const one = open();
        one.setTimeout(EVERY_MS, () => one.destroy());
      });
    },
    cure: async (stage) => {
      expectText(fs.readFileSync(path.join(stage.directory, 'logs', 'gateway-2.log'), 'utf8'), 'too many connections');
      await stage.restart('g2', { set: { 'max.connections.per.ip': 10_000 } });
    },
  },
  {
    alerts: ['BarnabasRemoteStoreFailing', 'BarnabasCleanupStalled'],
    fault: 'the remote store is away',
    breakIt: async (stage) => {
      fs.mkdirSync(remoteDirectory(stage));
      const set = {
        'remote.log.storage.location': remoteDirectory(stage),
        'remote.log.manager.task.interval.ms': 1_000,
      };
      await stage.restart('b1', { set });
      const configs = { 'remote.storage.enable': 'true', 'segment.ms': '1000', 'min.insync.replicas': '1' };
      await stage.client.admin().createTopics([{ name: 'visits', assignments: [[1]], configs }]);
      fs.renameSync(remoteDirectory(stage), `${remoteDirectory(stage)}.away`);
      fs.writeFileSync(remoteDirectory(stage), 'no folder');
      stage.write('visits');
    },
    cure: async (stage, page) => {
      expectText(await page.run('barnabas cluster health', {}, true), 'tiering is stalled');
      expectText(
        fs.readFileSync(path.join(stage.directory, 'logs', 'broker-1.log'), 'utf8'),
        'Failed to move segments',
      );
      fs.rmSync(remoteDirectory(stage));
      fs.renameSync(`${remoteDirectory(stage)}.away`, remoteDirectory(stage));
    },
  },
  {
    alerts: ['BarnabasConnectorFailed'],
    fault: 'a connector cannot write its files',
    breakIt: async (stage) => {
      await stage.client.admin().createTopics([{ name: 'invoices-out', partitions: 1 }]);
      await stage.client.producer().send({ topic: 'invoices-out', value: '{"total":7}' });
      fs.writeFileSync(blockedDirectory(stage), 'no folder');
      await stage.startWorker();
      const keys = {
        'connector.class': 'FileSinkConnector',
        topics: 'invoices-out',
        directory: blockedDirectory(stage),
        'flush.size': 1,
        'value.converter': 'JsonConverter',
        'value.converter.schemas.enable': false,
      };
      const set = Object.entries(keys).map(([key, value]) => `--set ${key}=${value}`);
      await stage.run(`barnabas connect create archive ${set.join(' ')}`);
    },
    cure: async (stage, page) => {
      const names = { CONNECTOR: 'archive' };
      // The worker retries automatically, so the task may run briefly.
      while (!(await page.run('barnabas connect status CONNECTOR', names)).includes('FAILED')) await sleep(EVERY_MS);
      fs.rmSync(blockedDirectory(stage));
      await page.run('barnabas connect restart CONNECTOR', names);
    },
  },
];
