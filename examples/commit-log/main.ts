// Starts one node per language, writes through both, deletes one node's data, and keeps serving until Ctrl-C.
// See docs/use-cases/README.md#commit-log
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { BarnabasClient } from '@barnabas/client';
import { createTopic, makeNode } from './node.js';

const { BARNABAS_BOOTSTRAP: bootstrap = '127.0.0.1:7600', DATA_DIR = '.', PYTHON = 'python3' } = process.env;
const dataDir = path.join(DATA_DIR, 'python-node');

/** Starts the Python node, which prints its address on the first line. */
async function startPython(): Promise<{ readonly node: ChildProcess; readonly address: string }> {
  const program = path.join(__dirname, '..', 'node.py');
  const node = spawn(PYTHON, [program, bootstrap, dataDir], { stdio: ['ignore', 'pipe', 'inherit'] });
  for await (const address of createInterface({ input: node.stdout })) return { node, address };
  throw new Error('The Python node exited. See its output above.');
}

async function call(address: string, key: string, init?: RequestInit): Promise<string> {
  const response = await fetch(`${address}/${key}`, init);
  const version = response.headers.get('etag');
  return `${response.status} ${(await response.text()).trim()}${version === null ? '' : ` (version ${version})`}`;
}

async function main(): Promise<void> {
  const client = new BarnabasClient({ bootstrap });
  await createTopic(client);
  const service = await makeNode(client);
  await new Promise<void>((resolve) => service.listen(0, '127.0.0.1', resolve));
  const typescript = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  let python = await startPython();

  const put = (body: string, headers = {}) => ({ method: 'PUT', body, headers });
  console.log(`TypeScript: set colour to green        ${await call(typescript, 'colour', put('green'))}`);
  console.log(`Python:     get colour                 ${await call(python.address, 'colour?after=0')}`);
  console.log(`Python:     set colour to blue         ${await call(python.address, 'colour', put('blue'))}`);
  const stale = put('red', { 'if-match': '"0"' });
  console.log(`TypeScript: set red if still green     ${await call(typescript, 'colour', stale)}`);

  python.node.kill();
  await once(python.node, 'exit');
  rmSync(dataDir, { recursive: true });
  python = await startPython();
  console.log(`Python:     get colour after disk loss ${await call(python.address, 'colour?after=1')}`);
  console.log(`The nodes are listening at ${typescript} and ${python.address}. Press Ctrl-C to stop.`);

  process.once('SIGINT', () => {
    python.node.kill();
    service.close();
    service.closeAllConnections();
    void client.close();
  });
}

void main();
