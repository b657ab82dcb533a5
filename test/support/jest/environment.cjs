// Jest's Node environment, with changes that reduce the sandbox's cost per test file, and the hooks behind
// ../test-scope.ts.
const vm = require('node:vm');
const { TestEnvironment } = require('jest-environment-node');
const { HELPER, importNames } = require('./direct-imports.cjs');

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

module.exports = class extends TestEnvironment {
  #scope = { reports: new Set(), cleanups: new Set() };

  constructor(config, context) {
    super(config, context);
    vm.runInContext(`const { ${BUILT_INS.join(', ')} } = globalThis;`, this.context);
    this.global[HELPER] = importNames;
    sandboxes.add(this.context);
    // Jest captures and maps 100 frames for every error, which dominates tests of invalid input.
    this.global.Error.stackTraceLimit = 20;
    this.global[Symbol.for('barnabas.test-scope')] = this.#scope;
  }

  handleTestEvent({ name, test, hook }) {
    // For a debugger, or a run at idle priority: replaces every timeout, including those that tests set themselves.
    const timeout = Number(process.env.TEST_TIMEOUT_MS);
    if (timeout > 0 && (name === 'test_fn_start' || name === 'hook_start')) (hook ?? test).timeout = timeout;
    // Reports return what is new since their last call, so a failure does not show the logs of earlier tests.
    if (name === 'test_done') for (const report of this.#scope.reports) report();
    if (name !== 'test_fn_failure' && name !== 'hook_failure') return;
    const reports = [...this.#scope.reports].map((report) => report()).filter((text) => text !== '');
    if (reports.length > 0) this.global.console.log([`Failed: ${test?.name ?? 'a hook'}`, ...reports].join('\n\n'));
  }

  async teardown() {
    for (const cleanup of this.#scope.cleanups) cleanup();
    await super.teardown();
  }
};
