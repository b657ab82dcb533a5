/** Builds and runs the programs of examples/durable-calls and their Go counterparts. Builds are cached in .cache. */
import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { repository } from '../../support/node-process.js';
import { requireTools } from '../../support/tools.js';

/** A program and its first arguments. */
export type Command = readonly [string, ...string[]];

const EXAMPLE = path.join(repository, 'examples', 'durable-calls');
export const PROTO = path.join(EXAMPLE, 'orders.proto');

const contentsOf = (source: string): unknown =>
  fs.statSync(source).isDirectory()
    ? fs.readdirSync(source).map((name) => [name, contentsOf(path.join(source, name))])
    : fs.readFileSync(source, 'utf8');

/** Copies the sources to a folder, and runs the commands there unless the same build has succeeded before. */
function build(name: string, sources: readonly string[], commands: readonly Command[]): string {
  const folder = path.join(repository, '.cache', 'durable-calls', name);
  const stamp = path.join(folder, '.inputs');
  const inputs = JSON.stringify([sources.map(contentsOf), commands]);
  if (fs.existsSync(stamp) && fs.readFileSync(stamp, 'utf8') === inputs) return folder;
  fs.rmSync(folder, { recursive: true, force: true });
  fs.mkdirSync(folder, { recursive: true });
  for (const source of sources) fs.cpSync(source, path.join(folder, path.basename(source)), { recursive: true });
  for (const [file, ...args] of commands) execFileSync(file, args, { cwd: folder, stdio: 'inherit' });
  fs.writeFileSync(stamp, inputs);
  return folder;
}

export function javaClient(): Command {
  requireTools('java', 'maven');
  const sources = ['orders.proto', 'pom.xml', 'src'].map((name) => path.join(EXAMPLE, name));
  const folder = build('java', sources, [['mvn', '-q', '-B', 'package']]);
  return ['java', '-XX:+UseSerialGC', '-Xmx64m', '-jar', path.join(folder, 'target', 'client.jar')];
}

export function pythonServer(): Command {
  const install: Command = ['./bin/python', '-m', 'pip', 'install', '--quiet', '--no-compile', 'grpcio-tools'];
  const folder = build('python', [], [['python3', '-m', 'venv', '.'], install]);
  return [path.join(folder, 'bin', 'python'), path.join(EXAMPLE, 'server.py')];
}

export function goProgram(): string {
  const source = path.join(repository, 'test', 'faults', 'durable-calls', 'go');
  const sources = [PROTO, ...fs.readdirSync(source).map((name) => path.join(source, name))];
  const buf = path.join(repository, 'node_modules', '.bin', 'buf');
  const folder = build('go', sources, [
    [buf, 'generate', 'orders.proto'],
    ['go', 'build', '-o', 'orders'],
  ]);
  return path.join(folder, 'orders');
}

const running = new Set<ChildProcess>();
process.on('exit', () => running.forEach((child) => child.kill('SIGKILL')));
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1));

/** A client or a server, which prints one line for each call. */
export class Running {
  /** The lines of its standard error. */
  readonly errors: string[] = [];
  /** Resolves when all output has been read. Rejects if the program fails. */
  readonly ended: Promise<void>;
  readonly #child: ChildProcess;

  constructor([file, ...args]: Command, onLine: (line: string) => void) {
    const child = (this.#child = spawn(file, args, { stdio: ['ignore', 'pipe', 'pipe'] }));
    running.add(child);
    createInterface({ input: child.stdout }).on('line', onLine);
    createInterface({ input: child.stderr }).on('line', (line) => this.errors.push(line));
    // Nobody needs to await a failure: as an unhandled rejection, it ends the suite at once.
    this.ended = once(child, 'close').then(([code]) => {
      running.delete(child);
      if (code === 0 || child.killed) return;
      throw new Error(`${file} ${args.join(' ')} failed:\n${this.errors.slice(-10).join('\n')}`);
    });
  }

  kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    return this.ended;
  }
}
