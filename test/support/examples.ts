/**
 * Generates the clients in examples/clients from proto/ and builds them on demand into runnable programs. Builds are
 * cached in .cache, which survives an install, under a hash of their inputs.
 *
 * This file covers how each language is built, not what the programs do.
 */
import { execFile, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { repository } from './node-process.js';
import { requireTools } from './tools.js';

const run = promisify(execFile);

export const LANGUAGES = ['python', 'go', 'typescript', 'java', 'rust', 'cpp', 'ruby', 'shell'] as const;
export type Language = (typeof LANGUAGES)[number];
/** The languages that take minutes to install or build the first time. */
const SLOW_TO_BUILD: readonly Language[] = ['java', 'rust', 'cpp', 'ruby'];

/** How a built example is started; the example's own arguments follow. */
export interface Program {
  readonly command: string;
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
}

interface Toolchain {
  /** Names from scripts/tools.cjs. */
  readonly tools: readonly string[];
  /** Builds in the folder, which has a copy of the example. */
  readonly build: (folder: string) => Promise<void>;
  /** Returns the built program called `name`. */
  readonly program: (folder: string, name: string) => Program;
}

const examples = path.join(repository, 'examples', 'clients');
const cache = path.join(repository, '.cache', 'interop');
const proto = path.join(repository, 'proto');
const bin = (name: string) => path.join(repository, 'node_modules', '.bin', name);
const has = (command: string, ...args: string[]) => spawnSync(command, args).status === 0;

const environment = path.join(cache, 'python-environment');
const python = path.join(environment, 'bin', 'python');

const TOOLCHAINS: Readonly<Record<Language, Toolchain>> = {
  python: {
    tools: ['python'],
    build: async () => {
      if (!has(python, '-c', 'import grpc_tools, setuptools')) {
        await run('python3', ['-m', 'venv', environment]);
        await run(python, ['-m', 'pip', 'install', '--quiet', 'grpcio-tools', 'setuptools>=77']);
      }
      // The build dependencies are already installed. An isolated build would download them each time.
      const options = ['--quiet', '--no-build-isolation', '--no-deps', '--force-reinstall'];
      await run(python, ['-m', 'pip', 'install', ...options, path.join(repository, 'clients', 'python')]);
    },
    program: (folder, name) => ({ command: python, args: [path.join(folder, `${name}.py`)], environment: {} }),
  },
  go: {
    tools: ['go'],
    build: async (folder) => {
      const replacement = `barnabas.example/client=${path.join(repository, 'clients', 'go')}`;
      await run('go', ['mod', 'edit', '-replace', replacement], { cwd: folder });
      fs.mkdirSync(path.join(folder, 'bin'));
      await run('go', ['build', '-o', 'bin/', './...'], { cwd: folder });
    },
    program: (folder, name) => ({ command: path.join(folder, 'bin', name), args: [], environment: {} }),
  },
  typescript: {
    tools: [],
    build: async (folder) => {
      const options = ['--grpcLib=@grpc/grpc-js', '--longs=Number', '--enums=String', '--oneofs', '--defaults'];
      const file = 'barnabas/v1/group_service.proto';
      await run(bin('proto-loader-gen-types'), [...options, `--includeDirs=${proto}`, '--outDir=gen', file], {
        cwd: folder,
      });
      await run(path.join(repository, 'node_modules/typescript/bin/tsc'), ['-p', '.'], { cwd: folder });
    },
    program: (folder, name) => ({
      command: process.execPath,
      args: [path.join(folder, 'dist', `${name}.js`)],
      environment: { PROTO: proto },
    }),
  },
  java: {
    tools: ['java', 'maven'],
    build: async (folder) => {
      await run('mvn', ['-q', '-B', 'package', `-Dproto=${proto}`], { cwd: folder });
    },
    program: (folder, name) => ({
      command: 'java',
      args: [
        ...['-XX:+UseSerialGC', '-Xmx64m', '-cp', path.join(folder, 'target', 'group.jar')],
        `${name.charAt(0).toUpperCase()}${name.slice(1)}`,
      ],
      environment: {},
    }),
  },
  rust: {
    tools: ['rust', 'cc'],
    build: async (folder) => {
      const target = path.join(cache, 'rust-dependencies');
      await run('cargo', ['build', '--quiet'], {
        cwd: folder,
        env: { ...process.env, PROTO: proto, CARGO_TARGET_DIR: target },
      });
      fs.mkdirSync(path.join(folder, 'bin'));
      for (const file of fs.readdirSync(path.join(target, 'debug'), { withFileTypes: true })) {
        const source = path.join(target, 'debug', file.name);
        if (file.isFile() && !file.name.includes('.')) fs.copyFileSync(source, path.join(folder, 'bin', file.name));
      }
    },
    program: (folder, name) => ({ command: path.join(folder, 'bin', name), args: [], environment: {} }),
  },
  cpp: {
    tools: ['cc', 'grpc-cpp'],
    build: async (folder) => {
      await run('cmake', ['-S', '.', '-B', 'build', `-DPROTO=${proto}`], { cwd: folder });
      await run('cmake', ['--build', 'build'], { cwd: folder });
    },
    program: (folder, name) => ({ command: path.join(folder, 'build', name), args: [], environment: {} }),
  },
  ruby: {
    tools: ['grpc-ruby'],
    build: async (folder) => {
      const files = ['error', 'record', 'streams_group', 'log_service', 'group_service'].map(
        (name) => `barnabas/v1/${name}.proto`,
      );
      const args = [`-I${proto}`, '--ruby_out=.', '--grpc_out=.', ...files];
      await run('grpc_tools_ruby_protoc', args, { cwd: folder });
    },
    program: (folder, name) => ({
      command: 'ruby',
      args: [`-I${folder}`, path.join(folder, `${name}.rb`)],
      environment: {},
    }),
  },
  shell: {
    tools: ['jq', 'grpcurl'],
    build: () => Promise.resolve(),
    program: (folder, name) => ({
      command: 'bash',
      args: [path.join(folder, `${name}.sh`)],
      environment: { PATH: process.env['PATH'] ?? '' },
    }),
  },
};

/** Why the interop tests skip the language, or undefined if they do not. This never depends on what is installed. */
export function leftOut(language: Language): string | undefined {
  if (process.env['INTEROP_LANGUAGES'] === 'all' || !SLOW_TO_BUILD.includes(language)) return undefined;
  return 'only in the full suite: npm run suite -- interop';
}

/** Whether a build of the same sources exists. */
function isBuilt(language: Language): boolean {
  return fs.existsSync(path.join(folderOf(language), DONE));
}

/** Builds the examples if necessary, and returns how to start the one called `name`. */
export async function example(language: Language, name: string): Promise<Program> {
  const folder = folderOf(language);
  await withBuildLock(language, async () => {
    requireTools(...TOOLCHAINS[language].tools);
    if (isBuilt(language)) return;
    for (const old of fs.readdirSync(cache)) {
      if (new RegExp(`^${language}-[0-9a-f]{12}$`).test(old)) fs.rmSync(path.join(cache, old), { recursive: true });
    }
    fs.cpSync(path.join(examples, language), folder, { recursive: true });
    await TOOLCHAINS[language].build(folder);
    fs.writeFileSync(path.join(folder, DONE), '');
  });
  return TOOLCHAINS[language].program(folder, name);
}

/** Test files run concurrently, and several need the same build. The lock of a dead process is ignored. */
export async function withBuildLock<T>(language: Language, work: () => Promise<T>): Promise<T> {
  const lock = path.join(cache, `${language}.lock`);
  fs.mkdirSync(cache, { recursive: true });
  for (;;) {
    try {
      fs.writeFileSync(lock, String(process.pid), { flag: 'wx' });
      break;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      if (!isHeld(lock)) fs.rmSync(lock, { force: true });
      else await sleep(100);
    }
  }
  try {
    return await work();
  } finally {
    fs.rmSync(lock, { force: true });
  }
}

function isHeld(lock: string): boolean {
  try {
    // Before its owner has written its pid this is 0, which is this process's own group.
    return process.kill(Number(fs.readFileSync(lock, 'utf8')), 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** A marker file that shows that a build completed. */
const DONE = '.done';

function folderOf(language: Language): string {
  const recipe = path.join(repository, 'test', 'support', 'examples.ts');
  const library = { python: 'python/src/barnabas', go: 'go/barnabas' }[language as string];
  const sources = library === undefined ? [] : [path.join(repository, 'clients', library)];
  return path.join(cache, `${language}-${hashOf([path.join(examples, language), recipe, ...sources])}`);
}

/** Identifies the inputs of a build: these files and folders, and proto/. */
export function hashOf(inputs: readonly string[]): string {
  const hash = createHash('sha256');
  for (const input of [proto, ...inputs]) addTo(hash, input);
  return hash.digest('hex').slice(0, 12);
}

function addTo(hash: ReturnType<typeof createHash>, file: string): void {
  if (!fs.statSync(file).isDirectory()) {
    hash.update(file).update(fs.readFileSync(file));
    return;
  }
  // What a library's build generates is covered by proto/.
  const generated = file.startsWith(proto) ? [] : ['v1', '__pycache__'];
  for (const name of fs.readdirSync(file).sort()) if (!generated.includes(name)) addTo(hash, path.join(file, name));
}
