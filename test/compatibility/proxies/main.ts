/**
 * `npm run suite -- proxies [--only nginx,haproxy] [--idle-seconds 70]`: runs the configurations of docs/proxies.md in
 * front of two gateways, and the TypeScript client through the same proxies with default settings. Envoy must be
 * on the PATH; the others are installed. Exits with status 1 if a check fails or a selected proxy is missing.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import { BarnabasClient } from '@barnabas/client';
import { deferred } from '@barnabas/common';
import { chosen, endWith, withDataDirectory } from '../../support/suite-helpers.js';
import { addressOf, Nodes, reservePort } from '../../support/nodes.js';
import { requireTools } from '../../support/tools.js';
import * as checks from './checks.js';
import type { Route } from './checks.js';
import { PROXIES, startProxy } from './proxy-process.js';
import type { Gateway, ProxyPlan } from './proxy-process.js';

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: PROXIES.join(',') },
    // Longer than the default idle timeouts of nginx, HAProxy and Traefik.
    'idle-seconds': { type: 'string', default: '70' },
  },
});

const SASL = {
  'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
  'barnabas.sasl.plain.users': 'admin:secret',
  'sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret";',
};

let failures = 0;

async function check(route: Route, what: string, work: Promise<void>): Promise<void> {
  const problem = await work.then(() => undefined, String);
  console.log(
    `${problem === undefined ? 'ok    ' : 'FAILED'}  ${route.name}: ${what}${problem === undefined ? '' : `: ${problem}`}`,
  );
  if (problem !== undefined) failures += 1;
}

/** Writes the proxies' certificate, and returns that of its CA. */
function writeCertificates(directory: string): string {
  const authority = makeAuthority({ commonName: 'proxies', days: 1 });
  const { certificate, key } = makeCertificate({ commonName: 'proxy', hosts: ['localhost'], days: 1 }, authority);
  const files = {
    'ca.pem': authority.certificate,
    'tls.crt': certificate,
    'tls.key': key,
    'tls.pem': `${certificate}\n${key}`,
  };
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(path.join(directory, name), text);
  return authority.certificate;
}

async function startCluster(nodes: Nodes) {
  const listeners = 'CLIENT://127.0.0.1:0,INTERNAL://127.0.0.1:0';
  const core = await nodes.start({ name: 'core', roles: ['controller', 'broker'], config: { ...SASL, listeners } });
  const gateways: Gateway[] = [];
  const startGateway = (index: number) =>
    nodes.start({
      name: `gateway-${index}`,
      roles: ['gateway'],
      config: {
        ...SASL,
        'node.id': 10 + index,
        'controller.quorum.bootstrap.servers': addressOf(core, 'controller'),
        'gateway.listeners': `CLIENT://127.0.0.1:${gateways[index]?.port}`,
        'http.port': gateways[index]?.httpPort,
      },
    });
  for (const index of [0, 1]) {
    gateways.push({ port: await reservePort(), httpPort: await reservePort() });
    await startGateway(index);
  }
  const security = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.username': 'admin', 'sasl.password': 'secret' };
  await nodes
    .client({ bootstrap: `127.0.0.1:${gateways[0]?.port}` }, { security })
    .admin()
    .users()
    .setPassword('ann', 'pencil');
  const restartGateways = async (): Promise<void> => {
    for (const index of [0, 1]) {
      await nodes.stop(`gateway-${index}`, 1_000);
      await startGateway(index);
    }
  };
  return { gateways, restartGateways };
}

async function openRoute(plan: ProxyPlan, ca: string): Promise<Route> {
  const address = await startProxy(plan);
  const security = {
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.location': path.join(plan.directory, 'ca.pem'),
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.username': 'ann',
    'sasl.password': 'pencil',
  };
  const client = new BarnabasClient({
    bootstrap: address,
    route: 'bootstrap',
    security,
  });
  const authorization = `Basic ${Buffer.from('admin:secret').toString('base64')}`;
  return { address, ca, authorization, client, name: `${plan.kind}-${plan.settings}` };
}

async function checkSteady(route: Route, { kind, settings }: ProxyPlan, idleMs: number): Promise<void> {
  if (settings === 'default') {
    const flow = checks.pipeline(route, 'flow', 3_000, () => sleep(idleMs));
    const flowed = check(route, 'TypeScript client: 3 MB with an idle period', flow);
    if (kind === 'nginx') {
      await check(route, 'TypeScript client: 1.5 MB of queue acknowledgements', checks.queueAcknowledgements(route));
    }
    await flowed;
    return;
  }
  const idle = check(route, `streams that are idle for ${idleMs} ms`, checks.idleStreams(route, idleMs));
  await check(route, 'a 4 MB message, and 8 MB on one stream', checks.largeRequests(route));
  await check(route, 'error details', checks.errorDetails(route));
  if (kind === 'envoy' || kind === 'traefik') await check(route, 'gRPC-Web', checks.grpcWeb(route));
  await idle;
}

/** The gateways restart once every route's pipeline is halfway, or has failed. */
async function checkRestart(routes: readonly Route[], restartGateways: () => Promise<void>): Promise<void> {
  const waits = routes.map((route) => ({ route, halfway: deferred<void>() }));
  const restarted = Promise.all(waits.map(({ halfway }) => halfway.promise)).then(restartGateways);
  const checked = waits.map(({ route, halfway }) => {
    const pause = (): Promise<void> => {
      halfway.resolve();
      return restarted;
    };
    const flow = checks.pipeline(route, 'restart', 200, pause).finally(() => halfway.resolve());
    return check(route, 'TypeScript client: a rolling restart of the gateways', flow);
  });
  await Promise.all([restarted, ...checked]);
}

async function run(directory: string): Promise<number> {
  const kinds = chosen(values.only, PROXIES, 'proxy');
  requireTools(...kinds);
  const ca = writeCertificates(directory);
  const nodes = new Nodes();
  try {
    const { gateways, restartGateways } = await startCluster(nodes);
    const plans = kinds.flatMap((kind) =>
      (['documented', 'default'] as const).map((settings) => ({ kind, settings, gateways, directory })),
    );
    const routes = await Promise.all(
      plans.map(async (plan) => {
        const route = await openRoute(plan, ca);
        await checkSteady(route, plan, Number(values['idle-seconds']) * 1_000);
        return route;
      }),
    );
    await checkRestart(routes, restartGateways);
    await Promise.all(routes.map(({ client }) => client.close(5_000)));
  } finally {
    await nodes.close();
  }
  return failures === 0 ? 0 : 1;
}

endWith(() => withDataDirectory(undefined, 'proxies', run));
