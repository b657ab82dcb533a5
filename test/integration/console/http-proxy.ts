/** nginx or HAProxy with default settings, on loopback in front of a gateway's HTTP port. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { until } from '../../support/nodes.js';

export const HTTP_PROXIES = ['nginx', 'haproxy'] as const;

function nginxConfig(folder: string, port: number, gatewayPort: number): string {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${folder};`);
  return `daemon off; master_process off; pid ${folder}/pid; error_log stderr; events {}
http {
  access_log off; ${paths.join(' ')}
  server { listen 127.0.0.1:${port}; location / { proxy_pass http://127.0.0.1:${gatewayPort}; } }
}
`;
}

/** The timeouts are those of Debian's package. */
const haproxyConfig = (port: number, gatewayPort: number): string => `global
  maxconn 256
listen console
  mode http
  timeout connect 5s
  timeout client 50s
  timeout server 50s
  bind 127.0.0.1:${port}
  server gateway 127.0.0.1:${gatewayPort}
`;

/** Resolves once the proxy forwards requests. It ends with this process. */
export async function startHttpProxy(
  kind: (typeof HTTP_PROXIES)[number],
  port: number,
  gatewayPort: number,
): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), `barnabas-${kind}-`));
  const file = path.join(folder, 'config');
  writeFileSync(file, kind === 'nginx' ? nginxConfig(folder, port, gatewayPort) : haproxyConfig(port, gatewayPort));
  const child = spawn(kind, kind === 'nginx' ? ['-e', 'stderr', '-c', file] : ['-db', '-f', file], {
    env: { ...process.env, PATH: `${process.env['PATH'] ?? ''}:/usr/sbin` },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  process.once('exit', () => {
    child.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true });
  });
  await once(child, 'spawn').catch((cause: unknown) => {
    throw new Error(`Cannot start ${kind}. Install it with "apt-get install ${kind}".`, { cause });
  });
  await until(async () => {
    if (child.exitCode !== null) throw new Error(`${kind} exited with status ${child.exitCode}`);
    return fetch(`http://127.0.0.1:${port}/console/`, { method: 'HEAD' }).then(
      ({ ok }) => ok,
      () => false,
    );
  });
}
