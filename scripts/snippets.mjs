// `npm run suite -- snippets`: the commands and programs of README.md, docs/tutorial.md and examples/*/README.md run
// as they stand, against the node that README.md starts, on the ports that they name. For that it has a network of its own (Linux namespaces).
// docs/operations.md is run by test/integration, installing outside the clone by `npm run suite -- packages`.
//
// The blocks of docs/client-typescript.md are parts of programs: they are compiled. `-- PAGE ...` takes some pages;
// README.md is always run, since it starts the node.
//
// A block in ts, python or go is a program; a line of a block in sh is a command of a shell that stays open for the page.
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { compiler } from './compiler.mjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const scratch = path.join(root, '.cache', 'snippets');
const python = path.join(scratch, 'python');
const asked = process.argv.slice(2).filter((one) => one !== '--inside');
const PAGES = ['README.md', 'docs/tutorial.md', 'examples/typescript/README.md', 'examples/clients/README.md'].filter(
  (page) => page === 'README.md' || asked.length === 0 || asked.includes(page),
);

/** What is fetched from registries, which the namespace does not reach: run before, in the same environment. */
const INSTALLS = /^pip install /;
/** What is run elsewhere, or needs what may not be installed. */
const LEFT_OUT = [
  [/^npm test/, 'npm test runs the tests'],
  [/^(clone=|mkdir \.\.\/shop|npm install "git|npx --no|ls node_modules)/, 'npm run suite -- packages runs it'],
  [/^cd examples\/clients\/typescript|^node examples\/clients\/typescript/, 'npm run suite -- interop runs it'],
  [/mvn |cargo |ruby|cmake |^build\/|worker|exactly[-_]once/, 'npm run suite -- interop runs it'],
  [/BARNABAS_(CA|LOGIN|TOKEN)|localhost:7600/, 'npm run suite -- interop runs it with TLS'],
  [/grpcurl|^ {2}127|group\.sh/, 'npm run suite -- interop runs group.sh'],
];
/** Programs that go on until they are interrupted. */
const GOES_ON = /^npm start|(consume|group)\.(js|py)|go run \.\/group/;

const environment = { ...process.env, PATH: `${path.join(python, 'bin')}:${process.env.PATH}` };
const blocksOf = (page) =>
  [...fs.readFileSync(path.join(root, page), 'utf8').matchAll(/```(\w+)\n([\s\S]*?)```/g)].map(
    ([, language, text]) => ({
      language,
      text,
    }),
  );
const linesOf = (text) =>
  text
    .trim()
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'));

function fail(what, output) {
  console.log(`FAILED  ${what}\n${output}`);
  process.exitCode = 1;
}

/** Runs to the end, or until it has printed something where it goes on. A node is kept once it runs. */
function run(what, command, { goesOn = GOES_ON.test(what), keep = false } = {}) {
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
      if (!goesOn || interrupted || (keep && !output.includes('Barnabas is running'))) return;
      interrupted = true;
      if (keep) {
        console.log(`ok      ${what}`);
        resolve(child);
      } else process.kill(-child.pid, 'SIGINT');
    };
    child.stdout.on('data', onOutput);
    child.stderr.on('data', (chunk) => (output += chunk));
    child.once('close', (code, signal) => {
      // By our signal, which programs answer in their own ways.
      const good = interrupted ? signal !== 'SIGKILL' && [null, 0, 1, 130, 143].includes(code) : code === 0;
      if (!good) fail(what, output.slice(-2_000));
      else if (!keep) console.log(`ok      ${what}`);
      resolve(child);
    });
  });
}

/** A block that is a program, written where its language finds what it imports. */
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
 * The blocks of a page that is no program from end to end: each compiles behind the page's imports and the objects that
 * the page names. Names that the reader brings (`lines`, `charge`) may be missing; options and methods of ours may not.
 */
async function compiles(page) {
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
    // Hoisted imports may stand below what uses them; constants may not.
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

async function inside() {
  spawnSync('ip', ['link', 'set', 'lo', 'up'], { stdio: 'inherit' });
  // `npm start` keeps its data in ./data: here in memory, so that a developer's own stays as it is.
  fs.mkdirSync(path.join(root, 'data'), { recursive: true });
  spawnSync('mount', ['-t', 'tmpfs', 'tmpfs', path.join(root, 'data')], { stdio: 'inherit' });
  let node;
  for (const page of PAGES) {
    let shell = '';
    for (const [index, { language, text }] of blocksOf(page).entries()) {
      if (['ts', 'python', 'go'].includes(language)) {
        const name = `${page}, block ${index + 1}`;
        const command = programOf(language, text, name.replaceAll(/\W+/g, '-'));
        await run(`${name}: a program in ${language}`, command, { goesOn: /for await|\.run\(/.test(text) });
      }
      if (language !== 'sh') continue;
      for (const line of linesOf(text)) {
        const [, reason] = LEFT_OUT.find(([pattern]) => pattern.test(line)) ?? [];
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

if (process.argv.includes('--inside')) await inside();
else if (asked.includes('docs/client-typescript.md')) await compiles('docs/client-typescript.md');
else {
  if (asked.length === 0) await compiles('docs/client-typescript.md');
  const namespaces = ['--net', '--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user'])];
  if (spawnSync('unshare', [...namespaces, 'ip', 'link', 'set', 'lo', 'up']).status !== 0) {
    console.log('skipped: this requires Linux network namespaces, unshare and ip');
  } else {
    if (!fs.existsSync(python)) spawnSync('python3', ['-m', 'venv', python], { stdio: 'inherit' });
    const installs = PAGES.flatMap(blocksOf).filter(({ language }) => language === 'sh');
    for (const line of new Set(installs.flatMap(({ text }) => linesOf(text)).filter((one) => INSTALLS.test(one))))
      await run(line, line);
    const self = [process.execPath, fileURLToPath(import.meta.url), '--inside', ...asked];
    const { status } = spawnSync('unshare', [...namespaces, '--', ...self], { cwd: root, stdio: 'inherit' });
    process.exitCode = status ?? 1;
  }
}
