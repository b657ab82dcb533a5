// `npm run library -- client|streams|schemas [--out FOLDER]`: packs a library without the server, for npm install. It
// includes the files reachable from its entry points, bundles other workspaces, and declares npm packages as dependencies.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { builtinModules } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { npmCommand } from './npm.mjs';
import { folderOf } from './workspaces.cjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
/** Codecs that are loaded on first use. They are optional, so the library also installs on platforms that lack one. */
const ON_DEMAND = new Set(['snappy', 'lz4-napi', '@bokuweb/zstd-wasm']);
/** Needed only for S3 access, which no library exports. */
const EXCLUDED = new Set(['@aws-sdk/client-s3', '@aws-sdk/lib-storage']);
/** Used only if the application has them, in its own version. */
const OPTIONAL_PEERS = { '@opentelemetry/api': '^1.0.0' };
const SPECIFIER = /(?:\brequire(?:\.resolve)?\(|\bfrom\s*|\bimport\(|\bimport\s+)\s*["']([\w@./-]+)["']/g;

const readJson = (...parts) => JSON.parse(fs.readFileSync(path.join(root, ...parts), 'utf8'));

/** Resolves a workspace import such as `@barnabas/client/testing` to its file. */
function resolveWorkspaceImport(specifier) {
  const [, name, ...rest] = specifier.split('/');
  const target = readJson(folderOf(root, name), 'package.json').exports[['.', ...rest].join('/')];
  if (target === undefined) throw new Error(`${specifier} is not exported`);
  return path.join(folderOf(root, name), target);
}

/** Returns all files that the entry points import, directly or indirectly, and the npm packages that they need. */
export function reachable(entries) {
  const found = new Set();
  const external = new Set();
  const pending = [...entries];
  for (let file = pending.pop(); file !== undefined; file = pending.pop()) {
    if (found.has(file)) continue;
    found.add(file);
    const text = fs.readFileSync(path.join(root, file), 'utf8');
    for (const [, specifier] of text.matchAll(SPECIFIER)) {
      const isTypes = file.endsWith('.d.ts');
      const targetFile = (target) => (isTypes ? target.replace(/\.js$/, '.d.ts') : target);
      if (specifier.startsWith('.')) pending.push(targetFile(path.join(path.dirname(file), specifier)));
      else if (specifier.startsWith('@barnabas/')) pending.push(targetFile(resolveWorkspaceImport(specifier)));
      else if (!specifier.startsWith('node:') && !builtinModules.includes(specifier)) {
        external.add(specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/'));
      }
    }
  }
  return {
    files: [...found].sort(),
    external: [...external].filter((dependency) => !EXCLUDED.has(dependency) && !(dependency in OPTIONAL_PEERS)).sort(),
  };
}

export function pack(name, out) {
  const { version } = readJson('package.json');
  const manifest = readJson(folderOf(root, name), 'package.json');
  // The registry is the server's part of the schemas package.
  const { './registry': _, ...exports } = manifest.exports;
  const entries = Object.values(exports).map((target) => path.join(folderOf(root, name), target));
  const { files, external } = reachable(entries.flatMap((file) => [file, file.replace(/\.js$/, '.d.ts')]));
  const stage = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-library-'));
  try {
    const bundled = new Set();
    for (const file of files) {
      // packages/ROLE/NAME/…
      const [, , owner = '', ...rest] = file.split(path.sep);
      const folder = owner === name ? '.' : path.join('node_modules', '@barnabas', owner);
      if (owner !== name) bundled.add(owner);
      const target = path.join(stage, folder, ...rest);
      fs.mkdirSync(path.dirname(target), { recursive: true });
      fs.copyFileSync(path.join(root, file), target);
    }
    const write = (folder, content) =>
      fs.writeFileSync(path.join(stage, folder, 'package.json'), `${JSON.stringify(content, undefined, 2)}\n`);
    const bundledNames = [...bundled].map((owner) => `@barnabas/${owner}`);
    for (const owner of bundled) {
      const { exports } = readJson(folderOf(root, owner), 'package.json');
      write(path.join('node_modules', '@barnabas', owner), { name: `@barnabas/${owner}`, version, exports });
    }
    const versions = Object.assign(
      {},
      ...[name, ...bundled].map((owner) => readJson(folderOf(root, owner), 'package.json').dependencies),
    );
    const needed = (isOptional) =>
      Object.fromEntries(
        external
          .filter((dependency) => ON_DEMAND.has(dependency) === isOptional)
          .map((dependency) => [dependency, versions[dependency] ?? '*']),
      );
    const { description, license } = manifest;
    const { engines } = readJson('package.json');
    write('.', {
      ...{ name: manifest.name, version, description, license, engines, exports },
      dependencies: {
        ...needed(false),
        ...Object.fromEntries(bundledNames.map((dependency) => [dependency, version])),
      },
      optionalDependencies: needed(true),
      peerDependencies: OPTIONAL_PEERS,
      peerDependenciesMeta: Object.fromEntries(
        Object.keys(OPTIONAL_PEERS).map((dependency) => [dependency, { optional: true }]),
      ),
      bundleDependencies: bundledNames,
    });
    fs.copyFileSync(path.join(root, 'LICENSE'), path.join(stage, 'LICENSE'));
    const args = ['pack', '--pack-destination', path.resolve(out), '--loglevel=error'];
    const packed = execFileSync(...npmCommand(args, { cwd: stage, encoding: 'utf8' }));
    return path.join(path.resolve(out), packed.trim().split('\n').at(-1) ?? '');
  } finally {
    fs.rmSync(stage, { recursive: true, force: true });
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const [name = '', option, out = '.'] = process.argv.slice(2);
  if (!['client', 'streams', 'schemas'].includes(name) || !['--out', undefined].includes(option)) {
    console.error('usage: npm run library -- client|streams|schemas [--out FOLDER]');
    process.exit(2);
  }
  const file = pack(name, out);
  console.log(`${file} (${Math.round(fs.statSync(file).size / 1024)} KiB)`);
}
