// The static checks. `npm run check` runs all of them, and `npm run check -- NAME ...` runs the named ones.
// `--file=PATH`, which may be repeated, limits the linter to those files. A failed check does not stop the others.
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { compiler } from './compiler.mjs';
import { requireTools } from './tools.cjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const bin = (name) => path.join(root, 'node_modules', '.bin', name);
const { values, positionals: selected } = parseArgs({
  options: { file: { type: 'string', multiple: true, default: [] } },
  allowPositionals: true,
});

const checks = {
  types: ['the tests compile against the packages', process.execPath, compiler, '-b'],
  lint: [
    'type-aware lint rules, including the purity of cores',
    bin('oxlint'),
    '--type-aware',
    '--report-unused-disable-directives-severity=error',
    // The linter ignores some files, such as generated ones.
    ...(values.file.length > 0 ? ['--no-error-on-unmatched-pattern', '--', ...values.file] : []),
  ],
  imports: [
    'the import table of docs/architecture.md',
    bin('depcruise'),
    '--config',
    '.dependency-cruiser.cjs',
    'packages',
    'services',
  ],
  layers: ['the folders of each package are layers', process.execPath, 'scripts/folder-layers.mjs'],
  unused: ['no unused files or exports', bin('knip'), '--config', 'config/knip.jsonc', '--no-config-hints'],
  python: ['the Python library has no import cycle', process.env.PYTHON ?? 'python3', 'scripts/python-imports.py'],
  format: ['code formatting', bin('biome'), 'format', '.'],
  proto: ['proto style, every message and field commented', bin('buf'), 'lint'],
  breaking: [
    'no breaking change of the API since the last release',
    bin('buf'),
    'breaking',
    '--against',
    'proto/baseline.binpb',
  ],
  gen: ['generated code is up to date with proto/', process.execPath, 'scripts/gen.mjs', '--check'],
  docs: [
    'generated lists, schemas and reference pages are up to date',
    process.execPath,
    'scripts/docs.mjs',
    '--check',
  ],
  links: [
    'links resolve, cited tests exist, and invariant labels are unique',
    process.execPath,
    'scripts/references.mjs',
  ],
  commands: [
    'every barnabas command in the manual, messages and the chart parses',
    process.execPath,
    'scripts/commands.mjs',
  ],
  channels: [
    'every example that opens a gRPC channel detects a lost gateway',
    process.execPath,
    'scripts/channel-settings.mjs',
  ],
  k8s: ['the chart renders, and k8s/manifests matches its output', process.execPath, 'scripts/k8s.mjs', '--check'],
  workflow: ['the GitHub workflow is valid', 'actionlint'],
  manifest: [
    'the root package has the dependencies of all workspaces',
    process.execPath,
    'scripts/manifest.mjs',
    '--check',
  ],
  version: [
    'packages, libraries, the chart and the image have the same version',
    process.execPath,
    'scripts/version.mjs',
    '--check',
  ],
  lockfile: ['package-lock.json names no registry host', process.execPath, 'scripts/lockfile.mjs'],
};

const unknown = selected.filter((name) => !(name in checks));
if (unknown.length > 0) {
  console.error(`Unknown check: ${unknown.join(', ')}. Available checks: ${Object.keys(checks).join(', ')}`);
  process.exit(2);
}

const failed = [];
for (const name of selected.length > 0 ? selected : Object.keys(checks)) {
  const [description, command, ...args] = checks[name];
  if (name === 'workflow') requireTools(command);
  const started = Date.now();
  const result = spawnSync(command, args, {
    cwd: root,
    encoding: 'utf8',
    maxBuffer: 1 << 28,
    // The programs in node_modules/.bin are batch files on Windows.
    shell: process.platform === 'win32' && command !== process.execPath,
  });
  const seconds = ((Date.now() - started) / 1000).toFixed(1);
  const passed = result.status === 0;
  console.log(`${passed ? 'ok    ' : 'FAILED'} ${name.padEnd(9)} ${description} (${seconds} s)`);
  if (!passed) {
    failed.push(name);
    console.log(`${result.stdout ?? ''}${result.stderr ?? ''}${result.error?.message ?? ''}`);
  }
}
if (failed.length > 0) {
  console.log(`\nfailed: ${failed.join(', ')}. Run one alone with: npm run check -- ${failed[0]}`);
  process.exit(1);
}
