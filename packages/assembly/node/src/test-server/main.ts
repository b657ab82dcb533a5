/** The entry point of the internal `test-server` command. */
import { loadProgram, saveProgram } from '../process/program.js';
import type * as Serve from './serve.js';

/** Runs the test server, and exits the process when it has stopped. */
export async function runTestServer(args: readonly string[]): Promise<never> {
  const { serveTests } = loadProgram('node', require.resolve('./serve.js')) as typeof Serve;
  process.exit(await serveTests(args, saveProgram));
}
