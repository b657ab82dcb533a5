/**
 * Loads CommonJS modules through a cache. Resolving, reading and compiling some 1,700 files takes most of the CPU time of
 * a node's start. Node.js's own compile cache needs release 22, and covers only the compilation.
 *
 * Modules are registered in `require.cache`. Node.js loads everything else: JSON, add-ons and ES modules.
 */
import fs from 'node:fs';
import { createRequire, isBuiltin, Module } from 'node:module';
import path from 'node:path';
import { Script } from 'node:vm';
import { readModuleCache, stampOf, writeModuleCache } from './module-cache.js';
import type { CachedModule } from './module-cache.js';

interface CompiledModule extends Omit<CachedModule, 'bytecode'> {
  readonly script: Script;
}

/** An import expression, other than a type in a comment. */
const DYNAMIC_IMPORT = /^(?!\s*(?:\/?\*|\/\/)).*\bimport\(/m;
const UNWRITABLE = ['EACCES', 'EPERM', 'EROFS', 'ENOSPC', 'EDQUOT', 'ENOENT', 'ENOTDIR', 'EEXIST', 'EBUSY'];

export class ModuleLoader {
  readonly #cached: ReadonlyMap<string, CachedModule> | undefined;
  readonly #compiled = new Map<string, CompiledModule>();
  readonly #stamps = new Map<string, string>();

  /** `root` is the installation's directory. */
  constructor(
    private readonly root: string,
    private readonly cacheFile: string,
  ) {
    this.#cached = readModuleCache(cacheFile, root);
  }

  /** Like `require` with an absolute file name. */
  load(file: string): unknown {
    const loaded = require.cache[file];
    if (loaded !== undefined) return loaded.exports;
    const compiled = this.#fromCache(file) ?? this.#compile(file);
    if (compiled === undefined) return require(file);
    const created = new Module(file);
    created.filename = file;
    require.cache[file] = created;
    const load = this.#requireIn(file, compiled.imports);
    const importModule = async (id: string): Promise<unknown> => (/^(\.|@barnabas\/)/.test(id) ? load(id) : import(id));
    try {
      const run = compiled.script.runInThisContext() as (...args: unknown[]) => void;
      run.call(created.exports, created.exports, load, created, file, created.path, importModule);
    } catch (error) {
      delete require.cache[file];
      throw error;
    }
    created.loaded = true;
    return created.exports;
  }

  /**
   * Writes the cache unless it is current. It includes the bytecode of all functions that have run so far. An
   * installation that is not writable runs without a cache.
   */
  save(): void {
    if (this.#cached !== undefined) return;
    try {
      writeModuleCache(this.cacheFile, { root: this.root, stamps: [...this.#stamps] }, () =>
        [...this.#compiled].map(
          ([file, { script, ...rest }]) => [file, { ...rest, bytecode: script.createCachedData() }] as const,
        ),
      );
    } catch (error) {
      if (!UNWRITABLE.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }

  #requireIn(file: string, imports: Record<string, string>): (id: string) => unknown {
    let native: NodeJS.Require | undefined;
    const resolve = (id: string, options?: { paths?: string[] }): string =>
      (native ??= createRequire(file)).resolve(id, options);
    const load = (id: string): unknown => (isBuiltin(id) ? require(id) : this.load((imports[id] ??= resolve(id))));
    return Object.assign(load, { resolve, cache: require.cache, main: require.main });
  }

  #fromCache(file: string): CompiledModule | undefined {
    const cached = this.#cached?.get(file);
    if (cached === undefined) return undefined;
    return { ...cached, script: new Script(cached.source.toString(), { filename: file, cachedData: cached.bytecode }) };
  }

  /** Returns undefined for a file that Node.js must load. */
  #compile(file: string): CompiledModule | undefined {
    this.#stamp(file);
    if (!/\.c?js$/.test(file)) return undefined;
    let text = fs.readFileSync(file, 'utf8');
    // Cached bytecode cannot evaluate import expressions, so those in our own packages become calls.
    if (text.includes('import(') && DYNAMIC_IMPORT.test(text)) {
      if (!/^(packages|services)\b(?!.*node_modules)/.test(path.relative(this.root, file))) return undefined;
      text = text.replaceAll(/\bimport\(/g, '__import(');
    }
    const source = `(function (exports, require, module, __filename, __dirname, __import) {${text}\n})`;
    try {
      const compiled = { source: Buffer.from(source), script: new Script(source, { filename: file }), imports: {} };
      this.#compiled.set(file, compiled);
      return compiled;
    } catch {
      // An ES module, or a syntax error that Node.js will report.
      return undefined;
    }
  }

  /** The manifests above a file decide which specifiers resolve to it. */
  #stamp(file: string): void {
    this.#stamps.set(file, stampOf(file));
    for (let directory = path.dirname(file); ; directory = path.dirname(directory)) {
      const manifest = path.join(directory, 'package.json');
      if (this.#stamps.has(manifest)) return;
      this.#stamps.set(manifest, stampOf(manifest));
    }
  }
}
