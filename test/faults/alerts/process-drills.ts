/** Alert drills on gateway 2: overload, too little memory, too few file descriptors, restarts, and an old certificate. */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expectText } from './cluster-drills.js';
import type { Drill } from './drill.js';
import type { DrillCluster } from './drill-cluster.js';

const CALLERS = 12;
const FILES = 150;
const CONNECTIONS = 800;
const MiB = 1024 * 1024;

let endCallers: () => Promise<void> = () => Promise.resolve();
let endRestarts: () => Promise<void> = () => Promise.resolve();
let sockets: readonly Socket[] = [];

/** Sends requests that are cheap to parse and expensive to serve, which keeps the gateway busy on any machine. */
function keepBusy(address: string): () => Promise<void> {
  const isDone = new AbortController();
  const request = async (): Promise<void> => {
    while (!isDone.signal.aborted)
      await fetch(`http://${address}/metrics`).then(
        (response) => response.arrayBuffer(),
        () => sleep(100),
      );
  };
  const callers = Promise.all(Array.from({ length: CALLERS }, request));
  return async () => {
    isDone.abort();
    await callers;
  };
}

/** Kills gateway 2 each time its metrics have been scraped. */
function keepRestarting(drillCluster: DrillCluster): () => Promise<void> {
  let isDone = false;
  const restarting = (async () => {
    while (!isDone) {
      await drillCluster.scraped('g2');
      await drillCluster.kill('g2');
      await drillCluster.start('g2');
    }
  })();
  restarting.catch(() => undefined);
  return () => {
    isDone = true;
    return restarting;
  };
}

async function fillFiles(drillCluster: DrillCluster): Promise<void> {
  const openFileCount = readdirSync(`/proc/${drillCluster.pid('g2')}/fd`).length;
  const more = Math.max(0, Math.ceil(FILES * 0.9) - openFileCount);
  sockets = Array.from({ length: more }, () => connect(drillCluster.grpcPort('g2'), '127.0.0.1').on('error', () => {}));
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
}

const certificates = (drillCluster: DrillCluster, days: number) =>
  drillCluster.run(`barnabas certs dev --directory ${path.join(drillCluster.directory, 'certs')} --days ${days}`);

export const processDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasProcessBusy'],
    fault: 'clients saturate one gateway with requests',
    inject: async (drillCluster) => {
      await drillCluster.start('g2');
      endCallers = keepBusy(drillCluster.targets['g2'] ?? '');
      drillCluster.afterwards(() => endCallers());
    },
    remedy: async (drillCluster) => {
      await endCallers();
      await drillCluster.stop('g2');
    },
  },
  {
    alerts: ['BarnabasMemoryPressure'],
    fault: 'idle connections take much of a small memory budget',
    inject: async (drillCluster) => {
      await drillCluster.start('g2', { set: { 'barnabas.memory.budget.bytes': String(32 * MiB) } });
      const port = Number(drillCluster.targets['g2']?.split(':')[1]);
      const open = new Set<Socket>();
      // The server closes connections that send no request.
      const refill = setInterval(() => {
        for (let count = Math.min(100, CONNECTIONS - open.size); count > 0; count--) {
          const socket = connect(port, '127.0.0.1').on('error', () => {});
          open.add(socket.once('close', () => open.delete(socket)).resume());
        }
      }, 50);
      endCallers = async () => {
        clearInterval(refill);
        for (const socket of open) socket.destroy();
      };
      drillCluster.afterwards(() => endCallers());
    },
    remedy: async (drillCluster, runbook) => {
      const names = { 'HOST:PORT': `127.0.0.1:${drillCluster.grpcPort('g2')}` };
      expectText(await runbook.run('barnabas cluster memory --bootstrap HOST:PORT', names), 'http');
      await endCallers();
      await drillCluster.stop('g2');
    },
  },
  {
    alerts: ['BarnabasOpenFiles'],
    fault: 'connections take the files that a gateway may open',
    inject: async (drillCluster) => {
      await drillCluster.start('g2', { launcher: ['prlimit', `--nofile=${FILES}:${FILES}`] });
      await fillFiles(drillCluster);
    },
    remedy: async (drillCluster) => {
      for (const socket of sockets) socket.destroy();
      await drillCluster.restart('g2', { launcher: ['prlimit', '--nofile=10000:10000'] });
      await fillFiles(drillCluster);
      for (const socket of sockets) drillCluster.afterwards(() => socket.destroy());
    },
  },
  {
    alerts: ['BarnabasRestarts'],
    fault: 'a gateway exits repeatedly',
    inject: async (drillCluster) => {
      await drillCluster.restart('g2');
      endRestarts = keepRestarting(drillCluster);
      drillCluster.afterwards(() => endRestarts().catch(() => undefined));
    },
    remedy: () => endRestarts(),
  },
  {
    alerts: ['BarnabasCertificateExpires'],
    fault: 'a certificate ends in five days',
    inject: async (drillCluster) => {
      await certificates(drillCluster, 5);
      const certs = path.join(drillCluster.directory, 'certs');
      await drillCluster.restart('g2', {
        set: {
          'gateway.listeners': `SSL://127.0.0.1:${drillCluster.grpcPort('g2')}`,
          'ssl.keystore.location': path.join(certs, 'node.pem'),
          'ssl.truststore.location': path.join(certs, 'ca.pem'),
        },
      });
    },
    remedy: async (drillCluster, runbook) => {
      const file = path.join(drillCluster.directory, 'certs', 'node.pem');
      expectText(await runbook.shell('openssl x509 -enddate -noout -in FILE', { FILE: file }), 'notAfter');
      await certificates(drillCluster, 90);
    },
  },
];
