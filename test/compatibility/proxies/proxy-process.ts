/** Starts a proxy on loopback, with the configuration of docs/proxies.md or with default settings. */
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import http2 from 'node:http2';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { reservePort } from '../../support/ports.js';
import { until } from '../../support/until.js';
import { framed, outcomeOf } from '../../support/raw-grpc-client.js';

export const PROXIES = ['nginx', 'haproxy', 'traefik', 'envoy'] as const;
export type ProxyKind = (typeof PROXIES)[number];

export interface Gateway {
  readonly port: number;
  readonly httpPort: number;
}

export interface ProxyPlan {
  readonly kind: ProxyKind;
  readonly settings: 'documented' | 'default';
  readonly gateways: readonly Gateway[];
  /** Has tls.crt, tls.key and tls.pem. */
  readonly directory: string;
}

/** Each pattern removes documented settings, so that the proxy's own defaults apply. HAProxy gets Debian's. */
const REMOVED_SETTINGS: Readonly<Record<ProxyKind, readonly (readonly [RegExp, string])[]>> = {
  nginx: [[/^ *(client_|keepalive|grpc_\w+_timeout).*\n/gm, '']],
  haproxy: [[/ 1h$/gm, ' 50s']],
  traefik: [[/^ *transport:\n.*\n/m, '']],
  envoy: [
    [/, timeout: 0s/, ''],
    [/^ *(stream_idle_timeout|circuit_breakers).*\n/gm, ''],
  ],
};

/** The code blocks of the proxy's section, with this run's addresses and files. */
function configurations({ kind, settings, gateways, directory }: ProxyPlan, port: number): string[] {
  const page = fs.readFileSync(path.join(repository, 'docs', 'proxies.md'), 'utf8');
  let section = page.split(/^## /m).find((candidate) => candidate.toLowerCase().startsWith(`${kind}\n`)) ?? '';
  for (const [pattern, replacement] of settings === 'default' ? REMOVED_SETTINGS[kind] : []) {
    const changed = section.replace(pattern, replacement);
    if (changed === section) throw new Error(`The ${kind} section of docs/proxies.md no longer matches ${pattern}.`);
    section = changed;
  }
  gateways.forEach((gateway, index) => {
    const host = `gateway-${index + 1}`;
    section = section
      .replace(new RegExp(`(${host}:7600 .* port) 7680`), `$1 ${gateway.httpPort}`)
      .replace(`${host}:7600`, `127.0.0.1:${gateway.port}`)
      .replace(`${host}, port_value: 7600`, `127.0.0.1, port_value: ${gateway.port}`);
  });
  section = section
    .replace(/0\.0\.0\.0(:|, port_value: )8443/, `127.0.0.1$1${port}`)
    .replace('/etc/proxy/routes.yaml', path.join(directory, `${kind}-${settings}`, 'routes.yaml'))
    .replaceAll('/etc/proxy', directory);
  return [...section.matchAll(/^```\w+\n(.*?)^```/gms)].map(([, text = '']) => text);
}

/** Writes the files and returns the arguments. */
function prepare(plan: ProxyPlan, folder: string, port: number): string[] {
  const [main = '', second = ''] = configurations(plan, port);
  const write = (name: string, text: string): string => {
    fs.writeFileSync(path.join(folder, name), text);
    return path.join(folder, name);
  };
  switch (plan.kind) {
    case 'nginx': {
      const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${folder};`);
      const http = `http { access_log off; ${paths.join(' ')}\n${main}}`;
      return [
        '-e',
        'stderr',
        '-c',
        write('nginx.conf', `daemon off; master_process off; pid ${folder}/pid; events {}\n${http}`),
      ];
    }
    case 'haproxy':
      return ['-db', '-f', write('haproxy.cfg', `global\n  maxconn 256\n${main}`)];
    case 'traefik':
      write('routes.yaml', second);
      return ['--configFile', write('traefik.yaml', `global: { checkNewVersion: false }\n${main}`)];
    case 'envoy':
      return ['--disable-hot-restart', '--concurrency', '1', '--log-level', 'warn', '-c', write('envoy.yaml', main)];
  }
}

async function reachesGateway(address: string, ca: Buffer): Promise<boolean> {
  const session = http2.connect(`https://${address}`, { ca }).on('error', () => {});
  const call = { ':method': 'POST', ':path': '/grpc.health.v1.Health/Check', 'content-type': 'application/grpc' };
  const stream = session.request({ ...call, te: 'trailers' }).on('error', () => {});
  const { status } = await outcomeOf(stream.end(framed(Buffer.alloc(0))));
  session.destroy();
  return status === 0;
}

/** Resolves with the proxy's address once it forwards calls. It ends with this process. */
export async function startProxy(plan: ProxyPlan): Promise<string> {
  const port = await reservePort();
  const folder = path.join(plan.directory, `${plan.kind}-${plan.settings}`);
  fs.mkdirSync(folder);
  const log = fs.openSync(path.join(folder, 'log'), 'w');
  const child = spawn(plan.kind, prepare(plan, folder, port), { stdio: ['ignore', log, log] });
  process.once('exit', () => child.kill('SIGKILL'));
  await until(
    () => {
      if (child.exitCode !== null) throw new Error(`${plan.kind} did not start: see ${folder}/log`);
      return reachesGateway(`localhost:${port}`, fs.readFileSync(path.join(plan.directory, 'ca.pem')));
    },
    { timeoutMs: 60_000, intervalMs: 200 },
  );
  return `localhost:${port}`;
}
