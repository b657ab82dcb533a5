// `npm run suite` lists the long test suites. `npm run suite -- NAME [OPTIONS]` builds the project and runs one.
import { spawn, spawnSync } from 'node:child_process';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { suites, toolsOf } from './suites.mjs';
import { requireTools } from './tools.cjs';

// The AWS SDK must never look for credentials at an instance metadata address during a test.
process.env.AWS_EC2_METADATA_DISABLED = 'true';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const [name, ...rest] = process.argv.slice(2);
// npm removes the first `--`; accept a second one between the name and the options.
const options = rest[0] === '--' ? rest.slice(1) : rest;

if (name === undefined || name === '--help') {
  console.log('Usage: npm run suite -- NAME [OPTIONS]');
  for (const [group, entries] of Object.entries(suites)) {
    console.log(`\n${group}`);
    for (const [key, [description]] of Object.entries(entries)) console.log(`  ${key.padEnd(20)}${description}`);
  }
  process.exit(0);
}

const suite = new Map(Object.values(suites).flatMap(Object.entries)).get(name);
if (suite === undefined) {
  console.error(`Unknown suite "${name}". Run \`npm run suite\` to list the suites.`);
  process.exit(2);
}

const setup = spawnSync(process.execPath, ['scripts/setup.mjs'], { cwd: root, stdio: 'inherit' });
if (setup.status !== 0) process.exit(setup.status ?? 1);

if (!options.includes('--help')) requireTools(...(toolsOf[name] ?? []));

const child = spawn(process.execPath, [...suite[1], ...options], { cwd: root, stdio: 'inherit' });
// A suite stops its own processes when it is interrupted, so wait for it instead of exiting first.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal));
child.on('exit', (code, signal) => process.exit(code ?? 128 + os.constants.signals[signal]));
