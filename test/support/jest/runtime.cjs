// Jest's module runtime, without work that it repeats for each module in each test file. A worker reads and looks up a
// module's code once, and only modules that mention `jest` get that object. This relies on the pinned version of Jest.
const path = require('node:path');
const { default: Runtime } = require('jest-runtime');

const ROOT = path.resolve(__dirname, '../../..') + path.sep;
/** In watch mode, files change while the process lives. */
const isWatching = process.argv.some((argument) => argument.startsWith('--watch'));
const modules = new Map();

module.exports = class extends Runtime {
  constructor(...parameters) {
    super(...parameters);
    if (isWatching) return;
    const { transformCache: cache, jestGlobals } = this;
    const transform = cache.transform.bind(cache);
    cache.transform = (file, options) => {
      if (!file.startsWith(ROOT)) return transform(file, options);
      const isInternal = options?.isInternalModule === true;
      const existing = modules.get(file);
      if (existing?.isInternal === isInternal) {
        if (existing.result !== undefined) cache.transforms.set(file, existing.result);
        if (existing.result?.sourceMapPath) cache.sourceMaps.set(file, existing.result.sourceMapPath);
        return existing.code;
      }
      const code = transform(file, options);
      modules.set(file, { isInternal, code, result: cache.transforms.get(file), usesJest: code.includes('jest') });
      return code;
    };
    const jestObjectFor = jestGlobals.jestObjectFor.bind(jestGlobals);
    jestGlobals.jestObjectFor = (file) => (modules.get(file)?.usesJest === false ? undefined : jestObjectFor(file));
  }
};
