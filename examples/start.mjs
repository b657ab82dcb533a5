// node examples/start.mjs event-sourcing    Starts a temporary node, then the example's main program. Ctrl-C stops both.
// With BARNABAS_BOOTSTRAP=host:port, it uses that cluster instead. --polyglot adds the example's Python and Go services.
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const examples = path.dirname(fileURLToPath(import.meta.url));
const root = path.dirname(examples);
const [name = '', ...args] = process.argv.slice(2);
const folder = path.join(examples, name);
if (name === '' || !fs.existsSync(path.join(folder, 'main.ts'))) {
  const names = fs.readdirSync(examples).filter((entry) => fs.existsSync(path.join(examples, entry, 'main.ts')));
  console.error(`usage: node examples/start.mjs ${names.join('|')}`);
  process.exit(2);
}

/** Programs in clients/python and clients/go. */
const SERVICES = { messaging: ['bank.py', 'shipping'], 'event-sourcing': ['picking.py', 'restock'] };
const isPolyglot = args.includes('--polyglot');
if (isPolyglot && !(name in SERVICES)) {
  console.error(`--polyglot is available only for ${Object.keys(SERVICES).join(' and ')}`);
  process.exit(2);
}

const data = fs.mkdtempSync(path.join(os.tmpdir(), `barnabas-${name}-`));
let bootstrap = process.env.BARNABAS_BOOTSTRAP;
let node;
let program;
// Forward signals, because only a terminal sends them to the child process as well.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    if (program !== undefined) return program.kill(signal);
    // The node may still be compiling in child processes, so kill its process group.
    if (node !== undefined) process.kill(-node.pid, 'SIGKILL');
    fs.rmSync(data, { recursive: true, force: true });
    process.exit(130);
  });
}
if (bootstrap === undefined) {
  // The first start also compiles the repository.
  const ports = ['--port', '0', '--http-port', '0', '--broker-port', '0', '--controller-port', '0'];
  const start = ['start', '--json', '--stop-with-stdin', '--log-level', 'warn', '--data-dir', path.join(data, 'node')];
  node = spawn(process.execPath, [path.join(root, 'bin', 'barnabas'), ...start, ...ports], {
    stdio: ['pipe', 'pipe', 'inherit'],
    detached: true,
  });
  for await (const line of createInterface({ input: node.stdout })) {
    if (line.startsWith('{')) bootstrap = JSON.parse(line).bootstrap;
    if (bootstrap !== undefined) break;
  }
}

/** Returns a Python interpreter that has clients/python installed: $PYTHON, or a virtual environment in .cache. */
function pythonCommand() {
  if (process.env.PYTHON !== undefined) return process.env.PYTHON;
  const environment = path.join(root, '.cache', 'examples', 'python');
  const python = path.join(environment, 'bin', 'python');
  const run = (command, ...rest) => spawnSync(command, rest, { stdio: ['ignore', 'ignore', 'inherit'] }).status === 0;
  if (spawnSync(python, ['-c', 'import barnabas; barnabas.Client.request']).status === 0) return python;
  console.log('Installing the Python client (first run only)');
  const pip = [python, '-m', 'pip', 'install', '--quiet'];
  const isInstalled =
    run('python3', '-m', 'venv', environment) &&
    run(...pip, 'grpcio-tools', 'setuptools>=77') &&
    run(...pip, '--no-build-isolation', path.join(root, 'clients', 'python'));
  if (!isInstalled) console.log('This example requires Python 3 with venv and pip');
  return python;
}

/** Returns the commands of the Python and Go services, or undefined if they cannot be built. */
function buildServices([script, goPackage]) {
  const binary = path.join(data, goPackage);
  const cwd = path.join(examples, 'clients', 'go');
  if (spawnSync('go', ['build', '-o', binary, `./${goPackage}`], { cwd, stdio: 'inherit' }).status !== 0) {
    console.error('Cannot build the Go service. --polyglot requires Go 1.25 or later.');
    return undefined;
  }
  const python = pythonCommand();
  if (spawnSync(python, ['-c', 'import barnabas']).status !== 0) {
    console.error(`Cannot import barnabas with ${python}. Install clients/python, and set PYTHON to its interpreter.`);
    return undefined;
  }
  return [[python, path.join(examples, 'clients', 'python', script)], [binary]];
}

const tsc = path.join(root, 'node_modules', '@typescript', 'native', 'bin', 'tsc');
const compiled = spawnSync(process.execPath, [tsc, '-p', folder], { stdio: 'inherit' });
const commands = isPolyglot ? buildServices(SERVICES[name]) : [];
let code = commands === undefined ? 1 : (compiled.status ?? 1);
if (code === 0) {
  const environment = { ...process.env, BARNABAS_BOOTSTRAP: bootstrap, DATA_DIR: data };
  if (fs.existsSync(path.join(folder, 'node.py'))) environment.PYTHON = pythonCommand();
  // Detached, so that Ctrl-C does not stop them while the main program still waits for their replies.
  const options = { stdio: 'inherit', env: environment, detached: true };
  const services = commands.map(([command, ...rest]) => spawn(command, rest, options));
  const exits = services.map((service) => new Promise((resolve) => service.once('exit', resolve)));
  program = spawn(process.execPath, [path.join(folder, 'dist', 'main.js'), ...args], {
    stdio: 'inherit',
    env: environment,
  });
  code = await new Promise((resolve) => program.once('exit', (status) => resolve(status ?? 1)));
  for (const service of services) service.kill('SIGTERM');
  await Promise.all(exits);
}
if (node !== undefined) {
  node.stdin.end();
  await new Promise((resolve) => (node.exitCode === null ? node.once('exit', resolve) : resolve()));
}
fs.rmSync(data, { recursive: true, force: true });
process.exit(code);
