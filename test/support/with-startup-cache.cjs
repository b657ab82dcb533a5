// Makes every Node process that this one starts preload startup-cache.cjs.
// TEST_PATCHES=off or TEST_STARTUP_CACHE=off prevents it.
const { isPatched } = require('./patches.cjs');

const option = `--require ${JSON.stringify(require.resolve('./startup-cache.cjs'))}`;

module.exports = function withStartupCache() {
  const { NODE_OPTIONS = '', TEST_STARTUP_CACHE } = process.env;
  if (!isPatched || TEST_STARTUP_CACHE === 'off' || NODE_OPTIONS.includes(option)) return;
  process.env.NODE_OPTIONS = `${NODE_OPTIONS} ${option}`.trim();
};
