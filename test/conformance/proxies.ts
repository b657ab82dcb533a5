/** nginx and HAProxy in front of gateways, with only the settings that gRPC cannot work without. */
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { reservePort } from '../support/ports.js';
import { waitFor } from './driver.js';

export type ProxyKind = 'nginx' | 'haproxy';

export interface RunningProxy {
  readonly address: string;
  stop(): void;
}

const environment = { ...process.env, PATH: `${process.env['PATH'] ?? ''}:/usr/sbin` };

const nginx = (folder: string, address: string, gateways: readonly string[]) => `
daemon off; master_process off; pid ${folder}/pid; events {}
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${folder};`).join(' ')}
  upstream gateways { ${gateways.map((gateway) => `server ${gateway};`).join(' ')} }
  server { listen ${address} http2; location / { grpc_pass grpc://gateways; } }
}
`;

// The timeouts are those of Debian's default configuration.
const haproxy = (address: string, gateways: readonly string[]) => `
global
  maxconn 256
defaults
  mode http
  timeout connect 5s
  timeout client 50s
  timeout server 50s
listen barnabas
  bind ${address} proto h2
${gateways.map((gateway, index) => `  server gateway-${index} ${gateway} proto h2`).join('\n')}
`;

export async function startProxy(
  kind: ProxyKind,
  directory: string,
  gateways: readonly string[],
): Promise<RunningProxy> {
  const port = await reservePort();
  const address = `127.0.0.1:${port}`;
  const folder = fs.mkdtempSync(path.join(directory, `${kind}-`));
  const [config, log] = [path.join(folder, 'config'), path.join(folder, 'log')];
  fs.writeFileSync(config, kind === 'nginx' ? nginx(folder, address, gateways) : haproxy(address, gateways));
  const child = spawn(kind, kind === 'nginx' ? ['-e', log, '-c', config] : ['-db', '-f', config], { env: environment });
  child.stderr.pipe(fs.createWriteStream(log, { flags: 'a' }));
  const stop = () => void child.kill('SIGKILL');
  process.once('exit', stop);
  await waitFor(`${kind} to listen`, () => {
    if (child.exitCode !== null) throw new Error(`${kind} did not start; see ${log}`);
    return new Promise((resolve) => {
      const socket = net.connect(port, '127.0.0.1', () => resolve(socket.destroy().destroyed));
      socket.on('error', () => resolve(false));
    });
  });
  return { address, stop };
}
