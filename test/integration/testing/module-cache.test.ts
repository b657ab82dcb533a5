/** The test server's module cache never runs outdated code, and a start does not depend on it. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { repository } from '../../support/node-process.js';

const PROGRAM = `
const [file, root] = process.argv.slice(1);
const loader = new (require(file).ModuleLoader)(root, root + '/cache/modules');
loader.load(root + '/packages/main.js').then((text) => { loader.save(); process.stdout.write(text); });`;

const root = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-modules-')));
const cache = path.join(root, 'cache', 'modules');

afterAll(() => fs.rmSync(root, { recursive: true, force: true }));

function write(name: string, text: string): void {
  const file = path.join(root, name);
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, text);
  fs.utimesSync(file, 1, 1);
}

function run(): string {
  const loader = path.join(repository, 'packages/assembly/node/dist/test-server/module-loader.js');
  return execFileSync(process.execPath, ['-e', PROGRAM, loader, root], { encoding: 'utf8' });
}

test('the cache is reused until a source or manifest changes, and is ignored if it is unusable', () => {
  write('packages/main.js', `module.exports = import('./lazy.js').then(({ text }) => text + require('library'));`);
  write('packages/lazy.js', `exports.text = 'ä';`);
  write('node_modules/library/package.json', '{"main":"1.js"}');
  for (const n of [1, 2]) write(`node_modules/library/${n}.js`, `module.exports = ${n};`);
  expect(run()).toBe('ä1');
  const { ino } = fs.statSync(cache);
  expect([run(), fs.statSync(cache).ino]).toEqual(['ä1', ino]);

  write('packages/lazy.js', `exports.text = 'ö';`);
  expect(run()).toBe('ö1');
  write('node_modules/library/package.json', '{"main":"2.js"}');
  expect(run()).toBe('ö2');

  fs.truncateSync(cache, fs.statSync(cache).size - 10);
  expect(run()).toBe('ö2');
  fs.rmSync(path.dirname(cache), { recursive: true });
  write('cache', 'not a directory');
  expect(run()).toBe('ö2');
}, 60_000);
