/** Earlier releases, built from this repository's history, with their own dependencies. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import type * as Client from '@barnabas/client';
import { repository } from '../../support/node-process.js';

export interface ReleaseSource {
  readonly commit: string;
  /** The folder of the CLI's package at that commit. */
  readonly cli: string;
}

export interface OldRelease {
  /** The program that starts a node. */
  readonly program: string;
  /** The release's own client library. */
  readonly BarnabasClient: typeof Client.BarnabasClient;
}

/** `existing` is the folder of a build. Without it, the release is built once. */
export function oldRelease(source: ReleaseSource, existing?: string): OldRelease {
  const folder = existing ?? path.join(repository, '.cache', 'upgrade', source.commit);
  const program = path.resolve(folder, source.cli, 'dist', 'bin.js');
  if (!existsSync(program)) {
    if (existing !== undefined) throw new Error(`${program} does not exist. Build ${source.commit} in ${existing}.`);
    build(source, folder);
  }
  const { BarnabasClient } = createRequire(program)('@barnabas/client') as typeof Client;
  return { program, BarnabasClient };
}

function build({ commit, cli }: ReleaseSource, folder: string): void {
  console.log(`building ${commit} in ${folder}`);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const run = (command: string, ...args: readonly string[]): void =>
    void execFileSync(command, args, { cwd: folder, stdio: 'inherit' });
  run('git', '-C', repository, 'archive', '--output', path.join(folder, 'source.tar'), commit);
  run('tar', '-xf', 'source.tar');
  // The compiler and Node's types come from this clone, and the native modules are prebuilt.
  run('npm', 'ci', '--omit=dev', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund');
  run(process.execPath, path.join(repository, 'node_modules/@typescript/native/bin/tsc'), '-b', '--noCheck', cli);
}
