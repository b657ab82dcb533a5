/** The entry point of the internal `test-server` command. It loads the rest of the program through the module cache. */
import path from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { ModuleLoader } from './module-loader.js';
import type * as Serve from './serve.js';

/** Runs the test server, and exits the process when it has stopped. */
export async function runTestServer(args: readonly string[]): Promise<never> {
  const root = path.resolve(__dirname, '../../../../..');
  // The cache holds code, so it belongs inside the installation and not in a directory that other users can write to.
  const name = `test-server-${process.version}-${cachedDataVersionTag()}`;
  const loader = new ModuleLoader(root, path.join(root, 'node_modules', '.cache', 'barnabas', name));
  const { serveTests } = loader.load(require.resolve('./serve.js')) as typeof Serve;
  process.exit(await serveTests(args, () => loader.save()));
}
