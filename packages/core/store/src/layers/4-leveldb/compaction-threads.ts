/**
 * Gives a directory's databases their own compaction thread. LevelDB has one for all databases, so a table that waits for
 * a hung disk would stop every other database at its next flush.
 *
 * The thread is a static variable of the native library, and a database belongs to the library that opened it. So the
 * library is loaded once more, from a temporary copy, and the calls that take a location are routed to that copy.
 */
import { copyFileSync, mkdtempSync, rm } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, resolve, sep } from 'node:path';

/** The position of the location among each call's arguments. These calls also share a table of file locks. */
const ROUTED_CALLS = { db_open: 1, destroy_db: 0, repair_db: 0 } as const;

type RoutedCall = keyof typeof ROUTED_CALLS;
type Library = Record<RoutedCall, (...args: unknown[]) => unknown>;

const routes = new Set<{ readonly prefix: string; readonly library: Library }>();
/** A library cannot be unloaded, so it is reused. */
const unused: Library[] = [];
let isRouting = false;

/** Applies to databases that are opened before the returned function is called. Throws if no copy can be loaded. */
export function useOwnCompactionThread(directory: string): () => void {
  const route = { prefix: resolve(directory) + sep, library: unused.pop() ?? loadCopy() };
  if (!isRouting) routeCalls(require('classic-level/binding.js') as Library);
  isRouting = true;
  routes.add(route);
  return () => {
    if (routes.delete(route)) unused.push(route.library);
  };
}

function routeCalls(binding: Library): void {
  const original = { ...binding };
  for (const name of Object.keys(ROUTED_CALLS) as RoutedCall[]) {
    binding[name] = (...args) => {
      const location = resolve(String(args[ROUTED_CALLS[name]])) + sep;
      const route = [...routes].find(({ prefix }) => location.startsWith(prefix));
      return (route?.library ?? original)[name](...args);
    };
  }
}

function loadCopy(): Library {
  const binding = require.resolve('classic-level/binding.js');
  const builds = createRequire(binding)('node-gyp-build') as { path(directory: string): string };
  const scratch = mkdtempSync(join(tmpdir(), 'barnabas-leveldb-'));
  try {
    const [file, loaded] = [join(scratch, 'leveldb.node'), { exports: {} }];
    copyFileSync(builds.path(dirname(binding)), file);
    process.dlopen(loaded, file);
    return loaded.exports as Library;
  } finally {
    // Windows cannot remove a library that is loaded.
    rm(scratch, { recursive: true, force: true }, () => undefined);
  }
}
