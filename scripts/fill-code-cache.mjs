// Runs a node and a command once, so that an installation that will be read-only has its cache of compiled code.
// The arguments are the barnabas command, which must use the same V8 flags as later:   fill-code-cache.mjs sh k8s/barnabas.sh
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';

const [command = 'barnabas', ...prefix] = process.argv.slice(2);
const dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-cache-'));
const ports = ['--port', '--http-port', '--broker-port', '--controller-port'].flatMap((option) => [option, '0']);
const node = spawn(command, [...prefix, 'start', '--json', '--data-dir', dataDir, ...ports], {
  stdio: ['ignore', 'pipe', 'inherit'],
});
const exited = once(node, 'exit');
try {
  const { value: report } = await createInterface({ input: node.stdout })[Symbol.asyncIterator]().next();
  if (report === undefined) throw new Error('The node did not start. Its log is above.');
  execFileSync(command, [...prefix, 'topics', 'list', '--bootstrap', JSON.parse(report).bootstrap], {
    stdio: 'inherit',
  });
} finally {
  node.kill();
  await exited;
  fs.rmSync(dataDir, { recursive: true, force: true });
}
