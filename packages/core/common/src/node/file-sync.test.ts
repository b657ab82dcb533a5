import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { syncPath, syncPathSync } from './file-sync.js';

const { platform } = process;
const setPlatform = (value: string): unknown => Object.defineProperty(process, 'platform', { value });
let directory: string;

beforeEach(() => {
  directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-sync-'));
  fs.writeFileSync(path.join(directory, 'file'), 'content');
});

afterEach(() => {
  setPlatform(platform);
  jest.restoreAllMocks();
  fs.rmSync(directory, { recursive: true });
});

test.each(['linux', 'win32'])('on %s, syncs files and directories and reports a missing path', async (name) => {
  setPlatform(name);
  await syncPath(directory);
  await syncPath(path.join(directory, 'file'), 'data');
  syncPathSync(directory);
  expect(fs.readFileSync(path.join(directory, 'file'), 'utf8')).toBe('content');
  await expect(syncPath(path.join(directory, 'missing'))).rejects.toMatchObject({ code: 'ENOENT' });
});

test('on Windows, syncs a file through a writable descriptor', () => {
  setPlatform('win32');
  jest.spyOn(fs, 'fsyncSync').mockImplementation((descriptor) => void fs.writeSync(descriptor, 'C'));
  syncPathSync(path.join(directory, 'file'));
  expect(fs.readFileSync(path.join(directory, 'file'), 'utf8')).toBe('Content');
});

test.each([
  ['win32', 'file'],
  ['linux', '.'],
])('on %s, reports a failed fsync of the path "%s"', (name, target) => {
  setPlatform(name);
  jest.spyOn(fs, 'fsyncSync').mockImplementation(() => {
    throw Object.assign(new Error('operation not permitted'), { code: 'EPERM' });
  });
  expect(() => syncPathSync(path.join(directory, target))).toThrow('not permitted');
});
