/**
 * Runs one role as a program, for barnabas-broker, barnabas-controller and barnabas-gateway. Tunes the runtime before it
 * loads anything else, because libuv sizes its thread pool on first use.
 */
import type { RoleName } from '../config/role-set.js';
import { loadProgram } from '../process/program.js';
import { THREAD_POOL_SIZE, tuneV8 } from '../process/runtime-tuning.js';
import type * as Service from './run-service.js';

/** Everything is flushed and closed by then. The process exits even if a handle remains open. */
const LINGER_MS = 2_000;

export async function main(role: RoleName): Promise<void> {
  process.env['UV_THREADPOOL_SIZE'] ??= THREAD_POOL_SIZE;
  process.env['GRPC_VERBOSITY'] ??= 'NONE';
  tuneV8();
  const { runService } = loadProgram('node', require.resolve('./run-service.js')) as typeof Service;
  process.exitCode = await runService(role, process.argv.slice(2));
  setTimeout(() => process.exit(), LINGER_MS).unref();
}
