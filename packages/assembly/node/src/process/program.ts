/** Starts a program from the cache of compiled code. Every entry point loads the rest of its code through this file. */
import path from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { isOwnFile, ModuleLoader } from './module-loader.js';

const ROOT = path.resolve(__dirname, '../../../../..');

let loader: ModuleLoader | undefined;

/** Like `require` with an absolute file name. Programs of one `kind` share a cache. Set V8's flags first. */
export function loadProgram(kind: 'node' | 'command', file: string): unknown {
  if (isInstrumented() || process.env['NODE_DISABLE_COMPILE_CACHE']) return require(file);
  // The cache holds code, so it belongs inside the installation and not in a directory that other users can write to.
  const name = `${kind}-${process.version}-${cachedDataVersionTag()}`;
  loader = new ModuleLoader(ROOT, path.join(ROOT, 'node_modules', '.cache', 'barnabas', name));
  return loader.load(file);
}

/** Call it when the program has started, before V8's flags change. It does nothing in a program that embeds a node. */
export async function saveProgram(): Promise<void> {
  await loader?.save();
}

/** Preloaded libraries, such as OpenTelemetry's, as well as source maps and coverage, depend on Node.js's own loader. */
function isInstrumented(): boolean {
  const isLibrary = (file: string): boolean => file.includes('node_modules') && !isOwnFile(ROOT, file);
  return process.sourceMapsEnabled || 'NODE_V8_COVERAGE' in process.env || Object.keys(require.cache).some(isLibrary);
}
