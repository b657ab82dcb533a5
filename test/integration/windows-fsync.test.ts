/** A node and a backup work where only descriptors that are open for writing can be synced, as on Windows. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { command } from '../support/command.js';
import { NodeProcess, program, repository } from '../support/node-process.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-windows-'));
const preload = JSON.stringify(path.join(repository, 'test/support/imitate-windows.cjs'));
const environment = { NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --require ${preload}` };
const ports = ['--port=0', '--http-port=0', '--broker-port=0', '--controller-port=0'];
let node: NodeProcess | undefined;

async function start(): Promise<string> {
  const args = ['start', '--json', '--log-level=error', `--data-dir=${path.join(directory, 'data')}`, ...ports];
  node = new NodeProcess({ args, environment });
  return String((await node.ready).bootstrap);
}

afterAll(async () => {
  await node?.kill();
  rmSync(directory, { recursive: true });
});

const onLinux = process.platform === 'linux' ? test : test.skip;

onLinux(
  'small and large records survive a restart, and are backed up',
  async () => {
    const records = `small\n${'large'.repeat(100_000)}\n`;
    const stdin = Readable.from([Buffer.from(records)]);
    expect(await command(['produce', 'kept'], { bootstrap: await start(), stdin })).toMatchObject({ code: 0 });
    expect(await node?.stop()).toBe(0);
    const bootstrap = await start();
    const { out } = await command(['consume', 'kept', '--from-beginning', '--exit-at-end'], { bootstrap });
    expect(
      out
        .split('\n')
        .map(({ length }) => length)
        .sort((a, b) => a - b),
    ).toEqual([0, 5, 500_000]);
    const backup = [program, `--bootstrap=${bootstrap}`, 'backup', 'create', path.join(directory, 'backup')];
    await promisify(execFile)(process.execPath, backup, { env: { ...process.env, ...environment } });
    expect(await node?.stop()).toBe(0);
  },
  600_000,
);
