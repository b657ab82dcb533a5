// Compiles sources for Jest with SWC. Source maps stay out of the code, so V8 does not have to scan them, and the cache
// key omits Jest's configuration, so that all tiers share one cache.
const { createHash } = require('node:crypto');
const fs = require('node:fs');
const { createTransformer } = require('@swc/jest');
const { version } = require('@swc/core/package.json');
const { rewriteImports } = require('./direct-imports.cjs');

const recipe = createHash('sha1')
  .update(version)
  .update(fs.readFileSync(__filename))
  .update(fs.readFileSync(require.resolve('./direct-imports.cjs')))
  .digest('hex');

module.exports = {
  createTransformer({ syntax, directImports }) {
    const swc = createTransformer({
      jsc: { parser: { syntax }, target: 'es2022' },
      module: { type: 'commonjs' },
      sourceMaps: true,
    });
    return {
      process(...parameters) {
        const { code, map } = swc.process(...parameters);
        return { code: directImports ? rewriteImports(code) : code, map };
      },
      getCacheKey: (source, file, { instrument }) =>
        createHash('sha1').update(`${recipe} ${file} ${instrument} ${directImports}\n`).update(source).digest('hex'),
    };
  },
};
