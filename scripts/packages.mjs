// `npm run suite -- packages`: installs and runs Barnabas outside the clone, as users do. It covers the `npm pack` tarball
// with each supported Node.js release, the git URL with the newest npm, the Python and Go libraries, and the client alone
// with npm, with pnpm and in a bundle. An installation from the git URL uses the last commit, not the working tree.
// Both full installations run the README's commands and its TypeScript program.
// `-- --short` tests only the tarball, with the running Node.js release.
import fs from 'node:fs';
import path from 'node:path';
import {
  expect,
  packTarball,
  project,
  root,
  run,
  runReadmeExample,
  runSuite,
  step,
  withNode,
  work,
} from './installation.mjs';
import { pack } from './library.mjs';
import { LTS, nodeOf, toolOf } from './node-releases.mjs';
import { requireTools } from './tools.cjs';

/** Node 20 has no built-in zstd, and must read records written with 24. Node 22 reads the records of both. */
const VERSIONS = [24, 20, 22];

const isShortRun = process.argv.includes('--short');
/** With the README's option, and without the settings that the npm running this suite has exported. */
function newestNpmInstall(folder, what) {
  const [node, npm] = [nodeOf(LTS), toolOf('npm', '12', 'bin/npm-cli.js')];
  const exported = Object.keys(process.env).filter((name) =>
    /^npm_(?!config_)|^npm_config_(local_|global_)?prefix$/.test(name),
  );
  const environment = [...exported.flatMap((name) => ['-u', name]), `PATH=${path.dirname(node)}:${process.env.PATH}`];
  run(folder, 'env', ...environment, node, npm, 'install', '--no-audit', '--no-fund', what, '--allow-git=root');
}

/** The options of the manual's command that starts with `program`. */
function documentedOptions(program) {
  const page = fs.readFileSync(path.join(root, 'docs/client-typescript.md'), 'utf8').replaceAll('\\\n', '');
  const line = page.split('\n').find((item) => item.startsWith(program));
  return line.split(/ +/).filter((word) => word.startsWith('--'));
}

const files = (folder) =>
  fs.readdirSync(folder, { recursive: true, withFileTypes: true }).filter((item) => !item.isSymbolicLink());

/** Lists the name, size and modification time of every file below a folder. */
function stateOf(folder) {
  const lines = files(folder).map((item) => {
    const file = path.join(item.parentPath ?? item.path, item.name);
    const { size, mtimeMs } = fs.statSync(file);
    return `${file} ${size} ${mtimeMs}`;
  });
  // On Windows the installation stays writable, so the cache of compiled code appears.
  const isCompared = (line) => process.platform !== 'win32' || !line.startsWith(path.join(folder, 'node_modules'));
  return lines.filter(isCompared).sort().join('\n');
}

const PROGRAM = `
import { BarnabasClient } from '@barnabas/client';
import type { ProducerOptions } from '@barnabas/client';
import { FakeCluster } from '@barnabas/client/testing';
import type { BarnabasError } from '@barnabas/protocol';

const options: ProducerOptions = { compressionType: 'zstd' };
// @ts-expect-error: proves that the type declarations are installed, since this option does not exist.
const wrong: ProducerOptions = { compression: 'zstd' };
const [bootstrap = '', ...versions] = process.argv.slice(2);
const client = new BarnabasClient({ bootstrap });
const producer = client.producer(options);
const value = (version: string) => \`Node \${version} \${'is '.repeat(200)}\`;
await producer.send({ topic: 'versions', partition: 0, value: value(versions.at(-1) ?? '') }).catch((error: BarnabasError) => {
  throw error;
});
const consumer = client.consumer();
await consumer.assign([{ topic: 'versions', partition: 0, position: 'earliest' }]);
const read: string[] = [];
for await (const record of consumer) {
  read.push(String(record.value));
  if (read.length === versions.length) break;
}
await client.close();
if (read.join() !== versions.map(value).join() || typeof FakeCluster !== 'function' || wrong === options) process.exit(1);
`;

async function fromFile() {
  const file = await step('npm pack', packTarball);
  const folder = await step('npm install FILE in an empty project', () => project('from-file', file));
  const installed = path.join(folder, 'node_modules', '@barnabas', 'barnabas');
  const tests = files(installed)
    .map((item) => path.relative(installed, path.join(item.parentPath ?? item.path, item.name)))
    .filter(
      (name) =>
        /test-kit|test-support|testing|\.test\.|packages.tools.sim/.test(name) &&
        !name.startsWith(path.join('packages', 'libraries', 'client', 'dist', 'testing')),
    );
  expect(tests.length === 0, `test-only files were shipped: ${tests.join(', ')}`);
  expect(fs.existsSync(path.join(installed, 'proto/barnabas/v1/log_service.proto')), 'proto/ is not shipped');

  await step('a strict TypeScript program compiles against it', () => {
    fs.writeFileSync(path.join(folder, 'use.mts'), PROGRAM);
    const compiler = path.join(root, 'node_modules', 'typescript', 'bin', 'tsc');
    run(folder, process.execPath, compiler, '--strict', '--module', 'nodenext', '--target', 'es2022', 'use.mts');
  });

  const before = stateOf(installed);
  if (process.platform !== 'win32') run(installed, 'chmod', '-R', 'a-w', '.');
  await step('barnabas explain describes keys, errors, metrics and connectors', () => {
    const names = ['retention.ms', '6', 'BytesInPerSec', 'FileSourceConnector'];
    const output = run(folder, 'npx', '--no', '--', 'barnabas', 'explain', ...names);
    for (const name of ['(topic)', 'NOT_LEADER_OR_FOLLOWER', 'barnabas_bytes_in_total', 'start.position']) {
      expect(output.includes(name), `the output does not mention ${name}: ${output}`);
    }
  });
  await step("the README's example runs with the tarball", () =>
    withNode(folder, process.execPath, (bootstrap) => runReadmeExample(folder, process.execPath, bootstrap)),
  );
  const used = [];
  for (const version of isShortRun ? [Number(process.versions.node.split('.')[0])] : VERSIONS) {
    const node = nodeOf(version);
    used.push(version);
    await step(`Node ${version} starts a node, and a program that uses it`, () =>
      withNode(folder, node, (bootstrap) => void run(folder, node, 'use.mjs', bootstrap, ...used.map(String))),
    );
  }
  const runProgram = (where, program, label) => {
    used.push(label);
    const use = (at) => void run(where, process.execPath, program, at, ...used.map(String));
    return withNode(folder, process.execPath, use);
  };
  const client = pack('client', work);
  await step('npm install of the client alone, and the same program', async () => {
    const alone = project('alone', client);
    fs.copyFileSync(path.join(folder, 'use.mjs'), path.join(alone, 'use.mjs'));
    await runProgram(alone, 'use.mjs', 'without a server');
  });
  if (!isShortRun) {
    await step('pnpm add of the client, and the same program', async () => {
      const pnpm = [nodeOf(LTS), toolOf('pnpm', '11', 'bin/pnpm.mjs'), '--store-dir', path.join(work, 'store')];
      const add = (where, what) => run(where, ...pnpm, 'add', what, ...documentedOptions('pnpm add'));
      const withPnpm = project('pnpm', client, add);
      fs.copyFileSync(path.join(folder, 'use.mjs'), path.join(withPnpm, 'use.mjs'));
      await runProgram(withPnpm, 'use.mjs', 'with pnpm');
    });
    await step('the same program as an esbuild bundle, beside only its external packages', async () => {
      const options = documentedOptions('npx esbuild');
      const externals = options
        .filter((option) => option.startsWith('--external:'))
        .map((option) => option.split(':')[1]);
      const { dependencies } = JSON.parse(fs.readFileSync(path.join(root, 'package.json')));
      const pinned = externals.map((name) => `${name}@${dependencies[name]}`);
      const deployed = project('deployed', pinned, (where, names) =>
        run(where, 'npm', 'install', '--silent', ...names),
      );
      const esbuild = toolOf('esbuild', '0.28.2', 'bin/esbuild');
      const banner = /--banner:js="(.*?)"/.exec(
        fs.readFileSync(path.join(root, 'docs/client-typescript.md'), 'utf8'),
      )[1];
      const asModule = ['--format=esm', `--banner:js=${banner}`];
      run(path.join(work, 'alone'), esbuild, 'use.mjs', ...options, ...asModule, `--outfile=${deployed}/app.mjs`);
      await runProgram(deployed, 'app.mjs', 'in a bundle');
    });
  }
  if (process.platform !== 'win32') run(installed, 'chmod', '-R', 'u+w', '.');
  expect(stateOf(installed) === before, 'the command wrote to its installation directory');
  return folder;
}

/** Unpacks `git archive` of these arguments into a new folder, and returns it. */
function exported(name, ...what) {
  const folder = path.join(work, name);
  fs.mkdirSync(folder);
  run(root, 'git', 'archive', '--output', `${folder}.tar`, ...what);
  run(folder, 'tar', '-xf', `${folder}.tar`);
  return folder;
}

/** Builds and runs the Go quickstart in a new module, with the commands of docs/client-go.md. */
function runGoProgram(name, replacement, bootstrap) {
  const module = path.join(work, name);
  const environment = [
    ...['GOPRIVATE=barnabas.example', 'GIT_ALLOW_PROTOCOL=file:https', 'GIT_CONFIG_COUNT=1'],
    ...[`GIT_CONFIG_KEY_0=url.file://${root}.insteadOf`, 'GIT_CONFIG_VALUE_0=https://barnabas.example/barnabas'],
  ];
  const go = (...args) => run(module, 'env', ...environment, 'go', ...args);
  fs.mkdirSync(module);
  fs.copyFileSync(path.join(root, 'examples/clients/go/main.go'), path.join(module, 'main.go'));
  go('mod', 'init', 'shop');
  go('mod', 'edit', '-require', 'barnabas.example/client@v0.0.0', '-replace', `barnabas.example/client=${replacement}`);
  go('mod', 'tidy');
  const output = go('run', '.', bootstrap, name);
  expect(output.includes('hello 9'), `main.go prints ${output}`);
}

async function fromGit(served) {
  const commit = run(root, 'git', 'rev-parse', 'HEAD').trim();
  const install = () => project('from-git', `git+file://${root}`, newestNpmInstall);
  const folder = await step('npm install GIT-URL in an empty project, with the newest npm', install);
  const version = run(folder, 'npx', '--no', '--', 'barnabas', '--version').trim();
  const release = JSON.parse(fs.readFileSync(path.join(root, 'package.json'))).version;
  expect(version === `${release}+${commit.slice(0, 12)}`, `the version is ${version}`);
  await step(`Node ${LTS} starts that installation, and a program that uses it`, () => {
    fs.copyFileSync(path.join(served, 'use.mjs'), path.join(folder, 'use.mjs'));
    return withNode(
      folder,
      nodeOf(LTS),
      (bootstrap) => void run(folder, nodeOf(LTS), 'use.mjs', bootstrap, 'from git'),
    );
  });
  await step("the README's example runs with that installation", () =>
    withNode(folder, nodeOf(LTS), (bootstrap) => runReadmeExample(folder, nodeOf(LTS), bootstrap)),
  );

  requireTools('python', 'go');
  await withNode(served, process.execPath, async (bootstrap) => {
    await step('pip install GIT-URL, and a program that uses it', () => {
      run(work, 'python3', '-m', 'venv', 'python');
      const python = path.join(work, 'python', 'bin', 'python');
      run(work, python, '-m', 'pip', 'install', '--quiet', `git+file://${root}#subdirectory=clients/python`);
      const output = run(work, python, path.join(root, 'examples/clients/python/quickstart.py'), bootstrap, 'python');
      expect(output.includes('hello 9'), `quickstart.py prints ${output}`);
    });
    await step('pip install of a wheel, built from the source distribution', () => {
      const python = path.join(work, 'python', 'bin', 'python');
      const pip = (...args) => run(work, python, '-m', 'pip', ...args, '--quiet');
      pip('uninstall', '--yes', 'barnabas-grpc');
      pip('install', 'build', 'grpcio-tools==1.86.0', 'setuptools>=77');
      run(
        work,
        python,
        '-m',
        'build',
        '--no-isolation',
        '--outdir',
        'wheels',
        exported('python-source', 'HEAD', 'proto', 'clients/python') + '/clients/python',
      );
      pip('install', '--no-index', '--find-links', 'wheels', 'barnabas-grpc');
      const output = run(work, python, path.join(root, 'examples/clients/python/quickstart.py'), bootstrap, 'wheel');
      expect(output.includes('hello 9'), `quickstart.py prints ${output}`);
    });
    await step('a Go module that imports the library from an archive', () =>
      runGoProgram('go-archive', exported('go-source', 'HEAD:clients/go'), bootstrap),
    );
    await step('a Go module that imports the library from a git URL', () => {
      runGoProgram('go-git', `barnabas.example/barnabas.git/clients/go@${commit}`, bootstrap);
    });
  });
}

await runSuite(async () => {
  const folder = await fromFile();
  if (!isShortRun) await fromGit(folder);
});
