/**
 * Kafka's programs, from Maven, and those of java/: installed and compiled once, under .cache/. Needs Java 17 and
 * Maven.
 */
import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';

const source = path.join(repository, 'test/compatibility/kafka-programs/java');
const cache = path.join(repository, '.cache/kafka-programs');
const [jars, classes] = [path.join(cache, 'jars'), path.join(cache, 'classes')];
const CLASS_PATH = `${path.join(jars, '*')}:${classes}`;
const optionsWith = (classPath: string): readonly string[] => [
  ...['-Xmx512m', `-Dlog4j2.configurationFile=${path.join(source, 'log4j2.properties')}`],
  // Many short-lived programs share a few cores with the brokers, and Java's C2 compiler would use most of them.
  ...['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'],
  ...['-cp', classPath],
];

/** Downloads the dependencies of the folder's pom.xml, once. */
function fetchJars(from: string, to: string): void {
  if (fs.existsSync(to)) return;
  const copied = `${to}.new`;
  const args = ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${copied}`, '-DincludeScope=runtime'];
  execFileSync('mvn', args, { cwd: from, stdio: 'inherit' });
  fs.renameSync(copied, to);
}

/** The class path of a program whose libraries are of another version: a folder below java/ has its pom.xml. Blocks. */
export function classPathOf(name: string): string {
  const to = path.join(cache, name);
  fetchJars(path.join(source, name), to);
  return `${path.join(to, '*')}:${to}-classes`;
}

/** Fetches the libraries of a folder below java/, and compiles its sources onto `classPathOf(name)`. Blocks. */
export function compileProgram(name: string): void {
  const cwd = path.join(source, name);
  const files = fs.readdirSync(cwd).filter((file) => file.endsWith('.java'));
  const args = ['-proc:none', '-cp', classPathOf(name), '-d', path.join(cache, `${name}-classes`), ...files];
  execFileSync('javac', args, { cwd, stdio: 'inherit' });
}

export function installPrograms(): void {
  fetchJars(source, jars);
  const files = fs.readdirSync(source).filter((name) => name.endsWith('.java'));
  execFileSync('javac', ['-cp', path.join(jars, '*'), '-d', classes, ...files], { cwd: source, stdio: 'inherit' });
}

const running = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** A program that runs until it is stopped, and logs to a file. */
export class JavaProgram {
  readonly #child: ChildProcess;
  /** The lines that it has printed. */
  readonly lines: string[] = [];
  /** Its exit code, once all that it has printed is in `lines`; null after a signal. */
  readonly ended: Promise<number | null>;
  /** The incomplete last line. */
  #rest = '';
  #onOutput: () => void = () => undefined;

  constructor(main: string, args: readonly string[], logFile: string, classPath = CLASS_PATH) {
    const log = fs.openSync(logFile, 'a');
    this.#child = spawn('java', [...optionsWith(classPath), main, ...args], { stdio: ['ignore', 'pipe', log] });
    fs.closeSync(log);
    running.add(this.#child);
    this.ended = new Promise((resolve) => this.#child.once('close', resolve));
    this.#child.once('exit', () => {
      running.delete(this.#child);
      this.#onOutput();
    });
    this.#child.stdout?.on('data', (data: Buffer) => {
      const lines = `${this.#rest}${data.toString()}`.split('\n');
      this.#rest = lines.pop() ?? '';
      this.lines.push(...lines);
      this.#onOutput();
    });
  }

  /** Resolves when the program prints a matching line. Rejects if it exits first. */
  async waitForLine(wanted: string | RegExp): Promise<void> {
    const matchesLine = (line: string) => (typeof wanted === 'string' ? line === wanted : wanted.test(line));
    while (!this.lines.some(matchesLine)) {
      if (!running.has(this.#child)) throw new Error(`the program exited before it printed ${String(wanted)}`);
      await new Promise<void>((resolve) => (this.#onOutput = resolve));
    }
  }

  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    if (!running.has(this.#child)) return;
    const exited = once(this.#child, 'exit');
    this.#child.kill(signal);
    await exited;
  }
}

/** Runs a tool that exits by itself. */
export async function runTool(main: string, ...args: readonly string[]): Promise<{ code: number; out: string }> {
  const child = spawn('java', ['-Dlevel=error', ...optionsWith(CLASS_PATH), main, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  running.add(child);
  let out = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data: Buffer) => (out += data.toString()));
  const [code] = (await once(child, 'close')) as [number | null];
  running.delete(child);
  return { code: code ?? -1, out };
}
