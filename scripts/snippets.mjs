// `npm run suite -- snippets`: runs the commands and programs of README.md, docs/tutorial.md and examples/*/README.md
// unmodified, against the node that README.md starts. A Linux network namespace keeps the documented ports free.
// test/integration covers docs/operations.md, and `npm run suite -- packages` covers installation outside the clone.
//
// Some guides have only their opening example run.
// The blocks of docs/client-typescript.md are fragments, so they are only compiled. `-- PAGE ...` selects pages.
// README.md is always run, since it starts the node.
//
// A ts, python or go block is run as a program. Each line of an sh block is a command, and exports last for the page.
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { compiler } from './compiler.mjs';
import { blocksOf } from './code-blocks.mjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const scratch = path.join(root, '.cache', 'snippets');
const python = path.join(scratch, 'python');
const selectedPages = process.argv.slice(2).filter((item) => item !== '--inside');
/** Pages that open with a complete example and continue with fragments, and the number of blocks in that example. */
const OPENING_BLOCKS = new Map([
  ['docs/processing.md', 1],
  ['docs/client-go.md', 1],
  ['docs/typed-values.md', 2],
  ['docs/filters.md', 1],
  ['docs/csv.md', 1],
]);
const RUNNABLE_PAGES = [
  'README.md',
  'docs/tutorial.md',
  ...OPENING_BLOCKS.keys(),
  'examples/typescript/README.md',
  'examples/clients/README.md',
];
const runnableBlocksOf = (page) => blocksOf(page).slice(0, OPENING_BLOCKS.get(page));
const FRAGMENTS_PAGE = 'docs/client-typescript.md';
const PAGES = RUNNABLE_PAGES.filter(
  (page) => page === 'README.md' || selectedPages.length === 0 || selectedPages.includes(page),
);

/** Commands that need a registry, which the namespace cannot reach. They run beforehand, in the same environment. */
const INSTALLS = /^pip install /;
/** Commands that another suite runs. */
const SKIPPED = [
  [/^npm test/, 'npm test runs the tests'],
  [/^cd examples\/clients\/typescript|^node examples\/clients\/typescript/, 'npm run suite -- interop runs it'],
  [/durable-calls\/(target|server)/, 'npm run suite -- durable-calls runs it'],
  [/mvn |cargo |ruby|cmake |^build\/|worker|exactly[-_]once/, 'npm run suite -- interop runs it'],
  [/BARNABAS_(CA|LOGIN|TOKEN)|localhost:7600/, 'npm run suite -- interop runs it with TLS'],
  [/grpcurl|^ {2}127|group\.sh/, 'npm run suite -- interop runs group.sh'],
];
/** Programs that run until they are interrupted. */
const LONG_RUNNING = /^npm start|(consume|group)\.(js|py)|go run \.\/group/;

const environment = { ...process.env, PATH: `${path.join(python, 'bin')}:${process.env.PATH}` };
const linesOf = (text) =>
  text
    .trim()
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'));

function fail(what, output) {
  console.log(`FAILED  ${what}\n${output}`);
  process.exitCode = 1;
}

/** Runs a command to completion or, if it is long-running, until its first output. With `keep`, it is left running. */
function run(what, command, { isLongRunning = LONG_RUNNING.test(what), keep = false } = {}) {
  return new Promise((resolve) => {
    const child = spawn('bash', ['-c', command], {
      cwd: root,
      env: environment,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    let interrupted = false;
    const onOutput = (chunk) => {
      output += chunk;
      if (!isLongRunning || interrupted || (keep && !output.includes('Barnabas is running'))) return;
      interrupted = true;
      if (keep) {
        console.log(`ok      ${what}`);
        resolve(child);
      } else process.kill(-child.pid, 'SIGINT');
    };
    child.stdout.on('data', onOutput);
    child.stderr.on('data', (chunk) => (output += chunk));
    child.once('close', (code, signal) => {
      // Programs exit with different statuses after SIGINT.
      const passed = interrupted ? signal !== 'SIGKILL' && [null, 0, 1, 130, 143].includes(code) : code === 0;
      if (!passed) fail(what, output.slice(-2_000));
      else if (!keep) console.log(`ok      ${what}`);
      resolve(child);
    });
  });
}

/** Writes a program block to a folder where its imports resolve, and returns the command that runs it. */
function programOf(language, text, name) {
  const folder = path.join(scratch, name);
  fs.mkdirSync(folder, { recursive: true });
  if (language === 'python') {
    fs.writeFileSync(path.join(folder, 'main.py'), text);
    return `python ${folder}/main.py`;
  }
  if (language === 'go') {
    const module = path.join(root, 'examples', 'clients', 'go');
    fs.writeFileSync(path.join(folder, 'main.go'), text);
    fs.copyFileSync(path.join(module, 'go.sum'), path.join(folder, 'go.sum'));
    const clients = path.join(root, 'clients', 'go');
    fs.writeFileSync(
      path.join(folder, 'go.mod'),
      fs.readFileSync(path.join(module, 'go.mod'), 'utf8').replace('../../../clients/go', clients),
    );
    return `cd ${folder} && go run .`;
  }
  fs.writeFileSync(path.join(folder, 'main.mts'), text);
  const options = '--ignoreConfig --strict --module nodenext --target es2022 --skipLibCheck';
  return `cd ${folder} && node ${compiler} ${options} main.mts >&2 && node main.mjs`;
}

/**
 * Compiles each fragment of a page, preceded by the page's imports and common objects. Names that the reader supplies
 * (`lines`, `charge`) may be undefined, but the library's options and methods must exist.
 */
async function compileFragments(page) {
  const folder = path.join(scratch, path.basename(page, '.md'));
  fs.rmSync(folder, { recursive: true, force: true });
  fs.mkdirSync(folder, { recursive: true });
  const objects = {
    client: "new BarnabasClient({ bootstrap: '' })",
    producer: 'client.producer()',
    consumer: 'client.consumer()',
    admin: 'client.admin()',
  };
  const names = blocksOf(page).flatMap(({ language, text }, index) => {
    if (language !== 'ts') return [];
    const missing = Object.entries(objects).filter(([name]) => !text.includes(`const ${name} =`));
    const imported = text.includes("from '@barnabas/client'")
      ? []
      : ["import { BarnabasClient } from '@barnabas/client';"];
    const lines = missing.map(([name, value]) => `const ${name} = ${value};`);
    // Imports are hoisted, so they may follow their uses. Constants may not.
    const usesClient = text.includes('const client =') ? lines.filter((line) => !line.includes('client.')) : lines;
    const name = `block-${index + 1}.mts`;
    fs.writeFileSync(
      path.join(folder, name),
      [...imported, ...(imported.length > 0 ? usesClient : []), text].join('\n'),
    );
    return [name];
  });
  const options = [
    '--ignoreConfig',
    '--noEmit',
    '--strict',
    '--module',
    'nodenext',
    '--target',
    'es2022',
    '--skipLibCheck',
    '--pretty',
    'false',
  ];
  const { stdout } = spawnSync(process.execPath, [compiler, ...options, ...names], { cwd: folder, encoding: 'utf8' });
  const errors = stdout.split('\n').filter((line) => /error TS(?!2304|2552|18004)/.test(line));
  if (names.length === 0 || errors.length > 0) fail(`${page} does not compile`, errors.join('\n'));
  else console.log(`ok      ${page}: ${names.length} blocks compile`);
}

async function runInNamespace() {
  spawnSync('ip', ['link', 'set', 'lo', 'up'], { stdio: 'inherit' });
  // `npm start` stores its data in ./data. Mount a tmpfs there, so that the developer's data is not touched.
  fs.mkdirSync(path.join(root, 'data'), { recursive: true });
  spawnSync('mount', ['-t', 'tmpfs', 'tmpfs', path.join(root, 'data')], { stdio: 'inherit' });
  let node;
  for (const page of PAGES) {
    // The guides assume the PATH that the README sets.
    let shell = OPENING_BLOCKS.has(page) ? 'export PATH="$PWD/bin:$PATH"\n' : '';
    for (const [index, { language, text }] of runnableBlocksOf(page).entries()) {
      if (['ts', 'python', 'go'].includes(language)) {
        const name = `${page}, block ${index + 1}`;
        const command = programOf(language, text, name.replaceAll(/\W+/g, '-'));
        const isLongRunning = /for await|\.run\(|for record in .*group=/.test(text);
        await run(`${name}: a program in ${language}`, command, { isLongRunning });
      }
      if (language !== 'sh') continue;
      for (const line of linesOf(text)) {
        const [, reason] = SKIPPED.find(([pattern]) => pattern.test(line)) ?? [];
        if (reason !== undefined) console.log(`        ${line}: ${reason}`);
        else if (INSTALLS.test(line)) continue;
        else if (line.startsWith('export ')) shell += `${line}\n`;
        else if (line.startsWith('npm start')) node = await run(line, line, { keep: true });
        else await run(line, `${shell}${line}`);
      }
    }
  }
  if (node?.exitCode === null) {
    process.kill(-node.pid, 'SIGTERM');
    await new Promise((resolve) => node.once('close', resolve));
  }
}

const knownPages = [...RUNNABLE_PAGES, FRAGMENTS_PAGE];
for (const page of selectedPages.length === 0 ? knownPages : selectedPages) {
  if (!knownPages.includes(page)) throw new Error(`Unknown page "${page}". Choose from ${knownPages.join(', ')}.`);
  if (blocksOf(page).length === 0) throw new Error(`${page} has no code blocks.`);
}

if (process.argv.includes('--inside')) await runInNamespace();
else if (selectedPages.join() === FRAGMENTS_PAGE) await compileFragments(FRAGMENTS_PAGE);
else {
  if (selectedPages.length === 0 || selectedPages.includes(FRAGMENTS_PAGE)) await compileFragments(FRAGMENTS_PAGE);
  const namespaces = ['--net', '--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user'])];
  if (spawnSync('unshare', [...namespaces, 'ip', 'link', 'set', 'lo', 'up']).status !== 0) {
    console.error('Cannot create a network namespace. Run as root, or enable unprivileged user namespaces.');
    process.exitCode = 1;
  } else {
    if (!fs.existsSync(python)) spawnSync('python3', ['-m', 'venv', python], { stdio: 'inherit' });
    const installs = PAGES.flatMap(runnableBlocksOf).filter(({ language }) => language === 'sh');
    for (const line of new Set(installs.flatMap(({ text }) => linesOf(text)).filter((item) => INSTALLS.test(item))))
      await run(line, line);
    const self = [process.execPath, fileURLToPath(import.meta.url), '--inside', ...selectedPages];
    const { status } = spawnSync('unshare', [...namespaces, '--', ...self], { cwd: root, stdio: 'inherit' });
    if (status !== 0) process.exitCode = status ?? 1;
  }
}
