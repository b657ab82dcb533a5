// Preloaded into the Node processes that tests start (see with-startup-cache.cjs). Most of a node's start-up time goes
// into finding and compiling more than a thousand modules, and a test run starts hundreds of processes.
//
// - V8's bytecode is kept in node_modules/.cache, as `module.enableCompileCache` does from Node 22 on. An entry is used
//   only for the exact source, V8 version and flags that produced it.
// - Imports between our own compiled files skip Node's search for packages and symbolic links.
//
// Only files inside this clone are affected. The benchmarks and the `packages` suite run without this file.
const { createHash } = require('node:crypto');
const fs = require('node:fs');
const Module = require('node:module');
const path = require('node:path');
const { cachedDataVersionTag } = require('node:v8');
const { Script } = require('node:vm');
const { threadId } = require('node:worker_threads');

const ROOT = path.resolve(__dirname, '../..') + path.sep;
const CACHE = path.join(ROOT, 'node_modules', '.cache', 'startup');
const WORKSPACES = ['packages', 'services', 'test'].map((folder) => ROOT + folder + path.sep);
const HASH_BYTES = 20;

const sha1 = (text) => createHash('sha1').update(text);

function load(entry, hash) {
  try {
    const bytes = fs.readFileSync(entry);
    return hash.equals(bytes.subarray(0, HASH_BYTES)) ? bytes.subarray(HASH_BYTES) : undefined;
  } catch {
    return undefined;
  }
}

/** V8 does not verify its input, so an entry must appear whole. A cache that cannot be written only costs time. */
function store(entry, hash, script) {
  const temporary = `${entry}.${process.pid}.${threadId}`;
  try {
    fs.mkdirSync(path.dirname(entry), { recursive: true });
    fs.writeFileSync(temporary, Buffer.concat([hash, script.createCachedData()]));
    fs.renameSync(temporary, entry);
  } catch {
    fs.rm(temporary, { force: true }, () => {});
  }
}

function requireOf(module) {
  const resolve = (request, options) => Module._resolveFilename(request, module, false, options);
  resolve.paths = (request) => Module._resolveLookupPaths(request, module);
  const properties = { resolve, main: process.mainModule, extensions: Module._extensions, cache: Module._cache };
  return Object.assign((request) => module.require(request), properties);
}

const { _compile: compile } = Module.prototype;
Module.prototype._compile = function compileWithCache(source, filename, ...rest) {
  // `import()` does not work in a script that comes from cached bytecode.
  if (!filename.startsWith(ROOT) || rest[0] === 'module' || source.startsWith('#!') || /\bimport\s*\(/.test(source)) {
    return compile.call(this, source, filename, ...rest);
  }
  const tag = cachedDataVersionTag();
  const entry = `${CACHE}${path.sep}${tag}${path.sep}${sha1(filename).digest('hex')}`;
  const hash = sha1(source).digest();
  const cachedData = load(entry, hash);
  let script;
  try {
    script = new Script(Module.wrap(source), { filename, cachedData });
  } catch {
    // Node reports the syntax error, or finds that the file is an ES module.
    return compile.call(this, source, filename, ...rest);
  }
  const { exports } = this;
  const result = script.runInThisContext().call(exports, exports, requireOf(this), this, filename, this.path);
  // After the run, the bytecode includes the functions that loading calls. The run may have changed V8's flags.
  if ((cachedData === undefined || script.cachedDataRejected) && tag === cachedDataVersionTag()) {
    store(entry, hash, script);
  }
  return result;
};

const isProjectFile = (file) => WORKSPACES.some((folder) => file.startsWith(folder)) && !file.includes('node_modules');
const workspaceEntries = new Map();
const { _resolveFilename: resolveFilename } = Module;
Module._resolveFilename = function resolveOurs(request, parent, isMain, options) {
  const resolve = () => resolveFilename.call(this, request, parent, isMain, options);
  if (options !== undefined || !isProjectFile(parent?.filename ?? '')) return resolve();
  if (request.startsWith('@barnabas/')) {
    if (!workspaceEntries.has(request)) workspaceEntries.set(request, resolve());
    return workspaceEntries.get(request);
  }
  if (!request.startsWith('.') || !request.endsWith('.js')) return resolve();
  const file = path.join(path.dirname(parent.filename), request);
  return isProjectFile(file) && (file in Module._cache || fs.existsSync(file)) ? file : resolve();
};
