/** The last release before transactions, built from this repository's history, with its own dependencies. */
import { execFileSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import type * as Client from '@barnabas/client';
import { repository } from '../../support/node-process.js';

const COMMIT = '7e85dcc';

export interface OldRelease {
  /** The program that starts a node. */
  readonly program: string;
  /** The release's own client library. */
  readonly BarnabasClient: typeof Client.BarnabasClient;
}

/** `folder` is an existing build. Otherwise the release is built once, which takes minutes. */
export function oldRelease(folder = path.join(repository, '.cache', 'upgrade', COMMIT)): OldRelease {
  // That release has no role folders in packages/.
  const program = path.join(folder, 'packages', 'cli', 'dist', 'bin.js');
  if (!existsSync(program)) {
    console.log(`building ${COMMIT} in ${folder}`);
    rmSync(folder, { recursive: true, force: true });
    const run = (command: string, args: readonly string[], cwd: string) => execFileSync(command, args, { cwd });
    run('git', ['worktree', 'prune'], repository);
    run('git', ['worktree', 'add', '--detach', folder, COMMIT], repository);
    // The compiler and Node's types come from this clone, and the native modules are prebuilt.
    run('npm', ['ci', '--omit=dev', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'], folder);
    const compiler = path.join(repository, 'node_modules/@typescript/native/bin/tsc');
    run(process.execPath, [compiler, '-b', '--noCheck', 'packages/cli'], folder);
  }

  const { BarnabasClient } = createRequire(program)('@barnabas/client') as typeof Client;
  return { program, BarnabasClient };
}
