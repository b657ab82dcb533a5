/** A process starts from cached compilation, and loads only the code of its roles. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { repository } from '../../support/node-process.js';

const root = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-code-')));
const distOf = (file: string): string => path.join(repository, 'packages/assembly/node/dist', file);
const node = (program: string, ...args: string[]): string =>
  execFileSync(process.execPath, ['-e', program, ...args], { encoding: 'utf8', cwd: repository });

afterAll(() => fs.rmSync(root, { recursive: true, force: true }));

function write(name: string, text: string): void {
  fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
  fs.writeFileSync(path.join(root, name), text);
}

/** Returns the module's export, and the number of modules that came from bytecode. */
function load(name: string): [string, number] {
  const program = `
    const [file, root, name] = process.argv.slice(1), vm = require('node:vm');
    let cached = 0;
    vm.Script = class extends vm.Script {
      constructor(...args) { super(...args); if (this.cachedDataRejected === false) cached++; }
    };
    const loader = new (require(file).ModuleLoader)(root, root + '/cache/modules');
    console.log(JSON.stringify([loader.load(root + '/' + name), cached]));
    loader.save();`;
  return JSON.parse(node(program, distOf('process/module-loader.js'), root, name));
}

test('a stack trace from cached code names the file, line and function', () => {
  write(
    'packages/trace.js',
    `\nfunction fails() {\n  return new Error().stack.split('\\n')[1];\n}\nmodule.exports = fails();`,
  );
  const frame = `    at fails (${root}/packages/trace.js:3:10)`;
  expect([load('packages/trace.js'), load('packages/trace.js')]).toEqual([
    [frame, 0],
    [frame, 1],
  ]);
});

test('programs share a cache, which survives a copy of the files and follows a file that has moved', () => {
  const files = { 'packages/a.js': `module.exports = require('./b');`, 'packages/b.js': `module.exports = 'b';` };
  for (const [name, text] of Object.entries(files)) write(name, text);
  write('packages/other.js', `module.exports = 'other';`);
  load('packages/a.js');
  load('packages/other.js');
  for (const [name, text] of Object.entries(files)) write(name, text);
  expect(load('packages/a.js')).toEqual(['b', 2]);
  fs.rmSync(path.join(root, 'packages/b.js'));
  write('packages/b/index.js', `module.exports = 'moved';`);
  expect(load('packages/a.js')).toEqual(['moved', 1]);
});

test('an import expression works on the last line of a comment, where SWC puts it', () => {
  write('packages/lazy.js', `exports.name = 'lazy';`);
  write('packages/one-line.js', `/** Doc. */ const code = ()=>import('./lazy.js');\nmodule.exports = code;`);
  write('packages/two-lines.js', `/**\n * Doc.\n */ const code = ()=>import('./lazy.js');\nmodule.exports = code;`);
  const program = `const [file, root, name] = process.argv.slice(1);
    const loader = new (require(file).ModuleLoader)(root, root + '/cache/comments');
    loader.load(root + '/packages/' + name)().then(({ name }) => console.log(name));`;
  for (const name of ['one-line.js', 'two-lines.js'])
    expect(node(program, distOf('process/module-loader.js'), root, name)).toBe('lazy\n');
});

test('a cache that is damaged or truncated at any place is not used there, and is rebuilt', () => {
  write('damaged/main.js', `module.exports = require('./text.js') + '!';`);
  write('damaged/text.js', `module.exports = 'intact';`);
  const program = `const [file, root] = process.argv.slice(1), fs = require('node:fs'), assert = require('node:assert');
    const cache = root + '/cache/modules';
    async function start(afterOpening = () => {}) {
      const loader = new (require(file).ModuleLoader)(root, cache);
      afterOpening();
      for (const name of ['/main.js', '/text.js']) delete require.cache[root + name];
      assert.equal(loader.load(root + '/main.js'), 'intact!');
      await loader.save();
      return fs.readFileSync(cache);
    }
    start().then(async (intact) => {
      for (let at = 0; at < intact.length; at += 37) {
        const zeroed = Buffer.from(intact).fill(0, at, Math.min(at + 8, intact.length));
        const flipped = Buffer.from(intact).fill(intact[at] ^ 1, at, at + 1);
        for (const damaged of [zeroed, flipped, intact.subarray(0, at)]) {
          if (damaged.equals(intact)) continue;
          fs.writeFileSync(cache, damaged);
          assert(!(await start()).equals(damaged), 'not rebuilt after damage at ' + at);
        }
        await start(() => fs.truncateSync(cache, at));
      }
      console.log('rebuilt');
    });`;
  expect(node(program, distOf('process/module-loader.js'), path.join(root, 'damaged'))).toBe('rebuilt\n');
});

test('a module that a plugin has imported, but not run yet, is complete when the program requires it', () => {
  write('packages/library.js', `exports.name = 'library';`);
  write('packages/host.js', `globalThis.useLibrary = () => require('./library.js').name;`);
  write('first.mjs', 'console.log(useLibrary());');
  write('plugin.mjs', `import './first.mjs'; import './packages/library.js';`);
  const program = `const [file, root] = process.argv.slice(1);
    new (require(file).ModuleLoader)(root, root + '/cache/plugin').load(root + '/packages/host.js');
    import(require('node:url').pathToFileURL(root + '/plugin.mjs'));`;
  expect(node(program, distOf('process/module-loader.js'), root)).toBe('library\n');
});

test('no user writes to a read-only installation, not even root', () => {
  write('read-only/main.js', '');
  const installation = path.join(root, 'read-only');
  const program = `const [file, root] = process.argv.slice(1);
    const loader = new (require(file).ModuleLoader)(root, root + '/cache/modules');
    loader.load(root + '/main.js');
    loader.save();`;
  fs.chmodSync(installation, 0o555);
  try {
    node(program, distOf('process/module-loader.js'), installation);
  } finally {
    fs.chmodSync(installation, 0o755);
  }
  expect(fs.readdirSync(installation)).toEqual(['main.js']);
});

test('the name of the cache depends on V8’s flags, and not on the processor', () => {
  const program = `const [file, processor, flag] = process.argv.slice(1), fs = require('node:fs'), v8 = require('node:v8');
    v8.cachedDataVersionTag = () => Number(processor);
    if (flag) v8.setFlagsFromString('--' + flag);
    const { loadProgram } = require(file);
    fs.openSync = (name) => { console.log(name); process.exit(); };
    loadProgram('command', file);`;
  const nameWith = (...args: string[]): string => node(program, distOf('process/program.js'), ...args);
  const name = nameWith('1');
  expect(nameWith('2')).toBe(name);
  expect(nameWith('1', 'no-allocation-site-pretenuring')).not.toBe(name);
});

test('a preloaded library sees every module that the program requires', () => {
  write(
    'node_modules/agent/index.js',
    `const { prototype } = require('node:module'), { require: original } = prototype;
     prototype.require = function (id) { if (id === './inner.js') console.log('seen'); return original.call(this, id); };`,
  );
  write('packages/outer.js', `require('./inner.js');`);
  write('packages/inner.js', '');
  const program = `const [file, root] = process.argv.slice(1);
    require(root + '/node_modules/agent');
    require(file).loadProgram('command', root + '/packages/outer.js');`;
  expect(node(program, distOf('process/program.js'), root)).toBe('seen\n');
});

test('the code of a role is not loaded before the role starts', () => {
  const loaded = node(`require('@barnabas/node'); console.log(Object.keys(require.cache).join('\\n'))`).split('\n');
  const ofRoles = /(services\/\w+|server\/(log|raft)|libraries\/client)\/dist\/index\.js$/;
  expect(loaded.length).toBeGreaterThan(100);
  expect(loaded.filter((file) => ofRoles.test(file))).toEqual([]);
});
