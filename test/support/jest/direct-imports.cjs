// Jest evaluates every module again for each test file, and importing one name from a package's index would evaluate
// the whole package. Instead, a named import loads only the modules that define those names. They are still loaded at
// the import statement, so no module is loaded late. An index that `jest.mock` replaces is not supported.
const fs = require('node:fs');
const path = require('node:path');
const { sourceOf } = require('./resolver.cjs');

/** The name under which patched-environment.cjs provides `importNames` to the sandbox. */
const HELPER = '__importNames';
const IMPORT = /^const (\w+) = require\(("(?:@barnabas\/[^"]+|\.[^"]*\/index\.js)")\);$/gm;

/** Rewrites SWC's output for named imports of an index. Every line stays where it is, as the source map requires. */
function rewriteImports(code) {
  return code.replace(IMPORT, (statement, variable, request) => {
    const uses = [...code.matchAll(new RegExp(`(?<![\\w$])${variable}(?![\\w$])(?:\\.([\\w$]+))?`, 'g'))];
    const names = uses.map(([, name]) => name).filter((name) => name !== undefined);
    // Apart from the declaration, every use must name an export.
    if (names.length !== uses.length - 1) return statement;
    return `const ${variable} = ${HELPER}(require, ${request}, ${JSON.stringify([...new Set(names)])});`;
  });
}

const DECLARATION = /^export (?:abstract |async )?(?:const enum|const|let|function\*?|class|enum|\* as) ([\w$]+)/gm;
const LIST = /^export \{([^}]*)\}(?: from ['"]([^'"]+)['"])?;/gm;
const STAR = /^export \* from ['"]([^'"]+)['"];/gm;

/** For each source file: the names that it exports, each with the file that defines it and its name there. */
const tables = new Map();

function exportsOf(file) {
  if (tables.has(file)) return tables.get(file);
  const table = new Map();
  tables.set(file, table);
  const source = file.endsWith('.ts') ? fs.readFileSync(file, 'utf8') : '';
  // An import without names is there for its side effect, so this file must be evaluated.
  if (/^import ['"]/m.test(source)) return table;
  const from = (request) => exportsOf(sourceOf(request, path.dirname(file)) ?? '');
  for (const [, request] of source.matchAll(STAR)) for (const entry of from(request)) table.set(...entry);
  for (const [, list, request] of source.matchAll(LIST)) {
    for (const [, original, name = original] of list.matchAll(/(?:^|,)\s*([\w$]+)(?: as ([\w$]+))?(?=\s*(?:,|$))/g)) {
      table.set(name, (request && from(request).get(original)) || [file, name]);
    }
  }
  for (const [, name] of source.matchAll(DECLARATION)) table.set(name, [file, name]);
  return table;
}

/** Returns an object with these exports of the module. A name that is not found here comes from the module itself. */
function importNames(require, request, names) {
  const index = require.resolve(request);
  const table = exportsOf(index);
  const imported = {};
  for (const name of names) {
    const [file, original] = table.get(name) ?? [index, name];
    const module = require(file);
    Object.defineProperty(imported, name, { get: () => module[original] });
  }
  return imported;
}

module.exports = { HELPER, importNames, rewriteImports };
