#!/usr/bin/env node
/**
 * The program's entry point. It is deliberately CommonJS: libuv sizes its thread pool on first use, and loading an ES
 * module uses the pool, after which its size can no longer be increased.
 */
import { loadProgram, saveProgram } from '@barnabas/node/program';
import { THREAD_POOL_SIZE, tuneV8 } from '@barnabas/node/runtime-tuning';
import type * as TestServer from '@barnabas/node/test-server';
import type * as Main from './main.js';

process.env['UV_THREADPOOL_SIZE'] ??= THREAD_POOL_SIZE;
// grpc-js would write its own lines to standard error beside ours.
process.env['GRPC_VERBOSITY'] ??= 'NONE';

/** Everything is closed and flushed when main returns. The process exits even if a handle remains open. */
const LINGER_MS = 2_000;

const INTERRUPTED = 130;

async function runCommand(): Promise<void> {
  tuneV8();
  const kind = process.argv.includes('start') ? 'node' : 'command';
  const { main } = loadProgram(kind, require.resolve('./main.js')) as typeof Main;
  const code = await main(process.argv.slice(2));
  // After Ctrl-C, exit without waiting for connections to close.
  if (code === INTERRUPTED) process.exit(code);
  process.exitCode = code;
  await saveProgram();
  setTimeout(() => process.exit(), LINGER_MS).unref();
}

// The libraries' test servers start often, so they load neither the command definitions nor the V8 settings.
if (process.argv[2] === 'test-server') {
  void (require('@barnabas/node/test-server') as typeof TestServer).runTestServer(process.argv.slice(3));
} else void runCommand();
