/** Alert drills on gateway 2: overload, too few file descriptors, repeated restarts, and an old certificate. */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expectText } from './cluster-drills.js';
import type { Drill } from './drill.js';
import type { Stage } from './stage.js';

const CALLERS = 12;
const FILES = 150;
const onLinux = () => (process.platform === 'linux' ? undefined : 'needs Linux');

let endCallers: () => Promise<void> = () => Promise.resolve();
let endRestarts: () => Promise<void> = () => Promise.resolve();
let sockets: readonly Socket[] = [];

/** Sends requests that are cheap to parse and expensive to serve, which keeps the gateway busy on any machine. */
function keepBusy(address: string): () => Promise<void> {
  const isOver = new AbortController();
  const ask = async (): Promise<void> => {
    while (!isOver.signal.aborted)
      await fetch(`http://${address}/metrics`).then(
        (answer) => answer.arrayBuffer(),
        () => sleep(100),
      );
  };
  const asking = Promise.all(Array.from({ length: CALLERS }, ask));
  return async () => {
    isOver.abort();
    await asking;
  };
}

/** Kills gateway 2 each time its metrics have been scraped. */
function keepRestarting(stage: Stage): () => Promise<void> {
  let isOver = false;
  const restarting = (async () => {
    while (!isOver) {
      await stage.scraped('g2');
      await stage.kill('g2');
      await stage.start('g2');
    }
  })();
  restarting.catch(() => undefined);
  return () => {
    isOver = true;
    return restarting;
  };
}

async function fillFiles(stage: Stage): Promise<void> {
  const open = readdirSync(`/proc/${stage.pid('g2')}/fd`).length;
  const more = Math.max(0, Math.ceil(FILES * 0.9) - open);
  sockets = Array.from({ length: more }, () => connect(stage.grpcPort('g2'), '127.0.0.1').on('error', () => {}));
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
}

const certificates = (stage: Stage, days: number) =>
  stage.run(`barnabas certs dev --directory ${path.join(stage.directory, 'certs')} --days ${days}`);

export const processDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasProcessBusy'],
    fault: 'clients ask one gateway as fast as it answers',
    breakIt: async (stage) => {
      await stage.start('g2');
      endCallers = keepBusy(stage.targets['g2'] ?? '');
      stage.afterwards(() => endCallers());
    },
    cure: async (stage) => {
      await endCallers();
      await stage.stop('g2');
    },
  },
  {
    alerts: ['BarnabasOpenFiles'],
    fault: 'connections take the files that a gateway may open',
    problem: onLinux,
    breakIt: async (stage) => {
      await stage.start('g2', { launcher: ['prlimit', `--nofile=${FILES}:${FILES}`] });
      await fillFiles(stage);
    },
    cure: async (stage) => {
      for (const socket of sockets) socket.destroy();
      await stage.restart('g2', { launcher: ['prlimit', '--nofile=10000:10000'] });
      await fillFiles(stage);
      for (const socket of sockets) stage.afterwards(() => socket.destroy());
    },
  },
  {
    alerts: ['BarnabasRestarts'],
    fault: 'a gateway ends again and again',
    breakIt: async (stage) => {
      await stage.restart('g2');
      endRestarts = keepRestarting(stage);
      stage.afterwards(() => endRestarts().catch(() => undefined));
    },
    cure: () => endRestarts(),
  },
  {
    alerts: ['BarnabasCertificateExpires'],
    fault: 'a certificate ends in five days',
    breakIt: async (stage) => {
      await certificates(stage, 5);
      const certs = path.join(stage.directory, 'certs');
      await stage.restart('g2', {
        set: {
          'gateway.listeners': `SSL://127.0.0.1:${stage.grpcPort('g2')}`,
          'ssl.keystore.location': path.join(certs, 'node.pem'),
          'ssl.truststore.location': path.join(certs, 'ca.pem'),
        },
      });
    },
    cure: async (stage, page) => {
      const file = path.join(stage.directory, 'certs', 'node.pem');
      expectText(await page.shell('openssl x509 -enddate -noout -in FILE', { FILE: file }), 'notAfter');
      await certificates(stage, 90);
    },
  },
];
