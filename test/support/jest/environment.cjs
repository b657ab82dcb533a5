// Jest's Node environment, with the hooks behind ../test-scope.ts and the check for open handles.
const path = require('node:path');
const { TestEnvironment } = require('jest-environment-node');
const { watchHandles } = require('./open-handles.cjs');

/** These files use third-party clients and programs, whose timers they do not control. A leak there is a warning. */
const WARN_ONLY = /^test[\\/](?:integration|compatibility)[\\/]|\.integration\.test\.ts$/;

module.exports = class extends TestEnvironment {
  #scope = { reports: new Set(), cleanups: new Set() };
  #findOpenHandles;
  #file;

  constructor(config, context) {
    super(config, context);
    this.#file = path.relative(config.projectConfig.rootDir, context.testPath);
    // Jest captures and maps 100 frames for every error, which dominates tests of invalid input.
    this.global.Error.stackTraceLimit = 20;
    this.global[Symbol.for('barnabas.test-scope')] = this.#scope;
  }

  async setup() {
    await super.setup();
    this.#findOpenHandles = await watchHandles();
  }

  handleTestEvent({ name, test, hook }, state) {
    if (name === 'run_finish') return this.#checkHandles(state);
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
    // A file that fails to load never reaches `run_finish`.
    this.#cleanUp();
    await super.teardown();
  }

  #cleanUp() {
    for (const cleanup of this.#scope.cleanups) cleanup();
    this.#scope.cleanups.clear();
  }

  async #checkHandles(state) {
    this.#cleanUp();
    const openHandles = await this.#findOpenHandles();
    if (openHandles.length === 0) return;
    const message =
      `${this.#file} left handles open: ${openHandles.join(', ')}. Close every client, server and timer that it creates. ` +
      `To see where they were created, run: npx jest --detectOpenHandles ${this.#file}`;
    if (WARN_ONLY.test(this.#file)) this.global.console.warn(message);
    else state.unhandledErrors.push(new Error(message));
  }
};
