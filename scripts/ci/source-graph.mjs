// @ts-check
// Which file uses which, and which package depends on which. Paths are relative to the root and use slashes.
//
// A named import from an index leads only to the modules that define those names, and a type import leads nowhere. A
// string that names a script, such as the program of a worker thread or a child process, counts as an import.
import fs from 'node:fs';
import { posix as path } from 'node:path';
import { workspaces } from '../workspaces.cjs';

const IMPORT = /^(import|export) (type )?([^;'"]*?) from ['"]([^'"]+)['"]/gm;
const SCRIPT_NAME = /['"`](@barnabas\/[\w/-]+|[\w./-]+\.[cm]?js)['"`]/g;
const DECLARATION = /^export (?:abstract |async )?(?:const enum|const|let|function\*?|class|enum) ([\w$]+)/gm;

/**
 * @typedef {object} Link
 * @property {string} file
 * @property {Map<string, string>} [names] The local and the original name of each import. Absent for a whole module.
 *
 * @typedef {object} Module
 * @property {Link[]} imports
 * @property {Link[]} reexports
 * @property {Set<string>} declared
 */

/** @type {(file: string) => boolean} */
export const isScript = (file) => /\.(?:ts|[cm]?js)$/.test(file);
/** @type {(file: string) => boolean} */
export const isJestTest = (file) => /^(?:packages|services|test)\/.*\.test\.ts$/.test(file);
/** @type {(file: string, folder: string) => boolean} */
export const isInside = (file, folder) => file === folder || file.startsWith(`${folder}/`);

/** @type {(clause: string) => Map<string, string> | undefined} */
function namesOf(clause) {
  if (!clause.startsWith('{')) return undefined;
  const entries = clause.matchAll(/[{,]\s*([\w$]+)(?: as ([\w$]+))?(?=\s*[,}])/g);
  return new Map([...entries].map(([, original = '', local = original]) => [local, original]));
}

export class SourceGraph {
  #root;
  #files;
  #packages;
  /** @type {Map<string, string>} */
  #entryPoints = new Map();
  /** @type {Map<string, string>} */
  #texts = new Map();
  /** @type {Map<string, Module>} */
  #modules = new Map();
  /** @type {Map<string, { loaded: string[], indexes: string[] }>} */
  #uses = new Map();

  /**
   * @param {string} root
   * @param {readonly string[]} files
   */
  constructor(root, files) {
    this.#root = root;
    this.#files = new Set(files);
    this.#packages = workspaces(root);
    for (const { folder, manifest } of this.#packages) {
      for (const [subpath, output] of Object.entries(manifest.exports ?? {})) {
        this.#entryPoints.set(`${manifest.name}${subpath.slice(1)}`, path.join(folder, String(output)));
      }
    }
  }

  /** @type {(file: string) => string} */
  textOf(file) {
    const text = this.#texts.get(file) ?? fs.readFileSync(`${this.#root}/${file}`, 'utf8');
    this.#texts.set(file, text);
    return text;
  }

  /** @type {(file: string) => string | undefined} The folder of the file's package. */
  packageOf(file) {
    return this.#packages.find(({ folder }) => isInside(file, folder))?.folder;
  }

  /** @type {(request: string, from?: string) => string | undefined} The source of a script or an entry point. */
  resolve(request, from = '') {
    const entryPoint = this.#entryPoints.get(request);
    const outputs = entryPoint === undefined ? [path.join(path.dirname(from), request), request] : [entryPoint];
    const sourceOf = (/** @type {string} */ output) =>
      output
        .replace(/^test\/dist\//, 'test/')
        .replace('/dist/', '/src/')
        .replace(/\.js$/, '.ts');
    // Jest also accepts an import without an extension.
    const candidates = outputs.flatMap((output) => [
      sourceOf(output),
      output,
      `${output}.ts`,
      path.join(output, 'index.ts'),
    ]);
    return candidates.find((file) => this.#files.has(file));
  }

  /** @type {(file: string) => Module} */
  #moduleOf(file) {
    const known = this.#modules.get(file);
    if (known !== undefined) return known;
    /** @type {Module} */
    const module = { imports: [], reexports: [], declared: new Set() };
    const rest = (isScript(file) ? this.textOf(file) : '').replace(IMPORT, (_, keyword, isType, clause, request) => {
      const target = isType ? undefined : this.resolve(request, file);
      const names = namesOf(clause);
      const links = keyword === 'import' || clause.startsWith('* as') ? module.imports : module.reexports;
      if (target !== undefined) links.push(names === undefined ? { file: target } : { file: target, names });
      return '';
    });
    for (const [, request = ''] of rest.matchAll(SCRIPT_NAME)) {
      const target = this.resolve(request, file);
      if (target !== undefined) module.imports.push({ file: target });
    }
    for (const [, name = ''] of rest.matchAll(DECLARATION)) module.declared.add(name);
    this.#modules.set(file, module);
    return module;
  }

  /** @type {(file: string, name: string) => string[] | undefined} The indexes that lead to a name, then its module. */
  #pathTo(file, name) {
    const { declared, reexports } = this.#moduleOf(file);
    if (declared.has(name)) return [file];
    for (const { file: target, names } of reexports) {
      const original = names?.get(name);
      if (names !== undefined && original === undefined) continue;
      const rest = this.#pathTo(target, original ?? name) ?? (names && [target]);
      if (rest !== undefined) return [file, ...rest];
    }
    return undefined;
  }

  /** @type {(file: string) => { loaded: string[], indexes: string[] }} */
  #usesOf(file) {
    const known = this.#uses.get(file);
    if (known !== undefined) return known;
    const { imports, reexports } = this.#moduleOf(file);
    const paths = [...imports, ...reexports].flatMap(({ file: target, names }) =>
      names === undefined ? [[target]] : [...names.values()].map((name) => this.#pathTo(target, name) ?? [target]),
    );
    const uses = {
      loaded: [...new Set(paths.flatMap((files) => files.slice(-1)))],
      indexes: [...new Set(paths.flatMap((files) => files.slice(0, -1)))],
    };
    this.#uses.set(file, uses);
    return uses;
  }

  /** @type {(files: Iterable<string>) => Map<string, number>} All that the files use, by the number of imports between. */
  usedBy(files) {
    const loaded = new Map([...files].map((file) => [file, 0]));
    /** @type {Map<string, number>} */
    const indexes = new Map();
    // The iteration of a map includes the entries that are added meanwhile.
    for (const [file, distance] of loaded) {
      const uses = this.#usesOf(file);
      for (const used of uses.loaded) if (!loaded.has(used)) loaded.set(used, distance + 1);
      for (const index of uses.indexes) if (!indexes.has(index)) indexes.set(index, distance + 1);
    }
    return new Map([...indexes, ...loaded]);
  }

  /** @type {(folders: Iterable<string>) => Set<string>} The packages, with all that they depend on. */
  withDependencies(folders) {
    const found = new Set(folders);
    for (const folder of found) {
      const dependencies = this.#packages.find((entry) => entry.folder === folder)?.manifest.dependencies ?? {};
      for (const entry of this.#packages) if (entry.manifest.name in dependencies) found.add(entry.folder);
    }
    return found;
  }
}
