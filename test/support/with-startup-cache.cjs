// Makes every Node process that this one starts preload startup-cache.cjs. Set TEST_STARTUP_CACHE=off to prevent it.
const option = `--require ${JSON.stringify(require.resolve('./startup-cache.cjs'))}`;

module.exports = function withStartupCache() {
  const { NODE_OPTIONS = '', TEST_STARTUP_CACHE } = process.env;
  if (TEST_STARTUP_CACHE === 'off' || NODE_OPTIONS.includes(option)) return;
  process.env.NODE_OPTIONS = `${NODE_OPTIONS} ${option}`.trim();
};
