/**
 * Loads CommonJS modules through a cache. Resolving, reading and compiling more than a thousand files takes most of the
 * CPU time of a start. Node.js's own compile cache needs release 22, and covers only part of the compilation.
 *
 * Modules keep their file names and line numbers, and are registered in `require.cache`. Node.js loads everything else:
 * JSON, add-ons, ES modules, and whatever is required after `save`.
 */
import fs from 'node:fs';
import { createRequire, isBuiltin, Module } from 'node:module';
import path from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { ModuleCache, stampOf } from './module-cache.js';
import type { CachedModule } from './module-cache.js';

interface CompiledModule extends Omit<CachedModule, 'bytecode'> {
  readonly script: Script;
}

/** An import expression, other than a type in a comment. SWC puts code on the last line of the comment before it. */
const DYNAMIC_IMPORT = /(?:^(?!\s*(?:\/?\*|\/\/))|\*\/).*\bimport\(/m;
/** Parts of the module system that this loader does not provide. */
const UNSUPPORTED = /\bmodule\.(?:require|paths|parent|children)\b|\brequire\.(?:extensions|resolve\.paths)\b/;

const importExternal = (id: string): Promise<unknown> => import(id);

export class ModuleLoader {
  readonly #cache: ModuleCache;
  /** Identifies V8's version and flags, for which bytecode is valid. */
  readonly #v8Tag = cachedDataVersionTag();
  /** The modules whose entries in the cache are missing or outdated. */
  readonly #changed = new Map<string, CompiledModule>();
  readonly #loading = new Set<string>();
  #saved: Promise<void> | undefined;

  /** `root` is the installation's directory. */
  constructor(
    private readonly root: string,
    cacheFile: string,
  ) {
    this.#cache = new ModuleCache(cacheFile, root);
  }

  /** Like `require` with an absolute file name. */
  load(file: string): unknown {
    const loaded = require.cache[file];
    // An ES module's imports are registered before they run, and only Node.js can complete them.
    if (loaded !== undefined) return loaded.loaded || this.#loading.has(file) ? loaded.exports : require(file);
    const compiled = this.#saved === undefined ? this.#compile(file) : undefined;
    if (compiled === undefined) return require(file);
    const created = new Module(file);
    created.filename = file;
    require.cache[file] = created;
    const load = this.#requireIn(file, compiled.imports);
    const importOwn = async (id: string): Promise<unknown> => load(id);
    this.#loading.add(file);
    try {
      const run = compiled.script.runInThisContext() as (...args: unknown[]) => void;
      run.call(created.exports, created.exports, load, created, file, created.path, importOwn, importExternal);
    } catch (error) {
      delete require.cache[file];
      throw error;
    } finally {
      this.#loading.delete(file);
    }
    created.loaded = true;
    return created.exports;
  }

  /**
   * Updates the cache, with the bytecode of all functions that have run so far. It never fails: an installation that is
   * not writable uses the cache that it has, or none.
   */
  save(): Promise<void> {
    return (this.#saved ??= this.#write());
  }

  async #write(): Promise<void> {
    const collect = (): ReadonlyMap<string, CachedModule> =>
      new Map(
        Array.from(this.#changed, ([file, { script, ...rest }]) => [
          file,
          { ...rest, bytecode: script.createCachedData() },
        ]),
      );
    try {
      if (this.#changed.size > 0 && this.#v8Tag === cachedDataVersionTag()) await this.#cache.replace(collect);
    } catch (error) {
      if (process.env['BARNABAS_DEBUG']) process.emitWarning(`Cannot cache the compiled code: ${String(error)}`);
    } finally {
      this.#cache.close();
      this.#changed.clear();
    }
  }

  #requireIn(file: string, imports: Record<string, string>): (id: string) => unknown {
    let native: NodeJS.Require | undefined;
    const resolve = (id: string, options?: { paths?: string[] }): string =>
      (native ??= createRequire(file)).resolve(id, options);
    const load = (id: string): unknown => {
      if (isBuiltin(id)) return require(id);
      const known = Object.hasOwn(imports, id) ? imports[id] : undefined;
      if (known === undefined) return this.load((imports[id] = resolve(id)));
      try {
        return this.load(known);
      } catch (error) {
        if (stampOf(known) !== '') throw error;
        // The file has moved since it was resolved.
        return this.load((imports[id] = resolve(id)));
      }
    };
    return Object.assign(load, { resolve, cache: require.cache, main: require.main });
  }

  /** Returns undefined for a file that Node.js must load. */
  #compile(file: string): CompiledModule | undefined {
    const cached = this.#cache.get(file);
    if (cached === undefined) this.#cache.watchManifestsOf(file);
    if (!/\.c?js$/.test(file)) return undefined;
    const stamp = stampOf(file);
    const source = stamp === cached?.stamp ? cached.source : this.#read(file);
    if (source === undefined) return undefined;
    const usable = source === cached?.source ? cached : undefined;
    let script: Script;
    try {
      script = new Script(source, { filename: file, cachedData: usable?.bytecode });
    } catch {
      // An ES module, or a syntax error that Node.js will report.
      return undefined;
    }
    const compiled = { stamp, source, script, imports: usable?.imports ?? {} };
    if (stamp !== usable?.stamp || script.cachedDataRejected === true) this.#changed.set(file, compiled);
    return compiled;
  }

  #read(file: string): string | undefined {
    let text = fs.readFileSync(file, 'utf8');
    if (UNSUPPORTED.test(text)) return undefined;
    // Cached bytecode cannot evaluate import expressions, so those in our own packages become calls.
    if (text.includes('import(') && DYNAMIC_IMPORT.test(text)) {
      if (!isOwnFile(this.root, file)) return undefined;
      text = text.replaceAll(/\bimport\((?=['"](?:\.|@barnabas\/))/g, '$ownMod(').replaceAll(/\bimport\(/g, '$import(');
    }
    return `(function (exports, require, module, __filename, __dirname, $ownMod, $import) {${text}\n})`;
  }
}

export function isOwnFile(root: string, file: string): boolean {
  return /^(bin|packages|services)\b(?!.*node_modules)/.test(path.relative(root, file));
}
