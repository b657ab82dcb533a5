/** Starts a program from the cache of compiled code. Every entry point loads the rest of its code through this file. */
import path from 'node:path';
import { Script } from 'node:vm';
import { isOwnFile, ModuleLoader } from './module-loader.js';

const ROOT = path.resolve(__dirname, '../../../../..');
/** The position in the header of V8's bytecode. */
const FLAGS_HASH_AT = 12;

let loader: ModuleLoader | undefined;

/** Like `require` with an absolute file name. Programs of one `kind` share a cache. Set V8's flags first. */
export function loadProgram(kind: 'node' | 'command', file: string): unknown {
  if (isInstrumented() || process.env['NODE_DISABLE_COMPILE_CACHE']) return require(file);
  // The cache holds code, so it belongs inside the installation and not in a directory that other users can write to.
  const name = `${kind}-${process.version}-${process.arch}-${flagsHash()}`;
  loader = new ModuleLoader(ROOT, path.join(ROOT, 'node_modules', '.cache', 'barnabas', name));
  return loader.load(file);
}

/** Call it when the program has started, before V8's flags change. It does nothing in a program that embeds a node. */
export async function saveProgram(): Promise<void> {
  await loader?.save();
}

/**
 * Identifies the V8 flags for which bytecode is valid. `v8.cachedDataVersionTag` also covers the processor's features,
 * which bytecode does not depend on, so an image would miss its cache on any other model than the one that built it.
 */
function flagsHash(): number {
  return new Script('').createCachedData().readUInt32LE(FLAGS_HASH_AT);
}

/** Preloaded libraries, such as OpenTelemetry's, as well as source maps and coverage, depend on Node.js's own loader. */
function isInstrumented(): boolean {
  const isLibrary = (file: string): boolean => file.includes('node_modules') && !isOwnFile(ROOT, file);
  return process.sourceMapsEnabled || 'NODE_V8_COVERAGE' in process.env || Object.keys(require.cache).some(isLibrary);
}
