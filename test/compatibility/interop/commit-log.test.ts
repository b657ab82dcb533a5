/** examples/commit-log: nodes in two languages agree, and a node that loses its disk recovers everything. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { createTopic, makeNode } from '../../../examples/commit-log/node';
import { example } from '../../support/examples';
import { Nodes } from '../../support/nodes';

const BUILD_MS = 600_000;
const nodes = new Nodes();
const disk = path.join(nodes.root, 'python-node');
let service: Server | undefined;
let child: ChildProcess | undefined;
afterAll(async () => {
  child?.kill('SIGKILL');
  service?.close();
  service?.closeAllConnections();
  await nodes.close();
}, 180_000);

async function startPython(bootstrap: string): Promise<string> {
  // All programs share the environment with the generated client.
  const { command } = await example('python', 'quickstart');
  const program = path.join(__dirname, '../../../examples/commit-log/node.py');
  child = spawn(command, [program, bootstrap, disk], { stdio: ['ignore', 'pipe', 'ignore'] });
  const [address] = (await once(createInterface({ input: child.stdout as NodeJS.ReadableStream }), 'line')) as [string];
  return address;
}

async function call(address: string, place: string, init?: RequestInit): Promise<[number, string, string | null]> {
  const response = await fetch(`${address}/${place}`, init);
  return [response.status, await response.text(), response.headers.get('etag')];
}

test(
  'the commit log example reads a value from one node that was written to the other',
  async () => {
    const node = await nodes.start({ name: 'one' });
    const client = nodes.client(node);
    await createTopic(client);
    service = await makeNode(client);
    await once(service.listen(0, '127.0.0.1'), 'listening');
    const typescript = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
    let python = await startPython(node.bootstrap ?? '');

    expect(await call(typescript, 'a', { method: 'PUT', body: '1' })).toEqual([204, '', '"0"']);
    expect(await call(python, 'a?after=0')).toEqual([200, '1', '"0"']);
    expect((await call(python, 'a', { method: 'PUT', body: '2', headers: { 'if-match': '"0"' } }))[0]).toBe(204);
    for (const address of [python, typescript]) {
      const stale = { method: 'PUT', body: '3', headers: { 'if-match': '"0"' } };
      expect((await call(address, 'a', stale))[0]).toBe(412);
    }
    await call(python, 'b', { method: 'PUT', body: 'gone' });
    const [, , deleted] = await call(typescript, 'b', { method: 'DELETE' });
    expect(deleted).toBe('"3"');

    child?.kill('SIGKILL');
    await once(child as ChildProcess, 'exit');
    fs.rmSync(disk, { recursive: true });
    python = await startPython(node.bootstrap ?? '');
    expect(await call(python, 'a?after=3')).toEqual([200, '2', '"1"']);
    expect((await call(python, 'b'))[0]).toBe(404);
  },
  BUILD_MS,
);
