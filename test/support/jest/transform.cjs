// Compiles sources for Jest with SWC. Source maps stay out of the code, so V8 does not have to scan them, and the cache
// key omits Jest's configuration, so that all tiers share one cache.
const { createHash } = require('node:crypto');
const fs = require('node:fs');
const { createTransformer } = require('@swc/jest');
const { version } = require('@swc/core/package.json');

const recipe = createHash('sha1').update(version).update(fs.readFileSync(__filename)).digest('hex');

module.exports = {
  createTransformer: ({ syntax }) => ({
    ...createTransformer({
      jsc: { parser: { syntax }, target: 'es2022' },
      module: { type: 'commonjs' },
      sourceMaps: true,
    }),
    getCacheKey: (source, file, { instrument }) =>
      createHash('sha1').update(`${recipe} ${file} ${instrument}\n`).update(source).digest('hex'),
  }),
};
