// Resolves workspaces to their TypeScript sources, so tests never run a stale build. This is a resolver and not a
// `moduleNameMapper` because Jest caches only a resolver's results across test files.
const fs = require('node:fs');
const path = require('node:path');
const { workspaces } = require('../../../scripts/workspaces.cjs');

const root = path.resolve(__dirname, '../../..');
const FAST_CHECK = path.join(__dirname, 'fast-check.cjs');

const sources = new Map();
for (const { folder, manifest } of workspaces(root)) {
  for (const [subpath, target] of Object.entries(manifest.exports)) {
    const source = target.replace('./dist/', 'src/').replace(/\.js$/, '.ts');
    sources.set(`${manifest.name}${subpath.slice(1)}`, path.join(root, folder, source));
  }
}

/** Returns the TypeScript file that a request names, or undefined if it names something else. */
function sourceOf(request, basedir) {
  if (sources.has(request)) return sources.get(request);
  // direct-imports.cjs requests sources by their paths.
  if (request.startsWith(root) && request.endsWith('.ts')) return request;
  // Sources import their siblings as './name.js', as Node requires.
  if (!/^\.\.?\/.*\.js$/.test(request) || basedir.includes('node_modules')) return undefined;
  const source = path.resolve(basedir, request.replace(/\.js$/, '.ts'));
  return fs.existsSync(source) ? source : undefined;
}

function sync(request, options) {
  if (request === 'fast-check') return FAST_CHECK;
  if (request === 'fast-check/original') return options.defaultResolver('fast-check', options);
  return sourceOf(request, options.basedir) ?? options.defaultResolver(request, options);
}

module.exports = { sync, sourceOf };
