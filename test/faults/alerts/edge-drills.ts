/** Alert drills for authentication, connections, tiered storage, connectors and push delivery. */
import fs from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { HttpReceiver } from '../../support/push-targets.js';
import { until } from '../../support/until.js';
import { expectText } from './cluster-drills.js';
import type { Drill } from './drill.js';
import type { DrillCluster } from './drill-cluster.js';

const EVERY_MS = 200;
const MAX_CONNECTIONS = 5;

/** Calls `again` until the drill is over. */
function repeatUntilDone(drillCluster: DrillCluster, again: () => Promise<unknown>): void {
  let isDone = false;
  drillCluster.afterwards(() => (isDone = true));
  void (async () => {
    for (; !isDone; await sleep(EVERY_MS)) await again().catch(() => undefined);
  })();
}

/** Authenticates with a new client. */
async function logIn(drillCluster: DrillCluster): Promise<void> {
  const client = new BarnabasClient({
    bootstrap: `127.0.0.1:${drillCluster.grpcPort('g2')}`,
    route: 'bootstrap',
    defaultApiTimeoutMs: 2_000,
    security: { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.username': 'ann', 'sasl.password': 'right' },
  });
  await client
    .admin()
    .listTopics()
    .finally(() => client.close(0));
}

const remoteDirectory = (drillCluster: DrillCluster) => path.join(drillCluster.directory, 'remote');
const blockedDirectory = (drillCluster: DrillCluster) => path.join(drillCluster.directory, 'archive');

let pushTarget: HttpReceiver;

export const edgeDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasLoginsFailing'],
    fault: 'a program has an old password',
    inject: async (drillCluster) => {
      await drillCluster.run('barnabas users set ann', false, 'another\n');
      await drillCluster.restart('g2', {
        set: {
          'gateway.listeners': `GATE://127.0.0.1:${drillCluster.grpcPort('g2')}`,
          'listener.security.protocol.map': 'GATE:SASL_PLAINTEXT',
        },
      });
      repeatUntilDone(drillCluster, () => logIn(drillCluster));
    },
    remedy: async (drillCluster, runbook) => {
      expectText(fs.readFileSync(path.join(drillCluster.directory, 'logs', 'gateway-2.log'), 'utf8'), '"user":"ann"');
      await runbook.runWith('right\n', 'barnabas users set USER', { USER: 'ann' });
      await logIn(drillCluster);
    },
  },
  {
    alerts: ['BarnabasConnectionsRefused'],
    fault: 'a program opens a connection for each of its calls',
    inject: async (drillCluster) => {
      await drillCluster.restart('g2', { set: { 'max.connections.per.ip': MAX_CONNECTIONS } });
      const open = () => connect(drillCluster.grpcPort('g2'), '127.0.0.1').on('error', () => {});
      const connections = Array.from({ length: MAX_CONNECTIONS }, open);
      drillCluster.afterwards(() => connections.forEach((socket) => socket.destroy()));
      repeatUntilDone(drillCluster, async () => {
        const firstMember = open();
        firstMember.setTimeout(EVERY_MS, () => firstMember.destroy());
      });
    },
    remedy: async (drillCluster) => {
      expectText(
        fs.readFileSync(path.join(drillCluster.directory, 'logs', 'gateway-2.log'), 'utf8'),
        'too many connections',
      );
      await drillCluster.restart('g2', { set: { 'max.connections.per.ip': 10_000 } });
    },
  },
  {
    alerts: ['BarnabasRemoteStoreFailing', 'BarnabasCleanupStalled'],
    fault: 'the remote store is away',
    inject: async (drillCluster) => {
      fs.mkdirSync(remoteDirectory(drillCluster));
      const set = {
        'remote.log.storage.location': remoteDirectory(drillCluster),
        'remote.log.manager.task.interval.ms': 1_000,
      };
      await drillCluster.restart('b1', { set });
      const configs = { 'remote.storage.enable': 'true', 'segment.ms': '1000', 'min.insync.replicas': '1' };
      await drillCluster.client.admin().createTopics([{ name: 'visits', assignments: [[1]], configs }]);
      fs.renameSync(remoteDirectory(drillCluster), `${remoteDirectory(drillCluster)}.away`);
      fs.writeFileSync(remoteDirectory(drillCluster), 'no folder');
      drillCluster.write('visits');
    },
    remedy: async (drillCluster, runbook) => {
      expectText(await runbook.run('barnabas cluster health', {}, true), 'tiering is stalled');
      expectText(
        fs.readFileSync(path.join(drillCluster.directory, 'logs', 'broker-1.log'), 'utf8'),
        'Failed to move segments',
      );
      fs.rmSync(remoteDirectory(drillCluster));
      fs.renameSync(`${remoteDirectory(drillCluster)}.away`, remoteDirectory(drillCluster));
    },
  },
  {
    alerts: ['BarnabasPushStopped'],
    fault: 'the target of a push subscription is down',
    inject: async (drillCluster) => {
      pushTarget = await HttpReceiver.create();
      drillCluster.afterwards(() => pushTarget.stop());
      await drillCluster.client.admin().createTopics([{ name: 'hooks', partitions: 1 }]);
      await drillCluster.client.producer().send({ topic: 'hooks', value: 'waiting' });
      await drillCluster.client
        .admin()
        .calls()
        .putSubscription({ name: 'hooks', target: { url: pushTarget.url } });
    },
    remedy: async (drillCluster) => {
      const calls = drillCluster.client.admin().calls();
      expectText(JSON.stringify(await calls.listSubscriptions()), 'The target is down');
      await pushTarget.start();
      await until(() => pushTarget.attempts.includes('waiting#1'));
      await calls.deleteSubscription('hooks');
    },
  },
  {
    alerts: ['BarnabasConnectorFailed'],
    fault: 'a connector cannot write its files',
    inject: async (drillCluster) => {
      await drillCluster.client.admin().createTopics([{ name: 'invoices-out', partitions: 1 }]);
      await drillCluster.client.producer().send({ topic: 'invoices-out', value: '{"total":7}' });
      fs.writeFileSync(blockedDirectory(drillCluster), 'no folder');
      await drillCluster.startWorker();
      const keys = {
        'connector.class': 'FileSinkConnector',
        topics: 'invoices-out',
        directory: blockedDirectory(drillCluster),
        'flush.size': 1,
        'value.converter': 'JsonConverter',
        'value.converter.schemas.enable': false,
      };
      const set = Object.entries(keys).map(([key, value]) => `--set ${key}=${value}`);
      await drillCluster.run(`barnabas connect create archive ${set.join(' ')}`);
    },
    remedy: async (drillCluster, runbook) => {
      const names = { CONNECTOR: 'archive' };
      // The worker retries automatically, so the task may run briefly.
      while (!(await runbook.run('barnabas connect status CONNECTOR', names)).includes('FAILED')) await sleep(EVERY_MS);
      fs.rmSync(blockedDirectory(drillCluster));
      await runbook.run('barnabas connect restart CONNECTOR', names);
    },
  },
];
