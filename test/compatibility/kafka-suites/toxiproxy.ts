/** A Toxiproxy server on loopback, built from its Go module. Sarama's tests inject network faults through it. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { reservePort } from '../../support/ports.js';
import { waitFor } from '../../support/until.js';

const VERSION = 'v2.12.0';
const folder = path.join(repository, '.cache/kafka-suites', `toxiproxy-${VERSION}`);
const binary = path.join(folder, 'server');

export interface Route {
  readonly name: string;
  readonly listen: string;
  readonly upstream: string;
}

export function installToxiproxy(): void {
  if (fs.existsSync(binary)) return;
  execFileSync('go', ['install', `github.com/Shopify/toxiproxy/v2/cmd/server@${VERSION}`], {
    env: { ...process.env, GOBIN: folder },
    stdio: ['ignore', 'inherit', 'inherit'],
  });
}

/** Serves the routes while `use` runs. `use` receives the URL of Toxiproxy's API. */
export async function withToxiproxy<T>(
  routes: readonly Route[],
  directory: string,
  use: (url: string) => Promise<T>,
): Promise<T> {
  const config = path.join(directory, 'toxiproxy.json');
  fs.writeFileSync(config, JSON.stringify(routes.map((route) => ({ ...route, enabled: true }))));
  const port = await reservePort();
  const url = `http://127.0.0.1:${port}`;
  const log = fs.openSync(path.join(directory, 'toxiproxy.log'), 'w');
  const args = ['-host', '127.0.0.1', '-port', `${port}`, '-config', config];
  const child = spawn(binary, args, { stdio: ['ignore', log, log] });
  fs.closeSync(log);
  const exited = once(child, 'exit');
  const kill = (): void => void child.kill('SIGKILL');
  process.once('exit', kill);
  try {
    await waitFor('Toxiproxy to serve its routes', async () => {
      if (child.exitCode !== null) throw new Error(`Toxiproxy exited. See its log in ${directory}.`);
      const response = await fetch(`${url}/proxies`).catch(() => undefined);
      return response !== undefined && Object.keys((await response.json()) as object).length === routes.length;
    });
    return await use(url);
  } finally {
    kill();
    process.off('exit', kill);
    await exited;
  }
}
