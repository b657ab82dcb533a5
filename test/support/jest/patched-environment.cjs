// environment.cjs, with patches that reduce the sandbox's cost per test file. TEST_PATCHES=off runs without this file.
const vm = require('node:vm');
const { HELPER, importNames } = require('./direct-imports.cjs');
const Environment = require('./environment.cjs');

// In the sandbox, each use of a global leaves V8 and passes through a proxy, which costs more than `Math.min` or
// `Buffer.from` do. Constants of the same names hide the globals. The list omits what tests or fake timers replace:
// Date, performance, the timers, process, console and fetch.
const BUILT_INS = `Array ArrayBuffer BigInt Boolean Buffer DataView Error Float64Array Int32Array JSON Map Math Number
  Object Promise Reflect RegExp Set String Symbol Uint8Array Uint16Array Uint32Array WeakMap WeakSet`.split(/\s+/);

// Jest compiles every module again for each test file. A `vm.Script` keeps its bytecode and can run in any context,
// so each worker compiles a module once. Every test file still gets its own instance of the module.
const sandboxes = new WeakSet();
const scripts = new Map();
const { compileFunction } = vm;

vm.compileFunction = (source, parameters, options) => {
  if (!sandboxes.has(options?.parsingContext) || source.startsWith('#!')) {
    return compileFunction(source, parameters, options);
  }
  const { filename, parsingContext } = options;
  let cached = scripts.get(filename);
  if (cached?.source !== source) {
    const wrapped = `(function (${parameters.join(', ')}) {\n${source}\n})`;
    cached = { source, script: new vm.Script(wrapped, { filename, lineOffset: -1 }) };
    scripts.set(filename, cached);
  }
  return cached.script.runInContext(parsingContext);
};

module.exports = class extends Environment {
  constructor(config, context) {
    super(config, context);
    vm.runInContext(`const { ${BUILT_INS.join(', ')} } = globalThis;`, this.context);
    this.global[HELPER] = importNames;
    sandboxes.add(this.context);
  }
};
